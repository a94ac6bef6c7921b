// Writes a task, event or message to the outbox, in the caller's transaction. It needs neither RabbitMQ nor Redis, so their
// outages do not fail the transaction, and their latency does not extend its locks.

import { InvalidInput, PayloadTooLarge } from '../../../base/errors/errors.js';
import { checkJson, encodeBody } from '../../../base/json/encode.js';
import { taskId } from '../../../base/names.js';
import { checkColocated, colocatedId } from '../../../base/partitions.js';
import {
  hasState,
  isAdapter,
  outsideTransaction,
  type ReplyOptions,
  statementsIn,
  type Transaction,
} from '../../../base/postgres/application.js';
import { currentExtras, currentTraceparent } from '../../../base/telemetry/tracing.js';
import { validate } from '../../../base/validation/validate.js';
import type { CoreInstance } from '../../../core/instance.js';
import { checkOwnTopic, type EventOrigin } from '../../../core/messaging/events/topics.js';
import { runIdOfKey } from '../../../core/queue/submit/prepare.js';
import { withAbsoluteTimes } from '../../../core/queue/submit/relative-times.js';
import { mayCollide } from '../../../core/queue/submit/tenant-keys.js';
import { newName } from '../../../core/queue/submit/tenant-names.js';
import { checkLabels } from '../../../core/queue/task/lineage.js';
import { type Carried, carriedBy, type Origin } from '../../../core/queue/task/origin.js';
import { type SubmitOptions, TaskHandle } from '../../../core/tasks/client.js';
import type { SingleTaskSpec } from '../../../core/tasks/contract.js';
import { sourceIdOfKey } from '../../../core/tasks/source-id.js';
import type { NewMessage } from '../../../core/workflows/histories/outside.js';
import { schemaOf, setupError } from '../tables.js';
import { type Row, replyFields } from './contract.js';

/** A NULL id, or the unbound parameters of an object such as Sequelize's, whose query() is not that of an adapter. */
const NOT_IN_TRANSACTION = ['23502', '42P02'];

/** `caller`: the origin of the client. `carried`: what the running work passes on. */
export async function submitInTransaction(
  instance: CoreInstance,
  transaction: Transaction,
  spec: SingleTaskSpec,
  { idempotencyKey: key, after, dependencies, parent: named, replyTo, correlationId }: SubmitOptions & ReplyOptions,
  caller: Origin | undefined,
  carried: Carried,
): Promise<TaskHandle> {
  if (after?.length || Object.keys(dependencies ?? {}).length > 0)
    throw InvalidInput(
      'The task',
      "'after' and 'dependencies' cannot be used with 'transaction'; submit a workflow instead",
    );
  const parent = validate(taskId.optional(), named, 'The parent') ?? caller?.parent;
  if (caller?.parent !== undefined && parent !== caller.parent)
    throw InvalidInput('The parent', `the handler of '${caller.parent}' cannot submit for another task; omit 'parent'`);
  if (parent !== undefined && (spec.budget ?? spec.on_budget_spent) !== undefined)
    throw InvalidInput('The budget', 'a task with a parent shares the budget of its root');
  // The caller can still react to these errors. After the commit, they would make a dead letter.
  checkLabels(caller?.labels, spec.labels);
  withAbsoluteTimes(spec, 0);
  const origin = {
    traceparent: traceField(caller, sourceIdOfKey(key, { ...carried, parent })),
    parent,
    ...carriedBy(caller, carried),
  };
  const id =
    key === undefined
      ? colocatedId(caller?.root ?? '', instance.ports.names.runId())
      : idOfKey(key, spec.tenant ?? origin.tenant, caller ?? { traceparent: '' });
  checkColocated(id, [spec]);
  const reply = validate(replyFields, { reply_to: replyTo, correlation_id: correlationId }, 'The task');
  const { capability, parameters, order_key, ...options } = { ...spec, ...reply };
  await insert(instance, transaction, { id, capability, parameters, order_key, options, origin });
  instance.pendingTasks.add(id);
  return new TaskHandle(id);
}

/** The field `traceparent` of a row: a string, or an object that also has the extras and the source id. */
function traceField(caller: Pick<EventOrigin, 'traceparent' | 'traceExtras'> | undefined, source_id?: string): unknown {
  const traceparent = currentTraceparent() ?? caller?.traceparent;
  const extras = currentExtras(caller?.traceExtras);
  return (extras ?? source_id) === undefined ? traceparent : { traceparent, ...extras, source_id };
}

/** It is always the tenant's own key, since only Redis knows whether a shared one exists. */
function idOfKey(key: string, tenant: string | undefined, caller: Origin): string {
  const namer = { tenant };
  return runIdOfKey(mayCollide(key, namer, caller) ? newName('idempotency key', key, namer) : key, caller.caller);
}

export async function publishInTransaction(
  instance: CoreInstance,
  transaction: Transaction,
  topic: string,
  data: unknown,
  from: EventOrigin,
): Promise<void> {
  checkOwnTopic(topic, instance.modules.eventNames);
  const { traceExtras: _, ...about } = from;
  const origin = { ...about, traceparent: traceField(from) };
  await insert(instance, transaction, { id: instance.ports.names.runId(), topic, parameters: data, origin });
}

/** The messages of one workflow keep their order. */
export async function sendInTransaction(
  instance: CoreInstance,
  transaction: Transaction,
  workflow: string,
  { to, topic, key, data, agent: by, untrusted }: NewMessage,
  tenant: string | undefined,
): Promise<void> {
  checkJson(data, 'The message');
  await insert(instance, transaction, {
    id: instance.ports.names.runId(),
    parameters: data,
    order_key: `workflow ${workflow}`,
    options: { workflow, [to]: topic, key, by },
    origin: { tenant, untrusted },
  });
}

async function insert({ config, values }: CoreInstance, transaction: Transaction, row: Row): Promise<void> {
  const run = statementsIn(transaction);
  const what = row.capability === undefined ? 'The event' : 'The task';
  const bytes = encodeBody(row, what).length;
  if (bytes > config.MUSTER_MAX_PAYLOAD) {
    const limit = row.topic === undefined ? await values.maxBytes() : config.MUSTER_MAX_PAYLOAD;
    if (bytes > limit) throw PayloadTooLarge(what, bytes, limit);
  }
  const schema = schemaOf(config);
  const json = [row.parameters, row.options, row.origin].map((value) => JSON.stringify(value) ?? null);
  // A local setting ends with its transaction. Without one, the id is NULL, and PostgreSQL refuses the row.
  const isChecked = isAdapter(transaction);
  if (isChecked) await run("SELECT set_config('muster.in_transaction', 'yes', true)", []);
  const id = isChecked ? "CASE current_setting('muster.in_transaction', true) WHEN 'yes' THEN $1::text END" : '$1';
  await run(
    `INSERT INTO ${schema}.outbox (id, capability, topic, order_key, parameters, options, origin)
     VALUES (${id}, $2, $3, $4, $5::text::json, $6::text::json, $7::text::json)`,
    [row.id, row.capability ?? null, row.topic ?? null, row.order_key ?? null, ...json],
  ).catch((error) => {
    if (hasState(error, NOT_IN_TRANSACTION)) throw outsideTransaction(error);
    throw setupError(error, schema, 'outbox') ?? error;
  });
}
