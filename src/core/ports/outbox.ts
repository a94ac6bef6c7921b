// How the core reads the outbox of an application, which belongs to modules/database/.

/** A committed row of an outbox. */
export interface WaitingTask {
  readonly id: string;
  readonly capability: string;
  readonly tenant?: string | undefined;
}

/** Resolves to undefined if this process cannot read that database. */
export type ReadOutbox = (database: string, ids: readonly string[]) => Promise<readonly WaitingTask[] | undefined>;
