// Reads the report with which an agent without `asks_to_start` told releases up to 0.6 that it had begun a task. Such
// an agent acknowledges the task's message, so the report may be the only copy of a published task.
import { z } from 'zod';
import { agentName, taskId } from '../../../../base/names.js';
import { newTraceparent } from '../../../../base/telemetry/tracing.js';
import { withAddress, withPriorityOfKey } from '../../../queue/deliver/envelope.js';
import { readForeignTask } from '../../../queue/deliver/read-message.js';
import { placeOf } from '../../../queue/task/lineage.js';
import { taskMessage } from '../../contract.js';
import type { SettleForDeps } from '../../on-behalf/settle.js';

export const unaskedStart = z.looseObject({
  type: z.literal('task.started'),
  task_id: taskId,
  agent_id: agentName,
  routing_key: z.string().optional(),
  task: taskMessage.optional(),
});
export type UnaskedStart = z.infer<typeof unaskedStart>;

/** Stores the task in the report, unless it is stored. The agent's result can then count, or the task runs again. */
export async function storeUnasked(
  { tasks, taskCommands, random }: Pick<SettleForDeps, 'tasks' | 'taskCommands' | 'random'>,
  { task_id: id, agent_id: agent, routing_key: key, task: stated }: UnaskedStart,
): Promise<void> {
  if (stated === undefined || (await tasks.find(id)) !== undefined) return;
  const addressed = withAddress(stated, stated.assigned_to === undefined && key === agent ? agent : undefined);
  // The report does not show who published the message, and only Muster may set the level.
  const task = readForeignTask({ ...withPriorityOfKey(addressed, key ?? ''), defaults: undefined });
  const traceparent = task.traceparent ?? newTraceparent(random, true);
  const hasMessage = task.constraints?.requires_approval !== true;
  await taskCommands.submissions.adopt(
    { id, task, stated, kind: 'begun', hasMessage },
    { traceparent, ...placeOf(id, task), isAccepted: true },
  );
}
