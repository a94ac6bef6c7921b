// The errors of a call that cannot be made. They are separate from errors.ts, so that `muster/client` need not load the
// others.
import { defineError } from './muster-error.js';

/** `what` is singular. attempt/begun-work.ts and the fingerprints of dead letters depend on the wording. */
export const InvalidInput = defineError(
  'INVALID_INPUT',
  { status: 422, retryable: false },
  (what: string, problems: string) => `${what} is not valid: ${problems}. Nothing was done.`,
);
export const InvalidConfig = defineError(
  'INVALID_CONFIG',
  { status: 500, retryable: false, exit: 'usage' },
  (problems: string) => `The settings are not valid: ${problems}. Nothing was started; correct them.`,
);
export const ApiUnavailable = defineError(
  'API_UNAVAILABLE',
  { status: 503, retryable: true },
  (url: string, why: string) =>
    `The HTTP API at ${url} is unavailable: ${why}. The call may have been applied. Check the address, and repeat a submission only with the same idempotency key.`,
);
export const NotSupported = defineError(
  'NOT_SUPPORTED',
  { status: 501, retryable: false },
  (what: string, instead: string) => `${what}. ${instead}.`,
);
export const Closed = defineError(
  'CLOSED',
  { status: 503, retryable: false },
  (what: string) => `${what} is closed. Connect again; a call that had already begun may have had an effect.`,
);
