// Reads what rules/position.ts needs for a queued task: the counts of the backlog index, and a sample of durations.

import { sum } from '../../../base/counts.js';
import { toClass } from '../../../base/priority.js';
import type { QueuedTasks } from '../../../core/policies/backlog/groups.js';
import { fittingAgents, requirementsOf } from '../../../core/policies/releases/fitting.js';
import type { Ranked } from '../../../core/policies/releases/rules.js';
import type { AttemptStore } from '../../../core/queue/attempt/store.js';
import { readTags } from '../../../core/queue/routing/names.js';
import type { TaskCursor, TaskLookup } from '../../../core/queue/task/lookup.js';
import type { AgentRecord } from '../../../core/registry/contract.js';
import type { CoreReader } from '../../../core/stores.js';
import type { Task } from '../../../core/tasks/contract.js';
import type { TaskListing } from '../../../core/tasks/queries/store.js';
import type { QueuePosition } from '../tasks/contract.js';
import {
  canRun,
  countAhead,
  expectedWaitMs,
  MIN_SAMPLES,
  type Pool,
  type Queued,
  type QueuedTask,
  tasksAhead,
  totalOf,
} from './rules/position.js';
import type { WhySnapshot } from './rules/snapshot.js';

type Tasks = AttemptStore & TaskListing & TaskLookup;

/** The limits of the samples from which a wait is estimated. */
const MAX_AGENTS = 32;
const MAX_RUNNING = 64;
const MAX_CAPABILITIES = 20;
const MAX_DURATIONS = 30;
const MAX_PAGES = 2;

interface Surroundings {
  readonly agents: readonly AgentRecord[];
  readonly releases: readonly Ranked[];
  readonly paused: { has(capability: string): boolean };
  readonly hasOpenBreaker: boolean;
  readonly nowMs: number;
}

/** The ready tasks, and one among them. */
interface Place {
  readonly found: readonly Queued[];
  readonly own: QueuedTask;
  readonly isLowerBound: boolean;
}

export async function readQueue({ tasks }: CoreReader, task: Task): Promise<Place> {
  const { queued, own, isLowerBound } = await tasks.queueAround(
    task.id,
    Date.parse(task.ready_at ?? task.submitted_at),
  );
  const { capability, requires, pinnedTo = own.release } = requirementsOf(task);
  const priority = toClass(task.priority);
  return {
    found: queued.map(withRequirements),
    own: { ...own, capability, requires, pinnedTo, priority, assignedTo: task.assigned_to },
    isLowerBound,
  };
}

const withRequirements = ({ tags, release, agent, ...tasks }: QueuedTasks): Queued => ({
  ...tasks,
  requires: tags === undefined ? undefined : readTags(tags),
  pinnedTo: release,
  assignedTo: agent,
});

export async function positionOf(
  { tasks }: CoreReader,
  { found, own, isLowerBound }: Place,
  { agents: all, releases, paused, hasOpenBreaker, nowMs }: Surroundings,
): Promise<Pick<WhySnapshot, 'ahead' | 'queue'>> {
  const { agents, competes } = rivalsOf(own, all, releases);
  const ready = found.filter(
    (other) => (other.capability === own.capability || !paused.has(other.capability)) && competes(other),
  );
  const accepting = agents.filter((agent) => agent.status !== 'offline' && !agent.draining && !agent.stalled_since);
  const able = accepting.filter((agent) => canRun(agent, own) && !agent.open_breakers?.includes(own.capability));
  const ahead = tasksAhead(ready, own, accepting);

  /** A string gives the reason for which the wait is unknown. */
  const estimate = async (): Promise<number | string> => {
    if (able.length === 0 || paused.has(own.capability) || hasOpenBreaker) return 'no agent can start it now';
    if (isLowerBound) return 'some queued tasks were not counted';
    const pool = await poolOf(tasks, able, own, nowMs);
    const names = [...new Set([...ahead.keys(), ...pool.sample.flatMap((running) => running?.capability ?? [])])];
    if (names.length > MAX_CAPABILITIES) return 'too many capabilities share its agents';
    const meanMs = new Map<string, number>();
    for (const name of names) {
      const queuedSince = Math.min(...ready.flatMap((one) => (one.capability === name ? one.since : [])));
      // The oldest queued task may be stuck. The running ones show how far the agents have come.
      const running = pool.running.flatMap((one) => (one.capability === name ? Date.parse(one.submitted_at) : []));
      const until = Math.min(nowMs, Math.max(queuedSince, ...running));
      const mean = (await meanDuration(tasks, name, until)) ?? (await meanDuration(tasks, name));
      if (mean === undefined) return `too few tasks of '${name}' have completed in one attempt`;
      meanMs.set(name, mean);
    }
    return expectedWaitMs(ahead, pool, meanMs) ?? 'the running tasks are taking much longer than usual';
  };
  const wait = await estimate();
  const queue: QueuePosition = {
    position: Math.round(totalOf(ahead)) + 1,
    position_is_lower_bound: isLowerBound,
    ...(typeof wait === 'number' ? { expected_wait_ms: wait } : { expected_wait_ms: null, unknown_because: wait }),
  };
  return { ahead: { byClass: countAhead(ready, own), atLeast: isLowerBound }, queue };
}

