// The KeyStore in memory.
import { isDeepStrictEqual } from 'node:util';
import { isKeyOf, type KeyRecord, type KeyStore } from './store.js';

export class MemoryKeyStore implements KeyStore {
  readonly #records = new Map<string, KeyRecord>();

  async find(id: string): Promise<KeyRecord | undefined> {
    return this.#records.get(id);
  }

  async list(tenant?: string): Promise<readonly KeyRecord[]> {
    return [...this.#records.values()].filter((key) => isKeyOf(key, tenant));
  }

  async replace(before: KeyRecord | undefined, after: KeyRecord): Promise<boolean> {
    if (!isDeepStrictEqual(this.#records.get(after.id), before)) return false;
    this.#records.set(after.id, after);
    return true;
  }
}
