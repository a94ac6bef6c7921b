// Finds and opens archived trees, and restores one to Redis when something is about to change it.

import { batchedOverSocket } from '../../../base/async/batch.js';
import { unlessLate } from '../../../base/async/within.js';
import { Cache } from '../../../base/cache.js';
import { isStoreOutage } from '../../../base/errors/store-outage.js';
import { splitTaskId } from '../../../base/names.js';
import { systemClock } from '../../../base/time/clock.js';
import type { RecoveryStore } from '../../../core/ports/recovery/store.js';
import type { Location, Marks } from './marks.js';
import { ArchivedOutput, joinOutput } from './output.js';
import { unpack } from './packing.js';
import type { ArchiveTables, PackedTree } from './postgres-store.js';
import { type OutputLine, toRecord } from './record.js';
import type { RedisTrees } from './redis-trees.js';
import { ArchivedTree, treeTaskOf } from './tree.js';

/** One request reads a tree many times. */
const CACHE = { maxBytes: 32 * 1024 * 1024, maxAgeMs: 10_000 };
/** A larger record counts as this much, since paging through it would otherwise load it for every page. */
const MAX_COUNTED_BYTES = 0.45 * CACHE.maxBytes;
/** Above this size, the cache holds only one record. */
const HUGE_BYTES = 64 * 1024 * 1024;
/** Parsed JSON takes about this many times its size. */
const HEAP_FACTOR = 3;
/** How long a read waits for PostgreSQL while nothing shows a loss, and how long it then does without. */
const DOUBT_WAIT_MS = 5000;
const DOUBT_PAUSE_MS = 30_000;

interface Loaded<T> {
  readonly value: T;
  readonly bytes: number;
}

export class ArchiveReader {
  readonly #tables: ArchiveTables;
  readonly #marks: Marks;
  readonly #trees: RedisTrees;
  readonly #recovery: RecoveryStore;
  readonly #cache = new Cache<Promise<unknown>>(systemClock, CACHE);
  readonly #restoring = new Map<string, Promise<void>>();
  #doubtsAgainAt = 0;

  constructor(tables: ArchiveTables, marks: Marks, trees: RedisTrees, recovery: RecoveryStore) {
    this.#recovery = recovery;
    this.#tables = tables;
    this.#marks = marks;
    this.#trees = trees;
  }

  /** The archived tree of a run, task or root. */
  async find(id: string, location: Location): Promise<ArchivedTree | undefined> {
    const root = await this.#rootOf(id, location);
    return root === undefined ? undefined : this.open(root, location);
  }

  open(root: string, location: Location): Promise<ArchivedTree | undefined> {
    return this.#cached(`tree ${root}`, location, async () => {
      const { lines, bytes } = await unpack((await this.#record(root)) ?? null);
      return { value: bytes === 0 ? undefined : new ArchivedTree(toRecord(lines)), bytes };
    });
  }

