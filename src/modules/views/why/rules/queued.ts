// Explains why a ready task is not running: the state of the agents that could run it, and how many tasks are ahead.
// Part of why.ts.

import { sum } from '../../../../base/counts.js';
import { describeError } from '../../../../base/errors/describe.js';
import { mapValues } from '../../../../base/objects.js';
import { PRIORITIES } from '../../../../base/priority.js';
import { formatDuration } from '../../../../base/time/duration.js';
import { count, digits, list, shorten } from '../../../../base/wording.js';
import { triedIn } from '../../../../core/policies/breakers/rules.js';
import { unofferedOf } from '../../../../core/queue/deliver/rules/unoffered.js';
import { isRunByManagers } from '../../../../core/queue/task/rules/of-managers.js';
import { type AgentRecord, areAllLazy, busySlots, isProcessOf } from '../../../../core/registry/contract.js';
import { stuckText } from '../../../../core/registry/stuck-slots.js';
import type { WhyReason } from '../../tasks/contract.js';
import {
  type Cause,
  commandText,
  durationSince,
  type Explained,
  msSince,
  type QueueSnapshot,
  START_MANAGER,
  type StoredTaskSnapshot,
} from './snapshot.js';
import { unfitCause } from './unfit.js';

/** After this time, a missing publisher confirm is reported as the cause. */
const DISPATCH_GRACE_MS = 3000;

/** The reasons for which a task waits only for its turn. */
const IN_QUEUE: readonly WhyReason[] = ['agents_full', 'assigned_agent_busy', 'queued', 'rescued'];

interface Fleet {
  readonly offline: readonly AgentRecord[];
  readonly unhealthy: readonly AgentRecord[];
  readonly draining: readonly AgentRecord[];
  readonly stalled: readonly AgentRecord[];
  /** Agents whose breaker for this capability is open. */
  readonly broken: readonly AgentRecord[];
  readonly full: readonly AgentRecord[];
  readonly free: readonly AgentRecord[];
}

export function explainQueued(snapshot: StoredTaskSnapshot): Explained {
  const { task, nowMs } = snapshot;
  const fleet = groupAgents(
    snapshot.agents.filter((agent) => offers(agent, task.capability)),
    task.capability,
  );
  const from = task.ready_at ?? task.submitted_at;
  const [reason, text, more] = findCause(snapshot, fleet);
  return {
    reason,
    sentence: `${opening(reason)} for ${durationSince(from, nowMs)}: ${text}${IN_QUEUE.includes(reason) ? outlook(snapshot) : ''}${lostAttempts(snapshot)}${stuckSlots(snapshot, fleet)}`,
    facts: { ...factsOf(snapshot, fleet, msSince(from, nowMs)), ...more },
  };
}

export interface WaitCause {
  readonly reason: WhyReason;
  readonly text: string;
  /** The agents that fit and take tasks, whether or not they have a free slot. */
  readonly accepting: readonly AgentRecord[];
  readonly draining: readonly AgentRecord[];
}

/** Why the tasks of a route wait. */
export function causeOfWait(snapshot: QueueSnapshot): WaitCause {
  const { capability, assigned_to: id } = snapshot.task;
  const isMeant = (agent: AgentRecord): boolean =>
    id === undefined ? offers(agent, capability) : isProcessOf(agent, id);
  const fleet = groupAgents(snapshot.agents.filter(isMeant), capability);
  const [reason, text] = unfitCause(snapshot) ?? findCause(snapshot, fleet);
  return { reason, text, accepting: [...fleet.free, ...fleet.full], draining: fleet.draining };
}

function findCause(snapshot: QueueSnapshot, fleet: Fleet): Cause {
  return (
    brokerUnreachable(snapshot) ??
    (snapshot.task.assigned_to === undefined ? undefined : assignedAgent(snapshot, snapshot.task.assigned_to)) ??
    paused(snapshot) ??
    breakerOpen(snapshot) ??
    noAgentTakesIt(snapshot, fleet) ??
    // If all agents are busy and a manager can republish the message, the missing confirm is not the cause.
    (fleet.free.length === 0 && snapshot.managers > 0 ? undefined : undispatched(snapshot)) ??
    withoutQueue(snapshot, fleet) ??
    inQueue(snapshot, fleet)
  );
}

function brokerUnreachable({ broker, task }: QueueSnapshot): Cause | undefined {
  if (broker === 'ready') return undefined;
  if (broker === 'blocked' && task.status === 'dispatched') return undefined;
  const state =
    broker === 'blocked'
      ? 'is blocking publishers (its memory or disk alarm is on)'
      : 'is unreachable from this process';
  return ['broker_unreachable', `RabbitMQ ${state}; the task is stored and will be dispatched when RabbitMQ recovers`];
}

