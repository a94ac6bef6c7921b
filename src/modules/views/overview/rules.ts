// Determines what needs attention, in which order, and which command fixes it. Pure functions.

import { isoTime } from '../../../base/time/clock.js';
import { count, list, shorten } from '../../../base/wording.js';
import type { VersionUse } from '../../../core/formats/versions.js';
import type { SubscriptionState } from '../../../core/messaging/subscriptions/contract.js';
import type { CapState } from '../../../core/policies/backlog/caps.js';
import { isReady } from '../../../core/policies/backlog/groups.js';
import { tenantOf } from '../../../core/policies/breakers/contract.js';
import { capabilityOf, releaseOfBreaker } from '../../../core/policies/breakers/rules.js';
import type { StoredBudget } from '../../../core/policies/budgets/store.js';
import type { LockState } from '../../../core/policies/locks/store.js';
import { rankedAs } from '../../../core/policies/releases/rules.js';
import type { FailedReply } from '../../../core/queue/replies/store.js';
import { labelsText } from '../../../core/queue/task/labels.js';
import { type AgentRecord, busySlots } from '../../../core/registry/contract.js';
import type { Pause } from '../../../core/registry/store.js';
import { approveCommand } from '../../../core/tasks/approvals/command.js';
import type { DataTerms } from '../../../core/tasks/approvals/contract.js';
import type { WaitingForApproval } from '../../../core/tasks/queries/store.js';
import { supersededAdvice } from '../../../core/tasks/replay/advice.js';
import { errorLine } from '../../../core/tasks/rules/error-line.js';
import { problemOf, type StoredRule } from '../../automation/notifications/contract.js';
import type { Release } from '../../automation/releases/contract.js';
import type { WatchedTrigger } from '../../automation/triggers/rules.js';
import type { PendingAction } from '../../collaboration/sessions/pending.js';
import type { Work } from '../backlog/read.js';
import { stuckNeeds, waitText } from '../backlog/stuck.js';
import { countBy, limitedTasks, type Wait, waitingTasks } from '../backlog/waits.js';
import { addTo, nothing, typicalMs } from '../throughput/rules.js';
import { ALL, type Counts } from '../throughput/store.js';
import { blockedLimitNeeds } from './blocked-limits.js';
import { type ChangedCode, changedCodeNeeds } from './changed-code.js';
import { type CapabilityState, NEED_KINDS, type Need, type NeedKind, type Overview } from './contract.js';
import { fullBacklogNeeds } from './full-backlogs.js';
import { lockWaitNeeds } from './lock-waits.js';
import { outageNeeds } from './outages.js';
import { releaseNeeds } from './releases.js';
import { replyNeeds } from './replies.js';
import type { ServerProblem } from './server-rules.js';
import { sessionActionNeed } from './session-actions.js';
import { spentTenantNeed } from './spent-tenants.js';
import { subscriptionNeeds } from './subscriptions.js';
import { toolErrorNeeds } from './tool-errors.js';
import { triggerNeeds, type WaitingTrigger } from './triggers.js';

/** The minutes of history per capability, including the current minute. */
export const MINUTES = 20;
/** The maximum number of listed needs of each kind. */
export const MAX_NEEDS = 20;
const MAX_CAPABILITIES = 200;

