// Which stored formats the connected processes read. Invariant: a format is written only while all of them read it.
//   2: all work is in Redis.
//   3: finished trees are archived in PostgreSQL.
//   4: a ready task has a message or an entry in a pick list, never both.

export const REDIS_FORMAT = 2;
export const ARCHIVE_FORMAT = 3;
export const DELIVERY_FORMAT = 4;

/** In this order, so that a process of this version never seems to lack the first. */
export const formatsRead = (hasPostgres: boolean): number[] => [
  DELIVERY_FORMAT,
  ...(hasPostgres ? [ARCHIVE_FORMAT] : []),
];

export interface Reader {
  /** The name of its instance. */
  readonly name: string;
  readonly formats: readonly number[];
  /** Of Muster. Absent for 0.7.0 and earlier, which recorded none. */
  readonly version?: string | undefined;
}
