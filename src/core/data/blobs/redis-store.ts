// The BlobIndex on Redis. The scripts are in this folder.
import type { Redis } from 'ioredis';
import { type Argument, loadScript, type Reply, runScript, type Script } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { CoreKeys } from '../../catalog.js';
import {
  type BlobIndex,
  type BlobLocation,
  CHECK_INTERVAL_MS,
  DELETE_BATCH,
  type DueTree,
  type TreeUse,
} from './store.js';

const script = (name: string) => loadScript('core/data/blobs', name);
const scripts = { add: script('add'), due: script('due'), record: script('record'), remove: script('remove') };
const locate = loadScript('core/data/blobs', 'locate');

export class RedisBlobIndex implements BlobIndex {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  readonly #now: (() => number) | undefined;

  /** `now`: for tests only, the current time for the scripts. */
  constructor(redis: Redis, keys: CoreKeys, now?: () => number) {
    this.#redis = redis;
    this.#keys = keys;
    this.#now = now;
  }

  async location(): Promise<BlobLocation | undefined> {
    const text = await withStoreErrors(() => this.#redis.get(this.#keys.blobLocation), 'blob store');
    return text === null ? undefined : (JSON.parse(text) as BlobLocation);
  }

  async setLocation(to: BlobLocation, replaces = ''): Promise<BlobLocation> {
    const args = [this.#keys.prefix, JSON.stringify(to), replaces];
    return JSON.parse((await runScript(this.#redis, locate, args)) as string);
  }

  async server(): ReturnType<BlobIndex['server']> {
    const read = () => Promise.all([this.#redis.info('server'), this.#redis.time()]);
    const [info, [seconds]] = await withStoreErrors(read, 'blob store');
    return { process: /^run_id:(\w+)/m.exec(info)?.[1] ?? '', now: this.#now?.() ?? Number(seconds) * 1000 };
  }

  async add(root: string, key: string): Promise<void> {
    await this.#run(scripts.add, root, key);
  }

  async due(limit: number): Promise<readonly DueTree[]> {
    const trees = (await this.#run(scripts.due, limit)) as [string, number][];
    return trees.map(([root, usedAt]) => ({ root, usedAt }));
  }

  async record(root: string, use: TreeUse): Promise<readonly string[]> {
    return (await this.#run(scripts.record, root, use, DELETE_BATCH)) as string[];
  }

  async remove(root: string, keys: readonly string[]): Promise<void> {
    await this.#run(scripts.remove, root, ...keys);
  }

  #run(which: Script, ...args: Argument[]): Promise<Reply> {
    return runScript(this.#redis, which, [this.#keys.prefix, this.#now?.() ?? '', CHECK_INTERVAL_MS, ...args]);
  }
}
