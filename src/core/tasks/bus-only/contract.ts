// Schemas for the reports of bus-only agents, and for the managers' responses to reports and runs.

import { z } from 'zod';
import { adviceFields } from '../../../base/errors/reported-advice.js';
import { errorRecord } from '../../../base/errors/schema.js';
import { isRecord } from '../../../base/is-record.js';
import { json } from '../../../base/json/value.js';
import { agentName, runId, taskId } from '../../../base/names.js';
import { agentCard } from '../../registry/contract.js';
import { skipReason, taskMessage, traceExtras } from '../contract.js';

const ofTask = {
  task_id: taskId,
  agent_id: agentName,
  attempt: z.int().min(1).optional().meta({
    description: 'The `attempt` of the accepted task. Lets the manager ignore a late report from an earlier attempt.',
  }),
};

/** A task message, as the agent received it. */
const delivery = z.looseObject({
  nonce: z.string().min(1).max(256).meta({
    description: 'A new random string for each delivery. Keep it when repeating the report.',
  }),
  body: z.string().meta({ description: 'The body, unparsed.' }),
  routing_key: z.string().max(255),
  redelivered: z.boolean().optional(),
  message_id: z.string().max(255).optional(),
  app_id: z.string().max(255).optional(),
  content_type: z.string().max(255).optional(),
  reply_to: z.string().max(255).optional(),
  correlation_id: z.string().max(255).optional(),
  user_id: z.string().max(255).optional(),
  expiration: z
    .string()
    .regex(/^\d{0,15}$/)
    .optional()
    .meta({ description: 'The AMQP property, in ms.' }),
  headers: z.record(z.string(), json).optional().meta({ description: 'All headers. Values may be sent as strings.' }),
});
export type ReportedDelivery = z.infer<typeof delivery>;

/** The report with which an agent asks whether it may run the task of a message. */
export const startRequest = z.looseObject({ type: z.literal('task.started'), agent_id: agentName, delivery });
export type StartRequest = z.infer<typeof startRequest>;

export const isStartRequest = (body: { readonly [field: string]: unknown }): body is StartRequest =>
  body.type === 'task.started' && isRecord(body.delivery) && (body.task_id == null || 'nonce' in body.delivery);

/** The attempt that an agent may run. */
const acceptedTask = z.looseObject({
  id: taskId,
  attempt: z.int(),
  capability: z.string(),
  parameters: json,
  parameters_blob: taskMessage.shape.parameters_blob,
  tenant: z.string().optional(),
  token: z.number().meta({ description: 'The fencing token, which increases with each attempt.' }),
  timeout_seconds: z.number().optional(),
  deadline_at: z.string().optional(),
  traceparent: z.string(),
  trace_extras: traceExtras.optional(),
});

/** A message from a bus-only agent to the exchange `muster.result`. The AMQP `type` property repeats `type`. */
export const report = z.discriminatedUnion('type', [
  z.looseObject({ type: z.literal('agent.register'), agent: agentCard }),
  z.looseObject({
    type: z.literal('agent.heartbeat'),
    agent_id: agentName,
    in_flight: z.int().min(0).optional(),
    holding: z.array(taskId).max(10_000).optional().meta({
      description:
        'The tasks that the agent is running. With reply_to, the response lists those it has lost. A heartbeat without it is refused.',
    }),
  }),
  z.looseObject({ type: z.literal('agent.leave'), agent_id: agentName }),
  z.looseObject({
    type: z.literal('task.progressed'),
    ...ofTask,
    fraction: z.number().min(0).max(1),
    note: z.string().max(500).optional(),
  }),
  z.looseObject({ type: z.literal('task.completed'), ...ofTask, output: json.optional() }),
  z.looseObject({ type: z.literal('task.skipped'), ...ofTask, reason: skipReason }),
  z.looseObject({
    type: z.literal('task.failed'),
    ...ofTask,
    error: errorRecord,
    retryable: z.boolean().optional(),
    ...adviceFields,
  }),
]);

export type Report = z.infer<typeof report>;

/** The response to a report published to `muster.result` with reply_to. */
export const reportResponse = z.discriminatedUnion('status', [
  z.looseObject({
    status: z.literal('accepted'),
    task: acceptedTask.optional().meta({ description: 'For `task.started`: the task to run.' }),
    heartbeat_seconds: z.number().optional().meta({
      description: 'For a registration: the interval of its heartbeats.',
    }),
    rejoined: z.boolean().optional().meta({
      description:
        'True if the agent was considered lost and this heartbeat registered it again. Its tasks were reassigned.',
    }),
    lost: z
      .array(taskId)
      .optional()
      .meta({ description: 'The tasks in `holding` that the agent has lost. It must stop working on them.' }),
  }),
  z.looseObject({ status: z.literal('stale'), task_id: taskId }).meta({
    description: 'The agent must not run the task: it has finished, must wait, or is running elsewhere.',
  }),
  z.looseObject({ status: z.literal('refused'), error: errorRecord }),
]);

export type ReportResponse = z.infer<typeof reportResponse>;

/** The response to a run published to `muster.submit` with reply_to. */
export const runResponse = z.discriminatedUnion('status', [
  z.looseObject({
    status: z.literal('accepted'),
    run: runId,
    tasks: z.array(taskId),
    deduplicated: z
      .literal(true)
      .optional()
      .meta({ description: 'Nothing was stored, because this run holds the same unique key.' }),
    omitted_tasks: z.int().optional().meta({
      description:
        'The number of tasks, if there are too many to list. `tasks` is then empty, and each id is `<run>.<key>`.',
    }),
  }),
  z.looseObject({ status: z.literal('refused'), error: errorRecord }),
]);
