// Tasks often fail together, and would overload a recovering service if they all returned together. The delay before a
// failed task's next attempt is therefore an exponential backoff with full jitter. The caller passes the random number,
// so that tests and simulations are deterministic.

import { z } from 'zod';
import type { RetryAdvice } from '../errors/retry-advice.js';
import { limitKey } from '../names.js';
import { exponentialMs } from './backoff.js';

/** The longest wait that an error can ask for. */
export const MAX_DELAY_MS = 86_400_000;
const DEFAULT_MAX_RATE_LIMITED = 50;
export const DEFAULT_MAX_OUTAGE_MS = 3_600_000;

export const DEFAULT_RETRY = {
  max_attempts: 3,
  base_ms: 1000,
  factor: 2,
  cap_ms: 300_000,
} as const satisfies RetryPolicy;

/**
 * Milliseconds before the next attempt, after `failedAttempts` failures (at least 1). Full jitter spreads tasks that
 * failed together over the whole interval. At least 1 ms. With the defaults:
 *   failed attempts   longest   random 0.25   random 0.5   random 0.99
 *                 1     1,000           250          500           990
 *                 2     2,000           500        1,000         1,980
 *                 3     4,000         1,000        2,000         3,960
 *                 9   256,000        64,000      128,000       253,440
 *              >= 10   300,000        75,000      150,000       297,000
 */
export function backoffMs(policy: RetryPolicy | undefined, failedAttempts: number, random: number): number {
  return Math.max(1, Math.round(random * maxBackoffMs(policy, failedAttempts)));
}

/** The upper bound of the backoff. It grows with each failure, up to the cap. */
export function maxBackoffMs(policy: RetryPolicy | undefined, failedAttempts: number): number {
  const base = policy?.base_ms ?? DEFAULT_RETRY.base_ms;
  const factor = policy?.factor ?? DEFAULT_RETRY.factor;
  const cap = policy?.cap_ms ?? DEFAULT_RETRY.cap_ms;
  return exponentialMs(base, cap, failedAttempts - 1, factor);
}

/** The wait that an error asks for, plus up to a tenth as jitter. undefined: the backoff applies. */
export function advisedMs({ retryAfterMs }: RetryAdvice, random: number): number | undefined {
  return retryAfterMs === undefined ? undefined : Math.ceil(Math.min(retryAfterMs, MAX_DELAY_MS) * (1 + random / 10));
}

/**
 * The wait after a rate-limit response that costs no attempt; undefined for any other error, and once the policy's
 * maximum is used up. `earlier`: the number of such waits so far. The added backoff spreads the tasks that were refused
 * together. It ignores the policy, whose delays are tuned for failures.
 */
export function rateLimitedMs(
  advice: RetryAdvice,
  policy: RetryPolicy,
  earlier: number,
  random: number,
): number | undefined {
  // Code with a single attempt may not be safe to repeat: it can have had effects before the refused call.
  const byDefault = advice.isInferred === true && policy.max_attempts === 1 ? 0 : DEFAULT_MAX_RATE_LIMITED;
  if (advice.rateLimited !== true || earlier >= (policy.max_rate_limited ?? byDefault)) return undefined;
  return Math.ceil(Math.min(advice.retryAfterMs ?? 0, MAX_DELAY_MS)) + backoffMs(undefined, earlier + 1, random);
}

const errorCodes = z.array(z.string().min(1).max(128)).max(100);

export const retryPolicy = z.strictObject({
  max_attempts: z
    .int()
    .min(1)
    .max(100)
    .optional()
    .meta({ description: 'Maximum number of attempts, including the first. Default 3.' }),
  base_ms: z
    .int()
    .min(1)
    .max(86_400_000)
    .optional()
    .meta({ description: 'Backoff before the second attempt. Default 1000.' }),
  factor: z.number().min(1).max(10).optional().meta({ description: 'Backoff multiplier per attempt. Default 2.' }),
  cap_ms: z.int().min(1).max(86_400_000).optional().meta({ description: 'Maximum backoff. Default 300000.' }),
  retry_on: errorCodes.optional().meta({ description: 'Error codes to retry even if the error has retryable: false.' }),
  never_retry: errorCodes
    .optional()
    .meta({ description: 'Error codes that are never retried. Takes precedence over retry_on.' }),
  max_rate_limited: z.int().min(0).max(10_000).optional().meta({
    description: 'Rate-limit responses that cost no attempt. Further ones count as failed attempts. Default 50.',
  }),
  max_outage_ms: z.int().min(0).max(604_800_000).optional().meta({
    description: 'How long an outage of a service costs no attempts. Later failures count. Default 3600000.',
  }),
  pause_limit: limitKey.optional().meta({ description: 'The limit to pause after a rate-limit response.' }),
});

export type RetryPolicy = z.infer<typeof retryPolicy>;
