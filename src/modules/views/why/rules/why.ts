// Explains a task's state in one sentence, with a reason from a closed set. If several causes apply, reports the one
// that must be fixed first, such as an unreachable broker.

import { describeError } from '../../../../base/errors/describe.js';
import { BUS_ONLY } from '../../../../base/instances.js';
import { formatDuration } from '../../../../base/time/duration.js';
import { count, endSentence, list, shorten } from '../../../../base/wording.js';
import { CHANGED_CODE_ERRORS, OUTAGE_WAIT, RATE_LIMIT_WAIT } from '../../../../core/queue/attempt/rules/verdict.js';
import { cancelledText } from '../../../../core/queue/graph/cancellation/rules.js';
import { RESUMED, undoneBy } from '../../../../core/queue/task/rules/of-workflow.js';
import { APPROVAL, ORDER, REPLACED } from '../../../../core/queue/task/rules/reserved-keys.js';
import { chainText, UNTRUSTED_APPROVAL } from '../../../../core/queue/task/untrusted/rules.js';
import { STALL_ADVICE } from '../../../../core/registry/stalls.js';
import { approveCommand } from '../../../../core/tasks/approvals/command.js';
import { isFinal } from '../../../../core/tasks/contract.js';
import { RELAY_ADVICE } from '../../../../core/tasks/pending.js';
import { attemptsBegun, countedAttempt } from '../../../../core/tasks/rules/attempt-count.js';
import { stateName } from '../../../../core/tasks/rules/state-names.js';
import { approveText, openApprovalText, rejectionText, shownApproval } from './approval.js';
import { budgetBelow, explainBudgetWait } from './budget.js';
import { explainEnded } from './ended.js';
import { eventCommand, helpFor, inboxCommand } from './help.js';
import { awaitedLockText, explainLimited } from './limited.js';
import { explainOrdered } from './ordered.js';
import { explainQueued } from './queued.js';
import { explainReplacing } from './replacing.js';
import {
  commandText,
  durationSince,
  type Explained,
  errorText,
  inFull,
  msSince,
  START_MANAGER,
  type StoredTaskSnapshot,
  type Why,
  type WhySnapshot,
} from './snapshot.js';
import { explainSuspect } from './suspect.js';
import { explainUnfit } from './unfit.js';

/** If a timer is this late, no manager has handled it. */
const LATE_MS = 3000;

export function why(snapshot: WhySnapshot): Why {
  const { reason, sentence, facts } = answer(snapshot);
  const plain = answer({ ...snapshot, plain: true }).sentence;
  const help = helpFor(reason, snapshot);
  const { id, path } = snapshot;
  return {
    id,
    ...(path !== undefined && { path }),
    reason,
    sentence: endSentence(sentence),
    plain: endSentence(plain),
    ...help,
    ...(snapshot.queue && { queue: snapshot.queue }),
    facts,
  };
}

function answer(snapshot: WhySnapshot): Explained {
  const { task, openApproval } = snapshot;
  if (task === undefined) return explainMissing(snapshot);
  const state = withExpiration(explain({ ...snapshot, task }), task, snapshot.nowMs);
  if (openApproval === undefined) return state;
  const { task: asker, key } = openApproval;
  return {
    reason: state.reason,
    sentence: `${endSentence(state.sentence)} ${openApprovalText(openApproval, snapshot)}`,
    facts: { ...state.facts, open_approval: { task: asker, key } },
  };
}

function withExpiration(
  state: Explained,
  { status, expires_at }: StoredTaskSnapshot['task'],
  nowMs: number,
): Explained {
  if (expires_at === undefined || isFinal(status)) return state;
  const leftMs = Date.parse(expires_at) - nowMs;
  const when =
    leftMs > 0 ? `expires unless it starts within ${formatDuration(leftMs)}` : 'has expired, and will not start';
  return { ...state, sentence: `${endSentence(state.sentence)} It ${when}`, facts: { ...state.facts, expires_at } };
}

