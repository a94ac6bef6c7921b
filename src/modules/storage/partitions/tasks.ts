// The task store of a partitioned installation. A run and all of its tasks live in one partition.

import { CLASSES } from '../../../base/bus/names.js';
import { sum } from '../../../base/counts.js';
import { joinGroups } from '../../../core/policies/backlog/groups.js';
import type { Settlement } from '../../../core/queue/attempt/store.js';
import type { PickKind } from '../../../core/queue/routing/pick-lists.js';
import type { Openings } from '../../../core/queue/routing/store.js';
import type { TaskCursor, TreePage, TreeQuery, TreeTask } from '../../../core/queue/task/lookup.js';
import type { ReadyTask, SettleAnswer } from '../../../core/queue/task/store-types.js';
import { isInPartitionOf } from '../../../core/queue/waits/rules/targets.js';
import type { TaskStore } from '../../../core/stores.js';
import type { Task } from '../../../core/tasks/contract.js';
import type { PageFilter, TaskFilter, TaskPage, WaitingForApproval } from '../../../core/tasks/queries/store.js';
import { withExemptions } from './exemptions.js';
import { joinRunPages, joinTaskPages, mergePages } from './pages.js';
import { addCounts, PartitionRouter, type Report } from './router.js';

/** The interval at which a handler that waits for something in another partition is resumed to check on it. */
const POLL_MS = 5000;

/** Methods whose first argument is the id of a task or run. */
const BY_ID = [
  'addToolError',
  'approve',
  'body',
  'failedReply',
  'findWithBody',
  'cancel',
  'expectChildren',
  'resetFailureCount',
  'answerKeys',
  'countTasks',
  'dependencies',
  'effects',
  'extend',
  'isStopping',
  'find',
  'findRun',
  'forget',
  'giveUpOrder',
  'addOutOfTurn',
  'addTombstone',
  'handoffs',
  'hasOrderKey',
  'history',
  'log',
  'addAct',
  'markUntrusted',
  'messageGone',
  'once',
  'oweReply',
  'oweEvent',
  'placeInOrder',
  'traceEnd',
  'progress',
  'question',
  'readers',
  'neverContinues',
  'rejectInput',
  'relabel',
  'requireVersion',
  'retire',
  'deleteRejected',
  'runningAttempt',
  'runNow',
  'runTasks',
  'setPriority',
  'survivorOf',
  'token',
  'uniqueHolder',
  'waitOf',
  'wake',
  'wasErased',
  'watch',
] as const;
/** Methods whose first argument is an object with a task id. */
const BY_ITS_ID = [
  'answerHandoff',
  'claim',
  'handOff',
  'markCancelled',
  'move',
  'repair',
  'observe',
  'redrive',
  'repin',
  'resolve',
  'resumeCached',
  'resumeResident',
] as const;
type Routed = (typeof BY_ID)[number] | (typeof BY_ITS_ID)[number];

function routed(router: PartitionRouter<TaskStore>): Pick<TaskStore, Routed> {
  type Method = (...args: unknown[]) => unknown;
  const send = (name: Routed, idOf: (first: never) => string): [Routed, Method] => [
    name,
    async (...args) => {
      const store = router.of(idOf(args[0] as never));
      return (store[name] as Method).apply(store, args);
    },
  ];
  return Object.fromEntries([
    ...BY_ID.map((name) => send(name, (id: string) => id)),
    ...BY_ITS_ID.map((name) => send(name, ({ id }: { id: string }) => id)),
  ]) as Pick<TaskStore, Routed>;
}

const joinReleased = (answers: readonly SettleAnswer[]): SettleAnswer => ({
  outcome: 'settled',
  ready: answers.flatMap(({ ready }) => ready),
  ended: answers.flatMap(({ ended }) => ended),
  more: answers.some(({ more }) => more),
});

