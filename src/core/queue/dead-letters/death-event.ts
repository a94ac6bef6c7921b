// The event `task.dead` as subscribers receive it. A manager builds it from the stored task and publishes it with the
// dead letter, so it survives the process in which the task died.
import type { OutgoingMessage } from '../../../base/bus/port.js';
import { eventKey, exchangeName } from '../../../base/bus/topology.js';
import { agentOf } from '../../../base/instances.js';
import { withEventAliases } from '../../../base/wire/events.js';
import { recordOf } from '../../emitter.js';
import type { Task, TaskReason } from '../../tasks/contract.js';
import { attemptFields } from '../task/events.js';

const EVENT = 'task.dead';

/** Every manager builds the same message for one death, so that receivers recognize a repeat. */
export function deathEventMessage(prefix: string, task: Task, hasAliases: boolean): OutgoingMessage {
  const { id, capability, attempt, error, deaths } = task;
  const reason = task.reason as TaskReason;
  const agent = task.agent === undefined ? undefined : agentOf(task.agent);
  const at = task.finished_at!;
  const data = {
    task: id,
    capability,
    attempt,
    reason,
    error: error?.message ?? reason,
    ...attemptFields(id, task.root, task),
  };
  const record = recordOf(EVENT, { at, source: task.agent ?? 'manager' }, data);
  return {
    exchange: exchangeName(prefix, 'event'),
    routingKey: eventKey(EVENT),
    body: Buffer.from(JSON.stringify(hasAliases ? withEventAliases(record, { agent }) : record)),
    type: EVENT,
    messageId: `${id}:${deaths}:${Date.parse(at)}`,
    appId: 'muster',
  };
}
