// Schemas for the reports of bus-only agents, and for the managers' responses to reports and runs.
import { z } from 'zod';
import { adviceFields } from '../../../base/errors/reported-advice.js';
import { errorRecord } from '../../../base/errors/schema.js';
import { json } from '../../../base/json/value.js';
import { agentName, runId, taskId } from '../../../base/names.js';
import { agentCard } from '../../registry/contract.js';
import { taskMessage } from '../contract.js';

const ofTask = {
  task_id: taskId,
  agent_id: agentName,
  attempt: z.int().min(1).optional().meta({
    description:
      'The x-muster-attempt header of the task message, or 1 if absent. Lets the manager ignore a late report from an earlier attempt.',
  }),
};

/** A message from a bus-only agent to the exchange `muster.result`. The AMQP `type` property repeats `type`. */
export const report = z.discriminatedUnion('type', [
  z.looseObject({ type: z.literal('agent.register'), agent: agentCard }),
  z.looseObject({
    type: z.literal('agent.heartbeat'),
    agent_id: agentName,
    in_flight: z.int().min(0).optional(),
    holding: z.array(taskId).max(10_000).optional().meta({
      description: 'The tasks that the agent is running. With reply_to, the response lists those it has lost.',
    }),
  }),
  z.looseObject({ type: z.literal('agent.leave'), agent_id: agentName }),
  z.looseObject({
    type: z.literal('task.started'),
    ...ofTask,
    redelivered: z.boolean().optional().meta({
      description: 'The `redelivered` flag of the delivery. If true, the attempt started by the earlier delivery ends.',
    }),
    copy: z.int().min(0).optional().meta({
      description:
        'The x-muster-copy header of the task message, or 0 if absent. If this field is omitted, this attempt also ends when RabbitMQ redelivers another copy of the message.',
    }),
    routing_key: z.string().optional().meta({
      description: 'The routing key of the delivery. It supplies the priority of a task whose message states none.',
    }),
    task: taskMessage.optional().meta({
      description:
        'The task message as delivered. Required for tasks published by another program, which may not be stored yet.',
    }),
  }),
  z.looseObject({
    type: z.literal('task.progressed'),
    ...ofTask,
    fraction: z.number().min(0).max(1),
    note: z.string().max(500).optional(),
  }),
  z.looseObject({ type: z.literal('task.completed'), ...ofTask, output: json.optional() }),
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
    description: 'The task has finished, or another agent holds it. The report had no effect.',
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
    omitted_tasks: z.int().optional().meta({
      description:
        'The number of tasks, if there are too many to list. `tasks` is then empty, and each id is `<run>.<key>`.',
    }),
  }),
  z.looseObject({ status: z.literal('refused'), error: errorRecord }),
]);

export type RunResponse = z.infer<typeof runResponse>;
