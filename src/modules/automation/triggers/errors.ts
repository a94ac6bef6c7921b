// Errors of triggers.
import { defineError } from '../../../base/errors/muster-error.js';

export const TriggerNotFound = defineError(
  'TRIGGER_NOT_FOUND',
  { status: 404, retryable: false },
  (name: string) => `No trigger '${name}' is stored. 'muster trigger list' lists the triggers.`,
);

// Senders of webhooks see these messages, so they reveal nothing about the definition.
export const HookNotFound = defineError(
  'TRIGGER_NOT_FOUND',
  { status: 404, retryable: false },
  (name: string) => `No webhook '${name}' exists. Nothing was started; check the URL.`,
);
export const HookNotReady = defineError(
  'SECRET_UNAVAILABLE',
  { status: 503, retryable: true },
  (name: string) =>
    `The server cannot read the secret of this webhook. Nothing was started; 'muster trigger show ${name}' gives the cause.`,
);
export const DeliveryRefused = defineError(
  'DELIVERY_REFUSED',
  { status: 401, retryable: false },
  (why: string) => `The webhook was refused: ${why}. Nothing was started; check the sender's secret and clock.`,
);
export const DeliveryTooLarge = defineError(
  'PAYLOAD_TOO_LARGE',
  { status: 413, retryable: false },
  (limit: number) => `The webhook exceeds the limit of ${limit} bytes. Nothing was started; send less.`,
);
export const WorkTooLarge = defineError(
  'PAYLOAD_TOO_LARGE',
  { status: 413, retryable: false },
  (bytes: number, limit: number) =>
    `The trigger's work has an input of ${bytes} bytes, above the limit of ${limit}. Select fewer fields of the event in its templates.`,
);
export const MessageTooLarge = defineError(
  'PAYLOAD_TOO_LARGE',
  { status: 413, retryable: false },
  (bytes: number) =>
    `A message of ${bytes} bytes can become neither work nor a dead letter, so it stays in its queue. Add a blob store, or raise MUSTER_MAX_PAYLOAD.`,
);
export const DeliveryNotKept = defineError(
  'PAYLOAD_TOO_LARGE',
  { status: 413, retryable: false },
  (why: string) =>
    `The delivery cannot start its work now (${why}), and is too large to keep. Nothing was started; add a blob store or remove that obstacle, and deliver it again.`,
);
export const HookFailed = defineError(
  'DELIVERY_FAILED',
  { status: 422, retryable: false },
  (why: string, task: string) =>
    `The webhook is authentic, but its trigger could not act on it (${why}). It is kept as the dead letter of task '${task}'; correct the cause, and replay it.`,
);
export const HookLimited = defineError(
  'RATE_LIMITED',
  { status: 429, retryable: true },
  (why: string, seconds: number) =>
    `The webhook was refused: ${why}, and Redis has no room to keep it. Nothing was started; retry in ${seconds} s.`,
);
export const DeliveryLimited = defineError(
  'RATE_LIMITED',
  { status: 429, retryable: true },
  (trigger: string, why: string) => `The delivery to the trigger '${trigger}' waits: ${why}.`,
);
export const DeliveryFailed = defineError(
  'DELIVERY_FAILED',
  { status: 422, retryable: false },
  (trigger: string, why: string) =>
    `The trigger '${trigger}' could not act on a delivery (${why}). Correct the cause, and replay the dead letter.`,
);
export const DeliveryDropped = defineError(
  'DELIVERY_FAILED',
  { status: 422, retryable: false },
  (why: string) => `The message was dropped: ${why}. Nothing was started; send a message that its trigger accepts.`,
);