function assignedAgent(snapshot: QueueSnapshot, id: string): Cause | undefined {
  const { task, agents, nowMs } = snapshot;
  const processes = agents.filter((record) => isProcessOf(record, id));
  const agent =
    processes.find((record) => kindOf(record, task.capability) === 'free') ??
    processes.find(({ status }) => status !== 'offline') ??
    processes[0];
  if (agent === undefined)
    return ['assigned_agent_unknown', `only agent '${id}' may run it, and no agent with that id is registered`];
  if (agent.status === 'offline') {
    const heard = `last seen ${durationSince(agent.last_heartbeat, nowMs)} ago`;
    return ['assigned_agent_away', `only agent '${id}' may run it, and it is offline, ${heard}`];
  }
  if (agent.stalled_since !== undefined)
    return [
      'assigned_agent_busy',
      `only agent '${id}' may run it, and it has been stalled for ${durationSince(agent.stalled_since, nowMs)}: its event loop is blocked`,
    ];
  if (agent.draining)
    return [
      'assigned_agent_draining',
      `only agent '${id}' may run it, and it is draining${commandText(snapshot, `: resume it with 'muster agent drain ${id} --undo'`)}`,
    ];
  if (snapshot.paused || snapshot.breaker !== undefined) return undefined;
  if (agent.in_flight >= agent.capacity) {
    return [
      'assigned_agent_busy',
      `only agent '${id}' may run it, and it is at capacity (${busySlots(agent)} of ${agent.capacity})`,
    ];
  }
  const late = undispatched(snapshot);
  if (late !== undefined) return late;
  const free = `it has ${count(agent.capacity - agent.in_flight, 'free slot')} of ${agent.capacity}`;
  return [
    'assigned_agent_next',
    `it is on its way to agent '${id}', the only one that may run it; ${free}`,
    { attempt: task.attempt + 1 },
  ];
}

function paused(snapshot: QueueSnapshot): Cause | undefined {
  const { task } = snapshot;
  if (!snapshot.paused) return undefined;
  return [
    'capability_paused',
    `capability '${task.capability}' is paused${pauseText(snapshot)}${commandText(snapshot, `: resume it with 'muster queue resume ${task.capability}'`)}`,
  ];
}

/** Formats the known details, such as ' (ann, 5 min ago: the disk is full)'. */
function pauseText({ pause, nowMs }: QueueSnapshot): string {
  const { by, since, reason } = pause ?? {};
  const when = since === undefined ? undefined : `${formatDuration(Math.max(0, nowMs - since))} ago`;
  const who = [by, when].filter((part) => part !== undefined).join(', ');
  const parts = [who, reason === undefined ? '' : shorten(reason)].filter((part) => part !== '');
  return parts.length === 0 ? '' : ` (${parts.join(': ')})`;
}

function breakerOpen(snapshot: QueueSnapshot): Cause | undefined {
  const { breaker, task, nowMs } = snapshot;
  if (breaker === undefined) return undefined;
  const { name, tenant, service } = breaker;
  const inMs = triedIn(breaker, nowMs);
  const why =
    breaker.reason !== undefined
      ? `${breaker.by} opened it: ${shorten(breaker.reason)}`
      : breaker.error === undefined
        ? 'too many attempts failed'
        : `too many attempts failed, most recently with ${shorten(describeError(breaker.error))}`;
  const next =
    breaker.probe !== undefined
      ? '; a probe is running'
      : inMs === undefined
        ? commandText(snapshot, `; close it with 'muster breaker close ${name}'`)
        : `; the next probe starts ${inMs === 0 ? 'as soon as an agent takes a task' : `in ${formatDuration(inMs)}`}`;
  return [
    'breaker_open',
    `the circuit breaker of '${service ?? task.capability}'${tenant === undefined ? '' : ` for tenant '${tenant}'`} has been open for ${formatDuration(Math.max(0, nowMs - breaker.since))} because ${why}${next}`,
    {
      breaker: name,
      since: new Date(breaker.since).toISOString(),
      ...(breaker.tryAt === undefined ? {} : { until: new Date(breaker.tryAt).toISOString() }),
      ...(breaker.error === undefined ? {} : { error: breaker.error.code }),
    },
  ];
}

