// What thrown values say about their retry, and the verdicts that follow from it.
import * as fc from 'fast-check';
import { errorRecord } from '../../../../src/base/errors/record.js';
import { adviceOf } from '../../../../src/base/errors/retry-advice.js';
import { NonRetryableError, RateLimitedError, RetryAfterError } from '../../../../src/base/errors/retry-errors.js';
import { verdictOf } from '../../../../src/core/queue/attempt/rules/verdict.js';
import { failureOf } from '../../../../src/core/queue/attempt/settle.js';

const NOW = Date.parse('2030-01-01T00:00:00Z');
const error = (fields: object) => Object.assign(new Error('failed'), fields);
const wrapped = (cause: unknown) => new Error('while summarizing', { cause });
const advice = (thrown: unknown) => adviceOf(thrown, NOW);

type Headers = Record<string, string>;
const SHAPES: Record<string, (status: number, headers: Headers) => unknown> = {
  'a Response': (status, headers) => new Response(null, { status, headers }),
  'a Response as the cause': (status, headers) => wrapped(wrapped(new Response(null, { status, headers }))),
  ky: (status, headers) => error({ response: new Response(null, { status, headers }) }),
  axios: (status, headers) => error({ status, code: 'ERR_BAD_REQUEST', response: { status, headers } }),
  got: (statusCode, headers) => error({ response: { statusCode, headers } }),
  undici: (statusCode, headers) => error({ code: 'UND_ERR_RESPONSE', statusCode, headers }),
};

describe.each(Object.entries(SHAPES))('the error shape of %s', (_, make) => {
  it('is retryable with any status, and a rate limit only for 429', () => {
    for (const status of [400, 401, 403, 404, 422, 408, 409, 425, 429, 500, 503, 529])
      expect(advice(make(status, {}))).toMatchObject({ status, retryable: true, rateLimited: status === 429 });
  });

  it.each<[Headers, number | undefined]>([
    [{ 'Retry-After': '60' }, 60_000],
    [{ 'retry-after': '1.5' }, 1500],
    [{ 'retry-after': '2', 'retry-after-ms': '1200' }, 1200],
    [{ 'retry-after': 'Tue, 01 Jan 2030 00:02:00 GMT' }, 120_000],
    [{ 'retry-after': 'Tue Jan  1 00:02:00 2030' }, 120_000],
    [{ 'retry-after': 'Tue, 01 Jan 2030 05:00:30 GMT', date: 'Tue, 01 Jan 2030 05:00:00 GMT' }, 30_000],
    [{ 'retry-after': 'Mon, 31 Dec 2029 00:00:00 GMT' }, undefined],
    [{ 'retry-after': '0' }, undefined],
    [{ 'retry-after': '-5' }, undefined],
    [{ 'retry-after': 'soon 2040' }, undefined],
  ])('reads the wait from %j', (headers, ms) => {
    expect(advice(make(503, headers)).retryAfterMs).toBe(ms);
  });
});

it.each<[string, unknown, object]>([
  ['a status alone', error({ status: 404 }), { retryable: true }],
  ['a status code alone', error({ statusCode: 429 }), { retryable: true }],
  ['a response that succeeded', error({ response: new Response('{') }), { retryable: true }],
  ['a wrapped error with retryable: false', wrapped(error({ retryable: false })), { retryable: true }],
  ['a wrapped NonRetryableError', wrapped(new NonRetryableError('no')), { retryable: false }],
  ['a wrapped delay', wrapped(error({ retryAfterMs: 70 })), { retryable: true, retryAfterMs: 70 }],
  ['a delay that is no number', error({ retryAfterMs: Number.NaN }), { retryable: true }],
  [
    'a delay around a permanent response',
    new RetryAfterError('not yet', 500, { cause: new Response(null, { status: 404 }) }),
    { retryable: true, retryAfterMs: 500, rateLimited: false, status: 404 },
  ],
  [
    'a 403 for a used-up rate limit',
    new Response(null, { status: 403, headers: { 'x-ratelimit-remaining': '0' } }),
    { retryable: true, rateLimited: true, isInferred: true, status: 403 },
  ],
  [
    'a server that advises against a retry',
    new Response(null, { status: 500, headers: { 'x-should-retry': 'false' } }),
    { retryable: false, rateLimited: false, status: 500 },
  ],
])('%s', (_, thrown, expected) => {
  expect(advice(thrown)).toEqual(expected);
});

