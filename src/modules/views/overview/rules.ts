// Determines what needs attention, in which order, and which command fixes it. Pure functions.

import { similarNames } from '../../../base/validation/closest.js';
import { count, list, shorten } from '../../../base/wording.js';
import { tenantOf } from '../../../core/queue/breakers/contract.js';
import { capabilityOf, releaseOfBreaker } from '../../../core/queue/breakers/rules.js';
import type { BreakerChange } from '../../../core/queue/breakers/store.js';
import type { StoredBudget } from '../../../core/queue/budgets/store.js';
import { countLimited, waitingForAgents } from '../../../core/queue/limits/backlog.js';
import type { LimitBacklog } from '../../../core/queue/limits/store.js';
import type { LockState } from '../../../core/queue/locks/store.js';
import { type AgentRecord, busySlots } from '../../../core/queue/registry/contract.js';
import type { Pause } from '../../../core/queue/registry/store.js';
import type { WaitingRoute } from '../../../core/queue/releases/store.js';
import type { SubscriptionState } from '../../../core/queue/subscriptions/contract.js';
import { approveCommand } from '../../../core/queue/tasks/approvals/command.js';
import type { DataTerms } from '../../../core/queue/tasks/approvals/contract.js';
import { labelsText } from '../../../core/queue/tasks/labels.js';
import { supersededAdvice } from '../../../core/queue/tasks/replay/advice.js';
import { errorLine } from '../../../core/queue/tasks/rules/error-line.js';
import { isRunByManagers } from '../../../core/queue/tasks/rules/of-managers.js';
import type { WaitingForApproval } from '../../../core/queue/tasks/store-types.js';
import { problemOf, type StoredRule } from '../../automation/notifications/contract.js';
import type { Release } from '../../automation/releases/contract.js';
import type { WatchedTrigger } from '../../automation/triggers/rules.js';
import type { PendingAction } from '../../collaboration/sessions/pending.js';
import { addTo, nothing, typicalMs } from '../throughput/rules.js';
import { ALL, type Counts } from '../throughput/store.js';
import { blockedLimitNeeds } from './blocked-limits.js';
import { type ChangedCode, changedCodeNeeds } from './changed-code.js';
import type { CapabilityState, Need, NeedKind, Overview } from './contract.js';
import { NEED_KINDS } from './contract.js';
import { agentsWithoutLevel } from './defaults.js';
import { lockWaitNeeds } from './lock-waits.js';
import { releaseNeeds, tagNeeds } from './releases.js';
import type { ServerProblem } from './server-rules.js';
import { sessionActionNeed } from './session-actions.js';
import { spentTenantNeed } from './spent-tenants.js';
import { type Stall, stallsOf } from './stalls.js';
import { subscriptionNeeds } from './subscriptions.js';
import { toolErrorNeeds } from './tool-errors.js';

/** The minutes of history per capability, including the current minute. */
export const MINUTES = 20;
/** The maximum number of listed needs of each kind. */
export const MAX_NEEDS = 20;
const MAX_CAPABILITIES = 200;

/** Tasks or messages that failed with the same fingerprint. */
export interface FailureGroup {
  readonly fingerprint: string;
  readonly count: number;
  readonly code: string;
  readonly message: string;
  readonly capabilities: readonly string[];
  /** Set if all of them are events. */
  readonly subscriptions?: readonly string[];
  /** false for messages that belong to no task. */
  readonly isOfTasks: boolean;
  readonly firstAt: string;
  readonly lastAt: string;
  readonly awaitsSuperseded?: boolean;
  /** The command to suggest if a replay would fail again. */
  readonly instead?: string;
  /** The release that the newest task is pinned to. */
  readonly pinnedTo?: string | undefined;
}

export interface PendingApprovals extends WaitingForApproval {
  readonly path?: string;
  /** Whether an answer to the first of `approvals` must have data. */
  readonly dataTerms?: DataTerms;
}

/** An open vote, and the people who have not voted yet. */
export interface WaitingVote {
  readonly id: string;
  readonly question: string;
  readonly people: readonly string[];
  readonly openedAt: string;
  readonly closesAt: string;
}

