// A crash, a stopped agent or an outage uses up no attempt, so a handler can run again after its effects. With
// `max_attempts: 1` it must not.
//
// Invariant: the handler of such a task starts only if no earlier run of it was interrupted. Each run first stores its
// token under BEGUN. Whatever allows another run deletes it: a wait, a rate-limit response, a handoff or a replay.

import { type ErrorRecord, errorRecord } from '../../base/errors/record.js';
import type { ClaimedTask } from '../queue/attempt/claimed.js';
import type { AttemptEnd } from '../queue/attempt/rules/verdict.js';
import { Interrupted, LeaseLost } from '../queue/task/errors.js';
import { WORKFLOW_TAG } from '../queue/task/rules/of-workflow.js';
import { BEGUN } from '../queue/task/rules/reserved-keys.js';
import type { Grant } from '../queue/task/store-types.js';
import type { CapabilityRecord } from '../registry/contract.js';
import type { TaskStore } from '../stores.js';

export type Offered = Pick<CapabilityRecord, 'retry' | 'tags'>;

/** A workflow resumes from its recorded steps instead. */
export function hasSingleAttempt(
  {
    grant,
    message,
  }: { readonly grant: Pick<Grant, 'maxAttempts'>; readonly message: Pick<ClaimedTask['message'], 'retry'> },
  offered?: Offered,
): boolean {
  const maxAttempts = message.retry?.max_attempts ?? offered?.retry?.max_attempts ?? grant.maxAttempts;
  return maxAttempts === 1 && offered?.tags.includes(WORKFLOW_TAG) !== true;
}

/** Resolves to the end of the attempt if an earlier one has begun. Safe to repeat. */
export async function beginOnce(tasks: TaskStore, id: string, token: number): Promise<AttemptEnd | undefined> {
  const answer = await tasks.once(id, token, BEGUN, String(token));
  if (answer.outcome === 'stale') throw LeaseLost(id);
  if (answer.outcome !== 'kept' || answer.result === String(token)) return undefined;
  const cause = (await tasks.find(id))?.error as ErrorRecord | undefined;
  const error = errorRecord(Interrupted(`The handler of task '${id}'`, id));
  return { kind: 'failed', error: { ...error, ...(cause && { cause }) }, retryable: false };
}
