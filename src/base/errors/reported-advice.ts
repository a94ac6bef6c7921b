// The fields with which HTTP and bus-only agents steer the retry of a failed attempt.
import { z } from 'zod';
import { MAX_DELAY_MS } from '../async/retry.js';
import { limitKey } from '../names.js';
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
};

type Reported = z.infer<z.ZodObject<typeof httpAdviceFields>> & { readonly retryable?: boolean | undefined };

export function reportedAdvice({ retryable, retry_after_seconds: seconds, ...reported }: Reported): RetryAdvice {
  return {
    retryable: retryable !== false,
    retryAfterMs: seconds === undefined ? undefined : seconds * 1000,
    rateLimited: reported.rate_limited,
    pauseLimit: reported.pause_limit,
    classes: reported.classes,
  };
}