export interface Waiting {
  readonly tasks: number;
  /** `tasks` is a lower bound. */
  readonly isMore: boolean;
  /** When the oldest task that any agent may run became ready, in ms since 1970. */
  readonly since?: number;
}

/** A snapshot of the fleet. Maps keyed by capability omit empty entries. */
export interface Fleet {
  readonly nowMs: number;
  readonly broker: 'ready' | 'blocked' | 'unreachable';
  readonly servers: readonly ServerProblem[];
  readonly managers: number;
  readonly agents: readonly AgentRecord[];
  /** The slots reserved for P0 tasks, by agent. */
  readonly reserved: ReadonlyMap<string, number>;
  readonly waiting: ReadonlyMap<string, Waiting>;
  readonly limited: LimitBacklog;
  readonly spentTenants?: readonly StoredBudget[];
  readonly changedCode?: ChangedCode;
  readonly releases?: readonly Release[];
  readonly routes?: readonly WaitingRoute[];
  readonly running: ReadonlyMap<string, number>;
  readonly paused: ReadonlyMap<string, Pause>;
  readonly breakers: readonly BreakerChange[];
  readonly locks: readonly LockState[];
  /** The labels of the API keys that paused a capability or opened a breaker, by actor: 'key:<id>'. */
  readonly keyLabels: ReadonlyMap<string, string>;
  readonly failures: readonly FailureGroup[];
  /** The counts in `failures` are lower bounds. */
  readonly failuresAreMore: boolean;
  /** The approximate time of the latest completed task, by capability. */
  readonly successes: ReadonlyMap<string, string>;
  /** The oldest pending approvals. `approvalCount` is the total. */
  readonly approvals: readonly PendingApprovals[];
  readonly approvalCount: number;
  readonly actions: readonly PendingAction[];
  readonly votes: readonly WaitingVote[];
  readonly stopped: readonly WatchedTrigger[];
  readonly notificationRules: readonly StoredRule[];
  readonly subscriptions?: readonly SubscriptionState[];
  readonly outbox?: Overview['outbox'];
  /** The throughput of the last MINUTES minutes, by capability. */
  readonly minutes: readonly ReadonlyMap<string, Counts>[];
}

/** The agents that offer each capability. */
type Offers = ReadonlyMap<string, { agents: number; slots: number; offline: string[] }>;

function offersOf(agents: readonly AgentRecord[]): Offers {
  const offers = new Map<string, { agents: number; slots: number; offline: string[] }>();
  for (const { agent_id, status, capabilities, capacity } of agents) {
    for (const { name } of capabilities) {
      const offer = offers.get(name) ?? { agents: 0, slots: 0, offline: [] };
      offers.set(name, offer);
      if (status === 'offline') offer.offline.push(agent_id);
      else {
        offer.agents += 1;
        offer.slots += capacity;
      }
    }
  }
  return offers;
}

export function overviewOf(fleet: Fleet): Overview {
  const offers = offersOf(fleet.agents);
  const all = needsOf(fleet, offers);
  const needs = NEED_KINDS.flatMap((kind) => all.filter((need) => need.kind === kind).slice(0, MAX_NEEDS));
  const online = fleet.agents.filter(({ status }) => status !== 'offline');
  const { capabilities, idle } = capabilitiesOf(fleet, offers, all);
  const withoutLevel = agentsWithoutLevel(fleet.agents).length;
  return {
    at: iso(fleet.nowMs),
    total: all.length + unlisted(fleet),
    needs: inOrder(needs),
    more: moreOf(all, unlisted(fleet)),
    agents: { online: online.length, draining: online.filter(({ draining }) => draining).length },
    ...(withoutLevel > 0 && { agents_without_level: withoutLevel }),
    slots: { total: sum(online, ({ capacity }) => capacity), busy: sum(online, busySlots) },
    finished_last_minute: fleet.minutes.at(-2)?.get(ALL)?.completed ?? 0,
    capabilities,
    idle,
    ...(fleet.subscriptions?.length ? { subscriptions: [...fleet.subscriptions] } : {}),
    ...(fleet.outbox !== undefined && { outbox: fleet.outbox }),
  };
}

/** The number of pending approvals that were counted but not fetched. */
const unlisted = ({ approvals, approvalCount }: Fleet): number => Math.max(0, approvalCount - approvals.length);

