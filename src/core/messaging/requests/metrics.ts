// Metrics of requests between agents.
import type { Counts } from '../../../base/telemetry/define-event.js';
import { counter, histogram, many, status, USUAL } from '../../../base/telemetry/define-metric.js';
import type { requestEvents } from './events.js';

export const agentRequests = counter('agent_requests_total', 'Requests sent.', { action: many });
export const agentRequestDurationSeconds = histogram(
  'agent_request_duration_seconds',
  'Time from a request to its reply, error or timeout.',
  USUAL,
  {
    action: many,
    status,
  },
);
export const agentRequestErrors = counter('agent_request_errors_total', 'Requests answered with an error.', {
  action: many,
});
export const agentRequestTimeouts = counter('agent_request_timeouts_total', 'Requests that timed out.', {
  action: many,
});
export const requestsServed = counter('muster_requests_served_total', 'Requests that this process answered.', {
  action: many,
  status,
});
export const requestServeSeconds = histogram(
  'muster_request_serve_seconds',
  'Time this process took to answer a request.',
  USUAL,
  { action: many },
);

export const counts: Counts<typeof requestEvents> = {
  'request.sent': (e, m) => m.add(agentRequests, { action: e.action }),
  'request.answered': (e, m) => {
    m.observeMs(agentRequestDurationSeconds, { action: e.action, status: e.status }, e.duration_ms);
    if (e.status === 'error') m.add(agentRequestErrors, { action: e.action });
    if (e.status === 'timeout') m.add(agentRequestTimeouts, { action: e.action });
  },
  'request.served': (e, m) => {
    m.add(requestsServed, { action: e.action, status: e.status });
    m.observeMs(requestServeSeconds, { action: e.action }, e.duration_ms);
  },
};
