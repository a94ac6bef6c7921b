// Errors of conversations.
import { defineError } from '../../../base/errors/muster-error.js';

export const ConversationNotFound = defineError(
  'CONVERSATION_NOT_FOUND',
  { status: 404, retryable: false },
  (id: string) =>
    `Conversation '${id}' was not found. It was never started, was deleted, or has expired. Run 'muster conversation list' to list conversations.`,
);
export const ConversationBusy = defineError(
  'CONVERSATION_BUSY',
  { status: 409, retryable: false },
  (limit: number) => `${limit} messages are waiting for an answer. This one was not sent; wait, or stop the answers.`,
);
export const ApprovalClosed = defineError(
  'APPROVAL_CLOSED',
  { status: 409, retryable: false },
  () => 'The approval is no longer open: it was decided, has expired, or was withdrawn. Nothing was changed.',
);
export const TurnClosed = defineError(
  'TURN_CLOSED',
  { status: 409, retryable: false },
  (conversation: string, why: string) =>
    `This turn of conversation '${conversation}' cannot run, because ${why}. Nobody would see its answer; discard its dead letter.`,
);
export const TurnLost = defineError(
  'TURN_LOST',
  { status: 500, retryable: false },
  (task: string) =>
    `The task '${task}' of this turn does not exist. It could not be submitted, or was deleted before its answer was saved. Send the message again.`,
);
export const MessageTooLarge = defineError(
  'MESSAGE_TOO_LARGE',
  { status: 413, retryable: false },
  (limit: number) => `The message is larger than ${limit} bytes. It was not sent; shorten it, or attach smaller files.`,
);
export const MessagesRefused = defineError(
  'MESSAGES_REFUSED',
  { status: 422, retryable: false },
  (why: string) =>
    `The model cannot accept this request: ${why}. Later turns omit this message. If the request was too long or refusals continue, they also omit earlier files and turns.`,
);
export const WorkNotRepeatable = defineError(
  'WORK_NOT_REPEATABLE',
  { status: 409, retryable: false },
  (step: string) =>
    `The task of step '${step}' has done part of its work for an earlier answer to this message, and would repeat it. It was not submitted; send a new message.`,
);