/** Leaves out the agents that do not fit the task, and the tasks that only other agents fit. */
function rivalsOf(own: QueuedTask, all: readonly AgentRecord[], releases: readonly Ranked[]) {
  const hasNeeds = (task: QueuedTask): boolean =>
    (task.requires ?? task.pinnedTo) !== undefined || (releases.length > 0 && task.assignedTo === undefined);
  const agents = hasNeeds(own) ? fittingAgents(own, all, releases) : all;
  const competes = (other: QueuedTask): boolean =>
    !hasNeeds(other) || fittingAgents(other, all, releases).some((agent) => agents.includes(agent));
  return { agents, competes };
}

async function poolOf(
  tasks: Tasks,
  able: readonly AgentRecord[],
  own: QueuedTask,
  nowMs: number,
): Promise<Pool & { readonly running: readonly Task[] }> {
  const some = able.slice(0, MAX_AGENTS);
  const held = await Promise.all(some.map(({ instance }) => tasks.held(instance)));
  const places = some.flatMap(({ capacity, reserve_p0: reserved = 0 }, i) => {
    const length = Math.max(1, Math.max(capacity, held[i]!.length) - (own.priority === 0 ? 0 : reserved));
    return Array.from({ length }, (_, n) => held[i]![n]);
  });
  const step = Math.ceil(places.length / MAX_RUNNING);
  const running = await Promise.all(
    places.filter((_, i) => i % step === 0).map((id) => (id === undefined ? undefined : tasks.find(id))),
  );
  return {
    running: running.filter((task) => task !== undefined),
    places: (places.length * able.length) / some.length,
    sample: running.map((task) =>
      task?.status === 'running'
        ? { capability: task.capability, ageMs: nowMs - Date.parse(task.started_at!) }
        : undefined,
    ),
  };
}

/** The latest completed tasks that were submitted until then, which skips a long backlog. */
export async function recentlyCompleted(tasks: Tasks, capability: string, until?: number): Promise<Task[]> {
  const completed: Task[] = [];
  let from: TaskCursor | undefined;
  for (let pages = 0; pages < MAX_PAGES && completed.length < MAX_DURATIONS; pages++) {
    const limit = MAX_DURATIONS - completed.length;
    const page = await tasks.page({ capability, states: ['completed'], outline: true, until, limit }, from);
    completed.push(...page.tasks);
    from = page.next;
    if (from === undefined) break;
  }
  return completed;
}

/** The duration of a finished task's last attempt. */
export const attemptMs = ({ started_at, finished_at }: Task): number =>
  Date.parse(finished_at!) - Date.parse(started_at!);

/** A record shows only the last attempt, so the mean is unknown if most tasks needed several. */
async function meanDuration(tasks: Tasks, capability: string, until?: number): Promise<number | undefined> {
  const completed = await recentlyCompleted(tasks, capability, until);
  const durations = completed.filter(({ attempt }) => attempt === 1).map(attemptMs);
  if (durations.length < Math.max(MIN_SAMPLES, completed.length / 2)) return undefined;
  return sum(durations) / durations.length;
}
