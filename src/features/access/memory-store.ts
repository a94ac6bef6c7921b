// The KeyStore and the StreamTokenStore in memory.
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../base/time/clock.js';
import type { StreamGrant } from './contract.js';
import { isKeyOf, type KeyRecord, type KeyStore, type StreamTokenStore } from './store.js';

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

export class MemoryStreamTokenStore implements StreamTokenStore {
  readonly #clock: Clock;
  readonly #grants = new Map<string, { readonly grant: StreamGrant; readonly until: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async put(digest: string, grant: StreamGrant, keepMs: number): Promise<void> {
    const now = this.#clock.now();
    // Oldest first. An expired grant behind a longer-lived one is deleted after it.
    for (const [old, { until }] of this.#grants) {
      if (until > now) break;
      this.#grants.delete(old);
    }
    this.#grants.set(digest, { grant, until: now + keepMs });
  }

  async find(digest: string): Promise<StreamGrant | undefined> {
    const found = this.#grants.get(digest);
    return found !== undefined && found.until > this.#clock.now() ? found.grant : undefined;
  }
}
