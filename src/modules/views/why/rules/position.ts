// Estimates how many tasks start before a queued one, by the order of turns.ts, and how long they take. It assumes that
// the fleet stays as it is, and that no more urgent work arrives.
import { addCount, sum } from '../../../../base/counts.js';
import type { QueuedTasks } from '../../../../core/policies/backlog/groups.js';
import type { Requirements } from '../../../../core/policies/releases/fitting.js';
import { type AgentRecord, isProcessOf, offers } from '../../../../core/registry/contract.js';
import { DEFAULT_WEIGHTS, P0_RUN } from '../../../../core/tasks/rules/class-order.js';
import { STARTED_RUN } from '../../../../core/tasks/rules/turns.js';

/** A mean of fewer durations would be a guess. */
export const MIN_SAMPLES = 3;
/** If every running task has taken this many times its usual duration, the past says nothing about the wait. */
const STALLED_FACTOR = 4;
/** Less than this may pass between the end of a handler and the next start. */
const MIN_STALLED_MS = 5000;

export interface QueuedTask extends Requirements, Pick<QueuedTasks, 'priority' | 'isStarted' | 'isWithheld'> {
  readonly assignedTo?: string | undefined;
}
export type Queued = QueuedTask & Pick<QueuedTasks, 'count' | 'since' | 'isEarlier'>;

/** Within one class. */
function goesFirst(other: Queued, own: QueuedTask): boolean {
  if (other.isStarted !== own.isStarted) return other.isStarted;
  return other.isWithheld === own.isWithheld ? other.isEarlier : own.isWithheld;
}

/** By class: the tasks of the same capability that go before `own`. */
export function countAhead(ready: readonly Queued[], own: QueuedTask): [number, number, number, number] {
  const byClass: [number, number, number, number] = [0, 0, 0, 0];
  for (const other of ready) {
    if (other.capability !== own.capability || other.priority > own.priority) continue;
    if ((other.assignedTo ?? own.assignedTo) !== (own.assignedTo ?? other.assignedTo)) continue;
    if (other.priority < own.priority || goesFirst(other, own)) byClass[other.priority] += other.count;
  }
  return byClass;
}

/** By capability. Fractions stand for tasks that other agents may take instead. */
export type TasksAhead = ReadonlyMap<string, number>;

export const totalOf = (counts: TasksAhead): number => sum([...counts.values()]);

export const canRun = (agent: AgentRecord, task: Pick<QueuedTask, 'capability' | 'assignedTo'>): boolean =>
  offers(agent, task.capability) && (task.assignedTo === undefined || isProcessOf(agent, task.assignedTo));

const capacityOf = (agents: readonly AgentRecord[]): number => agents.reduce((sum, { capacity }) => sum + capacity, 0);
const queueOf = ({ capability, assignedTo }: QueuedTask): string => (assignedTo ? `@${assignedTo}` : capability);

/** The tasks that start before `own` on the agents that can run it. `agents`: all that accept tasks. */
export function tasksAhead(ready: readonly Queued[], own: QueuedTask, agents: readonly AgentRecord[]): TasksAhead {
  // Each group is served in turn with the tasks in `first`.
  const groups = new Map<string, Map<string, number>>();
  for (const other of ready) {
    const group = groupOf(other, own);
    const count = other.count * shareOf(other, own, agents);
    if (group === undefined || count === 0) continue;
    const counts = groups.get(group) ?? new Map<string, number>();
    groups.set(group, counts.set(other.capability, (counts.get(other.capability) ?? 0) + count));
  }
  const ahead = new Map<string, number>();
  const add = (group: string, max: number): void => {
    const counts = groups.get(group) ?? new Map<string, number>();
    const part = Math.min(1, max / totalOf(counts));
    for (const [name, count] of counts) if (part > 0) addCount(ahead, name, count * part);
    groups.delete(group);
  };
  add('first', Number.POSITIVE_INFINITY);
  const turns = totalOf(ahead);
  for (const group of [...groups.keys()]) if (group.startsWith('queue ')) add(group, turns + 0.5);
  add('started', STARTED_RUN * (totalOf(ahead) + 1));
  add('new', Math.floor(turns / STARTED_RUN));
  add('urgent', Math.max(P0_RUN, DEFAULT_WEIGHTS[own.priority - 1] ?? 0) * (totalOf(ahead) + 1));
  return ahead;
}

/** Less urgent tasks get too few turns to count. */
function groupOf(other: Queued, own: QueuedTask): string | undefined {
  if (other.priority !== own.priority) return other.priority < own.priority ? 'urgent' : undefined;
  if (other.isStarted !== own.isStarted) return other.isStarted ? 'started' : 'new';
  if (!own.isStarted && queueOf(other) !== queueOf(own)) return `queue ${queueOf(other)}`;
  return goesFirst(other, own) ? 'first' : undefined;
}

/** For another task: the probability that an agent takes it which could run `own` instead. */
function shareOf(other: QueuedTask, own: QueuedTask, agents: readonly AgentRecord[]): number {
  if (other.capability === own.capability && other.assignedTo === own.assignedTo) return 1;
  const takers = agents.filter((agent) => canRun(agent, other));
  return capacityOf(takers.filter((agent) => canRun(agent, own))) / capacityOf(takers) || 0;
}

/** The agents that can run a task, as they are now. */
export interface Pool {
  /** Their slots, plus the tasks that they have claimed beyond those, whose wait is part of every duration. */
  readonly places: number;
  /** Some of those places: the running task, or undefined if it is free. */
  readonly sample: readonly ({ readonly capability: string; readonly ageMs: number } | undefined)[];
}

/** `meanMs`: the duration of a task, for each capability in `ahead` and `pool`. undefined: the agents have stalled. */
export function expectedWaitMs(ahead: TasksAhead, pool: Pool, meanMs: ReadonlyMap<string, number>): number | undefined {
  const { places, sample } = pool;
  const isStalled = (running: Pool['sample'][number]): boolean =>
    running !== undefined && running.ageMs > Math.max(MIN_STALLED_MS, STALLED_FACTOR * meanMs.get(running.capability)!);
  const freeInMs = sample
    .filter((running) => !isStalled(running))
    .map((running) => (running === undefined ? 0 : Math.max(0, meanMs.get(running.capability)! - running.ageMs)))
    .sort((a, b) => a - b);
  if (freeInMs.length === 0) return undefined;
  const working = Math.max(1, Math.round((places * freeInMs.length) / sample.length));
  const total = Math.round(totalOf(ahead));
  const workMs = [...ahead].reduce((sum, [capability, count]) => sum + count * meanMs.get(capability)!, 0);
  const roundsMs = total === 0 ? 0 : Math.floor(total / working) * (workMs / totalOf(ahead));
  return Math.round(roundsMs + freeInMs[Math.floor(((total % working) / working) * freeInMs.length)]!);
}
