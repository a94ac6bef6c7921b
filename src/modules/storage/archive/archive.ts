// Moves finished trees from Redis to PostgreSQL, and deletes them there when their time has come.
//
// Invariant: a finished tree is in Redis or, once it is marked there, whole in PostgreSQL. The other stores read it from
// either place, and restore it before they change it (read-through.ts).

import type { Redis } from 'ioredis';
import { inBatches } from '../../../base/in-batches.js';
import type { Postgres } from '../../../base/postgres/client.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import { pausesWork } from '../../../core/ports/recovery/contract.js';
import type { RecoveryStore, TaskFacts } from '../../../core/ports/recovery/store.js';
import type { Purge, Reviewed } from '../../../core/ports/retention/contract.js';
import type { TaskStore } from '../../../core/stores.js';
import type { ArchiveKeys } from './keys.js';
import { Marks } from './marks.js';
import { unpack } from './packing.js';
import { ArchiveTables, type ExpiredTree } from './postgres-store.js';
import { ArchiveReader } from './reader.js';
import type { TaskLine } from './record.js';
import { type Claim, type ReadTree, RedisTrees, type WholeTree } from './redis-trees.js';
import { toRow } from './rows.js';
import { rowsOfRecord } from './terms.js';

export interface Archiving {
  readonly trees: number;
  readonly tasks: number;
  /** The trees that cannot be archived. */
  readonly skipped: readonly { readonly root: string; readonly why: string }[];
  /** Whether more trees may be due. */
  readonly more: boolean;
}

/** @internal */
export interface ArchiveDeps {
  readonly redis: Redis;
  readonly keys: ArchiveKeys;
  readonly postgres: Postgres;
  readonly partition: number;
  readonly recovery: RecoveryStore;
  /** The tasks in Redis. */
  readonly tasks: Pick<TaskStore, 'covered' | 'unpublishedDeadLetters'>;
  /** The retention period in ms, as this process knows it. */
  readonly retentionMs: () => number;
}

/** Trees are written together until they have this size. */
const BATCH_BYTES = 8 * 1024 * 1024;
const PAGE = 500;

/**
 * The archive of one partition. Any number of processes may call these methods concurrently, and may die at any time.
 * They reject with STORE_UNAVAILABLE.
 */
export class Archive {
  /** @internal */
  readonly marks: Marks;
  /** @internal */
  readonly tables: ArchiveTables;
  /** @internal */
  readonly reader: ArchiveReader;
  readonly #trees: RedisTrees;
  readonly #deps: ArchiveDeps;

