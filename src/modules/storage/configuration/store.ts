// Configuration in PostgreSQL. Invariant: an acknowledged change is not undone by a loss of Redis, or by the restore of an
// older Redis backup. While PostgreSQL is unavailable, changes apply in Redis alone, and are saved when it returns.

/** Listed here, because the public types include this file and must not import those of ioredis through kinds.ts. */
export type Kind =
  | 'key'
  | 'tenant'
  | 'trigger'
  | 'notification'
  | 'risk-rule'
  | 'routing-mode'
  | 'schedule'
  | 'limit'
  | 'limit-pause'
  | 'pause'
  | 'cap'
  | 'breaker'
  | 'release'
  | 'retention';

/** What managers and the recovery call. The stores of the features call the rest: see stores.ts. */
export interface ConfigurationStore {
  /** Restores what Redis has lost. Cheap if that is nothing. */
  restore(kinds?: readonly Kind[]): Promise<void>;
  /**
   * Also saves what was changed in Redis alone: by version 0.1, or during an outage. Reads everything, and
   * resolves to the number of items.
   */
  adopt(): Promise<number>;
}