function explainMissing(snapshot: WhySnapshot): Explained {
  const { id, open, whereabouts, refusal, managers, fullCaps = [] } = snapshot;
  if (whereabouts === 'outbox') {
    const sentence = `Committed, and waiting in the outbox of the application. If that lasts, ${RELAY_ADVICE}`;
    return { reason: 'submission_unfinished', sentence, facts: {} };
  }
  if (whereabouts === 'unread' && refusal === undefined) {
    const cause =
      managers === 0
        ? `no manager is running${commandText(snapshot, START_MANAGER)}`
        : 'the managers are overloaded or do not respond';
    const sentence = `No task '${id}' is stored, but it may be among the published tasks that are still unread, because ${cause}`;
    return { reason: 'unknown_id', sentence, facts: {} };
  }
  if (whereabouts === 'undecided') {
    const sentence = `No task '${id}' is stored, but it may wait in an outbox whose relay is down: ${RELAY_ADVICE}`;
    return { reason: 'unknown_id', sentence, facts: {} };
  }
  if (open === true) {
    return {
      reason: 'submission_unfinished',
      sentence: `Not accepted yet: run '${id.split('.')[0]}' is still being submitted, or its submitter stopped partway`,
      facts: {},
    };
  }
  if (fullCaps.length > 0 && refusal === undefined) {
    const sentence = `No task '${id}' is stored, but it may be among the published tasks that wait in RabbitMQ for room in the backlog of ${fullCaps.join(', ')}`;
    return { reason: 'unknown_id', sentence, facts: {} };
  }
  return {
    reason: 'unknown_id',
    sentence: `No task '${id}' is stored: ${refusal ?? 'it was never accepted, or its retention period has expired (MUSTER_RETENTION_MS)'}`,
    facts: {},
  };
}

function explain(snapshot: StoredTaskSnapshot): Explained {
  const { mark, task, managers } = snapshot;
  if (mark !== undefined && !isFinal(task.status)) {
    const next =
      managers > 0
        ? 'a manager ends it within seconds'
        : `no manager is running to end it${commandText(snapshot, START_MANAGER)}`;
    return {
      reason: 'cancelling',
      sentence: `Being cancelled, because ${cancelledText(mark)}; ${next}`,
      facts: { top: mark.top },
    };
  }
  const lateMs = snapshot.nowMs - Date.parse(task.deadline_at ?? '');
  if (lateMs > 0 && managers === 0 && !isFinal(task.status))
    return {
      reason: 'no_manager',
      sentence: `Its deadline passed ${formatDuration(lateMs)} ago, but no manager is running to end it${commandText(snapshot, START_MANAGER)}`,
      facts: { managers },
    };
  switch (snapshot.task.status) {
    case 'blocked':
      return explainBlocked(snapshot);
    case 'suspended':
      return explainSuspended(snapshot);
    case 'scheduled':
    case 'retrying':
      return explainTimed(snapshot);
    case 'limited':
      return explainLimited(snapshot);
    case 'ready':
    case 'dispatched':
      return explainUnfit(snapshot) ?? explainSuspect(snapshot) ?? explainQueued(snapshot);
    case 'running':
      return explainRunning(snapshot);
    default:
      return explainEnded(snapshot);
  }
}

function explainBlocked(snapshot: StoredTaskSnapshot): Explained {
  const { task, dependencies, nowMs } = snapshot;
  const waited = durationSince(task.submitted_at, nowMs);
  if (task.waiting_for.includes(REPLACED)) return explainReplacing(snapshot);
  const keys = task.waiting_for.filter((key) => !key.startsWith('#'));
  const approval = task.waiting_for.includes(APPROVAL);
  const isBehind = task.waiting_for.includes(ORDER);
  if (isBehind && keys.length === 0) return explainOrdered(snapshot);
  const risk = task.risk === undefined ? {} : { risk: task.risk, threshold: snapshot.threshold ?? null };
  const facts = { waiting_for: keys, approval, waited_ms: msSince(task.submitted_at, nowMs), ...risk };
  const workflow = undoneBy(task.parameters);
  if (workflow !== undefined && !approval)
    return {
      reason: 'blocked_on_dependencies',
      sentence: `Waiting for workflow '${workflow}' to finish: if it fails or is cancelled, this task undoes its steps`,
      facts,
    };
  if (keys.length === 0) {
    return {
      reason: 'blocked_on_approval',
      sentence: `Blocked for ${waited} on an approval${riskText(snapshot)}${approveText(snapshot, { task: task.id })}`,
      facts,
    };
  }
  const open = dependencies.filter((dependency) => keys.includes(keyOf(dependency.id)));
  const named = open.map((dependency) => `'${keyOf(dependency.id)}' (${stateName(dependency.status)})`);
  const fixed = snapshot.fixed === undefined ? '' : `; it is then ${snapshot.fixed}, without running`;
  const also = `${isBehind ? ', and for the earlier tasks of its order key' : ''}${approval ? ', and then on an approval' : ''}${fixed}`;
  const of = `${keys.length} of ${count(Math.max(task.after.length, keys.length), 'task')}`;
  return {
    reason: 'blocked_on_dependencies',
    sentence: `Blocked for ${waited}: waiting for ${of} to finish, ${list(named.length > 0 ? named : keys)}${also}`,
    facts: { ...facts, dependencies: open },
  };
}