function noAgentTakesIt(snapshot: QueueSnapshot, fleet: Fleet): Cause | undefined {
  const { task, agents } = snapshot;
  const { offline, unhealthy, draining, stalled, broken, full, free } = fleet;
  const all =
    offline.length + unhealthy.length + draining.length + stalled.length + broken.length + full.length + free.length;
  const capability = `'${task.capability}'`;
  if (all === 0 && isRunByManagers(task.capability))
    return ['no_manager', `managers run the tasks of ${capability}, and none has taken this one yet`];
  if (all === 0) {
    const known = agents.filter((agent) => agent.status !== 'offline').length;
    const near = unofferedOf([task.capability], agents)[0]?.alike ?? [];
    const meant = near.length === 0 ? '' : ` (similar: ${list(near.map((name) => `'${name}'`))})`;
    return [
      'no_agent_offers',
      `no agent offers ${capability}${meant}, and ${count(known, 'agent')} ${known === 1 ? 'is' : 'are'} online; the task waits until an agent offers it`,
      { alike: near },
    ];
  }
  if (free.length > 0 || full.length > 0) return undefined;
  const who = `${count(all, 'agent')} offer${all === 1 ? 's' : ''} ${capability}`;
  if (offline.length === all)
    return ['agents_offline', `${who}, ${all === 1 ? 'and it is' : `and all ${all} are`} offline (${names(offline)})`];
  if (draining.length === all)
    return [
      'agents_draining',
      `${who}, ${all === 1 ? 'and it is' : `and all ${all} are`} draining (${names(draining)})`,
    ];
  if (unhealthy.length === all)
    return [
      'agents_unhealthy',
      `${who}, ${all === 1 ? 'and it is' : `and all ${all} are`} unhealthy (${names(unhealthy)})`,
    ];
  if (broken.length === all)
    return [
      'breaker_open',
      `${who}, and ${all === 1 ? 'its breaker is' : 'all their breakers are'} open (${names(broken)})${commandText(snapshot, ": see 'muster breaker list' for the next probe")}`,
    ];
  return ['agents_unavailable', `${who}, and none is accepting tasks: ${describeFleet(fleet)}`];
}

function undispatched(snapshot: QueueSnapshot): Cause | undefined {
  const { task, nowMs, managers } = snapshot;
  if (task.status !== 'ready' || msSince(task.ready_at, nowMs) < DISPATCH_GRACE_MS) return undefined;
  if (managers === 0) {
    return [
      'no_manager',
      `the broker never confirmed its message, and no manager is running to republish it${commandText(snapshot, START_MANAGER)}`,
    ];
  }
  return [
    'dispatch_pending',
    `the broker has not confirmed its message yet; ${count(managers, 'manager')} ${managers === 1 ? 'retries' : 'retry'} every 0.3 s`,
  ];
}

/** With queues on demand, a free agent would have taken the task if its queue existed. */
function withoutQueue(snapshot: QueueSnapshot, { free, full }: Fleet): Cause | undefined {
  const { task, nowMs, managers } = snapshot;
  const isOverdue = free.length > 0 && msSince(task.ready_at, nowMs) >= DISPATCH_GRACE_MS;
  if (managers > 0 || !isOverdue || !areAllLazy([...free, ...full])) return undefined;
  return [
    'no_manager',
    `no free agent has received it; '${task.capability}' has queues on demand, and no manager is running to create a missing one${commandText(snapshot, START_MANAGER)}`,
  ];
}

function inQueue(snapshot: QueueSnapshot, fleet: Fleet): Cause {
  const { task, ahead } = snapshot;
  const total = sum(ahead.byClass);
  const all = Object.values(fleet).reduce((sum: number, group: readonly AgentRecord[]) => sum + group.length, 0);
  const who = `${count(all, 'agent')} offer${all === 1 ? 's' : ''} '${task.capability}', ${describeFleet(fleet)}`;
  const classes = ahead.byClass.map((n, i) => (n === 0 ? '' : `${digits(n)} ${PRIORITIES[i]}`));
  const line =
    total === 0
      ? 'no task is ahead of it'
      : `${ahead.atLeast ? 'at least ' : ''}${count(total, 'task')} ${total === 1 ? 'is' : 'are'} ahead (${classes.filter((text) => text !== '').join(', ')})`;
  const reason = fleet.free.length === 0 ? 'agents_full' : task.lost_attempts > 0 ? 'rescued' : 'queued';
  return [reason, `${who}; ${line}`];
}

function outlook({ queue }: StoredTaskSnapshot): string {
  if (queue === undefined) return '';
  const { position, position_is_lower_bound: isLowerBound, expected_wait_ms: ms } = queue;
  const about = isLowerBound ? 'at least ' : position === 1 ? '' : 'about ';
  const wait = ms === null ? `unknown (${queue.unknown_because})` : roughly(ms);
  return `; position ${about}${digits(position)}, expected wait ${wait}`;
}

