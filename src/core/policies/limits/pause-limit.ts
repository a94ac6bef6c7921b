// Pauses a limit after a provider's rate-limit response, so that the other tasks of the fleet do not run into it too.
import { MAX_DELAY_MS, type RetryPolicy } from '../../../base/async/retry.js';
import { reportFailure } from '../../../base/async/service.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import type { RetryAdvice } from '../../../base/errors/retry-advice.js';
import { limitKey } from '../../../base/names.js';
import { validate } from '../../../base/validation/validate.js';
import type { Emitter } from '../../emitter.js';
import type { LimitStore } from './redis-store.js';

/** For a response without Retry-After. */
const DEFAULT_PAUSE_MS = 5000;

/**
 * Pauses only a limit that the error or the policy names: the limits of a task may belong to its customer. Never
 * rejects, since the attempt must be settled in any case.
 */
export async function pauseLimit(
  { limitStore, emitter }: { readonly limitStore: LimitStore; readonly emitter: Emitter },
  advice: RetryAdvice,
  policy: RetryPolicy | undefined,
  pausable?: readonly string[],
): Promise<void> {
  const key = advice.pauseLimit ?? policy?.pause_limit;
  if (advice.rateLimited !== true || key === undefined) return;
  try {
    if (pausable?.includes(key) === false)
      throw InvalidInput('The limit to pause', `the task does not name '${key}' in its limits`);
    const wanted = Math.min(MAX_DELAY_MS, Math.max(1, Math.ceil(advice.retryAfterMs ?? DEFAULT_PAUSE_MS)));
    const ms = await limitStore.pause(validate(limitKey, key, 'The limit to pause'), wanted);
    emitter.emit('limit.paused', { limit: key, ms });
  } catch (error) {
    reportFailure(emitter, 'pause a limit', error);
  }
}
