// The ReleaseStore on Redis.
import type { Redis } from 'ioredis';
import { type Argument, loadReader, loadScript, type Reply, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { CoreKeys } from '../../catalog.js';
import { waitingRouteOf } from '../routes/names.js';
import type { ReleaseRecord, ReleaseStore, WaitingRoute } from './store.js';

const FOLDER = 'core/queue/releases';
const scripts = {
  promote: loadScript(FOLDER, 'promote'),
  remove: loadScript(FOLDER, 'remove'),
  pinned: loadReader(FOLDER, 'pinned'),
  superseded: loadReader(FOLDER, 'superseded'),
};

const PAGE_SIZE = 200;
/** A count checks this many entries, so that outdated ones cannot keep a release in use. */
const CHECKED_IN_COUNT = 20;

export class RedisReleaseStore implements ReleaseStore {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;

  constructor(redis: Redis, keys: CoreKeys) {
    this.#redis = redis;
    this.#keys = keys;
  }

  #run(name: keyof typeof scripts, args: readonly Argument[]): Promise<Reply> {
    return runScript(this.#redis, scripts[name], [this.#keys.prefix, '', ...args]);
  }

  all(): Promise<readonly ReleaseRecord[]> {
    return withStoreErrors(async () => {
      const stored = Object.entries(await this.#redis.hgetall(this.#keys.releases));
      const records = stored.map(async ([name, text]): Promise<ReleaseRecord> => {
        const [, seen, rank, percent, note] = /^(\d+) (\d+) (\d+) (.*)$/s.exec(text)!;
        const offers = await this.#redis.smembers(this.#keys.releaseCapabilities(name));
        const capabilities = offers.filter((offer) => !offer.includes('?')).sort();
        return {
          name,
          firstSeenAt: Number(seen),
          rank: Number(rank),
          percent: Number(percent),
          capabilities,
          ...(note && { note }),
        };
      });
      return (await Promise.all(records)).sort((a, b) => b.rank - a.rank);
    }, 'releases');
  }

  async promote(name: string, percent: number, note = ''): Promise<void> {
    await this.#run('promote', [name, percent, note]);
  }

  async remove(name: string): Promise<boolean> {
    return (await this.#run('remove', [name])) === 1;
  }

  async pinned(name: string, cursor = '0'): ReturnType<ReleaseStore['pinned']> {
    const [next, ids] = (await this.#run('pinned', [name, cursor, PAGE_SIZE])) as [string, string[]];
    return next === '0' ? { ids } : { ids, next };
  }

  async countPinned(names: readonly string[]): Promise<readonly number[]> {
    const replies = await Promise.all(names.map((name) => this.#run('pinned', [name, '0', CHECKED_IN_COUNT])));
    return replies.map((reply) => (reply as [string, string[], number])[2]);
  }

  async superseded(instance: string, capabilities: readonly string[]): Promise<readonly string[]> {
    return (await this.#run('superseded', [instance, ...capabilities])) as string[];
  }

  waitingRoutes(): Promise<readonly WaitingRoute[]> {
    return withStoreErrors(async () => {
      const routes = (await this.#redis.zrange(this.#keys.routes, '0', '-1')).sort();
      const counts = await Promise.all(routes.map((route) => this.#redis.zcard(this.#keys.pickList(route))));
      return routes.map((route, i) => waitingRouteOf(route, counts[i]!)).filter(({ count }) => count > 0);
    }, 'routes');
  }
}
