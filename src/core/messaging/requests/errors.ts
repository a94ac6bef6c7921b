// Errors of requests between agents.
import { defineError } from '../../../base/errors/muster-error.js';

export const RequestTimeout = defineError(
  'REQUEST_TIMEOUT',
  { status: 504, retryable: true },
  (target: string, action: string, timeoutMs: number) =>
    `No reply to '${action}' from ${target} within ${timeoutMs} ms. The agent may still be working on it; retry only if the action is safe to repeat.`,
);
export const NoAgentAvailable = defineError(
  'NO_AGENT_AVAILABLE',
  { status: 503, retryable: true, exit: 'notFound' },
  (target: string, why: string) =>
    `No agent can take the request for ${target}: ${why}. Nothing was started; 'muster agent list' shows all agents.`,
);
export const RequestFailed = defineError(
  'REQUEST_FAILED',
  { status: 502, retryable: false },
  (target: string, action: string, why: string) => {
    const message = why.replace(/\.$/, '');
    return `The request '${action}' to ${target} failed: ${message}.`;
  },
);
export const CallbackUndelivered = defineError(
  'REQUEST_FAILED',
  { status: 502, retryable: false },
  (why: string) =>
    `The callback of a request was not delivered: ${why}. The agent may have done the work. Send the request again if that is safe, and discard this dead letter.`,
);