/** Needs of equal urgency are sorted by size, regardless of their kind. */
const URGENCY: Readonly<Record<NeedKind, number>> = {
  server_away: 0,
  no_manager: 0,
  failures: 1,
  workflow_mismatch: 1,
  workflow_held: 2,
  version_missing: 2,
  release_stranded: 2,
  tags_missing: 2,
  no_agent: 2,
  stalled: 2,
  server_degraded: 2,
  breaker_open: 2,
  lock_wait: 2,
  trigger_stopped: 1,
  notification_failing: 2,
  no_subscriber: 2,
  subscription_failing: 2,
  tool_errors: 3,
  paused: 3,
  limit_blocked: 3,
  tenant_spent: 3,
  approval: 4,
  session_action: 4,
  vote: 4,
};

function inOrder(needs: readonly Need[]): Need[] {
  const oldest = (need: Need): string => need.since ?? '';
  return [...needs].sort(
    (a, b) =>
      URGENCY[a.kind] - URGENCY[b.kind] ||
      (URGENCY[a.kind] === URGENCY.approval ? 0 : b.count - a.count) ||
      (oldest(a) < oldest(b) ? -1 : oldest(a) > oldest(b) ? 1 : 0),
  );
}

function moreOf(needs: readonly Need[], approvals: number): Overview['more'] {
  const more: Partial<Record<NeedKind, number>> = {};
  for (const kind of NEED_KINDS) {
    const left = Math.max(0, needs.filter((need) => need.kind === kind).length - MAX_NEEDS);
    const all = left + (kind === 'approval' ? approvals : 0);
    if (all > 0) more[kind] = all;
  }
  return more;
}

function needsOf(fleet: Fleet, offers: Offers): Need[] {
  return inOrder([
    ...serverNeeds(fleet),
    ...fleet.failures.map((group) => failureNeed(group, fleet)),
    ...fleet.stopped.map(stoppedNeed),
    ...fleet.notificationRules.flatMap(notificationNeeds),
    ...(fleet.subscriptions ?? []).flatMap(subscriptionNeeds),
    ...(fleet.changedCode === undefined ? [] : changedCodeNeeds(fleet.changedCode, fleet.agents)),
    ...releaseNeeds(fleet.releases ?? []),
    ...tagNeeds(fleet.routes ?? [], fleet.agents),
    ...unofferedNeeds(fleet, offers),
    ...stallsOf(fleet).map((stall) => stalledNeed(stall, fleet)),
    ...fleet.servers.map(degradedNeed),
    ...breakerNeeds(fleet),
    ...lockWaitNeeds(fleet.locks, fleet.nowMs),
    ...toolErrorNeeds(fleet.minutes),
    ...[...fleet.paused].map(([capability, pause]) => pausedNeed(capability, pause, fleet)),
    ...blockedLimitNeeds(fleet.limited, fleet.nowMs),
    ...(fleet.spentTenants ?? []).map(spentTenantNeed),
    ...fleet.approvals.map(approvalNeed),
    ...fleet.actions.map(sessionActionNeed),
    ...fleet.votes.map(voteNeed),
  ]);
}

function serverNeeds({ broker, managers }: Fleet): Need[] {
  const needs: Need[] = [];
  if (broker === 'unreachable')
    needs.push({
      kind: 'server_away',
      title: 'RabbitMQ cannot be reached',
      note: 'New tasks are stored, and will be dispatched when RabbitMQ is available again.',
      count: 0,
      command: 'muster doctor',
    });
  if (broker === 'blocked')
    needs.push({
      kind: 'server_away',
      title: 'RabbitMQ is blocking publishers',
      note: 'RabbitMQ is low on memory or disk space. New tasks are stored, and will be dispatched when the alarm clears.',
      count: 0,
      command: 'muster doctor',
    });
  if (managers === 0)
    needs.push({
      kind: 'no_manager',
      title: 'No manager is running',
      note: 'Tasks of dead agents are not recovered, schedules do not fire, and lost messages are not republished.',
      count: 0,
      command: 'muster manager',
    });
  return needs;
}