/** Explains why no autonomy rule has approved the task. */
function riskText({ task: { risk, capability }, threshold }: StoredTaskSnapshot): string {
  if (risk === undefined) return '';
  if (threshold === undefined) return `, because no rule approves ${capability} automatically`;
  return risk < threshold
    ? `, which a manager grants automatically: its risk of ${risk} is below ${threshold}`
    : `, because its risk of ${risk} is not below ${threshold}, the threshold of ${capability}`;
}

function explainSuspended(snapshot: StoredTaskSnapshot): Explained {
  const { task, dependencies, nowMs } = snapshot;
  const forBudget = explainBudgetWait(snapshot);
  if (forBudget !== undefined) return forBudget;
  const admission = { task: task.id, key: UNTRUSTED_APPROVAL + task.capability };
  if (task.untrusted !== undefined && task.waiting_for.includes(`${APPROVAL}:${admission.key}`))
    return {
      reason: 'suspended',
      sentence: `Held for a person's approval, because '${task.capability}' does not have untrusted: 'allow', and the task is untrusted: it came from ${chainText(task.untrusted)}${commandText(snapshot, `. Review its input, then run '${approveCommand(admission)}'`)}`,
      facts: { waiting_for: task.waiting_for, attempt: task.attempt, untrusted: task.untrusted },
    };
  const approvals = task.waiting_for.filter((target) => target.startsWith(`${APPROVAL}:`));
  const tasks = task.waiting_for.filter((target) => !approvals.includes(target));
  const named = tasks.map((target) => {
    const { status, step } = dependencies.find(({ id }) => id === target) ?? {};
    if (status === undefined) return nameOf(target, snapshot);
    return `${step === undefined ? target : `'${shorten(step)}'`} (${status && stateName(status)})`;
  });
  const dueMs = task.due_at === undefined ? undefined : Date.parse(task.due_at) - nowMs;
  const facts = { waiting_for: task.waiting_for, attempt: task.attempt, due_in_ms: dueMs };
  if (dueMs !== undefined && dueMs < -LATE_MS && snapshot.managers === 0)
    return {
      reason: 'no_manager',
      sentence: `Suspended: its timer was due ${formatDuration(-dueMs)} ago, but no manager is running to resume it${commandText(snapshot, START_MANAGER)}`,
      facts,
    };
  const resumes = dueMs === undefined ? '' : dueMs <= 0 ? 'it resumes now' : `it resumes in ${formatDuration(dueMs)}`;
  if (task.waiting_for.length === 0) {
    const note = task.progress?.note === undefined ? '' : `. Last progress note: ${shorten(task.progress.note)}`;
    return { reason: 'suspended', sentence: `Suspended on a timer: ${resumes}${note}`, facts };
  }
  const latest = resumes === '' ? '' : `; ${resumes} at the latest`;
  const shown = approvals.length === 0 ? undefined : shownApproval(snapshot);
  const approve = shown === undefined ? '' : `an approval ('${shown.key}'${approveText(snapshot, shown)})`;
  const what = [approve, ...(tasks.length === 0 ? [] : [list(named)])].filter((part) => part !== '').join(' and ');
  const question = snapshot.question === undefined ? '' : `. Question: ${inFull(snapshot.question)}`;
  const hasSteps = dependencies.some(({ step }) => step !== undefined);
  const tree = hasSteps ? commandText(snapshot, ` ('muster task tree ${task.id}' shows its tasks)`) : '';
  return {
    reason: 'suspended',
    sentence: `Suspended: its handler is waiting for ${what}${tree}${latest}${budgetBelow(snapshot)}${rejectionText(shown)}${question}`,
    facts,
  };
}

