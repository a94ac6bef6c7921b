// Configuration in PostgreSQL. Invariant: an acknowledged change is not undone by a loss of Redis, or by the restore of an
// older Redis backup. While PostgreSQL is unavailable, changes apply in Redis alone, and are saved when it returns.

import type { Kind } from './kinds.js';

/** What managers and the recovery call. The stores of the features call the rest: see stores.ts. */
export interface ConfigurationStore {
  /** Restores what Redis has lost. Cheap if that is nothing. */
  restore(kinds?: readonly Kind[]): Promise<void>;
  /**
   * Also saves what was changed in Redis alone: by an earlier version, or during an outage. Reads everything, and
   * resolves to the number of items.
   */
  adopt(): Promise<number>;
}