  /** @internal */
  constructor(deps: ArchiveDeps) {
    const { redis, keys, postgres, partition, retentionMs } = deps;
    this.#deps = deps;
    this.marks = new Marks(redis, keys);
    this.tables = new ArchiveTables(postgres, partition);
    this.#trees = new RedisTrees(redis, keys, retentionMs);
    this.reader = new ArchiveReader(this.tables, this.marks, this.#trees, deps.recovery);
  }

  /** Whether a run or task is archived. Does not need PostgreSQL. */
  async holds(id: string): Promise<boolean> {
    return (await this.marks.locate(id)).place === 'archive';
  }

  /**
   * For the next `ms`, trees become due `afterMs` after they end. 0 stops that. Resolves to whether trees that ended earlier remain
   * to be found by further calls.
   */
  watchEnds(ms: number, afterMs: number): Promise<boolean> {
    return this.marks.watchEnds(ms, afterMs);
  }

  /** Restores some of the marks that Redis may have lost. Resolves to whether all are there. */
  checkMarks(): Promise<boolean> {
    return this.marks.check((after) => this.tables.runsAfter(after, 2 * PAGE));
  }

  /** Returns the tree of a run or task to Redis, if it is archived. */
  restore(id: string): Promise<boolean> {
    return this.reader.restore(id);
  }

  /** The roots of the stored trees that have any of these runs. */
  async rootsOf(runs: readonly string[]): Promise<readonly string[]> {
    return [...new Set(Array.from((await this.tables.rootsOf(runs)).values(), ({ root }) => root))];
  }

  /** Replaces a tree in Redis with its stored copy, if Redis has returned to a time before the tree ended. */
  async catchUp(root: string): Promise<void> {
    const { recovery } = this.#deps;
    const tasks = await this.#storedTasks(root);
    const facts: (TaskFacts | undefined)[] = [];
    for (const some of inBatches(tasks, PAGE))
      facts.push(...(await Promise.all(some.map(({ id }) => recovery.facts(id)))));
    if (!(await this.holds(root)) && !isOutdated(tasks, facts)) return;
    // The mark makes the next pass continue here, if this one is interrupted.
    await this.#trees.reserve(root, root, true);
    // Ending the tasks removes them from the queues, timers and limits.
    const ends = tasks.map((task) => ({ task, at: Number(task.fields.finished_at) }));
    for (const { task } of ends.sort((a, b) => a.at - b.at))
      await recovery.conclude(task.id, JSON.parse(task.outcome!));
    await this.reader.restore(root);
  }

  /** The capabilities of the dead tasks that keep a tree, and whose dead letters are not in the index. */
  async unindexedCapabilities(): Promise<ReadonlySet<string>> {
    const capabilities = new Set<string>();
    for (const { root, letters } of await this.tables.withLetters()) {
      if (await this.#hasLetter(letters)) continue;
      for (const { fields } of await this.#storedTasks(root))
        if (fields.state === 'dead') capabilities.add(fields.capability!);
    }
    return capabilities;
  }

  async #storedTasks(root: string): Promise<TaskLine[]> {
    const [record = null] = await this.tables.records([root]);
    return (await unpack(record)).lines.filter((line) => line.kind === 'task');
  }

  /** Updates the terms of some trees that version 0.1 archived. Resolves to whether more may remain. */
  completeTerms(): Promise<boolean> {
    return this.tables.addTenantTerms(rowsOfRecord);
  }

  /** The number of runs that have been due for at least `byMs`. Does not need PostgreSQL. */
  overdue(byMs: number): Promise<number> {
    return this.marks.overdue(byMs);
  }

  /** Archives some of the trees that ended at least `afterMs` ago. `keepsAnswers`: see RetentionPolicy. */
  async moveDue(afterMs: number, keepsAnswers = false): Promise<Archiving> {
    const { now, more, trees: claims, interrupted, shared } = await this.#trees.claim(afterMs);
    // An outdated tree must not replace its record.
    const { loss, stage } = await this.#deps.recovery.check();
    if (loss !== undefined && pausesWork(stage)) return { trees: 0, tasks: 0, skipped: [], more: false };
    const skipped = shared.map((root) => ({ root, why: 'one of its runs also has tasks of another tree' }));
    let batch: ReadTree[] = [];
    let [trees, tasks, size] = [0, 0, 0];
    const flush = async (): Promise<void> => {
      const stored = await this.tables.put(await Promise.all(batch.map((read) => toRow(read, now, keepsAnswers))));
      for (const { tree } of await this.#trees.delete(batch.filter(({ claim }) => stored.has(claim.root)))) {
        trees += 1;
        tasks += tree.tasks.length;
      }
      [batch, size] = [[], 0];
    };
    for await (const read of this.#trees.read(claims)) {
      if ('why' in read) {
        await this.#trees.skip(read.claim);
        skipped.push({ root: read.claim.root, why: read.why });
      } else if (await this.#isSettled(read.claim, read.tree)) {
        await this.#addCancellations(read.tree);
        batch.push(read);
        size += read.bytes;
        if (size >= BATCH_BYTES) await flush();
      }
    }
    await flush();
    // Such a tree is marked, but a part of it is in Redis. It is archived again from the start.
    for (const root of interrupted) await this.reader.restore(root);
    return { trees, tasks, skipped, more };
  }

  /** False while a manager still has work to do on the tree. It is due again once its claim has ended. */
  async #isSettled({ root }: Claim, { tasks }: WholeTree): Promise<boolean> {
    // A run of the first release that is not yet in the index of its tree.
    if (tasks.every(({ id, fields }) => (fields.root ?? root) !== root && id.split('.', 1)[0] !== fields.root))
      return false;
    // A dead letter is built from its task in Redis.
    const dead = tasks.flatMap(({ id, fields }) => (fields.state === 'dead' ? [id] : []));
    return dead.length === 0 || (await this.#deps.tasks.unpublishedDeadLetters(dead)).length === 0;
  }

  async #addCancellations(whole: WholeTree): Promise<void> {
    if (whole.tree.cancelled === undefined) return;
    for (const some of inBatches(whole.tasks, PAGE)) {
      const found = await this.#deps.tasks.covered(
        whole.tree.root,
        some.map(({ id }) => id),
      );
      const covered = new Map(found.map((task) => [task.id, task]));
      for (const task of some) task.covered = covered.get(task.id);
    }
  }