function degradedNeed({ check, cause, effect, next, command, isUnavailable }: ServerProblem): Need {
  const note = `${effect[0]!.toUpperCase()}${effect.slice(1)}.`;
  if (isUnavailable)
    return {
      kind: 'server_away',
      title: `${check} is unavailable`,
      detail: cause,
      note,
      count: 0,
      command: 'muster doctor',
    };
  return {
    kind: 'server_degraded',
    title: cause,
    note: command === undefined ? note : `${note} Next: ${next}.`,
    count: 0,
    command: command ?? 'muster doctor',
  };
}

function stalledNeed({ capability, since, free }: Stall, { waiting }: Fleet): Need {
  const waits = waiting.get(capability)!;
  return {
    kind: 'stalled',
    title: `${list(free)} ${free.length === 1 ? 'has' : 'have'} free slots for ${capability}, but ${waitText(waits)}`,
    note: "RabbitMQ may be denying the agents access to this capability's queues, or may have lost the messages. Check an agent's log.",
    since: iso(since),
    count: waits.tasks,
    ...(waits.isMore ? { count_is_more: true } : {}),
    capability,
    command: 'muster doctor',
  };
}

function failureNeed(group: FailureGroup, { successes, failuresAreMore, releases }: Fleet): Need {
  const { fingerprint, capabilities, subscriptions, lastAt } = group;
  const names = subscriptions === undefined ? list(capabilities) : `subscription ${list(subscriptions)}`;
  const noun = group.isOfTasks ? 'task' : subscriptions === undefined ? 'message' : 'event';
  const what = `${failuresAreMore ? 'At least ' : ''}${count(group.count, noun)}`;
  const died = `${what} of ${names} ${noun === 'message' ? 'could not be used' : 'died'}`;
  const completed = capabilities.filter((capability) => (successes.get(capability) ?? '') > lastAt);
  const note =
    completed.length > 0
      ? `Other tasks of ${list(completed)} have completed since.`
      : `No task of ${names} has completed since.`;
  const advice = group.awaitsSuperseded ? ` ${supersededAdvice(`--fingerprint ${fingerprint}`)}.` : '';
  const isRolledBack = releases?.some(({ name, rolled_back }) => name === group.pinnedTo && rolled_back !== undefined);
  const replay = `muster dlq replay --fingerprint ${fingerprint}${isRolledBack ? ' --current-release' : ''}${group.count > 1 ? ' --canary 1' : ''}`;
  // A raised budget leaves the dead letters of other trees, and all those of a tenant.
  const afterRaise = group.code === 'BUDGET_SPENT' ? ` Once their budgets are raised, run '${replay}'.` : '';
  return {
    kind: 'failures',
    title: `${died}: ${group.code}`,
    detail: errorLine(group.message),
    ...(group.isOfTasks ? { note: note + advice + afterRaise } : {}),
    since: group.firstAt,
    last_at: lastAt,
    count: group.count,
    ...(failuresAreMore ? { count_is_more: true as const } : {}),
    ...(capabilities.length === 1 && subscriptions === undefined ? { capability: capabilities[0] } : {}),
    ...(subscriptions?.length === 1 && { subscription: subscriptions[0] }),
    fingerprint,
    command: group.instead ?? replay,
  };
}

function unofferedNeeds({ waiting, limited }: Fleet, offers: Offers): Need[] {
  const atLimits = countLimited(limited);
  return [...waiting].flatMap(([capability, { tasks: ready, isMore }]): Need[] => {
    const tasks = ready + waitingForAgents(atLimits.get(capability));
    const { agents = 0, offline = [] } = offers.get(capability) ?? {};
    if (tasks === 0 || agents > 0 || isRunByManagers(capability)) return [];
    const title =
      offline.length === 0
        ? `No agent offers ${capability}`
        : offline.length === 1
          ? `${offline[0]} is offline, the only agent that offers ${capability}`
          : `All ${offline.length} agents that offer ${capability} are offline`;
    const alike = offline.length === 0 ? similarNames(capability, offers.keys()) : [];
    return [
      {
        kind: 'no_agent',
        title: `${title}, ${waitText({ tasks, isMore })}`,
        ...(alike.length === 0 ? {} : { note: `Agents offer ${list(alike)}, which has a similar name.` }),
        count: tasks,
        ...(isMore ? { count_is_more: true } : {}),
        capability,
        command: offline.length === 0 ? 'muster agent run FILE' : `muster agent list --capability ${capability}`,
      },
    ];
  });
}