export function joinTaskStores(stores: readonly TaskStore[], report?: Report): TaskStore {
  const router = new PartitionRouter(stores, report);
  /** From the last data-loss check: the partitions that must redispatch tasks, each with its cutoff time. */
  let behind: readonly (readonly [TaskStore, number])[] = [];
  const lists = async (filter: TaskFilter, how: 'list' | 'outlines'): Promise<readonly Task[]> =>
    filter.run === undefined
      ? joinLists(await router.all((store) => store[how](filter)), filter)
      : router.of(filter.run)[how](filter);
  return {
    ...routed(router),
    submit: (task, context, ...rest) =>
      withExemptions(router, context.root, task, () => router.of(task.id).submit(task, context, ...rest)),
    fingerprints: (ids) => router.split(ids, same, (store, some) => store.fingerprints(some)),
    submitRun: (run, context) =>
      withExemptions(router, context.root, run.tasks[0], () => router.of(run.run).submitRun(run, context)),
    settle: async (settlement) => router.of(settlement.id).settle(withoutOthers(settlement)),
    async countPicks(scope) {
      const all = await router.available((store) => store.countPicks(scope));
      const total = (kind: PickKind) =>
        CLASSES.map((priority) => sum(all.map(({ counts }) => counts[kind][priority]!)));
      const hasOverdueTimers = all.some((answer) => answer.hasOverdueTimers);
      const held = sum(all.map((answer) => answer.held));
      return { counts: { started: total('started'), new: total('new') }, held, hasOverdueTimers };
    },
    async pick(request) {
      const ready: ReadyTask[] = [];
      const [task] = await router.upTo(1, async (store) => {
        const picked = await store.pick(request);
        ready.push(...picked.ready);
        return picked.task === undefined ? [] : [picked.task];
      });
      return { task, ready };
    },
    recount: async (request) => router.of(request.run).recount(request),

    taskTimes: (ids, reader) => router.split(ids, same, (store, some) => store.taskTimes(some, reader)),
    // Each partition logs the ends of its own tasks, so the cursor lists theirs.
    async follow({ reader, ids, cursor = '[]' }) {
      const cursors = JSON.parse(cursor) as (string | null)[];
      const pages = await Promise.all(
        stores.map((store, i) => {
          const own = ids.filter((id) => router.of(isInPartitionOf(reader, id) ? reader : id) === store);
          const from = cursors[i] ?? undefined;
          return own.length === 0 && from === undefined ? undefined : store.follow({ reader, ids: own, cursor: from });
        }),
      );
      return {
        cursor: JSON.stringify(pages.map((page) => page?.cursor ?? null)),
        isComplete: pages.every((page) => page?.isComplete !== false),
        ends: pages.flatMap((page) => page?.ends ?? []),
      };
    },
    copyMarks: async (root, marks) => void (await router.all((store) => store.copyMarks(root, marks))),
    marks: async (root) => (await router.all((store) => store.marks(root))).flat(),
    async covered(root, ids) {
      const found = await router.split(ids, same, async (store, some) => {
        const byId = new Map((await store.covered(root, some)).map((task) => [task.id, task]));
        return some.map((id) => byId.get(id));
      });
      return found.filter((task) => task !== undefined);
    },
    // Unique keys are in the first partition, but a skipped task may be in any.
    replacements: async () => Object.assign({}, ...(await router.available((store) => store.replacements()))),
    replacedTrees: async (digest) => (await router.available((store) => store.replacedTrees(digest))).flat(),
    releaseSuccessors: async (...args) =>
      joinReleased(await router.available((store) => store.releaseSuccessors(...args))),
    postponeSweep: async (root) => void (await router.all((store) => store.postponeSweep(root))),
    dueSweeps: (limit) =>
      router.upTo(limit, async (store, some) =>
        (await store.dueSweeps(some)).map((sweep) => ({ ...sweep, partition: stores.indexOf(store) })),
      ),
    finishSweep: async (sweep, keepsMarks) => stores[sweep.partition ?? 0]!.finishSweep(sweep, keepsMarks),
    async resumeFor(target) {
      return (await router.all((store) => store.resumeFor(target))).flat();
    },
    dispatched: (messages, recheckMs) =>
      router.send(messages, idOf, (store, some) => store.dispatched(some, recheckMs)),
    due: (limit) => router.upTo(limit, (store, some) => store.due(some)),
    restoreChecks: async (...args) => sum(await router.available((store) => store.restoreChecks(...args))),
    async release(limit, assigns) {
      const answers = await router.available((store) => store.release(limit, assigns));
      const next = answers.flatMap(({ nextInMs }) => (nextInMs === undefined ? [] : [nextInMs]));
      return { ...joinReleased(answers), ...(next.length === 0 ? {} : { nextInMs: Math.min(...next) }) };
    },
    async setOpenings(openings) {
      const known = await router.all((store, partition) =>
        store.setOpenings(shareOf(openings, partition, stores.length)),
      );
      return known.every(Boolean);
    },
    async onAssigned(...args) {
      // The agent tries again after a failure, and a subscription that remained would deliver each task twice.
      using subscribed = new DisposableStack();
      await router.all(async (store) => subscribed.defer(await store.onAssigned(...args)));
      const kept = subscribed.move();
      return () => kept.dispose();
    },
    probeAssignments: async () => void (await router.all((store) => store.probeAssignments())),
    setGates: async (gates) => void (await router.all((store) => store.setGates(gates))),
    missing: (ids) => router.filter(ids, (store, some) => store.missing(some)),
    overdue: (graceMs, limit) => router.upTo(limit, (store, some) => store.overdue(graceMs, some)),
    async rescue(...args) {
      const answers = await router.available((store) => store.rescue(...args));
      const suspects = answers.flatMap((answer) => answer.suspects ?? []);
      return {
        ...(suspects.length > 0 && { suspects }),
        rescued: answers.flatMap(({ rescued }) => rescued),
        ended: answers.flatMap(({ ended }) => ended),
        more: answers.some(({ more }) => more),
      };
    },
    async reserveDeadLetters(limit, inHand = []) {
      // Renew the reservations already held, even if `limit` is 0.
      await router.send(inHand, same, (store, some) => store.reserveDeadLetters(0, some));
      return router.upTo(limit, (store, some) => store.reserveDeadLetters(some));
    },
    async unpublishedDeadLetters(among) {
      if (among === undefined) return (await router.all((store) => store.unpublishedDeadLetters())).flat();
      return router.filter(among, (store, some) => store.unpublishedDeadLetters(some));
    },
    markDeadLettersPublished: (deaths) =>
      router.send(deaths, idOf, (store, some) => store.markDeadLettersPublished(some)),
    reserveReplies: (limit) => router.upTo(limit, (store, some) => store.reserveReplies(some)),
    failedReplies: async () => (await router.all((store) => store.failedReplies())).flat(),
    settleReplies: (replies) => router.send(replies, idOf, (store, some) => store.settleReplies(some)),
    namedEnds: async (since) => (await router.all((store) => store.namedEnds(since))).flat(),
    popFinishedRuns: (limit) => router.upTo(limit, (store, some) => store.popFinishedRuns(some)),
    async expire(limit) {
      return Math.min(limit, sum(await router.available((store) => store.expire(limit))));
    },
    countOutOfTurn: async () => sum(await router.available((store) => store.countOutOfTurn())),
    async markIngested(validUntil) {
      return [...new Set((await router.available((store) => store.markIngested(validUntil))).flat())];
    },
    async clearTombstones(at, busy) {
      await router.available((store) => store.clearTombstones(at, busy));
    },
    async *review(purge) {
      for (const store of stores) yield* store.review(purge);
    },

    async held(holder) {
      return (await router.all((store) => store.held(holder))).flat();
    },
    list: (filter) => lists(filter, 'list'),
    outlines: (filter) => lists(filter, 'outlines'),
    page: (filter, from) => pageOf(router, filter, from),
    treeTasks: (root, page) => treePageOf(stores, root, page),
    findTreeTasks: async (...args) => (await router.available((store) => store.findTreeTasks(...args))).flat(),
    runsInTree: async (root, runs) => (await router.all((store) => store.runsInTree(root, runs))).flat(),
    approvals: async (limit, from, tenant) => {
      const parts = (await router.all((store) => store.approvals(limit, from, tenant))).map(({ tasks, next }) => ({
        items: tasks,
        next,
      }));
      const { items, next, isFull } = mergePages(parts, limit, approvalPlace, (one, other) => one < other);
      const place = isFull ? approvalPlace(items.at(-1)!) : next;
      return { tasks: items, ...(place === undefined ? {} : { next: place }) };
    },
    runs: async (filter, from) => joinRunPages(await router.all((store) => store.runs(filter, from)), filter.limit),
    async readyTasks(limit) {
      const found = (await router.all((store) => store.readyTasks(limit))).flat();
      return found.sort((a, b) => a.priority - b.priority || a.readyAt - b.readyAt).slice(0, limit);
    },
    async backlog() {
      const all = await router.all((store) => store.backlog());
      return {
        groups: joinGroups(all.flatMap(({ groups }) => groups)),
        isMore: all.some(({ isMore }) => isMore),
        isOutdated: all.some(({ isOutdated }) => isOutdated),
      };
    },
    async queueAround(id, readyAt) {
      const all = await router.all((store) => store.queueAround(id, readyAt));
      return {
        queued: all.flatMap(({ queued }) => queued),
        isLowerBound: all.some(({ isLowerBound }) => isLowerBound),
        own: all[stores.indexOf(router.of(id))]!.own,
      };
    },
    waitingIn: async (...args) => (await router.all((store) => store.waitingIn(...args))).flat(),
    caps: (only) => router.first.caps(only),
    fullCap: (tasks) => router.of(tasks[0]!.id).fullCap(tasks),
    overflows: () => router.first.overflows(),
    addOverflow: (...args) => router.first.addOverflow(...args),
    setOverflow: (...args) => router.first.setOverflow(...args),
    waitlists: async () => addCounts(await router.all((store) => store.waitlists())),
    changeTicket: (ticket, change) => router.of(ticket.id).changeTicket(ticket, change),
    async clearWaitlist(list) {
      await router.all((store) => store.clearWaitlist(list));
    },
    setCap: (...args) => router.first.setCap(...args),
    async capStates(which) {
      const all = await router.all((store) => store.capStates(which));
      const fullest = new Map(
        all
          .flat()
          .sort((a, b) => a.waiting - b.waiting)
          .map(({ name, waiting }) => [name, waiting]),
      );
      return all[0]!.map((cap) => ({ ...cap, waiting: fullest.get(cap.name)! }));
    },
    async repairBacklog(...args) {
      await router.available((store) => store.repairBacklog(...args));
    },
    async counts() {
      const all = await router.all((store) => store.counts());
      const ready = (priority: number): number => sum(all.map((counts) => counts.ready[priority]!));
      return {
        ready: [ready(0), ready(1), ready(2), ready(3)],
        timers: sum(all.map(({ timers }) => timers)),
        running: sum(all.map(({ running }) => running)),
      };
    },
    underway: async () => addCounts(await router.all((store) => store.underway())),
    async onNotice(instance, listener) {
      const ends = await router.all((store) => store.onNotice(instance, listener));
      return () => {
        for (const end of ends) end();
      };
    },

    async completeIndexes(...args) {
      return sum(await router.all((store) => store.completeIndexes(...args)));
    },
    async detectDataLoss(manager, last, next) {
      const answers = await router.all((store) => store.detectDataLoss(manager, last, next));
      behind = answers.flatMap(({ reconcile }, i) =>
        reconcile === undefined ? [] : [[stores[i]!, reconcile] as const],
      );
      const cause = answers.find((answer) => answer.cause !== undefined)?.cause;
      return {
        epoch: sum(answers.map(({ epoch }) => epoch)),
        ...(cause === undefined ? {} : { cause }),
        ...(behind.length === 0 ? {} : { reconcile: Math.max(...behind.map(([, until]) => until)) }),
      };
    },
    lastDataLoss: async () => Math.max(...(await router.all((store) => store.lastDataLoss()))),
    async reconcile(_, recheckMs, limit) {
      const answers = await Promise.all(behind.map(([store, until]) => store.reconcile(until, recheckMs, limit)));
      return { count: sum(answers.map(({ count }) => count)), more: answers.some(({ more }) => more) };
    },
  };
}

