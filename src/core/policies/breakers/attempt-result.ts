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
  /** Its handler never runs again (single-attempt.ts). */
  readonly isSingle: boolean;
}

/**
 * A task with a single attempt cannot wait for the breaker of a service, since its handler has already started. So that
 * breaker's refusal counts as a failure of the capability, whose own breaker holds back the tasks that have not started.
 */
export function fatalRefusal(
  { isSingle }: CountedAttempt,
  end: AttemptEnd | 'abandoned',
  call: BreakerCall | undefined,
): CountedResult | undefined {
  if (!isSingle || call === undefined || end === 'abandoned' || end.kind !== 'failed') return undefined;
  return end.error.code === 'CIRCUIT_OPEN' ? ['failed', end.error] : undefined;
}

/** `call`: the call under a breaker with which the attempt has failed. Other tasks wait for that breaker, if they can. */
export function sourceOf(
  attempt: CountedAttempt,
  end: AttemptEnd | 'abandoned',
  call: BreakerCall | undefined,
): Source {
  const { id, durationMs, runMs, isSingle } = attempt;
  const hasFailed = end !== 'abandoned' && 'error' in end;
  const hasCompleted = end !== 'abandoned' && end.kind === 'returned';
  const suggestsOutage =
    fatalRefusal(attempt, end, call) !== undefined ||
    (hasFailed && (end.kind === 'timed_out' || ((isSingle || call === undefined) && isUnavailable(end.error, end))));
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
