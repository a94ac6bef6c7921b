// Delivers the task, event or message of a row: for the relay, and for the replay of a dead letter.

import { Malformed } from '../../../base/errors/errors.js';
import { propertyOf } from '../../../base/errors/record.js';
import { warnOnce } from '../../../base/errors/warn-once.js';
import { digestOf } from '../../../base/json/digest.js';
import { readJson, roundedNumberIn, unsafeKeyIn } from '../../../base/json/parse.js';
import { newTraceparent } from '../../../base/telemetry/tracing.js';
import { validate } from '../../../base/validation/validate.js';
import type { CoreInstance } from '../../../core/instance.js';
import { requireOwn } from '../../../core/queue/submit/tenant-names.js';
import { findOrSurvivor } from '../../../core/queue/task/merged.js';
import { submitTask } from '../../../core/tasks/client.js';
import { singleTaskSpec } from '../../../core/tasks/contract.js';
import { requireRepeat } from '../../../core/workflows/histories/known-event.js';
import { hasAccepted, sendMessage } from '../../../core/workflows/histories/outside.js';
import {
  isMessage,
  type MessageRow,
  messageRow,
  outboxRow,
  type Row,
  replyOfRow,
  sourceIdOfRow,
  traceOfRow,
} from './contract.js';
import { replaceRejected } from './rejected.js';

/** Throws MALFORMED or INVALID_INPUT. */
export function readRow(body: string): Row {
  const what = 'The row of the outbox';
  const read = readJson(body);
  if ('problem' in read) throw Malformed(what, read.problem);
  // The input may have any field, as in a direct submission.
  const danger = unsafeKeyIn({ ...Object(read.value), parameters: null }) ?? roundedNumberIn(body);
  if (danger !== undefined) throw Malformed(what, danger);
  return isMessage(read.value) ? validate(messageRow, read.value, what) : validate(outboxRow, read.value, what);
}

/**
 * Resolves to the id of the task, if the row has one. Safe to repeat: the row's id is the task's idempotency
 * key, and determines the id of the event. Events are published in the order of the calls.
 */
export async function deliverRow(instance: CoreInstance, row: Row): Promise<string | undefined> {
  if (isMessage(row)) return deliverMessage(instance, row);
  const { id, topic, capability, parameters, order_key, options } = row;
  const { traceparent, traceExtras } = traceOfRow(row);
  const { root, parent, tenant, untrusted, payer } = row.origin ?? {};
  if (typeof topic === 'string') {
    // Subscribers drop a repeated id, whatever its topic and tenant.
    const origin = { id: digestOf([id, topic, tenant]), root, tenant, untrusted, traceparent, traceExtras };
    await instance.topics.publish(topic, parameters, origin);
    return undefined;
  }
  const { reply_to: _, correlation_id: __, ...fields } = options ?? {};
  const given = { ...fields, capability, parameters: parameters ?? {}, order_key: order_key ?? undefined };
  const spec = validate(singleTaskSpec, given, 'The task');
  // Rows written before 0.5 may have these options, so they cannot be refused.
  for (const option of ['key', 'on_failure'] as const)
    if (spec[option] !== undefined)
      warnOnce(`'${option}' has no effect in the outbox; use a workflow for tasks that depend on others`);
  const isTraced = (traceparent ?? traceExtras) !== undefined;
  const caller = isTraced
    ? { traceparent: traceparent ?? newTraceparent(instance.ports.random, true), traceExtras }
    : undefined;
  const how = {
    id,
    parent,
    tenant,
    untrusted,
    payer,
    isAccepted: parent !== undefined,
    reply: replyOfRow(row),
    sourceId: sourceIdOfRow(row),
  };
  const submit = async (): Promise<string> => (await submitTask(instance, spec, caller, how)).id;
  return submit().catch((error) => replaceRejected(instance, id, submit, error));
}

async function deliverMessage(instance: CoreInstance, row: MessageRow): Promise<undefined> {
  const { workflow, event, inbox, key = row.id, by: agent = 'outbox' } = row.options;
  const { tenant, untrusted } = row.origin ?? {};
  const address =
    event === undefined ? ({ to: 'inbox', topic: inbox!, key } as const) : ({ to: 'event', topic: event } as const);
  // The writer cannot know whether its submission was merged into another task.
  const task = await findOrSurvivor(instance.ports.tasks, workflow);
  requireOwn('workflow', workflow, task, { tenant });
  const id = task?.id ?? workflow;
  const message = { ...address, data: row.parameters ?? null, agent, untrusted };
  try {
    if (await sendMessage(instance, id, message)) return;
  } catch (error) {
    // An earlier delivery of this row may have let the workflow end.
    if (propertyOf(error, 'code') !== 'WORKFLOW_ENDED' || !(await hasAccepted(instance, id, address))) throw error;
  }
  await requireRepeat(instance, id, message);
}