/** Without a state filter, sorts newest first. Otherwise interleaves the partitions and sorts by priority. */
function joinLists(lists: readonly (readonly Task[])[], { states, limit }: TaskFilter): readonly Task[] {
  if (states === undefined || states.length === 0) {
    const newestFirst = (a: Task, b: Task): number => Date.parse(b.submitted_at) - Date.parse(a.submitted_at);
    return lists.flat().sort(newestFirst).slice(0, limit);
  }
  const longest = Math.max(...lists.map(({ length }) => length));
  const inTurn = Array.from({ length: longest }, (_, i) => lists.flatMap((list) => list.slice(i, i + 1))).flat();
  const byPriority = (a: Task, b: Task): number =>
    a.priority.localeCompare(b.priority) || (a.ready_at ?? '').localeCompare(b.ready_at ?? '');
  return inTurn.sort(byPriority).slice(0, limit);
}

const same = (id: string): string => id;
const idOf = ({ id }: { readonly id: string }): string => id;

/**
 * An agent's share of slots for direct assignment in one partition. Shares differ by at most one, and the remainder
 * goes to different partitions for different agents.
 */
function shareOf({ instance, capabilities }: Openings, partition: number, partitions: number): Openings {
  const turn = [...instance].reduce((code, letter) => code + letter.charCodeAt(0), partition) % partitions;
  const share = (slots: number): number => Math.floor((slots + turn) / partitions);
  return {
    instance,
    capabilities: capabilities.map(({ name, slots, urgent, prefetch = 0 }) => ({
      name,
      slots: share(slots),
      urgent: share(urgent),
      prefetch: share(prefetch),
    })),
  };
}

