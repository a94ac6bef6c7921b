// An outage of Muster's own stores is never the result of a task, whichever way its handler reports it.
import { NonRetryableError } from 'muster';
import { PostgresRefused, StoreUnavailable } from '../../../src/base/errors/errors.js';
import { storeError } from '../../../src/base/redis/store-errors.js';
import { type AttemptEnd, verdictOf } from '../../../src/core/queue/attempt/rules/verdict.js';
import { failureOf, reportedFailure } from '../../../src/core/queue/attempt/settle.js';

const outage = StoreUnavailable('timed out');
const thrown = (error: unknown): AttemptEnd => failureOf(error, 0);
const reported = (code: string, retryable = true): AttemptEnd => reportedFailure({ code, message: '' }, { retryable });
const ofLastAttempt = (end: AttemptEnd, attempt = 1) =>
  verdictOf(end, { message: {}, offered: undefined, attempt, failedAttempts: 0, maxAttempts: 1, random: 0 });

it.each<[string, string, AttemptEnd]>([
  ['an unavailable store', 'put_off', thrown(outage)],
  ['a refused login', 'put_off', thrown(PostgresRefused('db', 'wrong password'))],
  ['a wrapped outage', 'put_off', thrown(new Error('lookup failed', { cause: outage }))],
  ["an HTTP agent's unavailable store", 'put_off', reported('STORE_UNAVAILABLE')],
  ["an HTTP agent's unavailable API", 'put_off', reported('API_UNAVAILABLE')],
  ['an outage that the handler declares final', 'die', thrown(new NonRetryableError('no', { cause: outage }))],
  ['an outage that an HTTP agent declares final', 'die', reported('STORE_UNAVAILABLE', false)],
  ['a missing permission', 'die', thrown(storeError(new Error('NOPERM no access to this key')))],
  ["the application's own code", 'die', thrown(Object.assign(new Error('closed'), { code: 'STORE_UNAVAILABLE' }))],
])('on the last attempt, %s leads to %s', (_, expected, end) => {
  expect(ofLastAttempt(end).do).toBe(expected);
});

it('waits longer with each attempt, up to minutes', () => {
  const [first, fifth, late] = [1, 5, 5000].map((attempt) => Object(ofLastAttempt(thrown(outage), attempt)).afterMs);
  expect(fifth).toBeGreaterThan(8 * first);
  expect(late).toBeLessThan(600_000);
});
