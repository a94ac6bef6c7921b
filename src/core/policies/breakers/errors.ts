// The errors of circuit breakers.
import { defineError } from '../../../base/errors/muster-error.js';

export const CircuitOpen = defineError(
  'CIRCUIT_OPEN',
  { status: 503, retryable: true, exit: 'failed' },
  (breaker: string, cause: string, when: string) =>
    `Breaker '${breaker}' is open: ${cause}. The call was not made; ${when}. Run 'muster breaker show ${breaker}' for details.`,
);
export const BreakerNotFound = defineError(
  'BREAKER_NOT_FOUND',
  { status: 404, retryable: false },
  (breaker: string) =>
    `No breaker '${breaker}' has opened in the last day: it is closed or does not exist. 'muster breaker list' shows the breakers that have.`,
);