  output(tree: ArchivedTree, location: Location): Promise<ArchivedOutput> {
    const { root } = tree.record.tree;
    return this.#cached(`output ${root}`, location, async () => {
      const { lines, bytes } = await outputOf(await this.#tables.whole(root));
      const pathOf = (id: string) => (tree.task(id) === undefined ? [] : treeTaskOf(tree.task(id)!).path);
      return { value: new ArchivedOutput(lines, pathOf), bytes };
    });
  }

  /**
   * Moves the tree of a run or task back to Redis. Resolves to false if it is not archived. It may be archived again,
   * or still, so the caller must expect another refusal.
   */
  async restore(id: string, isReplay = false): Promise<boolean> {
    const location = await this.#marks.locate(id);
    const root = await this.#rootOf(id, location);
    if (root === undefined) {
      // PostgreSQL has gone back to a time before the tree was archived.
      if (location.place === 'archive') await this.#marks.remove([id, splitTaskId(id).run]);
      return location.place === 'archive';
    }
    if (isReplay) await this.#tables.markReplayed(root);
    const restoring =
      this.#restoring.get(root) ?? this.#restore(root, id, location.now).finally(() => this.#restoring.delete(root));
    this.#restoring.set(root, restoring);
    await restoring;
    return true;
  }

  async #restore(root: string, id: string, now: number): Promise<void> {
    const token = await this.#trees.reserve(root, id);
    if (token === undefined) return;
    // After the reservation, since no record changes while a tree is reserved.
    const packed = await this.#tables.whole(root);
    if (packed === undefined) return this.#trees.abandon(root, token, id);
    const [record, output] = await Promise.all([unpack(packed.record), outputOf(packed)]);
    await this.#trees.restore({ ...toRecord(record.lines), output: output.lines }, token, now);
  }

  async #rootOf(id: string, location: Location): Promise<string | undefined> {
    if (location.place === 'redis') return undefined;
    if (location.place === 'archive')
      return this.#cached(`root ${id}`, location, async () => ({ value: (await this.#stored(id))?.root, bytes: 0 }));
    return this.#doubtful(id);
  }

  /**
   * Until a manager has checked the marks, any id that Redis does not know may be archived. After a loss, only
   * PostgreSQL can tell. A new installation has no marks either, and its plain tasks must run without PostgreSQL.
   */
  async #doubtful(id: string): Promise<string | undefined> {
    const { loss } = await this.#recovery.check();
    if (loss === undefined && performance.now() < this.#doubtsAgainAt) return undefined;
    const answer = await (loss === undefined ? withinOrUnavailable(this.#stored(id), DOUBT_WAIT_MS) : this.#stored(id));
    if (answer === 'unavailable') this.#doubtsAgainAt = performance.now() + DOUBT_PAUSE_MS;
    return answer === 'unavailable' || answer?.isReplayed ? undefined : answer?.root;
  }

  readonly #stored = batchedOverSocket(500, async (ids: readonly string[]) => {
    const found = await this.#tables.rootsOf([...new Set(ids.flatMap((id) => [id, splitTaskId(id).run]))]);
    return ids.map((id) => found.get(id) ?? found.get(splitTaskId(id).run));
  });

  readonly #record = batchedOverSocket(25, (roots: readonly string[]) => this.#tables.records(roots));

  /** Concurrent calls share one load. Failures and missing values are not kept. */
  #cached<T>(name: string, { version }: Location, load: () => Promise<Loaded<T>>): Promise<T> {
    const key = `${version} ${name}`;
    const known = this.#cache.get(key) as Promise<T> | undefined;
    if (known !== undefined) return known;
    const keep = (entry: Promise<T>, bytes: number): void => {
      this.#cache.set(
        key,
        entry,
        bytes > HUGE_BYTES ? 1.2 * MAX_COUNTED_BYTES : Math.min(HEAP_FACTOR * bytes, MAX_COUNTED_BYTES),
      );
      // An idle process would hold it indefinitely.
      if (HEAP_FACTOR * bytes > MAX_COUNTED_BYTES) setTimeout(() => this.#cache.take(key), CACHE.maxAgeMs).unref();
    };
    const loading = load().then(
      ({ value, bytes }) => {
        if (value === undefined) this.#cache.take(key);
        else keep(Promise.resolve(value), bytes);
        return value;
      },
      (error) => {
        this.#cache.take(key);
        throw error;
      },
    );
    keep(loading, 0);
    return loading;
  }
}

async function outputOf(packed: PackedTree | undefined): Promise<{ lines: OutputLine[]; bytes: number }> {
  const [lasting, expiring] = await Promise.all([unpack(packed?.output ?? null), unpack(packed?.chunks ?? null)]);
  const lines = joinOutput(lasting.lines as OutputLine[], expiring.lines as OutputLine[]);
  return { lines, bytes: lasting.bytes + expiring.bytes };
}

function withinOrUnavailable<T>(query: Promise<T>, ms: number): Promise<T | 'unavailable'> {
  const answer = query.catch((error) => (isStoreOutage(error) ? ('unavailable' as const) : Promise.reject(error)));
  return unlessLate(systemClock, ms, answer, () => 'unavailable' as const);
}
