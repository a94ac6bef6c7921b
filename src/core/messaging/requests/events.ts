// Events of requests between agents: their data and log lines.
import { event } from '../../../base/telemetry/define-event.js';

export const requestEvents = {
  /** A request was sent. See docs/guides/requests.md. */
  'request.sent': event<{ readonly target: string; readonly action: string }>({
    level: 'debug',
    message: (e) => `request '${e.action}' sent to ${e.target}`,
  }),
  /** The caller received the reply, or stopped waiting. */
  'request.answered': event<{
    readonly target: string;
    readonly action: string;
    readonly status: 'success' | 'error' | 'timeout';
    readonly duration_ms: number;
  }>({
    level: 'debug',
    message: (e) => `request '${e.action}' to ${e.target}: ${e.status} in ${e.duration_ms} ms`,
  }),
  /** An agent replied to a request. */
  'request.served': event<{
    readonly agent: string;
    readonly action: string;
    readonly status: 'success' | 'error' | 'timeout';
    readonly duration_ms: number;
  }>({
    level: 'debug',
    message: (e) => `request '${e.action}' served by ${e.agent}: ${e.status} in ${e.duration_ms} ms`,
  }),
};
