// The interface of the store that counts the tasks of each outside caller.

export interface Admitted {
  readonly id: string;
  /** In ms since 1970. */
  readonly at: number;
}

export interface GuestLimits {
  readonly tasks: number;
  readonly perDay: number;
}

/** full: the caller has `tasks` recorded tasks. spent: it has started `perDay` tasks on the day of this one. */
export type Admission = 'admitted' | 'full' | 'spent';

/** The number of the day in UTC. */
export const dayOf = (at: number): number => Math.floor(at / 86_400_000);

/** Methods reject with STORE_UNAVAILABLE, and are safe to retry. */
export interface GuestStore {
  /** Records a task. One that is already recorded is always admitted, and does not count again. */
  admit(caller: string, task: Admitted, limits: GuestLimits): Promise<Admission>;
  /** Oldest first. */
  admitted(caller: string): Promise<readonly Admitted[]>;
  release(caller: string, ids: readonly string[]): Promise<void>;
}
