// A manager stores a published task from a copy of its message, while the original waits in the queue that its
// publisher chose. The task normally starts from that original. It gets a message of Muster instead if it must wait
// first, or if the original is in the wrong queue.

import { addressOf, plainKey, priorityOfKey, RANK_HEADER, REFUSED_HEADER, taskKey } from '../../../base/bus/names.js';
import type { IncomingMessage } from '../../../base/bus/port.js';
import { toClass } from '../../../base/priority.js';
import type { TaskMessage } from '../../tasks/contract.js';
import type { Turn } from '../submit/store.js';
import type { ClaimDeps } from './claim-deps.js';
import type { TaskToClaim } from './claimed.js';
import { storeTask } from './store-message.js';

/** The caller must dispatch a ready task that has no message. */
export const storeCopy = (
  deps: ClaimDeps,
  task: TaskToClaim,
  message: IncomingMessage,
  turn?: Turn,
): ReturnType<typeof storeTask> =>
  storeTask(deps, task, message, {
    hasMessage: !needsOwnMessage(task.message, message),
    isPublication: message.headers[REFUSED_HEADER] === undefined && task.waitlisted === undefined,
    turn,
  });

const classOfKey = ({ routingKey }: IncomingMessage) => toClass(priorityOfKey(routingKey));

export const hasKeyOf = ({ capability }: TaskMessage, message: IncomingMessage): boolean =>
  addressOf(message) !== undefined || plainKey(message.routingKey) === taskKey(capability, classOfKey(message));

/**
 * Whether the task belongs in an agent's inbox or in another queue, or its AMQP priority would keep it behind all later
 * messages.
 */
export function isInWrongQueue(task: TaskMessage, message: IncomingMessage): boolean {
  if (task.requires?.length || message.headers[RANK_HEADER] === 'below' || !hasKeyOf(task, message)) return true;
  if (addressOf(message) !== undefined) return false;
  return (
    task.assigned_to !== undefined || task.route === 'least-connections' || toClass(task.priority) < classOfKey(message)
  );
}

/** Whether the task starts only from a message of Muster, once it is stored. */
const needsOwnMessage = (task: TaskMessage, message: IncomingMessage): boolean =>
  task.unique?.debounce_ms !== undefined ||
  task.constraints?.requires_approval === true ||
  isInWrongQueue(task, message);
