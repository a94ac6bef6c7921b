// Which stored formats the connected processes read. Invariant: a format is written only while all of them read it.
//   1: commit 1345a688.
//   2: commit 566a41e1. Events and waits are entries of the workflow history.
//   3: commit 86961799. Finished trees are archived in PostgreSQL.
import type { Cancel } from '../../base/time/clock.js';

export const ARCHIVE_FORMAT = 3;

/** The newest format that a process of this version reads. */
export const newestFormat = (hasPostgres: boolean): number => (hasPostgres ? ARCHIVE_FORMAT : 2);

export interface Reader {
  /** The name of its instance. */
  readonly name: string;
  /** undefined: it runs a version that registers no format, and reads format 1 or 2. */
  readonly format: number | undefined;
}

export interface FormatStore {
  /** Registers the newest format that an instance reads, until it cancels or disconnects. */
  register(instance: string, format: number): Promise<Cancel>;
  /** The connected processes, by name. undefined: this Redis user may not list them. */
  readers(): Promise<readonly Reader[] | undefined>;
  /**
   * The names of the processes that are not known to read this format, including those that may be reconnecting. The
   * format may be written only if there are none.
   */
  behind(format: number): Promise<readonly string[]>;
}
