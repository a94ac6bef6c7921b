// A service that is down fails every task that calls it, and a bad input can make a healthy service fail in the same
// way. One failure cannot tell the two apart; only the calls of other tasks can.
//
// Invariant: a failure costs a task no attempt while its service is in an outage, up to the task's `max_outage_ms`. An
// outage begins when a task first finds the service unavailable, and ends when a call that began no earlier succeeds
// (outage.lua). It also lasts while one of the task's breakers is open, so probes are free.
//
// The service is that of the `context.breaker()` call that failed, or else the task's capability. In that case nobody
// knows when, or whether, a task has called the service. So only a task that has completed, and whose whole run began no
// earlier than the outage, shows that the service works. A deliberate failure, a suspension or a request does not. The
// run of a task that has been suspended may have begun as early as its submission.
//
// The attempts of every kind of agent pass through excuse().

import { advisedMs, DEFAULT_MAX_OUTAGE_MS } from '../../../base/async/retry.js';
import type { BreakerCall } from '../../../base/errors/retry-advice.js';
import type { CoreInstance } from '../../instance.js';
import {
  type AttemptEnd,
  type Failure,
  OUTAGE_WAIT,
  policyOf,
  shouldRetry,
} from '../../queue/attempt/rules/verdict.js';
import type { EndedAttempt } from '../../queue/attempt/settle.js';
import type { Verdict } from '../../queue/attempt/store.js';
import { isCompensation } from '../../queue/task/rules/of-workflow.js';
import { breakerResult } from './attempt-result.js';
import { openOf } from './capability.js';
import type { AgentCapability, BreakerLimits } from './contract.js';
import { isUnavailable } from './counted.js';
import { agentBreaker, fleetBreaker, inRelease, isFleetWide } from './rules.js';

const FIRST_WAIT_MS = 1000;
const MAX_WAIT_MS = 32_000;
/** Outlasts the open period of an agent's own breaker, so that the same task is not every probe. */
const MAX_WAIT_OF_PROBE_MS = 256_000;

/** The breakers that apply to an attempt. */
export interface Protection extends AgentCapability {
  /** Those of the capability. */
  readonly limits: false | BreakerLimits;
  /** The call under `context.breaker()` with which the attempt has ended. */
  readonly call: BreakerCall | undefined;
}

/** Turns the verdict on a failed attempt into a deferral if an outage explains it. Rejects with STORE_UNAVAILABLE. */
export async function excuse(
  instance: CoreInstance,
  attempt: EndedAttempt,
  of: Protection,
  end: AttemptEnd,
  verdict: Verdict,
): Promise<Verdict> {
  if (end.kind !== 'failed' && end.kind !== 'timed_out') return verdict;
  const { breakers, ports } = instance;
  const { call, limits } = of;
  const policy = policyOf(attempt);
  const { max_attempts: maxAttempts = attempt.maxAttempts, max_outage_ms: maxMs = DEFAULT_MAX_OUTAGE_MS } = policy;
  // Such a handler may have had effects, and must not run again.
  if (maxAttempts === 1) return verdict;

  // At a gate, tasks wait without timers, and resume in the order of their priority. Compensation passes every gate.
  const isUndo = isCompensation(attempt.id, attempt.message.parameters);
  const mayWaitAtGate = !isUndo;
  const gate = mayWaitAtGate && call?.isSole === true ? call.breaker : undefined;
  if (verdict.do === 'put_off') {
    const isRefused = gate !== undefined && end.error.code === 'CIRCUIT_OPEN';
    return isRefused ? { ...verdict, afterMs: Math.min(verdict.afterMs, FIRST_WAIT_MS), gate } : verdict;
  }

  const failure: Failure = end.kind === 'failed' ? end : { error: end.error, retryable: true };
  const mayRunAgain = shouldRetry({ ...failure, retryable: failure.retryable || failure.isExhausted === true }, policy);
  // UNDO_INCOMPLETE counts for no breaker. It is marked as exhausted if its cause suggests an outage.
  const ofUndo = isUndo && failure.isExhausted === true ? end.error.cause : undefined;
  const error = ofUndo ?? end.error;
  const [result] = ofUndo ? ['failed'] : breakerResult(end, limits === false ? [] : limits.ignore, policy);
  if (!mayRunAgain || result !== 'failed' || maxMs === 0 || (limits === false && call === undefined)) return verdict;

  const open = openOf(breakers, of);
  const isCallOpen = call !== undefined && breakers.known.isOpen(call.breaker);
  const isOpen = isCallOpen || open.length > 0;
  // The timeout of an attempt concerns a service only if it has interrupted a call.
  const showsOutage = end.kind === 'timed_out' ? call !== undefined : isUnavailable(end.error, end);
  if (!isOpen && !showsOutage) return verdict;

  const breaker = call?.breaker ?? inRelease(fleetBreaker(of.capability), of.release);
  const { outage } = (await ports.tasks.find(attempt.id)) ?? {};
  // Workflows complete without calling the services of their `undo`, so the capability says nothing about those.
  const isUnobserved = isUndo && call === undefined;
  const begins = showsOutage && !isUnobserved && outage?.breaker !== breaker;
  // A success may have been reported before the store had learned of the failure beside it.
  const success = breakers.find(call?.breaker ?? agentBreaker(of.capability, of.agent))?.success;
  const evidence = begins ? { failedMs: call?.ms ?? attempt.durationMs } : { success };
  const { isDown, now } = await ports.breakers.outage(breaker, evidence);
  const since = outage === undefined ? now : Date.parse(outage.since);
  if (now - since >= maxMs) return verdict;

  const isGated = (gate !== undefined && isCallOpen) || (mayWaitAtGate && open.some(isFleetWide));
  const maxWaitMs = open.length > 0 ? MAX_WAIT_OF_PROBE_MS : MAX_WAIT_MS;
  const backoffMs = untilNextRound(now, since, policy.base_ms ?? 0, maxWaitMs);
  // A service that recovers briefly must not use up the remaining attempts within seconds.
  if (!isOpen && !isDown && !isUnobserved)
    return verdict.do === 'retry' ? { ...verdict, afterMs: Math.max(verdict.afterMs, backoffMs) } : verdict;
  return {
    do: 'put_off',
    afterMs: advisedMs(failure, ports.random()) ?? (isGated ? FIRST_WAIT_MS : backoffMs),
    error: { code: OUTAGE_WAIT, message: error.message, cause: error },
    gate,
    outage: { breaker, since: new Date(since).toISOString(), failures: (outage?.failures ?? 0) + 1 },
  };
}

/**
 * A backoff that doubles, and ends on a multiple of its length instead of having jitter. The tasks of an outage
 * therefore become ready together, and the most urgent one runs first. They are few, or their breaker would be open.
 */
function untilNextRound(now: number, since: number, minMs: number, maxMs: number): number {
  const doublings = Math.ceil(Math.log2(Math.max(1, (now - since) / FIRST_WAIT_MS)));
  const roundMs = Math.max(minMs, Math.min(maxMs, FIRST_WAIT_MS * 2 ** doublings));
  return roundMs - (now % roundMs);
}
