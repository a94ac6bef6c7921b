// Finds the tasks that must run before a lock can become free, and the capacity that they lack. A handler that waits for
// the lock must not keep that capacity: an agent with the SDK lends it, and an HTTP agent's wait is refused.
import { joinTaskId } from '../../../base/names.js';
import { membersOf } from '../../queue/graph/cancellation/members.js';
import { rootOfTask } from '../../queue/task/lineage.js';
import type { CoreStores, TaskStore } from '../../stores.js';
import { isFinal, type Task } from '../../tasks/contract.js';
import type { LimitStore } from '../limits/redis-store.js';

/** Further tasks are found when these have ended. */
const MAX_TASKS = 100;
const MAX_HOLDERS = 10_000;
const RUN_TARGET = '#run:';

export type NeedStores = Pick<CoreStores, 'limits' | 'locks' | 'tasks'>;

export interface LockNeed {
  /** It is queued, or it runs and waits for no other task. */
  readonly task: Task;
  /** Its limits that are full without it, with the tasks that use them. */
  readonly fullLimits: readonly { readonly key: string; readonly holders: readonly string[] }[];
}

export interface LockNeeds {
  readonly needs: readonly LockNeed[];
  /** The running tasks on the way to `needs`, whose handlers may be waiting for those. */
  readonly waiting: readonly string[];
  /** All tasks that the lock depends on, whatever their stored state. */
  readonly ids: readonly string[];
}

/** Whether the task waits for a free slot of an agent with this id and these capabilities. */
export const waitsForAgent = (task: Task, agent: string, capabilities: readonly string[]): boolean =>
  (task.status === 'ready' || task.status === 'dispatched') &&
  capabilities.includes(task.capability) &&
  (task.assigned_to ?? agent) === agent;

/**
 * `awaitedBy`: what the handler of a running task is known to wait for. It may wait for any of its descendants too. The
 * reads are not atomic.
 */
export const readLockNeeds = (stores: NeedStores, lock: string, awaitedBy?: AwaitedBy): Promise<LockNeeds> =>
  readNeeds(stores, [], [lock], awaitedBy);

/** The capabilities of the queued tasks that must run before these tasks can end. */
export async function neededCapabilities(stores: NeedStores, tasks: readonly string[]): Promise<Set<string>> {
  const { needs } = await readNeeds(stores, tasks, []);
  return new Set(needs.filter(({ task }) => task.status !== 'running').map(({ task }) => task.capability));
}

type AwaitedBy = (id: string) => readonly string[];

async function readNeeds(
  stores: NeedStores,
  firstTasks: readonly string[],
  firstLocks: readonly string[],
  awaitedBy: AwaitedBy = () => [],
): Promise<LockNeeds> {
  const locks = new Set<string>();
  const ids = new Set<string>();
  const needs: LockNeed[] = [];
  const waiting: string[] = [];
  const visitLock = async (name: string): Promise<void> => {
    const holders = await stores.locks.holdersOf(name);
    await visit(
      holders.flatMap(({ task }) => task ?? []),
      holders.flatMap(({ inner }) => inner.map((ticket) => ticket.lock)),
    );
  };
  const visitTask = async (id: string): Promise<void> => {
    const task = await stores.tasks.find(id);
    if (task === undefined) return visit(await stores.tasks.runTasks(id), []);
    if (isFinal(task.status)) return;
    const isRunning = task.status === 'running';
    const targets = isRunning
      ? [...awaitedBy(id), ...(await descendantsOf(stores.tasks, task))]
      : await targetsOf(stores.tasks, task);
    const tickets = await stores.locks.waitsOf(id, isRunning ? task.agent : undefined);
    if (isRunning && targets.length > 0) waiting.push(id);
    else if (NEEDS_CAPACITY.includes(task.status))
      needs.push({ task, fullLimits: await fullLimitsOf(stores.limits, task) });
    const ahead = await admittedAheadOf(stores, task);
    // An agent only has to try that task: if another of its limits is full, it gives up its turn.
    if (ahead !== undefined) needs.push({ task: ahead, fullLimits: [] });
    await visit(targets, [
      ...tickets.map((ticket) => ticket.lock),
      ...(task.status === 'limited' ? (task.locks ?? []) : []),
    ]);
  };
  const visit = async (tasks: readonly string[], names: readonly string[]): Promise<void> => {
    await Promise.all([
      ...tasks.filter((id) => ids.size < MAX_TASKS && !ids.has(id) && ids.add(id)).map(visitTask),
      ...names.filter((name) => !locks.has(name) && locks.add(name)).map(visitLock),
    ]);
  };
  await visit(firstTasks, firstLocks);
  return { needs, waiting, ids: [...ids] };
}

/** A running task needs capacity while it takes back the slots that it has lent. */
const NEEDS_CAPACITY: readonly Task['status'][] = ['ready', 'dispatched', 'limited', 'running'];

async function descendantsOf(tasks: TaskStore, task: Task): Promise<string[]> {
  const members = await membersOf(tasks, rootOfTask(task));
  return members.filter(({ path, status }) => path.includes(task.id) && !isFinal(status)).map(({ id }) => id);
}

/** The tasks and runs that a blocked or suspended task waits for. */
async function targetsOf(tasks: TaskStore, { id, run, status, waiting_for: open = [] }: Task): Promise<string[]> {
  if (status !== 'blocked' && status !== 'suspended') return [];
  const listed = open.map((key) => (status === 'blocked' && !key.startsWith('#') ? joinTaskId(run, key) : key));
  // Only waitOf() names the tasks ahead at an order key, and only `waiting_for` includes waits with a timeout.
  const targets = (await tasks.waitOf(id, MAX_TASKS))?.targets ?? listed;
  return targets
    .map((target) => (target.startsWith(RUN_TARGET) ? target.slice(RUN_TARGET.length) : target))
    .filter((target) => !target.startsWith('#'));
}

/** A limit with room may have admitted earlier tasks, which the same agents must take first. Finds the oldest. */
async function admittedAheadOf({ limits, tasks }: NeedStores, { id, status }: Task): Promise<Task | undefined> {
  const place = status === 'limited' ? await limits.place(id) : undefined;
  return place?.waitsForAgents && place.oldestInvited !== undefined ? tasks.find(place.oldestInvited) : undefined;
}

async function fullLimitsOf(limits: LimitStore, { id, limits: keys = [] }: Task): Promise<LockNeed['fullLimits']> {
  const all = await Promise.all(
    keys.map(async (key) => ({ key, holders: (await limits.holdersIfFull(key, MAX_HOLDERS)) ?? [] })),
  );
  return all.filter(({ holders }) => holders.length > 0 && !holders.includes(id));
}
