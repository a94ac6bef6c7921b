// Decides whether a handler may run an untrusted task. This happens after the claim, so the decision does not depend on
// which agents were registered when the task was submitted.
import type { CoreInstance } from '../../instance.js';
import type { AttemptEnd } from '../../queue/attempt/rules/verdict.js';
import { failedWith } from '../../queue/attempt/settle.js';
import { LeaseLost, UntrustedRefused } from '../../queue/task/errors.js';
import { undoneBy } from '../../queue/task/rules/of-workflow.js';
import { APPROVAL, REFUSAL } from '../../queue/task/rules/reserved-keys.js';
import { remoteSource, type Untrusted, type UntrustedGuard } from '../../queue/task/untrusted/contract.js';
import { chainText, type Offering, UNTRUSTED_APPROVAL } from '../../queue/task/untrusted/rules.js';
import type { TaskMessage } from '../../tasks/contract.js';
import type { StoredAnswer } from '../../tasks/rules/approvals.js';
import { findGuard } from './guard.js';

export interface GuardedAttempt {
  readonly id: string;
  readonly token: number;
  readonly message: Pick<TaskMessage, 'capability' | 'parameters'>;
  /** The id or the offers of the agent that runs it. The cached view of the registry may still lack that agent. */
  readonly agent: string | Offering;
}

type Suspension = Extract<AttemptEnd, { kind: 'suspended' }>;

/** Ends an attempt whose task has just been marked. The task is ready again immediately, and admitUntrusted() decides. */
const BACK_TO_GATE = { kind: 'suspended', for: [], afterMs: 0 } as const satisfies AttemptEnd;

/**
 * Resolves to the end of the attempt if its handler must not start, and to 'cancelled' if the task has ended because a
 * person refused it. Safe to repeat. Rejects with LEASE_LOST or STORE_UNAVAILABLE.
 */
export async function admitUntrusted(
  instance: CoreInstance,
  attempt: GuardedAttempt,
  mark: Untrusted,
): Promise<AttemptEnd | 'cancelled' | undefined> {
  const { id, message } = attempt;
  const { capability } = message;
  const obstacle = await obstacleTo(instance, attempt, mark);
  if (obstacle === undefined) return undefined;
  if (obstacle === 'refuse') return failedWith(UntrustedRefused(capability, chainText(mark)), { retryable: false });
  if (obstacle !== 'ask') {
    await instance.taskCommands.cancel(id, {
      reason: 'refused',
      note: `${obstacle.by} refused it: ${obstacle.note}`,
      by: obstacle.by,
    });
    return 'cancelled';
  }
  return askGuard(instance, attempt, mark);
}

/** Requests the approval, and resolves to the suspension that waits for it. */
export async function askGuard(instance: CoreInstance, attempt: GuardedAttempt, mark: Untrusted): Promise<Suspension> {
  const { id, token } = attempt;
  const { capability } = attempt.message;
  const key = UNTRUSTED_APPROVAL + capability;
  const question = `Run '${capability}' on untrusted work from ${await namedChain(instance, mark)}?`;
  const { outcome } = await instance.ports.tasks.observe({ id, token, approvals: [{ key, question }] });
  if (outcome !== 'seen') throw LeaseLost(id);
  return { kind: 'suspended', for: [`${APPROVAL}:${key}`], keepsLocks: await isBegunWorkflow(instance, id) };
}

/** The chain with the capability of each task that is still stored, since most ids mean nothing to an approver. */
async function namedChain({ ports }: CoreInstance, mark: Untrusted): Promise<string> {
  const tasks = await ports.tasks.findTreeTasks(mark.via ?? []);
  return chainText({ ...mark, via: mark.via?.map((id) => tasks.find((task) => task.id === id)?.capability ?? id) });
}

/** For a running attempt whose task has become untrusted. undefined: its handler may continue. */
export async function interruptUntrusted(instance: CoreInstance, attempt: GuardedAttempt, mark: Untrusted) {
  const obstacle = await obstacleTo(instance, attempt, mark);
  if (obstacle === undefined) return undefined;
  const end: Suspension = { ...BACK_TO_GATE, keepsLocks: await isBegunWorkflow(instance, attempt.id) };
  return { end, needsApproval: obstacle === 'ask' };
}

/** The guard that applies, or the refusal of a person, which outlasts the guard. */
async function obstacleTo(
  instance: CoreInstance,
  attempt: GuardedAttempt,
  mark: Untrusted,
): Promise<UntrustedGuard | StoredAnswer | undefined> {
  const { id, message } = attempt;
  // The guard of a remote agent concerns what is sent to it. The task's own mark concerns only what comes back.
  if (mark.source === remoteSource(message.capability) && !mark.via?.length) return undefined;
  const key = UNTRUSTED_APPROVAL + message.capability;
  // Without the token, which would consume a wake-up that is meant for the handler's steps.
  const [seen, guard] = await Promise.all([
    instance.ports.tasks.observe({ id, keys: [`${APPROVAL}:${key}`, `${REFUSAL}:${key}`] }),
    guardOfAttempt(instance, attempt, mark),
  ]);
  if (seen.outcome !== 'seen') throw LeaseLost(id);
  const [approval, refusal] = seen.values;
  if (refusal !== undefined) return JSON.parse(refusal) as StoredAnswer;
  if (guard === undefined || (guard === 'ask' && approval !== undefined)) return undefined;
  return (await isCompensation(instance, attempt)) ? undefined : guard;
}

async function guardOfAttempt(instance: CoreInstance, { agent, message }: GuardedAttempt, mark: Untrusted) {
  const own = typeof agent === 'string' ? await instance.ports.agents.find(agent) : agent;
  return findGuard(instance, message.capability, own, mark);
}

/** Compensation undoes steps that were allowed to run. Any input may claim to be one, so the history must confirm it. */
async function isCompensation({ ports }: CoreInstance, { id, message }: GuardedAttempt): Promise<boolean> {
  const workflow = undoneBy(message.parameters);
  return workflow !== undefined && (await ports.workflows.find(workflow))?.undo === id;
}

async function isBegunWorkflow({ ports }: CoreInstance, id: string): Promise<boolean> {
  const history = await ports.workflows.find(id);
  return history !== undefined && history.token > 0 && history.isHidden !== true;
}
