// Errors of triggers.
import { defineError } from '../../base/errors/muster-error.js';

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
  (limit: number) =>
    `The webhook exceeds the limit of ${limit} bytes. Nothing was started; send less, or raise MUSTER_MAX_PAYLOAD.`,
);
export const DeliveryLimited = defineError(
  'RATE_LIMITED',
  { status: 429, retryable: true },
  (why: string, seconds: number) => `The webhook was refused: ${why}. Nothing was started; retry in ${seconds} s.`,
);
export const DeliveryFailed = defineError(
  'DELIVERY_FAILED',
  { status: 422, retryable: false },
  (why: string) =>
    `The webhook is authentic, but its trigger could not act on it (${why}). Correct the cause, and deliver it again.`,
);
