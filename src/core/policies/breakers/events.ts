// Events of circuit breakers: their data and log lines.
import { event } from '../../../base/telemetry/define-event.js';

export const breakerEvents = {
  /** A circuit breaker opened. See docs/guides/breakers.md. */
  'breaker.opened': event<{
    readonly breaker: string;
    readonly by: string;
    readonly trips: number;
    readonly error?: string;
    readonly reason?: string;
    readonly tried_in_ms?: number;
  }>({
    level: 'warn',
    message: (e) =>
      `circuit breaker ${e.breaker} opened${e.reason === undefined ? '' : ` by ${e.by}: ${e.reason}`}${e.tried_in_ms === undefined ? '' : `, next try in ${e.tried_in_ms} ms`}`,
  }),
  /** The breaker allows one probe. */
  'breaker.half_opened': event<{ readonly breaker: string; readonly by: string }>({
    level: 'info',
    message: (e) => `circuit breaker ${e.breaker} is half open, ${e.by} sends a probe`,
  }),
  /** The probe succeeded, or an operator closed the breaker. */
  'breaker.closed': event<{ readonly breaker: string; readonly by: string; readonly reason?: string }>({
    level: 'info',
    message: (e) => `circuit breaker ${e.breaker} closed${e.reason === undefined ? '' : `: ${e.reason}`}`,
  }),
};
