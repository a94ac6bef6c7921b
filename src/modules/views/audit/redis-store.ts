// The AuditStore on Redis. It scans all keys and indexes in pages, and reads each task atomically with a script. It
// never writes, and holds only one page and a few lists of dependents in memory.

import type { Redis } from 'ioredis';
import { Memoized } from '../../../base/async/memoized.js';
import { cursorPages } from '../../../base/cursor-pages.js';
import { inBatches } from '../../../base/in-batches.js';
import { joinTaskId, splitTaskId } from '../../../base/names.js';
import type { PriorityClass } from '../../../base/priority.js';
import { readAll, serverTime } from '../../../base/redis/commands.js';
import { pairs } from '../../../base/redis/fields.js';
import { loadScript, type Reply, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { CoreKeys } from '../../../core/catalog.js';
import { RUN, TASK } from '../../../core/policies/keys.js';
import { isConfirmed, RECHECK_MS, undeferred } from '../../../core/queue/deliver/rules/outbox.js';
import { isFinal, isSkipped } from '../../../core/tasks/contract.js';
import { replies } from '../../../core/tasks/queries/reading.js';
import { type TaskReply, toTaskSnapshot } from './replies.js';
import type { AuditStore, DependencySnapshot, RunSnapshot, TaskSnapshot, TaskSubject, UnclaimedTask } from './store.js';
import { walkAll } from './walk.js';

const snapshot = loadScript('modules/views/audit', 'snapshot');
const edges = loadScript('modules/views/audit', 'edges');

/** Tasks per script call. Redis needs a few ms for a batch. */
const BATCH = 100;
/** Dependencies per call, and the number of entries of each list of dependents that the script compares. */
const DEPENDENCIES = 100;
const LIST_ENTRIES = 500;
const LIST_PAGE = 5000;
const PAGE = 500;
const COUNT_TRIES = 5;
/** Maximum number of cached entries of long lists of dependents. */
const MAX_KEPT = 300_000;
const CLASSES = [0, 1, 2, 3] as const satisfies readonly PriorityClass[];

export interface AuditStoreOptions {
  /** Tests only: replaces the Redis clock in the scripts, in ms. */
  readonly now?: () => number;
}

export class RedisAuditStore implements AuditStore {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  readonly #now: (() => number) | undefined;
  /** Long lists of dependents, cached by key. */
  readonly #lists = new Map<string, Memoized<ReadonlySet<string>>>();
  #kept = 0;

  constructor(redis: Redis, keys: CoreKeys, options: AuditStoreOptions = {}) {
    this.#redis = redis;
    this.#keys = keys;
    this.#now = options.now;
  }

  subjects(run?: string): ReturnType<AuditStore['subjects']> {
    this.#clearLists();
    return walkAll(this.#redis, this.#keys, run);
  }

  async readTasks(subjects: readonly TaskSubject[], again?: 'again'): Promise<readonly TaskSnapshot[]> {
    if (again !== undefined) this.#clearLists();
    const seen: TaskSnapshot[] = [];
    for (const some of inBatches(subjects, BATCH)) {
      const args = some.flatMap(({ task, holder, unique, slot, line }) =>
        [task, holder, unique, slot, line].map((hint) => hint ?? ''),
      );
      const [now, tasks] = (await this.#run(snapshot, args)) as [string, TaskReply[]];
      const whole = tasks.map(async (reply, i): Promise<TaskSnapshot> => {
        const one = toTaskSnapshot(some[i]!.task, Number(now), reply);
        const waits = one.record?.state === 'blocked' && one.run !== 'open';
        return waits ? { ...one, edges: await this.#dependencies(one.id) } : one;
      });
      seen.push(...(await Promise.all(whole)));
    }
    return seen;
  }

  async #dependencies(id: string): Promise<DependencySnapshot[]> {
    const found: DependencySnapshot[] = [];
    const scan = (cursor: string) =>
      withStoreErrors(() => this.#redis.sscan(this.#keys.open(id), cursor, 'COUNT', DEPENDENCIES));
    for await (const keys of cursorPages(scan)) {
      // Redis ignores COUNT for a small set.
      for (const some of inBatches(keys, DEPENDENCIES)) {
        const rows = (await this.#run(edges, [id, LIST_ENTRIES, ...some])) as [number, string, string][];
        for (const [i, [waits, state, listing]] of rows.entries()) {
          if (waits === 0) continue;
          const key = some[i]!;
          const listed = listing === 'listed' || (listing === 'unsure' && (await this.#hasDependent(id, key)));
          found.push({ key, state: state === '' ? undefined : (state as DependencySnapshot['state']), listed });
        }
      }
    }
    return found;
  }

  /** Whether a dependency's long list of dependents contains the task. Each list is read once and cached. */
  async #hasDependent(id: string, dependency: string): Promise<boolean> {
    const { run, key } = splitTaskId(id);
    const list = this.#keys.dependents(joinTaskId(run, dependency));
    const known = this.#lists.getOrInsertComputed(list, () => new Memoized(() => this.#readList(list)));
    return (await known.get()).has(key);
  }

  async #readList(list: string): Promise<ReadonlySet<string>> {
    const keys = new Set<string>();
    for (let from = 0; ; from += LIST_PAGE) {
      const entries = await withStoreErrors(() => this.#redis.lrange(list, from, from + LIST_PAGE - 1));
      for (const entry of entries) keys.add(entry.slice(2));
      if (entries.length < LIST_PAGE) break;
    }
    if (this.#kept + keys.size > MAX_KEPT) this.#clearLists();
    this.#kept += keys.size;
    return keys;
  }

  #clearLists(): void {
    this.#lists.clear();
    this.#kept = 0;
  }

  async readRun(run: string): Promise<RunSnapshot | undefined> {
    for (let tries = 0; tries < COUNT_TRIES; tries++) {
      const before = await this.#runRecord(run);
      const counted = await this.#countMembers(run);
      const seen = await this.#runRecord(run);
      // The run's record changes whenever a member ends. If it is unchanged, no member ended during the count.
      if (JSON.stringify(before.slice(0, 5)) !== JSON.stringify(seen.slice(0, 5))) continue;
      const [status, total, done, failed, members, retention, listed, ownTask, unreleased, releasing] = seen;
      return {
        run,
        now: await this.now(),
        status: status === null ? undefined : String(status),
        total: Number(total ?? 0),
        done: Number(done ?? 0),
        failed: Number(failed ?? 0),
        members: Number(members),
        ...counted,
        retention: retention === null ? undefined : Number(retention),
        listed: listed !== null,
        ownTask: ownTask === 1,
        unreleased: Number(unreleased),
        releasing: releasing !== null,
      };
    }
    return undefined;
  }

  async #runRecord(run: string): Promise<readonly (string | number | null)[]> {
    const keys = this.#keys;
    const [record, ...rest] = await readAll(this.#redis, keys.prefix, [
      ['HMGET', keys.run(run), RUN.state.stored, RUN.total.stored, RUN.done.stored, RUN.failed.stored],
      ['LLEN', keys.members(run)],
      ['ZSCORE', keys.retention, run],
      ['ZSCORE', keys.runs, run],
      ['EXISTS', keys.task(run)],
      ['LLEN', keys.dependents(run)],
      ['ZSCORE', keys.releasing, run],
    ]);
    return [...(record as (string | null)[]), ...(rest as (string | number | null)[])];
  }

  async #countMembers(run: string): Promise<Pick<RunSnapshot, 'stored' | 'over' | 'finishedFailed'>> {
    const counted = { stored: 0, over: 0, finishedFailed: 0 };
    for (let from = 0; ; from += PAGE) {
      const members = await withStoreErrors(() => this.#redis.lrange(this.#keys.members(run), from, from + PAGE - 1));
      const pipeline = this.#redis.pipeline();
      for (const key of members)
        pipeline.hmget(this.#keys.task(joinTaskId(run, key)), TASK.state.stored, TASK.reason.stored);
      const states = await withStoreErrors(() => replies(pipeline));
      for (const [state, reason] of states as [NonNullable<DependencySnapshot['state']> | null, string | null][]) {
        if (state === null) continue;
        counted.stored += 1;
        if (!isFinal(state)) continue;
        counted.over += 1;
        if (state !== 'completed' && !isSkipped({ reason })) counted.finishedFailed += 1;
      }
      if (members.length < PAGE) return counted;
    }
  }

  async *unclaimed(): AsyncIterable<readonly UnclaimedTask[]> {
    const now = await this.now();
    for (const priority of CLASSES) {
      const key = this.#keys.ready(priority);
      const scan = (cursor: string) => withStoreErrors(() => this.#redis.zscan(key, cursor, 'COUNT', PAGE));
      for await (const entries of cursorPages(scan)) {
        const confirmed: [string, number][] = [];
        for (const [id, at] of pairs(entries))
          if (isConfirmed(Number(at))) confirmed.push([id, undeferred(Number(at), now)]);
        if (confirmed.length > 0) yield await this.#unclaimedOf(confirmed, priority);
      }
    }
  }

  async #unclaimedOf(confirmed: readonly [string, number][], priority: PriorityClass): Promise<UnclaimedTask[]> {
    const pipeline = this.#redis.pipeline();
    const names = [
      TASK.state,
      TASK.capability,
      TASK.assigned_to,
      TASK.listed_in,
      TASK.least_connections,
      TASK.requires,
    ].map((field) => field.stored);
    for (const [id] of confirmed) pipeline.hmget(this.#keys.task(id), ...names);
    const records = (await withStoreErrors(() => replies(pipeline))) as (string | null)[][];
    return records.flatMap(([state, capability, to, ...routing], i) => {
      // Such a task waits in a list, or for a moment in the inbox of a bus-only agent.
      const isRouted = routing.some((field) => field !== null);
      if (state !== 'ready' || typeof capability !== 'string' || isRouted) return [];
      const agent = to ?? undefined;
      const [id, at] = confirmed[i]!;
      return [{ id, capability, priority, confirmedAt: at - RECHECK_MS, agent }];
    });
  }

  async now(): Promise<number> {
    return this.#now?.() ?? withStoreErrors(() => serverTime(this.#redis));
  }

  #run(script: typeof snapshot, args: readonly (string | number)[]): Promise<Reply> {
    const now = this.#now === undefined ? '' : this.#now();
    return runScript(this.#redis, script, [this.#keys.prefix, now, 0, ...args]);
  }
}
