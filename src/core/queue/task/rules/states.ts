// The stored states of a task, and the errors with which Muster ends one.

import type { ErrorRecord } from '../../../../base/errors/record.js';
import type { TaskReason, TaskState } from '../../../tasks/contract.js';

/** The stored states. 'dispatched' is derived: a ready task with a confirmed message or a list entry. */
export type StoredState = Exclude<TaskState, 'dispatched'>;

/** The error that is stored with a cancelled task. */
export function cancelError(
  id: string,
  how: { readonly reason: TaskReason; readonly code?: string; readonly note?: string },
): ErrorRecord {
  return {
    code: how.code ?? how.reason.toUpperCase(),
    message: how.note ?? `Task ${id}: ${how.reason.replaceAll('_', ' ')}.`,
  };
}

/** The reason of a task whose result an operator has supplied. No other completed task has a reason. */
export const COMPLETED_BY_REQUEST = 'completed_by_request';

/** The error code of a task that has expired. RabbitMQ's own dead letter has the same. */
export const MESSAGE_EXPIRED = 'EXPIRED';

/** Whether a finished task lets its dependents start under every failure rule. The twin of is_passed in common.lua. */
export const isPassed = ({ status, reason }: { readonly status: string; readonly reason?: string }): boolean =>
  status === 'completed' || reason === 'skipped_by_request';
