// Authentication and authorization errors.
import { defineError } from '../../base/errors/muster-error.js';

export const Unauthenticated = defineError(
  'UNAUTHENTICATED',
  { status: 401, retryable: false },
  (why: string) =>
    `The caller could not be authenticated: ${why}. Send a key or token in the header Authorization, after the word Bearer.`,
);
export const TooManyFailures = defineError(
  'TOO_MANY_FAILURES',
  { status: 429, retryable: true },
  (seconds: number) =>
    `Too many failed logins from this address. Valid credentials are still accepted; wait ${seconds} s before retrying invalid ones.`,
);
export const IssuerUnavailable = defineError(
  'ISSUER_UNAVAILABLE',
  { status: 503, retryable: true },
  (issuer: string, why: string) =>
    `The keys of the token issuer '${issuer}' could not be read: ${why}. The token could not be verified and was rejected; try again, or use an API key.`,
);
export const KeyNotFound = defineError(
  'KEY_NOT_FOUND',
  { status: 404, retryable: false },
  (id: string) => `API key '${id}' was not found. 'muster access keys list' shows all keys.`,
);
export const ManagementFailed = defineError(
  'MANAGEMENT_FAILED',
  { status: 502, retryable: false, exit: 'unreachable' },
  (where: string, what: string, why: string) =>
    `The request '${what}' to RabbitMQ's management API at ${where} failed: ${why}. Earlier changes remain; fix the cause and run the command again.`,
);
