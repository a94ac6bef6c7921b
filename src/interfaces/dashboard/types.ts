// API response types, derived from the operations.

/** An operation's response: ResponseOf<typeof listQueues>. */
export type ResponseOf<Operation> = Operation extends { run: (...given: never) => Promise<infer Result> }
  ? Result
  : never;

export interface Page<T> {
  readonly items: readonly T[];
  /** The cursor of the next page. */
  readonly next?: string;
}
