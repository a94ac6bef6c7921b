// What the tables and their privileges need from a connection to PostgreSQL.

/** Runs one statement, and resolves to its rows. Without `values`, `text` may hold several statements. */
export type Query = <Row extends object = Record<string, unknown>>(
  text: string,
  values?: readonly unknown[],
) => Promise<Row[]>;

/** The part of the client that the tables of a feature use. */
export interface Connection {
  readonly prefix: string;
  readonly schema: string;
  readonly where: string;
  readonly query: Query;
  transaction<T>(work: (query: Query) => Promise<T>): Promise<T>;
}
