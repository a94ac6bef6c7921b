// The index that lists the blobs of each tree. The scripts are in this folder.

import type { Redis } from 'ioredis';
import { readRunId } from '../../../base/redis/info.js';
import { type Argument, loadScript, type Reply, runScript, type Script } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { CoreKeys } from '../../catalog.js';
import { type BlobLocation, CHECK_INTERVAL_MS, DELETE_BATCH, type DueTree, type TreeUse } from './store.js';

const script = (name: string) => loadScript('core/data/blobs', name);
const scripts = { add: script('add'), due: script('due'), record: script('record'), remove: script('remove') };
const locate = loadScript('core/data/blobs', 'locate');

/**
 * A `root` is the root of a tree, or the id of a workflow history, which counts as a tree of its own.
 *
 * A blob is added to the index before it is written, and only indexed blobs are ever deleted. So a crashed writer leaves
 * no orphan, and neither the loss of the index nor another installation in the same bucket causes a deletion.
 */
export class BlobIndex {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  readonly #now: (() => number) | undefined;

  /** @internal `now`: for tests only, the current time for the scripts. */
  constructor(redis: Redis, keys: CoreKeys, now?: () => number) {
    this.#redis = redis;
    this.#keys = keys;
    this.#now = now;
  }

  async location(): Promise<BlobLocation | undefined> {
    const text = await withStoreErrors(() => this.#redis.get(this.#keys.blobLocation), 'blob store');
    return text === null ? undefined : (JSON.parse(text) as BlobLocation);
  }

  /**
   * Stores `to`, unless the stored location has a higher generation, or an id that is neither its own nor `replaces`.
   * Resolves with the stored location.
   */
  async setLocation(to: BlobLocation, replaces = ''): Promise<BlobLocation> {
    const args = [this.#keys.prefix, JSON.stringify(to), replaces];
    return JSON.parse((await runScript(this.#redis, locate, args)) as string);
  }

  /** The run_id of the Redis process, and its time in epoch ms. */
  async server(): Promise<{ readonly process: string; readonly now: number }> {
    const read = () => Promise.all([readRunId(this.#redis), this.#redis.time()]);
    const [process, [seconds]] = await withStoreErrors(read, 'blob store');
    return { process, now: this.#now?.() ?? Number(seconds) * 1000 };
  }

  /** Counts as a use of the tree. */
  async add(root: string, key: string): Promise<void> {
    await this.#run(scripts.add, root, key);
  }

  /** The trees whose check is due, the longest overdue first. */
  async due(limit: number): Promise<readonly DueTree[]> {
    const trees = (await this.#run(scripts.due, limit)) as [string, number][];
    return trees.map(([root, usedAt]) => ({ root, usedAt }));
  }

  /**
   * Records a check, and schedules the next. A tree with referrers counts as 'used'. If the tree has been 'gone' for CHECK_INTERVAL_MS, with no other result and
   * no add() in between, resolves with keys to delete, and the tree stays due.
   */
  async record(root: string, use: TreeUse): Promise<readonly string[]> {
    return (await this.#run(scripts.record, root, use, DELETE_BATCH)) as string[];
  }

  /** Removes deleted blobs, and the tree with its last blob. */
  async remove(root: string, keys: readonly string[]): Promise<void> {
    await this.#run(scripts.remove, root, ...keys);
  }

  #run(which: Script, ...args: Argument[]): Promise<Reply> {
    return runScript(this.#redis, which, [this.#keys.prefix, this.#now?.() ?? '', CHECK_INTERVAL_MS, ...args]);
  }
}
