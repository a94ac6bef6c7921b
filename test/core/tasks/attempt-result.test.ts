// How the outcome of an attempt counts for its capability.

import { breakerResult, isRepeat } from '../../../src/core/policies/breakers/attempt-result.js';
import type { PastAttempt } from '../../../src/core/tasks/contract.js';

const error = (code: string) => ({ code, message: 'No.' });
const failed = (code: string) => ({ kind: 'failed', error: error(code), retryable: true }) as const;
const raised = (...classes: string[]) => ({
  ...failed('WET'),
  retryable: false,
  classes: [...classes, 'BaseException'],
});

it.each([
  ['a result', { kind: 'returned', output: '1' } as const, 'succeeded'],
  ['a failure', failed('WET'), 'failed'],
  ['a timeout', { kind: 'timed_out', error: error('TIMED_OUT') } as const, 'failed'],
  ['bad input', failed('INVALID_INPUT'), 'released'],
  ["another breaker's refusal", failed('CIRCUIT_OPEN'), 'released'],
  ['what its capability ignores', failed('NOT_ON_FRIDAYS'), 'released'],
  ["Python's NonRetryable", raised('NOT_RETRYABLE'), 'succeeded'],
  ["Python's NonRetryable during an outage", raised('NOT_RETRYABLE', 'OUTAGE'), 'failed'],
  ["a provider's rejection in Python", raised('NotFoundError'), 'failed'],
  ['a Python step that has used up its retries', raised('ERROR'), 'failed'],
  ['a task given back', { kind: 'handed_back' } as const, 'released'],
  ['a task that is not its own any more', 'abandoned' as const, 'released'],
])('%s: %j is %s', (_, end, result) => {
  expect(breakerResult(end, ['NOT_ON_FRIDAYS'])[0]).toBe(result);
});

describe('a repeatedly failing task counts once per window', () => {
  /** The failures of a task: time in seconds, and agent. */
  const history = (...failures: readonly (readonly [number, string, string?])[]): PastAttempt[] =>
    failures.map(([at, agent, code = 'WET'], i) => ({
      attempt: i + 1,
      agent: `http:${agent}-k3j9x2`,
      ended_at: new Date(at * 1000).toISOString(),
      error: error(code),
    }));
  it.each([
    ['the first', history([1, 'ann']), false],
    ['one soon after', history([1, 'ann'], [2, 'ann']), true],
    ['one of another agent', history([1, 'ann'], [2, 'bob']), false],
    ['one after the window', history([1, 'ann'], [12, 'ann']), false],
    ['one within the window of the last that counted', history([1, 'ann'], [5, 'ann'], [12, 'ann'], [15, 'ann']), true],
    ['one after what does not count', history([1, 'ann', 'INVALID_INPUT'], [2, 'ann']), false],
    ['one after its agent was lost', history([1, 'ann', 'AGENT_LOST'], [2, 'ann']), false],
    ['none', [], false],
  ])('%s', (_, past, repeats) => {
    expect(isRepeat(past, 10_000)).toBe(repeats);
  });
});