it('reads cyclic and unreadable errors as ordinary failures', () => {
  const cyclic = error({});
  cyclic.cause = cyclic;
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  for (const thrown of [cyclic, proxy, null, 'text', error({ status: 500, headers: proxy })])
    expect(advice(thrown).retryable).toBe(true);
});

it('describes a thrown Response by its status, without its headers', () => {
  const response = new Response(null, { status: 429, statusText: 'Slow Down', headers: { 'set-cookie': 'a=b' } });
  expect(errorRecord(response).message).toBe('HTTP 429 Slow Down');
});

describe('verdicts', () => {
  const verdict = (thrown: unknown, retry: object = {}, more: object = {}) =>
    verdictOf(failureOf(thrown, NOW), {
      message: { retry },
      offered: undefined,
      failedAttempts: 0,
      maxAttempts: 3,
      random: 0.5,
      ...more,
    });
  const response = (status: number) => new Response(null, { status });

  it('lets the policy overrule a response', () => {
    const ofModel = error({ status: 404, headers: {}, requestID: null });
    expect(verdict(ofModel)).toMatchObject({ do: 'die', reason: 'not_retryable' });
    expect(verdict(ofModel, { retry_on: ['HTTP_404'] }).do).toBe('retry');
    expect(verdict(response(404)).do).toBe('retry');
    expect(verdict(response(404), { never_retry: ['HTTP_404'] })).toMatchObject({ do: 'die', reason: 'not_retryable' });
    expect(verdict(response(429), { never_retry: ['HTTP_429'] }).do).toBe('die');
    expect(verdict(response(429), { max_rate_limited: 0 }).do).toBe('retry');
  });

  it('repeats a task that has only one attempt after a 429 only if its policy or its error says so', () => {
    expect(verdict(response(429), { max_attempts: 1 }).do).toBe('die');
    expect(verdict(response(429), {}, { maxAttempts: 1 }).do).toBe('die');
    expect(verdict(response(429), { max_attempts: 1, max_rate_limited: 1 }).do).toBe('put_off');
    expect(verdict(new RateLimitedError('slow down', { cause: response(429) }), { max_attempts: 1 }).do).toBe(
      'put_off',
    );
    expect(verdict(response(429), {}, { failedAttempts: 2 }).do).toBe('put_off');
  });

  it('never waits less than an error asks for, up to a day', async () => {
    const cases = fc.record({
      ms: fc.oneof(fc.integer({ min: 0, max: 2e8 }), fc.double({ min: 0, noNaN: true })),
      random: fc.double({ min: 0, max: 0.999, noNaN: true }),
      rateLimited: fc.integer({ min: 0, max: 60 }),
      isRateLimit: fc.boolean(),
    });
    await fc.assert(
      fc.property(cases, ({ ms, isRateLimit, ...more }) => {
        const thrown = isRateLimit ? new RateLimitedError('429', { retryAfterMs: ms }) : new RetryAfterError('503', ms);
        const { do: decided, afterMs } = verdict(thrown, { cap_ms: 1 }, more) as { do: string; afterMs: number };
        const asked = Math.min(ms, 86_400_000);
        expect(decided).toBe(isRateLimit && more.rateLimited < 50 ? 'put_off' : 'retry');
        expect(afterMs).toBeGreaterThanOrEqual(asked);
        expect(afterMs).toBeLessThanOrEqual((asked * 1.1 + (decided === 'put_off' ? 300_000 : 0)) * 1.25 + 100);
      }),
      { numRuns: 500 },
    );
  });
});
