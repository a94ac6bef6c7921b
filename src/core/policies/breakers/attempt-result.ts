// Maps the end of an attempt to a result for its capability's circuit breaker.

import type { RetryPolicy } from '../../../base/async/retry.js';
import type { ErrorRecord } from '../../../base/errors/record.js';
import type { BreakerCall } from '../../../base/errors/retry-advice.js';
import { agentOf } from '../../../base/instances.js';
import { type AttemptEnd, isDeclaredFinal } from '../../queue/attempt/rules/verdict.js';
import type { PastAttempt } from '../../tasks/contract.js';
import type { Source } from './circuit.js';
import { type CountedResult, isCounted, isUnavailable, showsOutage } from './counted.js';

/** `policy`: the retry policy of the task. */
export function breakerResult(
  end: AttemptEnd | 'abandoned',
  ignore: readonly string[] = [],
  policy: RetryPolicy = {},
): CountedResult {
  if (end === 'abandoned' || end.kind === 'handed_back') return ['released'];
  // Failures count immediately, so successes must not wait for the end of the task, which may be days away.
  if (end.kind === 'suspended') return [end.hasProgressed === true ? 'succeeded' : 'released'];
  if (end.kind === 'returned') return ['succeeded'];
  if (end.kind === 'failed' && end.rateLimited === true) return ['released'];
  if (!isCounted(end.error, ignore)) return ['released'];
  if (end.kind === 'failed' && end.classes?.some((name) => ignore.includes(name))) return ['released'];
  // A deliberate failure shows that the capability works. Left uncounted, it would let rare faults form the majority.
  const isDeliberate = end.kind === 'failed' && isDeclaredFinal(end, policy) && !showsOutage(end.error, end);
  return isDeliberate ? ['succeeded'] : ['failed', end.error];
}

/**
 * A deliberate failure may have preceded every call, so it closes no breaker. A suspension does, because the task may
 * end only after days. The outage then continues until there is evidence (probed.lua).
 */
export const probeResult = (end: AttemptEnd | 'abandoned', [result, error]: CountedResult): CountedResult =>
  result === 'succeeded' && end !== 'abandoned' && end.kind === 'failed' ? ['released'] : [result, error];

export interface CountedAttempt {
  readonly id: string;
  readonly durationMs: number;
  /** Includes the earlier attempts whose work it has continued. */
  readonly runMs: number;
}

/** `call`: the call under a breaker with which the attempt has failed. Its own breaker opens for that outage. */
export function sourceOf(
  { id, durationMs, runMs }: CountedAttempt,
  end: AttemptEnd | 'abandoned',
  call: BreakerCall | undefined,
): Source {
  const hasFailed = end !== 'abandoned' && 'error' in end;
  const hasCompleted = end !== 'abandoned' && end.kind === 'returned';
  const suggestsOutage =
    hasFailed && (end.kind === 'timed_out' || (call === undefined && isUnavailable(end.error, end)));
  return { id, ms: durationMs, suggestsOutage, evidenceMs: hasCompleted ? runMs : undefined };
}

/**
 * Whether the last failure in a task's history is a repeat that must not count. If a task keeps failing on the same
 * agent, only one failure per window counts.
 */
export function isRepeat(history: readonly PastAttempt[], windowMs: number, ignore: readonly string[] = []): boolean {
  const newest = history.at(-1);
  if (newest === undefined) return false;
  let countedAt = Number.NEGATIVE_INFINITY;
  let repeats = false;
  for (const { agent, ended_at, error } of history) {
    if (agentOf(agent) !== agentOf(newest.agent) || !isCounted(error as ErrorRecord, ignore)) continue;
    const at = Date.parse(ended_at);
    repeats = at - countedAt < windowMs;
    if (!repeats) countedAt = at;
  }
  return repeats;
}
