// The interface of the store of tenant records.
import type { TenantRecord } from './contract.js';

/** Each method is atomic, and rejects with STORE_UNAVAILABLE if the outcome is unknown. */
export interface TenantStore {
  find(name: string): Promise<TenantRecord | undefined>;
  /** The names of the records that equal `name` if case is ignored. Not atomic. */
  spellings(name: string): Promise<readonly string[]>;
  /** Sorted by name. */
  list(): Promise<readonly TenantRecord[]>;
  /** Resolves to false unless the stored record equals `before`. undefined: no record. */
  swap(name: string, before: TenantRecord | undefined, after: TenantRecord | undefined): Promise<boolean>;
}

export const byName = (a: TenantRecord, b: TenantRecord): number => (a.name < b.name ? -1 : 1);
