// The fields with which HTTP and bus-only agents steer the retry of a failed attempt.
import { z } from 'zod';
import { MAX_DELAY_MS } from '../async/retry.js';
import { limitKey, name } from '../names.js';
import type { RetryAdvice } from './retry-advice.js';

export const adviceFields = {
  retry_after_seconds: z
    .number()
    .min(0)
    .max(MAX_DELAY_MS / 1000)
    .optional()
    .meta({ description: 'The minimum wait before the next attempt. At most 300 with the code CIRCUIT_OPEN.' }),
  rate_limited: z.boolean().optional().meta({
    description: 'A provider refused the call because of its rate limit. The attempt does not count as failed.',
  }),
  pause_limit: limitKey
    .optional()
    .meta({ description: 'With rate_limited: a limit of the task to pause for the whole fleet.' }),
};

export const httpAdviceFields = {
  ...adviceFields,
  classes: z.array(z.string().min(1).max(128)).max(32).optional().meta({
    description: 'The class of the exception and its base classes. `retry_on` and `never_retry` match them too.',
  }),
  is_exhausted: z.literal(true).optional().meta({
    description:
      'From the error of a turn: only the used-up retries of a step rule out a retry, so an outage defers the task.',
  }),
  breaker_call: z
    .strictObject({
      breaker: name,
      seconds: z.number().min(0).max(604_800).default(0).meta({ description: 'How long the call took.' }),
      is_sole: z.boolean().default(true).meta({
        description: 'false if a call under another breaker has failed too. The task then does not wait for this one.',
      }),
    })
    .optional()
    .meta({ description: 'The call under a circuit breaker that has failed, or that the breaker has refused.' }),
};

type Reported = z.infer<z.ZodObject<typeof httpAdviceFields>> & { readonly retryable?: boolean | undefined };

export function reportedAdvice({ retryable, retry_after_seconds: seconds, ...reported }: Reported): RetryAdvice {
  const call = reported.breaker_call;
  return {
    retryable: retryable !== false,
    retryAfterMs: seconds === undefined ? undefined : seconds * 1000,
    rateLimited: reported.rate_limited,
    pauseLimit: reported.pause_limit,
    classes: reported.classes,
    isExhausted: reported.is_exhausted,
    breakerCall: call && { breaker: call.breaker, ms: call.seconds * 1000, isSole: call.is_sole },
  };
}
