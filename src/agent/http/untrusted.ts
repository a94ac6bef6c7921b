// Untrusted tasks of HTTP agents: the check before a task is delivered, and the mark that a running task acquires.
import { agentOf } from '../../base/instances.js';
import type { Instance } from '../../features/instance.js';
import type { ClaimedTask } from '../../features/tasks/attempts/claim.js';
import { heldAttempt, settleFor, settleForDeps } from '../../features/tasks/attempts/settle-on-behalf.js';
import type { Task } from '../../features/tasks/contract.js';
import { Suspended } from '../../features/tasks/errors.js';
import type { AttemptEnd } from '../../features/tasks/rules/verdict.js';
import type { Untrusted } from '../../features/tasks/untrusted/contract.js';
import { admitUntrusted } from '../../features/tasks/untrusted/gate.js';
import { acquireMark } from '../attempt/untrusted.js';

/** Whether a claimed task may be delivered to its agent. If not, its attempt has ended. */
export async function admitsUntrusted(
  instance: Instance,
  holder: string,
  { grant, message }: Pick<ClaimedTask, 'grant' | 'message'>,
): Promise<boolean> {
  const mark = grant.untrusted ?? message.untrusted;
  if (mark === undefined) return true;
  const { tasks } = instance.ports;
  const end = await admitUntrusted(instance, { ...grant, message, agent: agentOf(holder) }, mark);
  if (end === undefined) return true;
  const task = end === 'cancelled' ? undefined : await tasks.find(grant.id);
  if (task !== undefined)
    await settleFor(await settleForDeps(instance), await heldAttempt(tasks, task, holder, grant), end as AttemptEnd);
  return false;
}

/** Marks a running task. Safe to repeat. Rejects with LEASE_LOST, or with SUSPENDED if a guard has to decide first. */
export function markRunning(
  instance: Instance,
  { task, token, settle }: { readonly task: Task; readonly token: number; settle(end: AttemptEnd): Promise<void> },
  mark: Untrusted,
): Promise<void> {
  const attempt = { id: task.id, token, message: task, agent: agentOf(task.agent!) };
  const suspend = async (end: AttemptEnd): Promise<Error> => {
    await settle(end);
    return Suspended(task.id, 'a decision about untrusted work');
  };
  // The agent repeats its request after an outage, and learns from the error that it has lost the task.
  return acquireMark({ instance, attempt, retry: (call) => call(), abandon: () => undefined, suspend }, mark);
}
