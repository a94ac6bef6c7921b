// The queries of the Redis TaskStore.

import { countOf, sum } from '../../../base/counts.js';
import { cursorPages } from '../../../base/cursor-pages.js';
import { inBatches } from '../../../base/in-batches.js';
import { joinTaskId, splitTaskId } from '../../../base/names.js';
import { PRIORITY_CLASSES, type PriorityClass } from '../../../base/priority.js';
import { readHash } from '../../../base/redis/fields.js';
import { batchedOn } from '../../../base/redis/in-process.js';
import { scanHash } from '../../../base/redis/scan-members.js';
import { loadScript, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import { RUN, TASK } from '../../policies/keys.js';
import { LOCKS_PLACE } from '../../policies/limits/uses.js';
import { isConfirmed } from '../../queue/deliver/rules/outbox.js';
import type { TaskConnection } from '../../queue/task/connection.js';
import { EPOCH } from '../../queue/task/keys.js';
import type { RunCursor, TaskCursor } from '../../queue/task/lookup.js';
import { RUN_PATTERN } from '../../queue/task/rules/of-pattern.js';
import { splitLines } from '../../queue/task/rules/tool-errors.js';
import type { Expiring, Overdue } from '../../queue/timers/store.js';
import type { TaskStore } from '../../stores.js';
import type { Task, TaskOutcome, TaskState } from '../contract.js';
import { answerKeysIn, QUESTION } from '../rules/approvals.js';
import { readApprovals } from './approvals.js';
import { lateDependencies } from './late-dependencies.js';
import { indexedTenant, runPages, taskPages } from './pages.js';
import { type FieldName, fieldsOf, type Outline, replies, storedNames, TaskReader } from './reading.js';
import {
  hasText,
  isAlone,
  iso,
  isWantedRun,
  isWantedTask,
  runOfOne,
  searchedError,
  searchedStrings,
  sharedTenant,
  toHandoffs,
  toOverdue,
  toPastAttempts,
  toRun,
  toTaskLog,
} from './records.js';
import {
  type ListedRun,
  PAGE_BYTES,
  type PagedTask,
  type PageFilter,
  type QueuedTask,
  type TaskFilter,
  type TaskPage,
} from './store.js';
import { findTreeTasks, readTree, runsInTree } from './tree.js';

type Hash = Readonly<Record<string, string>>;

/**
 * The maximum number of non-matching tasks or runs that one `page` or `runs` call reads. The caller can continue from
 * the cursor.
 */
const PAGE_SCAN_LIMIT = 3000;
/** The cost of checking a few fields of a task, relative to reading all of it. */
const PREFILTER_COST = 0.1;
const FOLDER = 'core/tasks/queries';
const filterTasks = loadScript(FOLDER, 'filter-tasks');
const filterRoots = loadScript(FOLDER, 'filter-roots');
const traceEnd = loadScript(FOLDER, 'trace-end');
const runTenants = loadScript(FOLDER, 'run-tenants');
/** The number of tasks or index entries read per call. */
const PAGE = 100;
/** The number of tasks read per call for a short page. */
const MIN_PAGE = 20;
/** The same for a long page. That takes Redis about 3 ms. */
const MAX_PAGE = 250;
/** With more tasks in the wanted states, a scan soon fills a page. */
const MAX_INDEXED = 5000;
/** The maximum number of effect keys that answerKeys() reads. */
const MAX_EFFECT_KEYS = 5000;
/** The fields from which a standalone task is listed as a run. */
const LISTED: FieldName[] = [
  'state',
  'capability',
  'submitted_at',
  'finished_at',
  'parent',
  'labels',
  'added_labels',
  'budgeted',
  'deaths',
  'moved_from',
  'tenant',
];
const SEARCHED: FieldName[] = ['capability', 'state', 'error', 'step', 'labels', 'tool_errors', 'source_id'];

export function taskQueries(connection: TaskConnection) {
  const { redis, keys, storeTime } = connection;
  const reader = new TaskReader(redis, keys);

  const readBody = batchedOn(
    redis,
    PAGE,
    (ids: readonly string[]) => query('body', () => redis.mget(ids.map((id) => keys.body(id)))),
    Number.POSITIVE_INFINITY,
  );

  function find(id: string): Promise<Task | undefined> {
    return query('find', async () => (await reader.load([id]))[0]);
  }

  async function onlyRoots(places: readonly RunCursor[]): Promise<readonly RunCursor[]> {
    const ids = places.map(({ run }) => run);
    const roots = new Set((await runScript(redis, filterRoots, [keys.prefix, '', 0, ...ids])) as string[]);
    return places.filter(({ run }) => roots.has(run));
  }

  async function readRuns(places: readonly RunCursor[]): Promise<(ListedRun & { readonly place: RunCursor })[]> {
    const pipeline = redis.pipeline();
    const names = storedNames(LISTED);
    for (const { run } of places) pipeline.hgetall(keys.run(run)).hmget(keys.task(run), ...names);
    const stored = await replies(pipeline);
    const runs = places.map((_, i) => readHash(RUN, stored[2 * i] as Hash));
    const tenants = await tenantsOf(
      runs.flatMap(({ state, same_tenant = 0 }, i) => (state === undefined ? [] : [[places[i]!.run, same_tenant]])),
    );
    return places.flatMap((place, i) => {
      const run = runs[i]!;
      if (run.state !== undefined)
        return [{ place, run: toRun(place.run, run), ...sharedTenant([tenants.get(place.run)]) }];
      const task = fieldsOf(LISTED, stored[2 * i + 1] as unknown[]);
      if (task.state === undefined) return [];
      const own = runOfOne({
        id: place.run,
        status: task.state as TaskState,
        submitted_at: iso(task.submitted_at)!,
        finished_at: iso(task.finished_at),
        parent: task.parent,
        labels: task.labels as Task['labels'],
        added_labels: task.added_labels as Task['added_labels'],
        budgeted: task.budgeted,
        deaths: task.deaths,
        moved_from: task.moved_from?.split(' '),
      });
      return [{ place, run: own, capability: task.capability!, ...sharedTenant([task.tenant]) }];
    });
  }

  /** The tenant of each run whose tasks share one. */
  async function tenantsOf(runs: readonly (readonly [run: string, known: number])[]): Promise<Map<string, string>> {
    const tenants = new Map<string, string>();
    for (let left = runs; left.length > 0;) {
      const reply = await runScript(redis, runTenants, [keys.prefix, '', 0, ...left.flat()]);
      left = left.flatMap(([run], i) => {
        const [tenant, known] = (reply as [string, number][])[i]!;
        if (known > 0) return [[run, known] as const];
        if (tenant !== '') tenants.set(run, tenant);
        return [];
      });
    }
    return tenants;
  }

  function runTasks(run: string): Promise<readonly string[]> {
    return query('runTasks', async () => {
      const members = await redis.lrange(keys.members(run), 0, -1);
      if (members.length > 0) return members.map((key) => joinTaskId(run, key));
      return (await redis.exists(keys.task(run))) === 1 ? [run] : [];
    });
  }

  /** Reads tasks without their bodies, and passes those that match to `take`. */
  async function search(filter: TaskFilter, take: (found: readonly Outline[]) => Promise<Task[]>): Promise<Task[]> {
    const found: Task[] = [];
    for await (const ids of candidateIds(filter)) {
      const wanted = (await reader.outline(ids)).filter(({ task }) => isWanted(task, filter));
      found.push(...(await take(wanted.slice(0, filter.limit - found.length))));
      if (found.length >= filter.limit) break;
    }
    return found;
  }

  /** Drops the tasks that cannot match, at a fraction of the cost of reading them. */
  async function prefilter(ids: readonly string[], filter: PageFilter): Promise<readonly string[]> {
    const { states, capability, parent, roots, tenant, exceptTenant, text } = filter;
    const isNarrowed = (states ?? capability ?? parent ?? roots ?? tenant ?? exceptTenant) !== undefined;
    const named = ids.filter((id) => filter.ids?.includes(id) ?? true);
    const some = isNarrowed ? await inState(named, filter) : named;
    return text === undefined || some.length === 0 ? some : withText(some, text, filter.omitsErrors);
  }

  async function inState(
    ids: readonly string[],
    { states, capability, parent, roots, tenant = '', exceptTenant = '' }: PageFilter,
  ): Promise<readonly string[]> {
    const wanted = states?.map((state) => (state === 'dispatched' ? 'ready' : state)).join(',');
    const sought = [wanted === undefined ? '' : `,${wanted},`, capability ?? '', parent ?? (roots ? '#none' : '')];
    const found = await runScript(redis, filterTasks, [keys.prefix, '', 0, ...sought, tenant, exceptTenant, ...ids]);
    return (found as number[]).map((position) => ids[position - 1]!);
  }

  /** Keeps the tasks with a searched string that contains `text`. */
  async function withText(ids: readonly string[], text: string, omitsErrors?: boolean): Promise<readonly string[]> {
    const fields = storedNames(SEARCHED);
    const pipeline = redis.pipeline();
    for (const id of ids) pipeline.hmget(keys.task(id), ...fields);
    const stored = ((await replies(pipeline)) as unknown[][]).map((values) => fieldsOf(SEARCHED, values));
    // The outcome of a completed task has no error, and may be large.
    const failed = ids.filter((_, i) => stored[i]!.state === 'dead' || stored[i]!.state === 'cancelled');
    const outcomes = failed.length === 0 ? [] : await redis.mget(failed.map((id) => keys.outcome(id)));
    const errorOf = new Map(failed.map((id, i) => [id, searchedError(JSON.parse(outcomes[i] ?? '{}').error)]));
    const patterns = ids.filter((_, i) => stored[i]!.capability === RUN_PATTERN);
    const bodies = patterns.length === 0 ? [] : await redis.mget(patterns.map((id) => keys.body(id)));
    const inputOf = new Map(patterns.map((id, i) => [id, JSON.parse(bodies[i] ?? '{}').parameters]));
    return ids.filter((id, i) => {
      const { capability = '', error, step, labels, tool_errors, source_id } = stored[i]!;
      const task = { id, capability, step, source_id, labels: labels as Task['labels'], parameters: inputOf.get(id) };
      const strings = searchedStrings(
        { ...task, ...splitLines(tool_errors) },
        errorOf.get(id) ?? searchedError(error),
        omitsErrors,
      );
      return hasText(strings, text);
    });
  }

  /** Pages of ids, from the smallest index that contains all matching tasks. */
  async function* candidateIds(filter: TaskFilter): AsyncGenerator<readonly string[]> {
    const indexes = sortedIndexesOf(filter);
    if (filter.run !== undefined) {
      yield* pages(await runTasks(filter.run));
    } else if (indexes !== undefined) {
      for (const index of indexes) yield* pagesOf(index);
    } else if (hasOnly(filter, 'running')) {
      yield* pages(await runningIds());
    } else if (hasOnly(filter, 'limited')) {
      yield* limitedIds();
    } else {
      for await (const places of taskPages(redis, keys, { indexes: await indexesOfEnds(filter) })) {
        yield* pages(
          await prefilter(
            places.map(({ id }) => id),
            filter,
          ),
        );
      }
    }
  }

  function sortedIndexesOf(filter: TaskFilter): string[] | undefined {
    if (hasOnly(filter, 'ready', 'dispatched')) return PRIORITY_CLASSES.map((priority) => keys.ready(priority));
    if (hasOnly(filter, 'scheduled', 'retrying')) return [keys.timers];
    return hasOnly(filter, 'suspended') ? [keys.suspended] : undefined;
  }

  async function runningIds(): Promise<string[]> {
    const instances = await redis.zrange(keys.instances, 0, '-1');
    return (await Promise.all(instances.map((instance) => redis.smembers(keys.held(instance))))).flat();
  }

  /** All tasks in the filter's states, if an index has them and they are few. A repair must not depend on an index. */
  async function fewInState(filter: PageFilter): Promise<ReadonlySet<string> | undefined> {
    if ((filter.run ?? filter.root ?? filter.tenant ?? filter.forRepair) !== undefined) return undefined;
    const reads = hasOnly(filter, 'running')
      ? [runningIds()]
      : sortedIndexesOf(filter)?.map((index) => redis.zrange(index, 0, String(MAX_INDEXED)));
    const ids = reads && (await Promise.all(reads)).flat();
    return ids !== undefined && ids.length <= MAX_INDEXED ? new Set(ids) : undefined;
  }

  /** Until a manager has indexed the runs stored before 0.7, none can be used. */
  async function indexesOfEnds(filter: PageFilter): Promise<string[]> {
    const indexes = hasOnly(filter, 'dead') && filter.forRepair !== true ? [keys.deadRuns] : [];
    if (filter.withOutcomes && filter.capability !== undefined) indexes.push(keys.outcomeRuns(filter.capability));
    return indexes.length > 0 && (await redis.hexists(keys.epoch, EPOCH.has_dead_index.stored)) === 1 ? indexes : [];
  }

  async function* limitedIds(): AsyncGenerator<readonly string[]> {
    for (const limit of (await redis.smembers(keys.limits)).sort()) {
      // A class alone stands for its main line.
      for (const route of ['0', '1', '2', '3', ...(await redis.smembers(keys.sideLines(limit)))].sort()) {
        const [priority, line] = [Number(route[0]) as PriorityClass, limit + route.slice(1)];
        for (const tenant of await redis.zrange(keys.turns(priority, line), 0, '-1'))
          yield* pagesOf(keys.waiting(priority, line, tenant));
      }
      yield* behindHeads(limit);
    }
    yield* pagesOf(keys.lockTasks);
    yield* behindHeads(LOCKS_PLACE);
  }

  /** The other tasks of the lanes whose head waits at this place. */
  async function* behindHeads(place: string): AsyncGenerator<readonly string[]> {
    for (const lane of (await redis.smembers(keys.lanes(place))).sort()) yield* pagesOf(keys.lane(lane), 1);
  }

  async function* pagesOf(index: string, first = 0): AsyncGenerator<readonly string[]> {
    for (let from = first; ; from += PAGE) {
      const ids = await redis.zrange(index, from, String(from + PAGE - 1));
      if (ids.length > 0) yield ids;
      if (ids.length < PAGE) return;
    }
  }

  return {
    find,
    runTasks,
    readers: (run: string): Promise<readonly string[]> => query('readers', () => redis.zrange(keys.kept(run), 0, '-1')),
    neverContinues: (run: string): Promise<boolean> =>
      query('neverContinues', async () => (await redis.hexists(keys.run(run), RUN.never_continues.stored)) === 1),
    findWithBody: (id: string, body: string) => query('findWithBody', () => reader.loadWithBody(id, body)),

    runningAttempt: batchedOn(redis, PAGE, (ids: readonly string[]) =>
      query('runningAttempt', () => reader.runningAttempts(ids)),
    ),

    question(id, approval) {
      return query('question', async () => {
        const asked = await redis.hget(keys.once(id), QUESTION + approval);
        return asked === null ? undefined : JSON.parse(asked);
      });
    },

    answerKeys(id) {
      // HRANDFIELD returns every field of a smaller hash. Unlike HKEYS, the Redis users of agents may run it.
      return query('answerKeys', async () =>
        answerKeysIn((await redis.hrandfield(keys.once(id), MAX_EFFECT_KEYS)) as string[]),
      );
    },

    effects(id) {
      return scanHash(redis, keys.once(id));
    },

    async body(id) {
      return (await readBody(id)) ?? undefined;
    },

    history(id) {
      return query('history', async () => toPastAttempts(await redis.lrange(keys.history(id), 0, '-1')));
    },

    log(id) {
      return query('log', async () => toTaskLog(await redis.lrange(keys.history(id), 0, '-1')));
    },

    handoffs(id) {
      return query('handoffs', async () => {
        const read = async () => toHandoffs(await redis.hgetall(keys.handoffs(id)));
        const found = await read();
        if (found.every(({ answer }) => answer !== undefined)) return found;
        // The same conditions as in answer-handoff.lua.
        const { state, token, asks } = readHash(TASK, await redis.hgetall(keys.task(id)));
        const open = state === 'suspended' ? await redis.smembers(keys.open(id)) : [];
        const isAwaited = (number: number): boolean =>
          open.includes(`#handoff:${number}`) || (state === 'running' && asks === `${number} ${token}`);
        // Read again, because an answer that arrived in the meantime also ends the wait.
        return (await read()).map((one, i) =>
          one.answer !== undefined || i >= found.length || isAwaited(i + 1) ? one : { ...one, isExpired: true },
        );
      });
    },

    approvals(...args) {
      return readApprovals(connection, ...args);
    },

    unpublishedDeadLetters(among) {
      return query('unpublishedDeadLetters', async () => {
        const key = keys.burying;
        if (among === undefined) return redis.zrange(key, 0, '-1');
        const left: string[] = [];
        for (const some of pages(among)) {
          const scores = await redis.zmscore(key, ...some);
          left.push(...some.filter((_, i) => scores[i] !== null));
        }
        return left;
      });
    },

    held(holder) {
      return query('held', () => redis.smembers(keys.held(holder)));
    },

    token(id, holder, wanted = 'running', begun) {
      return query('token', async () => {
        const names = [TASK.state, TASK.holder, TASK.token, TASK.began_with, TASK.resident].map(
          (field) => field.stored,
        );
        const [stored, by, token, beganWith, resident] = await redis.hmget(keys.task(id), ...names);
        // Written by claim.lua as token, attempt and copy. A different token means an earlier attempt.
        const [of, attempt = ''] = (beganWith ?? '').split(' ');
        if (begun !== undefined && of === token && attempt !== '' && Number(attempt) !== begun) return undefined;
        // The handler of a resident task keeps its token.
        const state = resident === null ? stored : 'running';
        return state === wanted && by === holder ? Number(token) : undefined;
      });
    },

    findRun(id) {
      return query('findRun', async () => {
        const run = readHash(RUN, await redis.hgetall(keys.run(id)));
        if (run.state !== undefined) return toRun(id, run);
        const task = await find(id);
        return task === undefined ? undefined : runOfOne(task);
      });
    },

    runs(filter, from) {
      return query('runs', async () => {
        const runs: ListedRun[] = [];
        let seen = 0;
        const { since, until, roots, labels } = filter;
        const tenant = await indexedTenant(redis, keys, filter.tenant);
        const bounds = { since, until, tenant, ...(roots && { labels }) };
        for await (const places of runPages(redis, keys, from, bounds)) {
          const left = places.filter(({ run }) => run !== from?.run);
          const candidates = roots === true ? await onlyRoots(left) : left;
          for (const some of pages(candidates)) {
            for (const { place, ...listed } of await readRuns(some)) {
              if (filter.alone === false && listed.capability !== undefined) continue;
              if (!isWantedRun(listed, filter)) continue;
              runs.push(listed);
              if (runs.length === filter.limit) return { runs, next: place };
            }
          }
          seen += candidates.length + (places.length - candidates.length) * PREFILTER_COST;
          const last = places.at(-1);
          if (seen >= PAGE_SCAN_LIMIT && last !== undefined && tenant === filter.tenant) return { runs, next: last };
        }
        return { runs };
      });
    },

    list(filter) {
      return query('list', () => search(filter, async (found) => reader.load(found.map(({ task }) => task.id))));
    },

    outlines(filter) {
      return query('outlines', () => search(filter, async (found) => found.map(({ task }) => task)));
    },

    page(filter, from) {
      return query('page', async () => {
        const wanted: PagedTask[] = [];
        const { text: _, ...rest } = filter;
        let [seen, held] = [0, 0];
        const whole = async (): Promise<readonly Task[]> => {
          // Some tasks may have changed their state since the first read.
          return (await reader.load(wanted.map(({ id }) => id))).filter((task) => isWantedTask(task, rest));
        };
        const until = async (next?: TaskCursor): Promise<TaskPage> => {
          const tasks = filter.outline === true ? wanted : await whole();
          return next === undefined ? { tasks } : { tasks, next };
        };
        const { run, since, until: latest, root, labels, sourceId } = filter;
        const tenant = await indexedTenant(redis, keys, filter.tenant);
        const among = await fewInState(filter);
        const indexes = await indexesOfEnds(filter);
        const which = { run, since, until: latest, root, labels, sourceId, tenant, from, among, indexes };
        for await (const places of taskPages(redis, keys, which)) {
          const before = wanted.length;
          const placeOf = new Map(places.map((place) => [place.id, place]));
          const found = await prefilter(
            [...placeOf.keys()].filter((id) => among?.has(id) ?? true),
            // The index has checked the state, and isWantedTask() checks it again.
            among === undefined ? filter : { ...filter, states: undefined },
          );
          for (const some of pages(found, Math.min(MAX_PAGE, Math.max(MIN_PAGE, filter.limit)))) {
            const outlines = await reader.outline(some);
            for (const { task, ...details } of outlines) {
              if (!isWantedTask(task, rest)) continue;
              const { at, run, offset } = placeOf.get(task.id)!;
              if (filter.outline !== true) held += details.bytes;
              if (held > PAGE_BYTES && wanted.length > 0) return until({ at, run, offset });
              wanted.push(filter.forRepair === true ? Object.assign(task, details) : task);
              if (wanted.length === filter.limit) return until({ at, run, offset: offset + 1 });
            }
          }
          seen += found.length - (wanted.length - before) + (places.length - found.length) * PREFILTER_COST;
          const { id: _, offset, ...at } = places.at(-1)!;
          if (seen >= PAGE_SCAN_LIMIT && (tenant === filter.tenant || filter.hidesCursor))
            return until({ ...at, offset: offset + 1 });
        }
        return until();
      });
    },

    treeTasks(root, page) {
      return query('treeTasks', () => readTree(redis, keys, root, page));
    },

    findTreeTasks(ids, withDetails) {
      return query('findTreeTasks', () => findTreeTasks(redis, keys, ids, withDetails));
    },

    runsInTree(root, runs) {
      return query('runsInTree', () => runsInTree(redis, keys, root, runs));
    },

    readyTasks(limit) {
      return query('readyTasks', async () => {
        const found: QueuedTask[] = [];
        for (const priority of PRIORITY_CLASSES) {
          if (found.length >= limit) break;
          const until = String(limit - found.length - 1);
          const entries = await redis.zrange(keys.ready(priority), 0, until, 'WITHSCORES');
          const ids = entries.filter((_, i) => i % 2 === 0);
          const pipeline = redis.pipeline();
          for (const id of ids) pipeline.hmget(keys.task(id), TASK.capability.stored, TASK.ready_at.stored);
          const records = (await replies(pipeline)) as (string | null)[][];
          ids.forEach((id, i) => {
            const [capability, readyAt] = records[i]!;
            // The task ended and was deleted between the two reads.
            if (typeof capability !== 'string') return;
            const dispatched = isConfirmed(Number(entries[2 * i + 1]));
            found.push({ id, capability, priority, dispatched, readyAt: Number(readyAt) });
          });
        }
        return found;
      });
    },

    dependencies(id) {
      return query('dependencies', async () => {
        const { run } = splitTaskId(id);
        const names = (await redis.lrange(keys.after(id), 0, -1)).map((entry) => entry.slice(2));
        // No prototype, so that a dependency may be named 'constructor'.
        const found: Record<string, TaskOutcome> = Object.create(null);
        for (const page of pages(names)) {
          const outcomes = await redis.mget(...page.map((key) => keys.outcome(joinTaskId(run, key))));
          outcomes.forEach((text, i) => {
            if (text !== null) found[page[i]!] = JSON.parse(text);
          });
        }
        return found;
      });
    },

    traceEnd(id, kind, at) {
      return query('traceEnd', async () => {
        type Member = [id: string, traceparent: string];
        const reply = await runScript(redis, traceEnd, [keys.prefix, '', 0, id, kind, at ?? '']);
        const [previous, first, dependencies] = reply as [string, Member | [], Member[]];
        const toMember = ([id, traceparent]: Member) => ({ id, traceparent });
        return {
          previous: previous === '' ? undefined : Number(previous),
          first: first.length === 0 ? undefined : toMember(first),
          dependencies: dependencies.map(toMember),
        };
      });
    },

    counts() {
      return query('counts', async () => {
        const instances = await redis.zrange(keys.instances, 0, '-1');
        const pipeline = redis.pipeline().zcard(keys.timers);
        for (const priority of PRIORITY_CLASSES) pipeline.zcard(keys.ready(priority));
        for (const instance of instances) pipeline.scard(keys.held(instance));
        const [timers, p0, p1, p2, p3, ...held] = (await replies(pipeline)) as number[];
        return { ready: [p0!, p1!, p2!, p3!], timers: timers!, running: sum(held) };
      });
    },

    underway() {
      return query('underway', async () => {
        const types = new Map<string, string>();
        // Scan in pages, so that 100,000 runs do not block Redis.
        for await (const entries of cursorPages((cursor) => redis.hscan(keys.underway, cursor, 'COUNT', 1000))) {
          const runs = entries.filter((_, i) => i % 2 === 0);
          // Versions before format 1 left ended runs in this hash.
          const [over, known] = await Promise.all(
            [keys.retention, keys.runs].map((index) => redis.zmscore(index, runs)),
          );
          for (const [i, run] of runs.entries())
            if (over![i] === null && known![i] !== null) types.set(run, entries[2 * i + 1]!);
        }
        return countOf(types.values());
      });
    },

    overdue(graceMs, limit) {
      return query('overdue', async () => {
        const now = await storeTime();
        const found: (Overdue | Expiring)[] = [];
        const followsDependency = lateDependencies({ redis, keys }, now);
        for (let from = 0; found.length < limit; from += PAGE) {
          const { deadlines } = keys;
          const entries = await redis.zrangebyscore(deadlines, '-inf', now, 'WITHSCORES', 'LIMIT', from, PAGE);
          const ids = entries.filter((_, i) => i % 2 === 0);
          const pipeline = redis.pipeline();
          for (const id of ids) {
            pipeline
              .hgetall(keys.task(id))
              .get(keys.body(id))
              .hget(keys.run(splitTaskId(id).run), RUN.state.stored);
          }
          const stored = await replies(pipeline);
          const page = ids.map(async (id, i) => {
            const [hash, body, run] = stored.slice(i * 3, i * 3 + 3) as [Hash, string | null, string | null];
            const task = readHash(TASK, hash);
            const overdue = toOverdue(id, task, body, Number(entries[2 * i + 1]), now, graceMs);
            // The tasks of a run that is still being submitted are not yet accepted and cannot be ended.
            if (overdue === undefined || (run === 'open' && !isAlone(id, task))) return [];
            return task.state === 'blocked' && (await followsDependency(id)) ? [] : [overdue];
          });
          found.push(...(await Promise.all(page)).flat());
          if (ids.length < PAGE) break;
        }
        const expiring = await redis.zrangebyscore(keys.expiring, '-inf', now, 'LIMIT', 0, limit);
        for (const id of expiring) found.push({ id, cause: 'expiration' });
        return found.slice(0, limit);
      });
    },
  } satisfies Partial<TaskStore>;
}

/** Runs a query, converting connection errors to STORE_UNAVAILABLE. */
const query = <T>(what: string, query: () => Promise<T>): Promise<T> => withStoreErrors(query, what);

const hasOnly = ({ states = [] }: TaskFilter, ...names: string[]): boolean =>
  states.length > 0 && states.every((state) => names.includes(state));

function isWanted(task: Task, { states, capability }: TaskFilter): boolean {
  return (
    (states === undefined || states.includes(task.status)) &&
    (capability === undefined || task.capability === capability)
  );
}

const pages = <T>(all: readonly T[], size = PAGE) => inBatches(all, size);
