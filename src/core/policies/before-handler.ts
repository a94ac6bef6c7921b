// The script that grants a task cannot read the registry, workflow histories, or a budget in another partition, and a
// task that was claimed early may wait long before it starts. So guards and budgets are checked here, between the claim
// and the handler. SDK agents call this check, and so does the API for HTTP agents.
import { errorRecord } from '../../base/errors/record.js';
import { LimitsSpread, partitionOf } from '../../base/partitions.js';
import type { CoreInstance } from '../instance.js';
import type { ClaimedTask } from '../queue/attempt/claimed.js';
import type { AttemptEnd } from '../queue/attempt/rules/verdict.js';
import { unstarted } from '../queue/attempt/settle.js';
import { isUnderBudget } from '../queue/task/lineage.js';
import type { Untrusted } from '../queue/task/untrusted/contract.js';
import { admitUnderBudget } from './budgets/tasks/gate.js';
import { budgetsOf } from './budgets/tenant.js';
import { beginOnce, hasSingleAttempt, type Offered } from './single-attempt.js';
import { admitUntrusted, type GuardedAttempt } from './untrusted/gate.js';

type Claimed = Pick<ClaimedTask, 'grant' | 'message' | 'root'>;

/**
 * Either the attempt ends without its handler, or it starts. 'cancelled': the task has ended already, so there is
 * nothing to settle. `maySuspend`: a budget may suspend the handler between its steps.
 */
export type Admission = { readonly end: AttemptEnd | 'cancelled' } | { readonly maySuspend: boolean };

export const markOfClaimed = ({ grant, message }: Claimed): Untrusted | undefined =>
  grant.untrusted ?? message.untrusted;

/** A task that was spread, or descends from one, is beyond the reach of the limits that its capability declares. */
const escapesLimits = ({ grant }: Claimed): boolean => grant.limits !== undefined && partitionOf(grant.id) !== 0;

/** Whether admitAttempt() has anything to check. For most tasks it has not. */
export const needsAdmission = (task: Claimed, offered: Offered): boolean =>
  hasSingleAttempt(task, offered) ||
  isUnderBudget(task.message) ||
  markOfClaimed(task) !== undefined ||
  escapesLimits(task);

/** Safe to repeat. Rejects with LEASE_LOST or STORE_UNAVAILABLE. */
export async function admitAttempt(
  instance: CoreInstance,
  task: Claimed,
  agent: GuardedAttempt['agent'],
  offered: Offered | undefined,
): Promise<Admission> {
  const admission = await admitByPolicies(instance, task, agent);
  if ('end' in admission || !hasSingleAttempt(task, offered)) return admission;
  const end = await beginOnce(instance.ports.tasks, task.grant.id, task.grant.token);
  return end === undefined ? admission : { end: unstarted(end) };
}

/**
 * admitAttempt() for a plain handler that continues after a wait in memory. Resolves to its end if a person has refused
 * what it waited for. A handler that needs a further decision asks for it when it reaches the work.
 */
export async function refusalOfResident(...args: Parameters<typeof admitAttempt>): Promise<AttemptEnd | undefined> {
  const admission = await admitAttempt(...args);
  return 'end' in admission && admission.end !== 'cancelled' && admission.end.kind === 'failed'
    ? admission.end
    : undefined;
}

async function admitByPolicies(
  instance: CoreInstance,
  task: Claimed,
  agent: GuardedAttempt['agent'],
): Promise<Admission> {
  const { grant, message, root } = task;
  const { id, token } = grant;
  if (escapesLimits(task)) {
    const error = errorRecord(LimitsSpread(message.capability, `task '${id}' is in another`));
    return { end: { kind: 'failed', error, retryable: false } };
  }
  const mark = markOfClaimed(task);
  // The guard comes first, so that nobody is asked to pay for work that may not run.
  const end = mark && (await admitUntrusted(instance, { id, token, message, agent }, mark));
  if (end !== undefined) return { end: end === 'cancelled' ? end : unstarted(end) };
  if (!isUnderBudget(message)) return { maySuspend: false };
  const attempt = { id, token, root, tenant: message.tenant };
  let maySuspend = false;
  for (const budgetId of budgetsOf(attempt).filter((each) => each !== root || message.budgeted === true)) {
    const admission = await admitUnderBudget(instance, attempt, message, budgetId);
    if ('end' in admission) return { end: unstarted(admission.end) };
    maySuspend ||= (admission.budget?.onSpent ?? 'fail') !== 'fail';
  }
  return { maySuspend };
}
