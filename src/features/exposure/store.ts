// The interface of the store that counts the tasks of each outside caller.

export interface Admitted {
  readonly id: string;
  /** In ms since 1970. */
  readonly at: number;
}

/** Methods reject with STORE_UNAVAILABLE, and are safe to retry. */
export interface GuestStore {
  /** Records a task. Resolves to false if it is new and the caller already has `max` tasks. */
  admit(caller: string, task: Admitted, max: number): Promise<boolean>;
  /** Oldest first. */
  admitted(caller: string): Promise<readonly Admitted[]>;
  release(caller: string, ids: readonly string[]): Promise<void>;
}
