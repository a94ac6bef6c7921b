// A manager stores a published task from a copy of its message, while the original waits in the queue that its
// publisher chose. The task normally starts from that original. It gets a message of Muster instead if it must wait
// first, or if the original is in the wrong queue.

import { addressOf, priorityOfKey } from '../../../base/bus/names.js';
import type { IncomingMessage } from '../../../base/bus/port.js';
import { toClass } from '../../../base/priority.js';
import type { TaskMessage } from '../../tasks/contract.js';
import type { ClaimDeps } from './claim-deps.js';
import type { TaskToClaim } from './claimed.js';
import { storeTask } from './store-message.js';

/** The caller must dispatch a ready task that isInWrongQueue(). */
export const storeCopy = (deps: ClaimDeps, task: TaskToClaim, message: IncomingMessage): ReturnType<typeof storeTask> =>
  storeTask(deps, task, message, { hasMessage: !needsOwnMessage(task.message, message) });

export const classOfKey = ({ routingKey }: IncomingMessage) => toClass(priorityOfKey(routingKey));

/** Whether the task belongs in an agent's inbox, or in a more urgent queue. */
export function isInWrongQueue(task: TaskMessage, message: IncomingMessage): boolean {
  if (task.requires?.length) return true;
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
