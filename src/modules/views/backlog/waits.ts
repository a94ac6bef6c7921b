// Derives why each group of the backlog waits, with the rules of `muster task why`. Pure functions.

import { addCount } from '../../../base/counts.js';
import { type BacklogGroup, isReady } from '../../../core/policies/backlog/groups.js';
import type { CountedBacklog } from '../../../core/policies/backlog/store.js';
import type { BreakerChange } from '../../../core/policies/breakers/redis-store.js';
import { fleetWideBreakers } from '../../../core/policies/breakers/rules.js';
import { countLimited } from '../../../core/policies/limits/backlog.js';
import type { LimitBacklog } from '../../../core/policies/limits/store.js';
import { type Ranked, standingOf } from '../../../core/policies/releases/rules.js';
import { readTags } from '../../../core/queue/routing/names.js';
import type { AgentRecord } from '../../../core/registry/contract.js';
import type { Pause } from '../../../core/registry/store.js';
import type { WhyReason } from '../tasks/contract.js';
import { causeOfWait, type WaitCause } from '../why/rules/queued.js';
import { splitByFit } from '../why/rules/unfit.js';

export interface Situation {
  readonly nowMs: number;
  readonly backlog: CountedBacklog;
  readonly managers: number;
  readonly agents: readonly AgentRecord[];
  readonly ranks: readonly Ranked[];
  readonly paused: ReadonlyMap<string, Pause>;
  readonly breakers: readonly BreakerChange[];
  readonly limited: LimitBacklog;
}

export interface Wait extends BacklogGroup {
  readonly reason: WhyReason | 'blocked' | 'withheld';
  /** What a ready task on its route waits for. */
  readonly cause: WaitCause;
  /** Its tasks that no limit, lock, timer, approval or order key holds back. */
  readonly queued: number;
  /** Its tasks that more agents would start. */
  readonly startable: number;
  /** How long it has waited without any start on its route. */
  readonly idleMs: number;
}

export function waitsOf(situation: Situation): Wait[] {
  const { backlog, nowMs } = situation;
  const starts = new Map<string, number>();
  for (const { route, startedAt } of backlog.groups) starts.set(route, Math.max(startedAt, starts.get(route) ?? 0));
  const causes = new Map<string, WaitCause>();
  const takeRoom = roomAtLimits(situation.limited);
  return backlog.groups.map((group) => {
    const cause = causes.getOrInsertComputed(group.route, () => causeOf(group, situation));
    const queued = isReady(group) ? group.count : group.kind === 'limited' ? takeRoom(group) : 0;
    return {
      ...group,
      reason: reasonOf(group, cause),
      cause,
      queued,
      startable: Math.min(queued, maxStartable(group, situation)),
      idleMs: nowMs - Math.max(group.since, starts.get(group.route)!),
    };
  });
}

/** Whether an operator or a breaker has stopped its route. */
export const isGated = ({ reason }: WaitCause): boolean => reason === 'capability_paused' || reason === 'breaker_open';

function reasonOf({ kind }: BacklogGroup, cause: WaitCause): Wait['reason'] {
  if (kind === 'ready' || (kind === 'withheld' && isGated(cause))) return cause.reason;
  if (kind === 'ordered') return 'blocked';
  return kind === 'delayed' ? 'scheduled' : kind;
}

function openBreaker({ capability, release }: BacklogGroup, { breakers, agents, ranks }: Situation) {
  const names = fleetWideBreakers(capability, undefined, release ?? standingOf(capability, agents, ranks).current);
  const open = breakers.find(({ name, state }) => names.includes(name) && state?.state !== 'closed');
  return open?.state && { ...open.state, name: open.name };
}

function causeOf(group: BacklogGroup, situation: Situation): WaitCause {
  const { nowMs, managers, agents, ranks, paused } = situation;
  const { capability, tags, release, agent } = group;
  const task = {
    capability,
    status: 'dispatched',
    requires: tags === undefined ? undefined : readTags(tags),
    release,
    pinned: release !== undefined || undefined,
    assigned_to: agent,
    attempt: 0,
    lost_attempts: 0,
  } as const;
  return causeOfWait({
    task,
    nowMs,
    managers,
    ...splitByFit(task, agents, ranks),
    paused: paused.has(capability),
    breaker: openBreaker(group, situation),
    // An outage of RabbitMQ is reported separately.
    broker: 'ready',
    ahead: { byClass: [0, 0, 0, 0], atLeast: false },
    plain: true,
  });
}

/** An open breaker needs one agent, for its probe. */
function maxStartable(group: BacklogGroup, situation: Situation): number {
  if (group.agent !== undefined || situation.paused.has(group.capability)) return 0;
  const breaker = openBreaker(group, situation);
  if (breaker !== undefined) return breaker.state === 'open' && breaker.tryAt === undefined ? 0 : 1;
  return group.kind === 'withheld' ? 0 : group.count;
}

/** Distributes the limited tasks that lack only an agent over their groups. */
function roomAtLimits(limited: LimitBacklog): (group: BacklogGroup) => number {
  const rooms = new Map([...countLimited(limited)].map(([capability, { forAgents }]) => [capability, [...forAgents]]));
  return ({ capability, priority, count }) => {
    const room = rooms.get(capability);
    const taken = Math.min(count, room?.[priority] ?? 0);
    if (room !== undefined) room[priority]! -= taken;
    return taken;
  };
}

/** Sums `tasksOf` by capability, and leaves out the capabilities with none. */
export function countBy(waits: readonly Wait[], tasksOf: (wait: Wait) => number): Map<string, number> {
  const sums = new Map<string, number>();
  for (const wait of waits) if (tasksOf(wait) > 0) addCount(sums, wait.capability, tasksOf(wait));
  return sums;
}

export const readyTasks = (wait: Wait): number => (isReady(wait) ? wait.count : 0);
export const limitedTasks = ({ kind, count }: Wait): number => (kind === 'limited' ? count : 0);
export const orderedTasks = ({ kind, count }: Wait): number => (kind === 'ordered' ? count : 0);
/** The tasks that `muster status` counts as waiting. */
export const waitingTasks = (wait: Wait): number => readyTasks(wait) + orderedTasks(wait);
