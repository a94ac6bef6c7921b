// Errors of threads and messages.
import { defineError } from '../../../base/errors/muster-error.js';

export const ThreadNotFound = defineError(
  'THREAD_NOT_FOUND',
  { status: 404, retryable: false },
  (id: string) =>
    `Thread '${id}' was not found. It was never opened, or its retention period has ended. Run 'muster thread list' to list threads.`,
);
export const ThreadClosed = defineError(
  'THREAD_CLOSED',
  { status: 409, retryable: false },
  (id: string) => `Thread '${id}' is closed or archived, so nothing was sent. Open another thread.`,
);
export const ThreadFull = defineError(
  'THREAD_FULL',
  { status: 409, retryable: false },
  (id: string, limit: string) =>
    `Thread '${id}' has reached its limit of ${limit}. Nothing was sent; open another thread.`,
);
export const NotInThread = defineError(
  'NOT_IN_THREAD',
  { status: 409, retryable: false },
  (who: string, id: string) =>
    `'${who}' is not a participant of thread '${id}', and would not receive the message. Nothing was sent; open a thread with '${who}'.`,
);
export const MessageNotFound = defineError(
  'MESSAGE_NOT_FOUND',
  { status: 404, retryable: false },
  (id: string) =>
    `Message '${id}' was not found. It was never sent, or the retention period of its thread has ended. Run 'muster thread unread' to list your unread messages.`,
);
export const NotARecipient = defineError(
  'NOT_A_RECIPIENT',
  { status: 403, retryable: false },
  (who: string, id: string) =>
    `Message '${id}' was not sent to '${who}', so no receipt was stored. Only a recipient can mark a message as read.`,
);
