// The interface of the store of notification rules. Each rule has a set of marks, which name what it has reported.
import type { StoredRule } from './contract.js';

export interface MarkChanges {
  readonly add: readonly string[];
  readonly remove: readonly string[];
}

/** Owns the marks of the approvals that `approval.requested` has announced. No rule can have this name. */
export const ANNOUNCED = '#events';

/** Methods reject with STORE_UNAVAILABLE, and are safe to retry. */
export interface NotificationStore {
  /** Sorted by name. */
  list(): Promise<readonly StoredRule[]>;
  find(name: string): Promise<StoredRule | undefined>;
  /**
   * Compare-and-swap, where undefined means absent. Resolves to false if the stored rule differs from `from`. The
   * marks change in the same atomic step. Removing a rule deletes its marks.
   */
  swap(name: string, from: StoredRule | undefined, to: StoredRule | undefined, marks?: MarkChanges): Promise<boolean>;
  marks(name: string): Promise<readonly string[]>;
  /** Changes the marks of ANNOUNCED. Resolves to those that it added: of concurrent calls, one gets each. */
  announce(marks: MarkChanges): Promise<readonly string[]>;
}

export const NO_MARKS: MarkChanges = { add: [], remove: [] };
