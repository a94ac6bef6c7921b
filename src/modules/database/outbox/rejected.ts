// The dead task that stands for a rejected row, so that the id which the application has stored leads to the error.
//
// Invariant: that task never runs, since it has neither the input nor the restrictions of its row. It is retired under
// its own id, which prevents a redrive. Only a valid row or submission with that id replaces it.

import { errorRecord } from '../../../base/errors/record.js';
import { NAME_PATTERN, RUN_PATTERN } from '../../../base/names.js';
import { isKnown } from '../../../base/partitions.js';
import { newTraceparent } from '../../../base/telemetry/tracing.js';
import type { CoreInstance } from '../../../core/instance.js';
import { POLICIES } from '../../../core/policies/index.js';
import { isWorthRetrying } from '../../../core/queue/attempt/store-message.js';
import { NO_LIMITS, prepareTask } from '../../../core/queue/submit/prepare.js';
import { removeRejectedRow } from '../../../core/tasks/submit/rejected-row.js';
import { tenantOfRow } from './contract.js';
import type { ClaimedRow } from './store.js';

const DIGEST = 'rejected row';
/** Keeps the task from starting before it is dead. */
const NEVER = '9999-01-01T00:00:00.000Z';

export interface RejectedTask {
  readonly id: string;
  readonly capability: string;
  readonly tenant?: string | undefined;
}

/** undefined: the row is an event or a message, or its id could name no task. */
export function taskOfRow({ ports }: CoreInstance, { task }: ClaimedRow): RejectedTask | undefined {
  const { id, capability } = task;
  if (capability === null || !RUN_PATTERN.test(id) || !isKnown(id, ports.partitions)) return undefined;
  return { id, capability: NAME_PATTERN.test(capability) ? capability : 'unknown', tenant: tenantOfRow(task) };
}

/** Does nothing if the id leads to another task. Safe to repeat. Rejects with STORE_UNAVAILABLE. */
export async function storeRejected(instance: CoreInstance, task: RejectedTask, error: unknown): Promise<void> {
  const { ports, emitter } = instance;
  const { id, capability, tenant } = task;
  const traceparent = newTraceparent(ports.random, false);
  const record = prepareTask(
    id,
    { capability, tenant, parameters: {}, not_before: NEVER },
    traceparent,
    NO_LIMITS,
    POLICIES,
  );
  const context = { owner: '', traceparent, root: id, hops: 0, mergeDigest: DIGEST };
  const { outcome } = await ports.tasks.submit(record, context, DIGEST, false);
  if (outcome !== 'accepted' && outcome !== 'duplicate') return;
  const { code, message: note } = errorRecord(error);
  const reason = 'not_retryable';
  const ended = await ports.tasks.cancel(id, { state: 'dead', reason, code, note });
  await ports.tasks.retire(id, id);
  if (ended.outcome !== 'cancelled') return;
  emitter.emit('task.dead', { task: id, capability, reason, attempt: 0, error: note }, { isRetired: true });
  await instance.taskCommands.dispatchReleased(ended.released);
}

/** Calls `submit` again if only the task of a rejected row was in its way. Otherwise rejects with `refusal`. */
export async function replaceRejected(
  instance: CoreInstance,
  id: string,
  submit: () => Promise<string>,
  refusal: unknown,
): Promise<string> {
  const holder = await removeRejectedRow(instance.ports, id, refusal);
  return submit().catch(async (error) => {
    if (!isWorthRetrying(error)) await storeRejected(instance, holder, error);
    throw error;
  });
}