/** Scripts cannot see other partitions, so a task that waits for something there polls with short suspensions. */
function withoutOthers(settlement: Settlement): Settlement {
  const { id, verdict } = settlement;
  if (verdict.do !== 'suspend') return settlement;
  const isHere = (target: string): boolean => isInPartitionOf(id, target);
  const targets = verdict.for.filter(isHere);
  const reads = verdict.reads?.filter(isHere);
  const more = reads === undefined ? {} : { reads };
  if (targets.length === verdict.for.length) return { ...settlement, verdict: { ...verdict, ...more } };
  const afterMs = Math.min(verdict.afterMs ?? POLL_MS, POLL_MS);
  return { ...settlement, verdict: { ...verdict, ...more, for: targets, any: true, afterMs } };
}

const approvalPlace = ({ id, since }: WaitingForApproval): string => `${String(since).padStart(13, '0')} ${id}`;

/** Reads one partition after the other. */
async function treePageOf(
  stores: readonly TaskStore[],
  root: string,
  { limit, from, withDetails }: TreeQuery,
): Promise<TreePage> {
  let tasks: readonly TreeTask[] = [];
  const first = from?.partition ?? 0;
  for (let partition = first; partition < stores.length; partition++) {
    const query = { limit: limit - tasks.length, from: partition === first ? from : undefined, withDetails };
    const page = await stores[partition]!.treeTasks(root, query);
    tasks = tasks.concat(page.tasks);
    if (page.next !== undefined) return { tasks, next: { ...page.next, partition } };
  }
  return { tasks };
}

async function pageOf(router: PartitionRouter<TaskStore>, filter: PageFilter, from?: TaskCursor): Promise<TaskPage> {
  if (filter.run !== undefined) return router.of(filter.run).page(filter, from);
  return joinTaskPages(await router.all((store) => store.page(filter, from)), filter.limit, (run) => router.of(run));
}
