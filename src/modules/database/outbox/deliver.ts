// Submits the task of a row, or publishes its event: for the relay, and for the replay of a dead letter.

import { Malformed } from '../../../base/errors/errors.js';
import { errorMessage } from '../../../base/errors/record.js';
import { warnOnce } from '../../../base/errors/warn-once.js';
import { digestOf } from '../../../base/json/digest.js';
import { validate } from '../../../base/validation/validate.js';
import type { CoreInstance } from '../../../core/instance.js';
import { submitTask } from '../../../core/queue/tasks/client.js';
import { singleTaskSpec } from '../../../core/queue/tasks/contract.js';
import { type OutboxRow, outboxRow } from './contract.js';

/** Throws MALFORMED or INVALID_INPUT. */
export function readRow(body: string): OutboxRow {
  let fields: unknown;
  try {
    fields = JSON.parse(body);
  } catch (error) {
    throw Malformed('The row of the outbox', errorMessage(error));
  }
  return validate(outboxRow, fields, 'The row of the outbox');
}

/**
 * Resolves to the id of the task, or to undefined for an event. Safe to repeat: the row's id is the task's idempotency
 * key, and determines the id of the event. Events are published in the order of the calls.
 */
export async function deliverRow(instance: CoreInstance, row: OutboxRow): Promise<string | undefined> {
  const { id, topic, capability, parameters, order_key, options } = row;
  const { traceparent, root, parent, tenant, untrusted, defaults, payer } = row.origin ?? {};
  if (typeof topic === 'string') {
    // Subscribers drop a repeated id, whatever its topic and tenant.
    const origin = { id: digestOf([id, topic, tenant]), root, tenant, untrusted, traceparent };
    await instance.topics.publish(topic, parameters, origin);
    return undefined;
  }
  const given = { ...options, capability, parameters: parameters ?? {}, order_key: order_key ?? undefined };
  const spec = validate(singleTaskSpec, given, 'The task');
  // Earlier releases accept these options, so they cannot be refused.
  for (const option of ['key', 'on_failure'] as const)
    if (spec[option] !== undefined)
      warnOnce(`'${option}' has no effect in the outbox; use a workflow for tasks that depend on others`);
  const caller = traceparent === undefined ? undefined : { traceparent };
  const how = { id, parent, tenant, untrusted, defaults, payer, isAccepted: parent !== undefined };
  return (await submitTask(instance, spec, caller, how)).id;
}
