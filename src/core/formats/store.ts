// Which stored formats the connected processes read. Invariant: a format is written only while all of them read it.
//   2: all work is in Redis.
//   3: finished trees are archived in PostgreSQL.

export const ARCHIVE_FORMAT = 3;

/** The newest format that a process of this version reads. */
export const newestFormat = (hasPostgres: boolean): number => (hasPostgres ? ARCHIVE_FORMAT : 2);

export interface Reader {
  /** The name of its instance. */
  readonly name: string;
  readonly format: number;
}