/** '1 task is waiting', 'at least 2,000 tasks are waiting'. */
function waitText({ tasks, isMore }: Waiting): string {
  return `${isMore ? 'at least ' : ''}${count(tasks, 'task')} ${tasks === 1 ? 'is' : 'are'} waiting`;
}

const andWait = (waiting: Waiting | undefined): string =>
  waiting === undefined || waiting.tasks === 0 ? '' : `, ${waitText(waiting)}`;

function breakerNeeds({ breakers, waiting, keyLabels }: Fleet): Need[] {
  return breakers.flatMap(({ name, state }): Need[] => {
    if (state === undefined || state.state === 'closed') return [];
    const ofTenant = tenantOf(name);
    const { capability, agent } = ofTenant ?? capabilityOf(name) ?? {};
    const release = releaseOfBreaker(name);
    const scope = release === undefined ? capability : `${capability} in release ${release}`;
    const tasks = ofTenant === undefined ? scope : `${scope} for tenant ${ofTenant.tenant}`;
    // An agent's breaker holds up no tasks, since other agents can run them. A tenant's tasks are deferred.
    const waits =
      capability === undefined || agent !== undefined || ofTenant !== undefined ? undefined : waiting.get(capability);
    const title =
      capability === undefined
        ? `Calls to ${name} are blocked`
        : agent === undefined
          ? `Tasks of ${tasks} are blocked`
          : `${agent} receives no tasks of ${tasks}`;
    const cause = state.reason ?? state.error?.message;
    return [
      {
        kind: 'breaker_open',
        title: `${title}: the circuit breaker is open${andWait(waits)}`,
        ...(cause === undefined ? {} : { detail: cause }),
        note:
          state.tryAt === undefined && state.state === 'open'
            ? `${keyLabels.get(state.by) ?? state.by} opened it. It stays open until an operator closes it.`
            : 'It closes automatically when a probe succeeds.',
        since: iso(state.openedAt ?? state.since),
        count: waits?.tasks ?? 0,
        ...(waits?.isMore === true ? { count_is_more: true } : {}),
        ...(capability === undefined ? {} : { capability }),
        ...(agent === undefined ? {} : { agent }),
        breaker: name,
        command: `muster breaker close ${name} --reason TEXT`,
      },
    ];
  });
}

function pausedNeed(capability: string, { by, reason, since }: Pause, { waiting, keyLabels }: Fleet): Need {
  const waits = waiting.get(capability);
  return {
    kind: 'paused',
    title: `${capability} is paused${andWait(waits)}`,
    ...(reason === undefined ? {} : { detail: reason }),
    ...(by === undefined ? {} : { note: `${keyLabels.get(by) ?? by} paused it.` }),
    ...(since === undefined ? {} : { since: iso(since) }),
    count: waits?.tasks ?? 0,
    ...(waits?.isMore === true ? { count_is_more: true } : {}),
    capability,
    command: `muster queue resume ${capability}`,
  };
}

function approvalNeed(waiting: PendingApprovals): Need {
  const { id: task, capability, approvals, questions, since, path, labels } = waiting;
  const [run, name] = task.split('.', 2);
  // A path or capability is the same for every request, so the labels say whose it is.
  const whose = path === undefined && name !== undefined ? '' : shorten(labelsText(labels));
  const key = approvals.length === 1 ? approvals[0] : undefined;
  // Several approvals are labelled with their keys, as on the task screen and in the command.
  const asked = approvals.map((each) => {
    const question = questions?.[each];
    return question === undefined ? each : key === undefined ? `${each}: ${question}` : question;
  });
  return {
    kind: 'approval',
    title: `${path ?? (name === undefined ? capability : `${name} of ${run}`)} is waiting for approval${whose && ` (${whose})`}`,
    ...(approvals.length === 0 ? {} : { detail: list(asked) }),
    ...(key === undefined ? {} : { key }),
    ...(key !== undefined && questions?.[key] !== undefined && { question: questions[key] }),
    since: iso(since),
    count: 1,
    capability,
    task,
    command: approveCommand({ task, key: approvals[0], ...waiting.dataTerms }),
  };
}