function nameOf(target: string, snapshot: StoredTaskSnapshot): string {
  const { id: task } = snapshot.task;
  const [, kind, id] = /^#(\w+):(.+)$/.exec(target) ?? [];
  if (kind === 'event') {
    const help = commandText(snapshot, ` ('${eventCommand(task, id!)}')`);
    if (id!.startsWith('caller:')) return `the answer of its A2A caller, the event '${id}'${help}`;
    return id!.startsWith(RESUMED) ? `an operator to resume it${help}` : `the event '${id}'${help}`;
  }
  if (kind === 'inbox')
    return `a message in its inbox '${id}'${commandText(snapshot, ` ('${inboxCommand(task, id!)}')`)}`;
  if (kind === 'lock') return `a lock${commandText(snapshot, ` ('muster lock list --task ${task}' shows the holder)`)}`;
  if (kind !== 'handoff') return kind === undefined ? target : `${kind} ${id}`;
  return `an answer to handoff ${task}:${id}${commandText(snapshot, ` ('muster handoff list --task ${task}' shows the recipient)`)}`;
}

/** A scheduled or retrying task. */
function explainTimed(snapshot: StoredTaskSnapshot): Explained {
  const { task, nowMs, managers } = snapshot;
  const dueMs = task.due_at === undefined ? 0 : Date.parse(task.due_at) - nowMs;
  const error = task.error === undefined ? '' : ` with ${errorText(snapshot, describeError(task.error))}`;
  const what =
    task.status === 'scheduled'
      ? 'Scheduled'
      : `Retrying: attempt ${countedAttempt(task)} of ${task.max_attempts} failed${error}`;
  const facts = {
    due_in_ms: dueMs,
    attempt: task.attempt,
    failed_attempts: task.failed_attempts,
    max_attempts: task.max_attempts,
    ...(task.error === undefined ? {} : { error: task.error.code }),
  };
  if (dueMs < -LATE_MS && managers === 0) {
    return {
      reason: 'no_manager',
      sentence: `${what}; it was due ${formatDuration(-dueMs)} ago, but no manager is running to release it${commandText(snapshot, START_MANAGER)}`,
      facts,
    };
  }
  const tries = dueMs <= 0 ? 'the next attempt starts now' : `the next attempt starts in ${formatDuration(dueMs)}`;
  if (task.status === 'retrying' && task.error?.code === 'CIRCUIT_OPEN') {
    return {
      reason: 'breaker_open',
      sentence: `Deferred: attempt ${attemptsBegun(task)} hit an open circuit breaker and does not count as failed; ${tries}. ${errorText(snapshot, task.error.message)}`,
      facts,
    };
  }
  if (task.status === 'retrying' && task.error?.code === RATE_LIMIT_WAIT) {
    return {
      reason: 'rate_limited',
      sentence: `Deferred: attempt ${attemptsBegun(task)} hit the rate limit of a provider and does not count as failed; ${tries}. ${errorText(snapshot, task.error.message)}`,
      facts: { ...facts, rate_limited: task.rate_limited },
    };
  }
  if (task.status === 'retrying' && task.error?.code === OUTAGE_WAIT) {
    return {
      reason: 'retrying',
      sentence: `Deferred: attempt ${attemptsBegun(task)} failed during an outage and does not count as failed; ${tries}. ${errorText(snapshot, task.error.message)}`,
      facts,
    };
  }
  if (task.status === 'retrying' && task.error?.code === 'CAPABILITY_PAUSED') {
    return {
      reason: 'capability_paused',
      sentence: `Deferred: capability '${task.capability}' was paused when an agent took the task, which does not count as a failed attempt; ${tries}`,
      facts,
    };
  }
  if (task.status === 'retrying' && task.error?.code === 'INPUT_UNAVAILABLE') {
    return {
      reason: 'retrying',
      sentence: `Deferred: an agent could not load the input from the blob store, which does not count as a failed attempt; ${tries}. Run 'muster doctor'`,
      facts,
    };
  }
  if (task.status === 'retrying' && task.error !== undefined && CHANGED_CODE_ERRORS.includes(task.error.code)) {
    return {
      reason: 'retrying',
      sentence: `Deferred until an agent's code fits the history (${task.error.code}), which does not count as a failed attempt; ${tries}. ${task.error.message}`,
      facts,
    };
  }
  const when = dueMs <= 0 ? 'now' : `in ${formatDuration(dueMs)}`;
  if (task.status === 'scheduled') {
    return { reason: 'scheduled', sentence: `${what}: ready ${when}, at ${task.due_at ?? 'once'}`, facts };
  }
  return { reason: 'retrying', sentence: `${what}; the next attempt starts ${when}`, facts };
}