/** Tasks or messages that failed with the same fingerprint. */
export interface FailureGroup {
  readonly fingerprint: string;
  readonly count: number;
  /** How many callers have died of these tasks. */
  readonly callers?: number;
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
  /** A replay of the newest task may be refused. A dry run says why. */
  readonly needsPreview?: boolean;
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

/** A snapshot of the fleet. */
export interface Fleet extends Work {
  readonly servers: readonly ServerProblem[];
  readonly versions?: VersionUse[];
  readonly spentTenants?: readonly StoredBudget[];
  readonly caps?: readonly CapState[];
  readonly changedCode?: ChangedCode;
  readonly releases?: readonly Release[];
  readonly locks: readonly LockState[];
  /** The labels of the API keys that paused a capability or opened a breaker, by actor: 'key:<id>'. */
  readonly keyLabels: ReadonlyMap<string, string>;
  readonly failures: readonly FailureGroup[];
  /** The counts in `failures` are lower bounds. */
  readonly failuresAreMore: boolean;
  /** The oldest pending approvals. `approvalCount` is the total. */
  readonly approvals: readonly PendingApprovals[];
  readonly approvalCount: number;
  readonly actions: readonly PendingAction[];
  readonly votes: readonly WaitingVote[];
  readonly stopped: readonly WatchedTrigger[];
  readonly notificationRules: readonly StoredRule[];
  readonly failedReplies?: readonly FailedReply[];
  /** The published tasks that agents have just deferred, because no manager has stored them. */
  readonly outOfTurn?: number;
  readonly subscriptions?: readonly SubscriptionState[];
  readonly waitingTriggers?: readonly WaitingTrigger[];
  readonly outbox?: Overview['outbox'];
  /** The throughput of the last MINUTES minutes, by capability. */
  readonly minutes: readonly ReadonlyMap<string, Counts>[];
}

type Offered = Readonly<Record<'agents' | 'slots' | 'occupied', number>>;

/** The online agents that offer each capability. */
function offersOf(agents: readonly AgentRecord[]): ReadonlyMap<string, Offered> {
  const offers = new Map<string, Offered>();
  for (const agent of agents.filter(({ status }) => status !== 'offline')) {
    for (const { name } of agent.capabilities) {
      const offer = offers.get(name) ?? { agents: 0, slots: 0, occupied: 0 };
      offers.set(name, {
        agents: offer.agents + 1,
        slots: offer.slots + agent.capacity,
        occupied: offer.occupied + busySlots(agent),
      });
    }
  }
  return offers;
}

export function overviewOf(fleet: Fleet): Overview {
  const all = needsOf(fleet);
  const needs = NEED_KINDS.flatMap((kind) => all.filter((need) => need.kind === kind).slice(0, MAX_NEEDS));
  const online = fleet.agents.filter(({ status }) => status !== 'offline');
  const { capabilities, idle } = capabilitiesOf(fleet, all);
  return {
    at: isoTime(fleet.nowMs),
    total: all.length + unlisted(fleet),
    needs: inOrder(needs),
    more: moreOf(all, unlisted(fleet)),
    agents: { online: online.length, draining: online.filter(({ draining }) => draining).length },
    slots: { total: sum(online, ({ capacity }) => capacity), busy: sum(online, busySlots) },
    ...(fleet.versions?.length ? { versions: fleet.versions } : {}),
    finished_last_minute: fleet.minutes.at(-2)?.get(ALL)?.completed,
    ...(fleet.backlog.isApproximate && { counts_are_approximate: true as const }),
    capabilities,
    idle,
    ...(fleet.subscriptions?.length ? { subscriptions: [...fleet.subscriptions] } : {}),
    ...(fleet.waitingTriggers?.length ? { triggers: fleet.waitingTriggers.map(({ state }) => state) } : {}),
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
  agents_unavailable: 2,
  hung: 1,
  crashing: 1,
  manager_late: 1,
  backlog_full: 2,
  server_degraded: 2,
  breaker_open: 2,
  outage: 2,
  lock_wait: 2,
  trigger_stopped: 1,
  trigger_unread: 2,
  trigger_waiting: 3,
  notification_failing: 2,
  reply_failing: 2,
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

function needsOf(fleet: Fleet): Need[] {
  const stranded = releaseNeeds(fleet.releases ?? []);
  const ofBreakers = breakerNeeds(fleet);
  return inOrder([
    ...serverNeeds(fleet),
    ...fleet.failures.map((group) => failureNeed(group, fleet)),
    ...fleet.stopped.map(stoppedNeed),
    ...(fleet.waitingTriggers ?? []).flatMap(triggerNeeds),
    ...fleet.notificationRules.flatMap(notificationNeeds),
    ...replyNeeds(fleet.failedReplies ?? []),
    ...(fleet.subscriptions ?? []).flatMap(subscriptionNeeds),
    ...(fleet.changedCode === undefined ? [] : changedCodeNeeds(fleet.changedCode, fleet.agents)),
    ...stranded,
    ...stuckNeeds(fleet).filter(({ release }) => !stranded.some((need) => need.release === release)),
    ...fleet.servers.map(degradedNeed),
    ...ofBreakers,
    ...(fleet.changedCode === undefined ? [] : outageNeeds(fleet.changedCode.deferred, ofBreakers)),
    ...fullBacklogNeeds(fleet.caps ?? []),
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

function serverNeeds({ broker, managers, outOfTurn = 0 }: Fleet): Need[] {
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
      note: 'RabbitMQ is low on memory or disk space. Processes that it has blocked refuse new tasks. Stored tasks will be dispatched when the alarm clears.',
      count: 0,
      command: 'muster doctor',
    });
  if (managers === 0)
    needs.push({
      kind: 'no_manager',
      title: 'No manager is running',
      note: 'Tasks of dead agents are not recovered, timers and schedules do not fire, and lost messages are not republished.',
      count: 0,
      command: 'muster manager',
    });
  if (outOfTurn > 0)
    needs.push({
      kind: 'manager_late',
      title: `At least ${count(outOfTurn, 'published task')} with an order key or a unique key ${outOfTurn === 1 ? 'is' : 'are'} waiting for a manager`,
      note: 'Only a manager stores such tasks, to keep their order. None is running, or the one that reads them is overloaded or frozen.',
      count: outOfTurn,
      command: managers === 0 ? 'muster manager' : 'muster doctor',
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

function failureNeed(group: FailureGroup, { successes, failuresAreMore, releases }: Fleet): Need {
  const { fingerprint, capabilities, subscriptions, lastAt } = group;
  const names = subscriptions === undefined ? list(capabilities) : `subscription ${list(subscriptions)}`;
  const noun = group.isOfTasks ? 'task' : subscriptions === undefined ? 'message' : 'event';
  const what = `${failuresAreMore ? 'At least ' : ''}${count(group.count, noun)}`;
  // A run has no capability.
  const whose = names === 'unknown' ? 'with a run, or without a capability,' : `of ${names}`;
  const died = `${what} ${whose} ${noun === 'message' ? 'could not be used' : 'died'}`;
  const completed = capabilities.filter((capability) => (successes.get(capability) ?? '') > lastAt);
  const note =
    completed.length > 0
      ? `Other tasks of ${list(completed)} have completed since.`
      : `No task of ${names} has completed since.`;
  const advice = group.awaitsSuperseded ? ` ${supersededAdvice(`--fingerprint ${fingerprint}`)}.` : '';
  const isRolledBack = releases?.some(({ name, rolled_back }) => name === group.pinnedTo && rolled_back !== undefined);
  const selected = `muster dlq replay --fingerprint ${fingerprint}${isRolledBack ? ' --current-release' : ''}`;
  const replay = `${selected}${group.count > 1 ? ' --canary 1' : ''}`;
  // A raised budget leaves the dead letters of other trees, and all those of a tenant.
  const afterRaise = group.code === 'BUDGET_SPENT' ? ` Once their budgets are raised, run '${replay}'.` : '';
  return {
    kind: 'failures',
    title: `${died}${group.callers === undefined ? '' : `, and ${count(group.callers, 'caller')} with them`}: ${group.code}`,
    detail: errorLine(group.message),
    ...(group.isOfTasks ? { note: note + advice + afterRaise } : {}),
    since: group.firstAt,
    last_at: lastAt,
    count: group.count,
    ...(failuresAreMore ? { count_is_more: true as const } : {}),
    ...(capabilities.length === 1 && subscriptions === undefined ? { capability: capabilities[0] } : {}),
    ...(subscriptions?.length === 1 && { subscription: subscriptions[0] }),
    fingerprint,
    command: group.instead ?? (group.needsPreview ? `${selected} --dry-run` : replay),
  };
}

const waitingOf = (capability: string, { waits }: Pick<Fleet, 'waits'>): number =>
  countBy(waits, waitingTasks).get(capability) ?? 0;

function behindBreaker(capability: string, release: string | undefined, fleet: Fleet): number {
  const isStopped = ({ kind, reason }: Wait): boolean => kind === 'withheld' || reason === 'breaker_open';
  return waitingOf(capability, { waits: release === undefined ? fleet.waits : fleet.waits.filter(isStopped) });
}

const andWait = (tasks: number, fleet: Fleet): string => (tasks === 0 ? '' : `, ${waitText(tasks, fleet)}`);

function breakerNeeds(fleet: Fleet): Need[] {
  const { breakers, keyLabels } = fleet;
  return breakers.flatMap(({ name, state }): Need[] => {
    if (state === undefined || state.state === 'closed') return [];
    const ofTenant = tenantOf(name);
    const { capability, agent } = ofTenant ?? capabilityOf(name) ?? {};
    const release = releaseOfBreaker(name);
    const scope = release === undefined ? capability : `${capability} in release ${release}`;
    const tasks = ofTenant === undefined ? scope : `${scope} for tenant ${ofTenant.tenant}`;
    // An agent's breaker holds up no tasks, since other agents can run them. A tenant's tasks are deferred.
    const waits =
      capability === undefined || agent !== undefined || ofTenant !== undefined
        ? 0
        : behindBreaker(capability, release, fleet);
    const isRolledBack = release !== undefined && rankedAs(fleet.ranks, release, capability!).percent === 0;
    if (isRolledBack && waits === 0) return [];
    const rollback =
      release === undefined || isRolledBack
        ? ''
        : ` If the release is at fault, run 'muster release rollback ${release} --capability ${capability}'.`;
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
        title: `${title}: the circuit breaker is open${andWait(waits, fleet)}`,
        ...(cause === undefined ? {} : { detail: cause }),
        note:
          state.tryAt === undefined && state.state === 'open'
            ? `${keyLabels.get(state.by) ?? state.by} opened it. It stays open until an operator closes it.`
            : `It closes automatically when a probe succeeds.${rollback}`,
        since: isoTime(state.openedAt ?? state.since),
        count: waits,
        ...(capability === undefined ? {} : { capability }),
        ...(agent === undefined ? {} : { agent }),
        ...(waits > 0 && { filter: { capability: [capability!], state: ['ready', 'dispatched'] } }),
        breaker: name,
        command: `muster breaker close ${name} --reason TEXT`,
      },
    ];
  });
}

function pausedNeed(capability: string, { by, reason, since }: Pause, fleet: Fleet): Need {
  const { keyLabels } = fleet;
  const waits = waitingOf(capability, fleet);
  return {
    kind: 'paused',
    title: `${capability} is paused${andWait(waits, fleet)}`,
    ...(reason === undefined ? {} : { detail: reason }),
    ...(by === undefined ? {} : { note: `${keyLabels.get(by) ?? by} paused it.` }),
    ...(since === undefined ? {} : { since: isoTime(since) }),
    count: waits,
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
    since: isoTime(since),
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
  { agents: records, backlog, waits, running: { counts: running }, paused, minutes, changedCode }: Fleet,
  needs: readonly Need[],
): Pick<Overview, 'capabilities' | 'idle'> {
  const troubled = new Set(needs.filter(({ kind }) => kind !== 'approval').map(({ capability }) => capability));
  const offers = offersOf(records);
  const [waiting, atLimits] = [countBy(waits, waitingTasks), countBy(waits, limitedTasks)];
  const startable = countBy(waits, (wait) => wait.startable);
  const ready = Map.groupBy(waits.filter(isReady), ({ capability }) => capability);
  const stateOf = (capability: string): CapabilityState => {
    const times = ready.get(capability)?.map(({ since }) => since);
    const { agents = 0, slots = 0, occupied = 0 } = offers.get(capability) ?? {};
    const busy = running.get(capability) ?? 0;
    return {
      capability,
      waiting: waiting.get(capability) ?? 0,
      ...(backlog.isMore && { waiting_is_more: true }),
      ...(times !== undefined && { waiting_since: isoTime(Math.min(...times)) }),
      ...(startable.has(capability) && { startable: startable.get(capability) }),
      ...(atLimits.has(capability) && { limited: atLimits.get(capability) }),
      ...(atLimits.has(capability) && backlog.isMore && { limited_is_more: true }),
      paused: paused.has(capability),
      agents,
      slots,
      busy,
      ...(occupied > busy && { busy_with_others: occupied - busy }),
      ...numbersOf(minutes, capability),
    };
  };
  const ended = new Set(minutes.flatMap((counts) => [...counts.keys()]));
  const retrying = new Set(changedCode?.deferred.retrying);
  const works = (name: string): boolean =>
    [troubled, waiting, atLimits, running, retrying, ended].some((names) => names.has(name));
  const offered = offers.keys();
  ended.delete(ALL);
  const names = [
    ...new Set([
      ...offered,
      ...waiting.keys(),
      ...atLimits.keys(),
      ...running.keys(),
      ...paused.keys(),
      ...retrying,
      ...ended,
    ]),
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
    ...(stoppedAt !== undefined && { since: isoTime(stoppedAt) }),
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

const sum = (agents: readonly AgentRecord[], of: (agent: AgentRecord) => number): number =>
  agents.reduce((total, agent) => total + of(agent), 0);
