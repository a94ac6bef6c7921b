// Runs the code of a step, with the retries of its own policy.

import { advisedMs, backoffMs, DEFAULT_RETRY, type RetryPolicy, rateLimitedMs } from '../../../base/async/retry.js';
import { pause } from '../../../base/async/within.js';
import { errorRecord, propertyOf } from '../../../base/errors/record.js';
import { adviceOf, adviceWithSource, IMPOSED } from '../../../base/errors/retry-advice.js';
import type { CoreInstance } from '../../instance.js';
import { pauseLimit } from '../../policies/limits/pause-limit.js';
import { DEFERRING_CODES, isDeclaredFinal, shouldRetry } from '../../queue/attempt/rules/verdict.js';
import { deferringCause } from '../../queue/attempt/settle.js';
import type { RetryEntry } from '../histories/history.js';
import type { Host } from './host.js';
import { throughOutages } from './outage.js';

export type Ran<T> = { readonly attempts: number } & ({ readonly value: T } | { readonly error: unknown });

/** Never rejects. Without `policy` the code runs once, apart from Muster's own outages. */
export async function runWithRetries<T>(
  { client, signal }: Pick<Host, 'client' | 'signal'>,
  policy: RetryPolicy | undefined,
  act: () => T | Promise<T>,
): Promise<Ran<T>> {
  const { instance } = client;
  const { clock } = instance.ports;
  for (let tries: Tries = { attempts: 0 }; ;) {
    const attempts = tries.attempts + 1;
    try {
      return { attempts, value: await throughOutages(instance, signal, act) };
    } catch (error) {
      const retry = signal.aborted ? undefined : await planRetry(instance, error, policy, tries);
      if (retry === undefined || signal.aborted) return { attempts, error };
      tries = retry.tries;
      await pause(clock, retry.delayMs, signal);
      if (signal.aborted) return { attempts, error };
    }
  }
}

/** Whether the task as a whole waits after this error, such as for an open breaker, without using up an attempt. */
export const defersTask = (error: unknown): boolean =>
  DEFERRING_CODES.includes(propertyOf(error, 'code')) || deferringCause(error) !== undefined;

/** Makes the error of a step fail its task permanently. `policy` is the step's own. */
export function withoutRetry(error: unknown, policy: RetryPolicy = {}): unknown {
  if (typeof error !== 'object' || error === null) return error;
  const advice = adviceWithSource(error, 0);
  if (!isDeclaredFinal({ error: errorRecord(error), ...advice }, policy))
    Reflect.defineProperty(error, IMPOSED, { value: true });
  Reflect.defineProperty(error, 'retryable', { value: false });
  return error;
}

/** How often the code has failed, and how many rate-limit responses it has met that did not count as failures. */
export type Tries = Pick<RetryEntry, 'attempts' | 'rateLimited'>;

/**
 * Decides whether and when the code runs again after an error, and pauses a limit if the error asks for that.
 * undefined: the code is not retried.
 */
export async function planRetry(
  { ports, emitter }: Pick<CoreInstance, 'ports' | 'emitter'>,
  error: unknown,
  policy: RetryPolicy | undefined,
  { attempts, rateLimited }: Tries,
): Promise<{ readonly delayMs: number; readonly tries: Tries } | undefined> {
  const advice = adviceOf(error, ports.clock.now());
  if (advice.rateLimited === true) await pauseLimit({ limitStore: ports.limits, emitter }, advice, policy);
  if (policy === undefined || defersTask(error) || !shouldRetry({ error: errorRecord(error), ...advice }, policy))
    return undefined;
  const random = ports.random();
  const freeMs = rateLimitedMs(advice, policy, rateLimited ?? 0, random);
  if (freeMs !== undefined) return { delayMs: freeMs, tries: { attempts, rateLimited: (rateLimited ?? 0) + 1 } };
  const failed = attempts + 1;
  if (failed >= (policy.max_attempts ?? DEFAULT_RETRY.max_attempts)) return undefined;
  const delayMs = advisedMs(advice, random) ?? backoffMs(policy, failed, random);
  return { delayMs, tries: { attempts: failed, ...(rateLimited !== undefined && { rateLimited }) } };
}