function voteNeed({ id, question, people, openedAt, closesAt }: WaitingVote): Need {
  return {
    kind: 'vote',
    title: `A vote is waiting for ${list(people)}`,
    detail: question,
    since: openedAt,
    until: closesAt,
    count: people.length,
    vote: id,
    command: `muster vote cast ${id} yes`,
  };
}

function capabilitiesOf(
  { waiting, limited, running, paused, minutes }: Fleet,
  offers: Offers,
  needs: readonly Need[],
): Pick<Overview, 'capabilities' | 'idle'> {
  const troubled = new Set(needs.filter(({ kind }) => kind !== 'approval').map(({ capability }) => capability));
  const atLimits = countLimited(limited);
  const stateOf = (capability: string): CapabilityState => {
    const { tasks = 0, isMore = false } = waiting.get(capability) ?? {};
    const { agents = 0, slots = 0 } = offers.get(capability) ?? {};
    return {
      capability,
      waiting: tasks,
      ...(isMore ? { waiting_is_more: true } : {}),
      ...(atLimits.has(capability) && { limited: atLimits.get(capability)!.tasks }),
      ...(atLimits.has(capability) && limited.isMore && { limited_is_more: true }),
      paused: paused.has(capability),
      agents,
      slots,
      busy: running.get(capability) ?? 0,
      ...numbersOf(minutes, capability),
    };
  };
  const ended = new Set(minutes.flatMap((counts) => [...counts.keys()]));
  const works = (name: string): boolean =>
    troubled.has(name) || waiting.has(name) || atLimits.has(name) || running.has(name) || ended.has(name);
  const offered = [...offers].filter(([, { agents }]) => agents > 0).map(([name]) => name);
  ended.delete(ALL);
  const names = [
    ...new Set([...offered, ...waiting.keys(), ...atLimits.keys(), ...running.keys(), ...paused.keys(), ...ended]),
  ].sort();
  const shown = names.filter(works).sort((a, b) => Number(troubled.has(b)) - Number(troubled.has(a)));
  return {
    capabilities: shown.slice(0, MAX_CAPABILITIES).map(stateOf),
    idle: names.filter((name) => !works(name)).slice(0, MAX_CAPABILITIES),
  };
}

function numbersOf(
  minutes: Fleet['minutes'],
  capability: string,
): Pick<CapabilityState, 'completed' | 'dead' | 'last_minute' | 'typical_ms'> {
  const counts = minutes.map((of) => of.get(capability) ?? nothing());
  const all = nothing();
  for (const each of counts) addTo(all, each);
  const completed = counts.map((each) => each.completed);
  const typical = typicalMs(all);
  return {
    completed,
    dead: counts.map(({ dead }) => dead),
    last_minute: completed.at(-2) ?? 0,
    ...(typical === undefined ? {} : { typical_ms: typical }),
  };
}

function stoppedNeed({ spec: { name, most_per_hour }, lastReason, lastTask, stoppedAt }: WatchedTrigger): Need {
  return {
    kind: 'trigger_stopped',
    title: `Trigger ${name} stopped: its ${count(most_per_hour, 'task')} in an hour did not help`,
    ...(lastReason !== undefined && { detail: shorten(lastReason) }),
    ...(stoppedAt !== undefined && { since: iso(stoppedAt) }),
    count: most_per_hour,
    ...(lastTask !== undefined && { task: lastTask }),
    trigger: name,
    command: `muster trigger resume ${name}`,
  };
}

function notificationNeeds(rule: StoredRule): Need[] {
  const [{ name }, detail] = [rule.spec, problemOf(rule)];
  if (detail === undefined) return [];
  const title = `Notification rule ${name} cannot deliver`;
  return [{ kind: 'notification_failing', title, detail, count: 1, command: `muster notification test ${name}` }];
}

const iso = (ms: number): string => new Date(ms).toISOString();

const sum = (agents: readonly AgentRecord[], of: (agent: AgentRecord) => number): number =>
  agents.reduce((total, agent) => total + of(agent), 0);
