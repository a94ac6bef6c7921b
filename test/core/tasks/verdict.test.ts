// verdictOf: every way an attempt ends, first, middle and last attempt.
import * as fc from 'fast-check';
import type { RetryPolicy } from '../../../src/base/async/retry.js';
import { type AttemptEnd, type SettleContext, verdictOf } from '../../../src/core/queue/attempt/rules/verdict.js';

const error = { code: 'HANDLER_FAILED', message: 'broke' };
const invalid = { code: 'INVALID_INPUT', message: 'no such field' };
const at = (failedAttempts: number, maxAttempts = 3, message: SettleContext['message'] = {}): SettleContext => ({
  failedAttempts,
  maxAttempts,
  message,
  offered: undefined,
  random: 0.5,
});

describe('verdictOf', () => {
  it('completes a task whose handler returned, on any attempt', () => {
    expect(verdictOf({ kind: 'returned', output: '{"a":1}' }, at(2))).toEqual({ do: 'complete', output: '{"a":1}' });
  });

  it('requeues a handed-back task without using an attempt', () => {
    expect(verdictOf({ kind: 'handed_back' }, at(2))).toEqual({ do: 'hand_back' });
  });

  const failed: AttemptEnd = { kind: 'failed', error, retryable: true };
  const timedOut: AttemptEnd = { kind: 'timed_out', error };
  it.each([
    ['retries the first failure', failed, at(0), { do: 'retry', afterMs: 500, error }],
    ['retries the second after twice as long', failed, at(1), { do: 'retry', afterMs: 1000, error }],
    ['gives up on the last failure', failed, at(2), { do: 'die', reason: 'attempts_exhausted', error }],
    [
      'gives up at once when there is one attempt',
      failed,
      at(0, 1),
      { do: 'die', reason: 'attempts_exhausted', error },
    ],
    ['retries a timeout', timedOut, at(0), { do: 'retry', afterMs: 500, error }],
    ['gives up on the last timeout', timedOut, at(2), { do: 'die', reason: 'timeout', error }],
  ])('%s', (_, end, about, verdict) => {
    expect(verdictOf(end, about)).toEqual(verdict);
  });

  it.each([
    ['not_retryable', error],
    ['invalid_input', invalid],
  ])('never retries a non-retryable error (%s), and gives that reason even on the last attempt', (reason, cause) => {
    const end: AttemptEnd = { kind: 'failed', error: cause, retryable: false };
    expect(verdictOf(end, at(0))).toEqual({ do: 'die', reason, error: cause });
    expect(verdictOf(end, at(2))).toEqual({ do: 'die', reason, error: cause });
  });

  it('defers a task that hit an open breaker until the next probe, any number of times, without using an attempt', () => {
    const open = { code: 'CIRCUIT_OPEN', message: 'billing is open' };
    const end: AttemptEnd = { kind: 'failed', error: open, retryable: true, retryAfterMs: 8000 };
    expect(verdictOf(end, at(2))).toEqual({ do: 'put_off', afterMs: 9000, error: open });
    expect(verdictOf({ ...end, retryAfterMs: 0 }, at(0, 1))).toEqual({ do: 'put_off', afterMs: 500, error: open });
    // The probe time is unknown: a third-party breaker, or one that an operator holds open.
    const { retryAfterMs: _, ...unknown } = end;
    expect(verdictOf(unknown, at(2))).toEqual({ do: 'put_off', afterMs: 11_250, error: open });
    expect(verdictOf({ ...end, retryAfterMs: 1e12 }, at(2))).toEqual({ do: 'put_off', afterMs: 337_500, error: open });
    // Unless the policy marks the error as non-retryable.
    expect(verdictOf(end, at(0, 3, { retry: { never_retry: ['CIRCUIT_OPEN'] } }))).toMatchObject({ do: 'die' });
  });

  it('defers the victim of a lock deadlock', () => {
    const error = { code: 'DEADLOCK', message: 'ann and bob' };
    const end: AttemptEnd = { kind: 'failed', error, retryable: true, retryAfterMs: 1000 };
    expect(verdictOf(end, at(2))).toMatchObject({ do: 'put_off', error });
  });

  it("uses the task's own policy", () => {
    const retry = { base_ms: 1000, factor: 3, cap_ms: 5000 };
    expect(verdictOf(failed, at(1, 3, { retry }))).toMatchObject({ afterMs: 1500 });
    expect(verdictOf(failed, at(3, 9, { retry }))).toMatchObject({ afterMs: 2500 });
  });

  it('uses a delay of any length as it is', () => {
    expect(verdictOf(failed, at(0, 3, { retry: { base_ms: 10 } }))).toMatchObject({ afterMs: 5 });
    const long = { base_ms: 86_400_000, cap_ms: 86_400_000 };
    expect(verdictOf(failed, at(0, 3, { retry: long }))).toMatchObject({ afterMs: 43_200_000 });
  });

  it("falls back to the capability's policy for each field that the task omits", () => {
    const offered = { max_attempts: 2, base_ms: 400, never_retry: ['BROKE'] };
    expect(verdictOf(failed, { ...at(0), offered: { base_ms: 400 } })).toMatchObject({ afterMs: 200 });
    expect(verdictOf(failed, { ...at(1), offered: { max_attempts: 2 } })).toMatchObject({
      reason: 'attempts_exhausted',
    });
    expect(verdictOf(failed, { ...at(1, 3, { retry: { max_attempts: 5 } }), offered })).toMatchObject({ afterMs: 400 });
  });

  describe('decides by error code', () => {
    const code = error.code;
    it.each<[string, RetryPolicy, boolean, string]>([
      ['never_retry wins over retryable', { never_retry: [code] }, true, 'die'],
      ['never_retry wins over retry_on', { never_retry: [code], retry_on: [code] }, true, 'die'],
      ['never_retry wins over retry_on, retryable or not', { never_retry: [code], retry_on: [code] }, false, 'die'],
      ['retry_on makes a final error worth a try', { retry_on: [code] }, false, 'retry'],
      ['retry_on excludes no other error', { retry_on: ['OTHER'] }, true, 'retry'],
      ['without either, what is not retryable ends', { retry_on: ['OTHER'], never_retry: ['OTHER'] }, false, 'die'],
      ['without either, what is retryable is retried', {}, true, 'retry'],
    ])('%s', (_, retry, retryable, expected) => {
      expect(verdictOf({ kind: 'failed', error, retryable }, at(0, 3, { retry })).do).toBe(expected);
      expect(verdictOf({ kind: 'failed', error, retryable }, { ...at(0), offered: retry }).do).toBe(expected);
    });

    it('reports a non-retryable timeout as a timeout', () => {
      const retry = { never_retry: [code] };
      expect(verdictOf(timedOut, at(0, 3, { retry }))).toEqual({ do: 'die', reason: 'timeout', error });
    });

    it('applies the attempt limit to errors listed in retry_on', () => {
      const end: AttemptEnd = { kind: 'failed', error, retryable: false };
      const verdict = verdictOf(end, at(2, 3, { retry: { retry_on: [code] } }));
      expect(verdict).toEqual({ do: 'die', reason: 'attempts_exhausted', error });
    });
  });

  it('ends a task that always fails after exactly maxAttempts attempts', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 100 }),
        fc.double({ min: 0, max: 0.999, noNaN: true }),
        (maxAttempts, random) => {
          let attempts = 1;
          while (verdictOf(failed, { ...at(attempts - 1, maxAttempts), random }).do === 'retry') attempts += 1;
          expect(attempts).toBe(maxAttempts);
        },
      ),
    );
  });
});
