// The options of request(), gather() and broadcast().
import type { RetryPolicy } from '../../../base/async/retry.js';
import type { PriorityInput } from '../../../base/priority.js';
import type { Duration } from '../../../base/time/temporal.js';
import type { NamesOf } from '../../../base/validation/options.js';
import type { Strategy } from './rules.js';

export interface RequestOptions {
  /** How long to wait for the reply. Default: 5 min. */
  readonly timeoutMs?: Duration;
  /** Passed to the handler as `context.priority`. Default: the priority of the calling handler, or 'P2'. */
  readonly priority?: PriorityInput;
  /** Your own id for the request, copied into the reply. */
  readonly correlationId?: string;
  /** How an agent is chosen if the target is not an agent id. Default: least-connections. */
  readonly strategy?: Strategy;
  /** W3C trace context of the caller. Default: the current span. */
  readonly traceparent?: string;
  /** Stops waiting for the reply when aborted. The agent may continue working. */
  readonly signal?: AbortSignal;
  /** Waits for a free agent within `timeoutMs`, by priority. Default: false, which rejects with NO_AGENT_AVAILABLE. */
  readonly wait?: boolean;
  /**
   * Retries a retryable failure, or the loss of the agent, within `timeoutMs`. The action must be safe to repeat. `true`
   * means three attempts. Default: false.
   */
  readonly retry?: boolean | Omit<RetryPolicy, 'max_rate_limited' | 'max_outage_ms' | 'pause_limit'>;
}

export const REQUEST_OPTIONS: NamesOf<RequestOptions> = {
  timeoutMs: true,
  priority: true,
  correlationId: true,
  strategy: true,
  traceparent: true,
  signal: true,
  wait: true,
  retry: true,
};
