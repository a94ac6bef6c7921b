// The ReleaseStore on Redis.
import type { Redis } from 'ioredis';
import { loadReader, loadScript, type ScriptRunner, scriptRunner } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { CoreKeys } from '../../catalog.js';
import { parseRelease, recordsOf } from './records.js';
import type { OpenRun, PromotionScope, ReleaseRecord, ReleaseStore, StoredRelease } from './store.js';

const FOLDER = 'core/policies/releases';
const scripts = {
  promote: loadScript(FOLDER, 'promote'),
  copy: loadScript(FOLDER, 'copy'),
  remove: loadScript(FOLDER, 'remove'),
  pinned: loadReader(FOLDER, 'pinned'),
  runs: loadReader(FOLDER, 'runs'),
  moveRun: loadScript(FOLDER, 'move-run'),
  superseded: loadReader(FOLDER, 'superseded'),
};

const PAGE_SIZE = 200;
/** A count checks this many entries, so that outdated ones cannot keep a release in use. */
const CHECKED_IN_COUNT = 20;

export class RedisReleaseStore implements ReleaseStore {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  readonly #run: ScriptRunner<typeof scripts>;

  constructor(redis: Redis, keys: CoreKeys) {
    this.#redis = redis;
    this.#keys = keys;
    this.#run = scriptRunner(redis, scripts, keys.prefix);
  }

  stored(): Promise<readonly StoredRelease[]> {
    return withStoreErrors(async () => {
      const records = await this.#redis.hgetall(this.#keys.releases);
      const read = async (name: string): Promise<StoredRelease> => {
        const offers = await this.#redis.smembers(this.#keys.releaseCapabilities(name));
        return [name, records[name]!, offers.sort()];
      };
      return Promise.all(Object.keys(records).sort().map(read));
    }, 'releases');
  }

  async copy(releases: readonly StoredRelease[]): Promise<void> {
    if (releases.length === 0) return;
    await this.#run(
      'copy',
      releases.flatMap(([name, record, offers]) => [name, record, offers.join(',')]),
    );
  }

  async all(): Promise<readonly ReleaseRecord[]> {
    const records = (await this.stored()).flatMap(([name, record, offers]) =>
      recordsOf(name, parseRelease(record, offers)),
    );
    return records.sort((a, b) => b.rank - a.rank);
  }

  async promote(
    name: string,
    percent: number,
    note = '',
    { capability = '', relieved = [] }: PromotionScope = {},
  ): Promise<void> {
    await this.#run('promote', [name, percent, note, capability, ...relieved]);
  }

  async remove(name: string): Promise<boolean> {
    return (await this.#run('remove', [name])) === 1;
  }

  async pinned(name: string, cursor = '0'): ReturnType<ReleaseStore['pinned']> {
    const [next, ids, , capabilities] = (await this.#run('pinned', [name, cursor, PAGE_SIZE])) as [
      string,
      string[],
      number,
      string[],
    ];
    return next === '0' ? { ids, capabilities } : { ids, capabilities, next };
  }

  async countPinned(names: readonly string[]): Promise<readonly number[]> {
    const replies = await Promise.all(names.map((name) => this.#run('pinned', [name, '0', CHECKED_IN_COUNT])));
    return replies.map((reply) => (reply as [string, string[], number])[2]);
  }

  async runs(name: string, count: number): Promise<readonly OpenRun[]> {
    const found: OpenRun[] = [];
    let cursor = '0';
    do {
      const [next, page] = (await this.#run('runs', [name, cursor, PAGE_SIZE])) as [string, [string, string][]];
      found.push(...page.map(([id, capability]) => ({ id, capability })));
      cursor = next;
    } while (cursor !== '0' && found.length < count);
    return found;
  }

  async moveRun({ id, capability }: OpenRun, from: string, to = ''): Promise<void> {
    await this.#run('moveRun', [id, capability, from, to]);
  }

  async superseded(instance: string, capabilities: readonly string[]): Promise<readonly string[]> {
    return (await this.#run('superseded', [instance, ...capabilities])) as string[];
  }
}
