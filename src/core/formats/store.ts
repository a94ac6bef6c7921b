// Which stored formats the connected processes read. Invariant: a format is written only while all of them read it.
//   1: commit 1345a688.
//   2: commit 566a41e1. Events and waits are entries of the workflow history.
//   3: commit 86961799. Finished trees are archived in PostgreSQL.

export const ARCHIVE_FORMAT = 3;

/** The newest format that a process of this version reads. */
export const newestFormat = (hasPostgres: boolean): number => (hasPostgres ? ARCHIVE_FORMAT : 2);

export interface Reader {
  /** The name of its instance. */
  readonly name: string;
  /** undefined: it runs a version that registers no format, and reads format 1 or 2. */
  readonly format: number | undefined;
}
