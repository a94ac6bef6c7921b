// The event `task.completed` while a durable subscription or a trigger receives it. The completion adds it to the outbox of
// replies, and a manager builds it from the stored task, so it survives the process that has completed the task.

import type { Bus } from '../../../base/bus/port.js';
import { eventKey, exchangeName } from '../../../base/bus/topology.js';
import { propertyOf } from '../../../base/errors/record.js';
import { agentOf } from '../../../base/instances.js';
import { withEventAliases } from '../../../base/wire/events.js';
import { recordOf } from '../../emitter.js';
import type { TaskMessage } from '../../tasks/contract.js';
import { attemptFields } from '../task/events.js';
import type { TaskLookup } from '../task/lookup.js';
import { undoneBy } from '../task/rules/of-workflow.js';
import type { ReservedReply } from './store.js';

const EVENT = 'task.completed';
/** The entry in the outbox, as settle.lua writes it. */
export const COMPLETION_REQUEST = JSON.stringify({ event: 'completed' });

export interface CompletionDeps {
  readonly bus: Bus;
  readonly tasks: TaskLookup;
  readonly prefix: string;
  readonly hasAliases: boolean;
}

/** Resolves once the broker has confirmed the event. Every manager builds the same message, so that receivers recognize a repeat. */
export async function publishCompletion(deps: CompletionDeps, { id, outcome = '{}' }: ReservedReply): Promise<void> {
  const [task, body = '{}'] = await Promise.all([deps.tasks.find(id), deps.tasks.body(id)]);
  // Its tenant has been erased.
  if (task?.status !== 'completed') return;
  const { capability, attempt, agent: source = 'manager' } = task;
  const { workflow_type, parameters } = JSON.parse(body) as TaskMessage;
  const at = task.finished_at!;
  const record = recordOf(
    EVENT,
    { at, source },
    {
      task: id,
      capability,
      attempt,
      agent: agentOf(source),
      duration_ms: Date.parse(at) - Date.parse(task.started_at ?? at),
      ...attemptFields(id, task.root, task),
      workflow_type,
      undoes: undoneBy(parameters),
    },
  );
  const output = JSON.stringify(JSON.parse(outcome).output);
  try {
    await deps.bus.publish({
      exchange: exchangeName(deps.prefix, 'event'),
      routingKey: eventKey(EVENT),
      body: Buffer.from(JSON.stringify(deps.hasAliases ? withEventAliases(record, { output }) : record)),
      type: EVENT,
      messageId: `${id}:completed:${Date.parse(at)}`,
      appId: 'muster',
    });
  } catch (error) {
    if (propertyOf(error, 'code') !== 'UNROUTABLE') throw error;
  }
}
