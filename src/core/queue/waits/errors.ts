// The errors of a wait for a result. They are separate, so that `muster/client` need not load the others.
import { defineError } from '../../../base/errors/muster-error.js';

export const TaskDead = defineError(
  'TASK_DEAD',
  { status: 424, retryable: false },
  (id: string, reason: string, message: string, name: string) =>
    `Task '${name}' is dead (${reason}): ${message}. Run 'muster task why ${id}' for details and the next step.`,
);
export const TaskCancelled = defineError(
  'TASK_CANCELLED',
  { status: 409, retryable: false, exit: 'failed' },
  (id: string, reason: string) =>
    `Task '${id}' was cancelled (${reason}), so it has no result. Its finished steps stand, unless they have an undo. If they are safe to repeat, submit it again, with a new idempotency key if it had one.`,
);
export const WaitTimeout = defineError(
  'WAIT_TIMEOUT',
  { status: 504, retryable: true },
  (id: string, timeoutMs: number, state: string) =>
    `'${id}' did not finish within ${timeoutMs} ms and is still in progress. ${state} Wait for it again, or cancel it.`,
);