function roughly(ms: number): string {
  if (ms < 1000) return 'under 1 s';
  if (ms < 90_000) return `about ${Math.round(ms / 1000)} s`;
  return ms < 90 * 60_000 ? `about ${Math.round(ms / 60_000)} min` : `about ${Math.round(ms / 3_600_000)} h`;
}

/** For example, '2 are at capacity (4 of 4) and 1 is draining'. */
function describeFleet({ offline, unhealthy, draining, stalled, broken, full, free }: Fleet): string {
  const slots = (agents: readonly AgentRecord[]): string => {
    const used = agents.reduce((sum, agent) => sum + busySlots(agent), 0);
    return `${used} of ${agents.reduce((sum, agent) => sum + agent.capacity, 0)}`;
  };
  const groups = [
    [full, full.length === 0 ? '' : `at capacity (${slots(full)})`],
    [draining, 'draining'],
    [stalled, 'stalled by a blocked event loop'],
    [broken, 'blocked by an open breaker'],
    [unhealthy, 'unhealthy'],
    [offline, 'offline'],
    [free, free.length === 0 ? '' : `free (${slots(free)} slots in use)`],
  ] as const;
  const present = groups.filter(([agents]) => agents.length > 0);
  return list(
    present.map(([agents, text]) => `${agents.length} ${agents.length === 1 ? 'is' : 'are'} ${text}`),
    5,
  );
}

function lostAttempts({ task }: StoredTaskSnapshot): string {
  if (task.lost_attempts === 0) return '';
  const last = task.agent === undefined ? '' : `, most recently on ${task.agent}`;
  return `; ${count(task.lost_attempts, 'earlier attempt')} ${task.lost_attempts === 1 ? 'was' : 'were'} lost with ${task.lost_attempts === 1 ? 'its agent' : 'their agents'}${last}`;
}

function stuckSlots({ task: { assigned_to: id } }: StoredTaskSnapshot, { unhealthy, full, free }: Fleet): string {
  const text = stuckText([...unhealthy, ...full, ...free].filter((one) => id === undefined || isProcessOf(one, id)));
  return text === undefined ? '' : `. ${text}`;
}

function opening(reason: WhyReason): string {
  if (reason === 'rescued') return 'Rescued and queued';
  return reason === 'dispatch_pending' || reason === 'no_manager' || reason === 'broker_unreachable'
    ? 'Ready'
    : 'Queued';
}

function factsOf(
  { task, ahead, managers, broker, paused: isPaused, pause }: StoredTaskSnapshot,
  fleet: Fleet,
  waitedMs: number,
): Record<string, unknown> {
  return {
    waited_ms: waitedMs,
    capability: task.capability,
    priority: task.priority,
    ahead: { P0: ahead.byClass[0], P1: ahead.byClass[1], P2: ahead.byClass[2], P3: ahead.byClass[3] },
    ahead_total: sum(ahead.byClass),
    ahead_is_lower_bound: ahead.atLeast,
    agents: mapValues(fleet, (agents) => (agents as readonly AgentRecord[]).map((agent) => agent.agent_id)),
    paused: isPaused,
    paused_by: pause?.by,
    pause_reason: pause?.reason,
    managers,
    broker,
    lost_attempts: task.lost_attempts,
    failed_attempts: task.failed_attempts,
    assigned_to: task.assigned_to,
  };
}

function groupAgents(agents: readonly AgentRecord[], capability: string): Fleet {
  const groups: Record<keyof Fleet, AgentRecord[]> = {
    offline: [],
    unhealthy: [],
    draining: [],
    stalled: [],
    broken: [],
    full: [],
    free: [],
  };
  for (const agent of agents) groups[kindOf(agent, capability)].push(agent);
  return groups;
}

function kindOf(agent: AgentRecord, capability: string): keyof Fleet {
  if (agent.status === 'offline') return 'offline';
  if (agent.stalled_since !== undefined) return 'stalled';
  if (agent.health_status === 'unhealthy') return 'unhealthy';
  if (agent.draining) return 'draining';
  if (agent.open_breakers?.includes(capability) === true) return 'broken';
  return agent.in_flight >= agent.capacity ? 'full' : 'free';
}

function offers(agent: AgentRecord, capability: string): boolean {
  return agent.capabilities.some((offered) => offered.name === capability);
}

function names(agents: readonly AgentRecord[]): string {
  return list(agents.map((agent) => agent.agent_id));
}