  /**
   * Deletes the trees that ended before a time, except those that the replay of a dead letter needs. With `drained`, it
   * also keeps those that may have a message in another queue. Yields after each step.
   */
  async *expire({ before, dryRun, drained }: Purge): AsyncGenerator<Reviewed> {
    for (let page: ExpiredTree[] | undefined; page === undefined || page.length === PAGE;) {
      page = await this.tables.expired(before, page?.at(-1), PAGE);
      const reasons = await Promise.all(page.map((tree) => this.#whyKept(tree, drained)));
      // A tree that has returned to Redis is counted there.
      const isCounted = await Promise.all(page.map(({ root }) => this.holds(root)));
      const free = page.flatMap(({ root }, i) => (reasons[i] === undefined ? [root] : []));
      const unmark = (names: string[]) => this.marks.remove(names);
      const gone = new Set(dryRun || free.length === 0 ? free : await this.tables.delete(free, before, unmark));
      const [deleted, kept] = [
        { runs: 0, tasks: 0 },
        { replayable: 0, queued: 0 },
      ];
      for (const [i, { root, runs, tasks }] of page.entries()) {
        if (!isCounted[i]) continue;
        if (reasons[i] !== undefined) kept[reasons[i]] += runs;
        if (!gone.has(root)) continue;
        deleted.runs += runs;
        deleted.tasks += tasks;
      }
      yield { deleted, kept };
    }
  }

  /** By the rules of expiry.lua and review.lua. */
  async #whyKept(
    { letters, queued }: ExpiredTree,
    drained: Purge['drained'],
  ): Promise<'replayable' | 'queued' | undefined> {
    if (await this.#hasLetter(letters)) return 'replayable';
    // After a loss, the index may still lack them.
    if (letters.length > 0 && (await this.#deps.recovery.check()).stage !== 'done') return 'replayable';
    const { redis, keys } = this.#deps;
    const unknown = drained === undefined ? [] : queued.filter((capability) => !drained.includes(capability));
    const counts = unknown.length === 0 ? [] : await withStoreErrors(() => redis.hmget(keys.leftovers, ...unknown));
    return counts.some((count) => count !== null) ? 'queued' : undefined;
  }

  async #hasLetter(ids: readonly string[]): Promise<boolean> {
    const { redis, keys } = this.#deps;
    for (const some of inBatches(ids, PAGE)) {
      const scores = await withStoreErrors(() => redis.zmscore(keys.letters, ...some));
      if (scores.some((score) => score !== null)) return true;
    }
    return false;
  }

  /** The recorded effects of a task, by key. undefined: it is not archived. */
  async effects(id: string): Promise<Readonly<Record<string, string>> | undefined> {
    const task = (await this.reader.find(id, await this.marks.locate(id)))?.task(id);
    return task && (task.once ?? {});
  }

  /** The stored trees whose root belongs to a tenant, including outdated copies. */
  async *treesOf(tenant: string): AsyncIterable<{ readonly root: string; readonly tasks: number }> {
    let page = await this.tables.ofTenant(tenant, '', PAGE);
    for (; page.length > 0; page = await this.tables.ofTenant(tenant, page.at(-1)!.root, PAGE)) yield* page;
  }

  /** Whether all tasks in the stored copy of a tree belong to a tenant. */
  async hasOnly(root: string, tenant: string): Promise<boolean> {
    return (await this.#storedTasks(root)).every(({ fields }) => fields.tenant === tenant);
  }

  /** Deletes a tree, whatever still needs it. */
  async erase(root: string): Promise<void> {
    await this.tables.deleteIf(root, (names) => this.marks.remove(names).then(() => true));
  }

  /** Returns a tree to Redis, and deletes its copy. false: it is not in Redis, and nothing was deleted. */
  async withdraw(root: string): Promise<boolean> {
    await this.reader.restore(root);
    // While the row is locked, so that a manager that archives the tree afterwards stores a new one.
    return this.tables.deleteIf(root, () => this.marks.keepInRedis(root));
  }

  /** Deletes the chunks of the trees that ended before a time, unless a replay may continue them. */
  async expireChunks(before: number): Promise<void> {
    for (let deleted = PAGE; deleted === PAGE;) {
      deleted = await this.tables.deleteChunks(before, PAGE);
      if (deleted > 0) await this.marks.remove([]);
    }
  }
}

/** Whether Redis lacks an end that the record has. A replay, or a new task with the same id, makes Redis the newer copy. */
function isOutdated(stored: readonly TaskLine[], inRedis: readonly (TaskFacts | undefined)[]): boolean {
  let lacksEnd = false;
  for (const [i, { fields }] of stored.entries()) {
    const task = inRedis[i];
    if (task === undefined) continue;
    const deaths = Number(fields.deaths ?? 0);
    const isReplayed = fields.state === 'dead' && deaths > 0 && task.deaths === deaths && task.state !== 'dead';
    if (isReplayed || task.deaths > deaths || task.submittedAt > Number(fields.finished_at)) return false;
    lacksEnd ||= task.state !== fields.state || task.deaths < deaths;
  }
  return lacksEnd;
}
