// The check between the claim of a task and its handler. SDK agents call it, and so does the API for HTTP agents.
// It covers what the script that grants a task cannot read: the registry, workflow histories, and a budget in another
// partition. It also covers tasks that were claimed early.
import { errorRecord } from '../../base/errors/record.js';
import { LimitsSpread, partitionOf } from '../../base/partitions.js';
import type { StoredBudget } from '../budgets/store.js';
import type { Instance } from '../instance.js';
import type { ClaimedTask } from '../tasks/attempts/claim.js';
import { unstarted } from '../tasks/attempts/settle.js';
import { admitUnderBudget } from '../tasks/budget/gate.js';
import type { AttemptEnd } from '../tasks/rules/verdict.js';
import type { Untrusted } from '../tasks/untrusted/contract.js';
import { admitUntrusted, type GuardedAttempt } from '../tasks/untrusted/gate.js';

type Claimed = Pick<ClaimedTask, 'grant' | 'message' | 'root'>;

/**
 * Either the attempt ends without its handler, or it starts, under `budget` if one applies. 'cancelled': the task has
 * ended already, so there is nothing to settle.
 */
export type Admission = { readonly end: AttemptEnd | 'cancelled' } | { readonly budget: StoredBudget | undefined };

export const markOfClaimed = ({ grant, message }: Claimed): Untrusted | undefined =>
  grant.untrusted ?? message.untrusted;

/** A task that was spread, or descends from one, is beyond the reach of the limits that its capability declares. */
const escapesLimits = ({ grant }: Claimed): boolean => grant.limits !== undefined && partitionOf(grant.id) !== 0;

/** Whether admitAttempt() has anything to check. For most tasks it has not. */
export const needsAdmission = (task: Claimed): boolean =>
  task.message.budgeted === true || markOfClaimed(task) !== undefined || escapesLimits(task);

/** Safe to repeat. Rejects with LEASE_LOST or STORE_UNAVAILABLE. */
export async function admitAttempt(
  instance: Instance,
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
  if (message.budgeted !== true) return { budget: undefined };
  const admission = await admitUnderBudget(instance, { id, token, root }, message);
  return 'end' in admission ? { end: unstarted(admission.end) } : admission;
}
