// A store of records that expire. base/redis/expiring.ts implements it.

/** Methods reject with STORE_UNAVAILABLE. */
export interface ExpiringStore<T> {
  /** The record is deleted after `keepMs`. */
  put(id: string, record: T, keepMs: number): Promise<void>;
  find(id: string): Promise<T | undefined>;
  delete(id: string): Promise<void>;
}
