// Tracks how many partitions new runs may use. An agent or manager that does not know a partition would treat its tasks
// as missing, so a partition is used only after all of them have registered in it.
import type { Redis } from 'ioredis';
import { retryCall } from '../../../base/async/retry-call.js';
import { loadScript, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import { systemClock } from '../../../base/time/clock.js';
import type { CoreKeys } from '../../../core/catalog.js';
import { EPOCH } from '../../../core/queue/task/keys.js';
import type { Partitioning } from '../../../core/stores.js';
import type { PartitionStores } from './ports.js';

/** How long a submitting process caches the number. */
const READ_MS = 10_000;
const STARTUP_TIMEOUT_MS = 10_000;
const STARTUP_POLL_MS = 250;
const raise = loadScript('modules/storage/partitions', 'raise');

/** The number of partitions in use, stored in Redis. */
export class PartitionsUsed {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  #known = 1;
  #readAt = 0;

  constructor(redis: Redis, keys: CoreKeys) {
    this.#redis = redis;
    this.#keys = keys;
  }

  async read(): Promise<number> {
    this.#readAt = performance.now();
    const ask = () => this.#redis.hget(this.#keys.epoch, EPOCH.partitions.stored);
    this.#known = Number((await withStoreErrors(ask, 'partitions')) ?? 1);
    return this.#known;
  }

  /** Retries for ten seconds, as connecting does: during a failover a process can connect before Redis responds. */
  readAtStart(signal?: AbortSignal): Promise<number> {
    const giveUpAt = performance.now() + STARTUP_TIMEOUT_MS;
    const shouldRetry = (error: unknown) =>
      (error as { retryable?: boolean }).retryable === true &&
      signal?.aborted !== true &&
      performance.now() <= giveUpAt;
    return retryCall({ clock: systemClock, shouldRetry, delayMs: STARTUP_POLL_MS }, () => this.read());
  }

  async raise(used: number): Promise<void> {
    if (used <= this.#known) return;
    await runScript(this.#redis, raise, [this.#keys.prefix, '', 0, used]);
    this.#known = used;
  }

  /** The cached number. It only increases, so a stale value is safe. */
  get recent(): number {
    // If Redis is unavailable, the submission itself reports the error.
    if (performance.now() - this.#readAt > READ_MS) void this.read().catch(() => undefined);
    return this.#known;
  }
}

/** `stores` has one entry per partition. */
export function partitioning(usage: PartitionsUsed, stores: readonly PartitionStores[]): Partitioning {
  const registeredIn = async ({ agents }: PartitionStores): Promise<readonly string[]> => [
    // Include offline agents, since they may return.
    ...(await agents.all()).map(({ instance }) => instance),
    ...(await agents.managers()),
  ];
  const unaware = async (partition = stores.length - 1): Promise<readonly string[]> => {
    const [all, there] = await Promise.all([registeredIn(stores[0]!), registeredIn(stores[partition]!)]);
    const known = new Set(there);
    return all.filter((instance) => !known.has(instance));
  };
  return {
    count: stores.length,
    get used() {
      return Math.min(usage.recent, stores.length);
    },
    unaware,
    async extend() {
      let used = await usage.read();
      while (used < stores.length && (await unaware(used)).length === 0) used += 1;
      await usage.raise(used);
    },
  };
}