function explainRunning(snapshot: StoredTaskSnapshot): Explained {
  const { task, agents, nowMs, leaseMs, heartbeatMs, managers } = snapshot;
  const holder = task.agent ?? 'an agent';
  const agent = agents.find((record) => record.instance === task.agent);
  const ranMs = msSince(task.started_at, nowMs);
  const progress = task.progress;
  const done =
    progress === undefined
      ? ''
      : `, ${Math.round(progress.fraction * 100)} % done${progress.note === undefined ? '' : ` (${shorten(progress.note)})`}`;
  const on = `attempt ${countedAttempt(task)} of ${task.max_attempts} has run on ${holder} for ${formatDuration(ranMs)}${done}`;
  const facts = {
    agent: holder,
    running_ms: ranMs,
    attempt: task.attempt,
    max_attempts: task.max_attempts,
    lost_attempts: task.lost_attempts,
    progress,
  };
  const silentMs = agent === undefined ? undefined : msSince(agent.last_heartbeat, nowMs);
  const patienceMs = sendsHeartbeats(agent) ? heartbeatMs * 2 : (agent?.lease_ms ?? leaseMs) * 0.8;
  const gone = agent === undefined || agent.status === 'offline';
  if (!gone && agent.stalled_since !== undefined) {
    const stall = `its event loop has been blocked for ${durationSince(agent.stalled_since, nowMs)}`;
    return {
      reason: 'running',
      sentence: `Running on a stalled agent: ${on}, but ${stall}. If that lasts, ${STALL_ADVICE}`,
      facts: { ...facts, stalled_since: agent.stalled_since },
    };
  }
  if (!gone && (silentMs ?? 0) <= patienceMs)
    return (
      explainOutage(snapshot, on, facts) ?? {
        reason: 'running',
        sentence: `Running: ${on}${awaitedLockText(snapshot)}`,
        facts,
      }
    );
  const heard = silentMs === undefined ? 'which is not registered' : `silent for ${formatDuration(silentMs)}`;
  const silent = { ...facts, silent_ms: silentMs ?? null, managers };
  if (managers === 0) {
    return {
      reason: 'running_alone',
      sentence: `Stuck: ${on}, ${heard}, and no manager is running to rescue it${commandText(snapshot, START_MANAGER)}`,
      facts: silent,
    };
  }
  const limit = formatDuration(sendsHeartbeats(agent) ? heartbeatMs * 3 : (agent?.lease_ms ?? leaseMs));
  // An agent that never registered has no lease to expire.
  const then =
    agent === undefined && holder.startsWith(BUS_ONLY)
      ? `the task is reassigned when its message is redelivered${commandText(snapshot, ", or after half an hour by 'muster audit --repair'")}`
      : `after ${limit} of silence the task is reassigned`;
  return {
    reason: 'running_silent',
    sentence: `Running, but its agent is silent: ${on}, ${heard}; ${then}`,
    facts: silent,
  };
}

function explainOutage(
  { task, outage }: StoredTaskSnapshot,
  on: string,
  facts: Explained['facts'],
): Explained | undefined {
  if (outage === undefined || outage.holder !== task.agent) return undefined;
  const { step, error, waitedMs } = outage;
  const waiter = step === undefined ? 'it' : `step '${step}'`;
  return {
    reason: 'running',
    sentence: `Running, but ${waiter} has waited for a server for ${formatDuration(waitedMs)}: ${on}. The last error: ${error.replace(/\.$/, '')}`,
    facts: { ...facts, outage: { step, error, waited_ms: waitedMs } },
  };
}

/** Whether the agent's lease is three heartbeat intervals. */
function sendsHeartbeats(agent: StoredTaskSnapshot['agents'][number] | undefined): boolean {
  return agent?.kind === 'bus' || (agent?.kind === 'http' && agent.lease_ms === undefined);
}

function keyOf(id: string): string {
  return id.includes('.') ? id.slice(id.indexOf('.') + 1) : id;
}
