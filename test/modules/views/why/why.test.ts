// Every explanation that `task why` can give. why-cases.ts has the cases for unfinished tasks, and this file those for
// finished tasks. Together they must cover every reason.
import { TASK_REASONS } from '../../../../src/core/tasks/contract.js';
import { WHY_REASONS } from '../../../../src/modules/views/tasks/contract.js';
import { why } from '../../../../src/modules/views/why/rules/why.js';
import { unfinished } from './why-cases.js';
import { ago, anAgent, type Case, dependency, draining, edges, failed, free, holds, snapshot } from './why-stage.js';

const mark = { top: '#run:r0', at: 0, size: 1, by: 'ann' };

const ended: readonly Case[] = [
  [
    'completed',
    'done',
    snapshot({
      status: 'completed',
      attempt: 1,
      agent: 'ann-aaaaaa',
      started_at: ago(40_000),
      finished_at: ago(30_000),
    }),
    'Completed 30 s ago by ann-aaaaaa in 10 s, after waiting 1.0 s, on attempt 1 of 3.',
  ],
  [
    'attempts_exhausted',
    'every attempt failed',
    snapshot({
      status: 'dead',
      reason: 'attempts_exhausted',
      attempt: 3,
      failed_attempts: 3,
      finished_at: ago(5000),
      agent: 'ann-a',
      error: failed,
    }),
    'Failed 5.0 s ago: 3 attempts of 3 failed; no attempts remain; last error on ann-a: HANDLER_FAILED: no such branch.',
  ],
  [
    'not_retryable',
    'failed for good',
    snapshot({
      status: 'dead',
      reason: 'not_retryable',
      attempt: 1,
      failed_attempts: 1,
      finished_at: ago(5000),
      error: failed,
    }),
    'Failed 5.0 s ago: attempt 1 of 3 failed with a non-retryable error; last error: HANDLER_FAILED: no such branch.',
  ],
  [
    'invalid_input',
    'its input is wrong',
    snapshot({
      status: 'dead',
      reason: 'invalid_input',
      attempt: 1,
      finished_at: ago(5000),
      error: { code: 'INVALID_INPUT', message: 'repo: expected string.' },
    }),
    "Failed 5.0 s ago: its input does not match the schema of 'review'; last error: INVALID_INPUT: repo: expected string.",
  ],
  [
    'deadline',
    'too late',
    snapshot({ status: 'dead', reason: 'deadline', attempt: 1, deadline_at: ago(6000), finished_at: ago(5000) }),
    'Failed 5.0 s ago: it missed its deadline, 2026-01-01T11:59:54.000Z, after 1 attempt.',
  ],
  [
    'deadline',
    'no time left for another attempt',
    snapshot({
      status: 'dead',
      reason: 'deadline',
      attempt: 1,
      deadline_at: ago(-60_000),
      finished_at: ago(5000),
      error: { code: 'BUSY', message: 'try later' },
    }),
    'Failed 5.0 s ago: it missed its deadline, 2026-01-01T12:01:00.000Z, after 1 attempt: the next attempt would have started after the deadline; last error: BUSY: try later.',
  ],
  [
    'timeout',
    'too slow',
    snapshot({ status: 'dead', reason: 'timeout', attempt: 3, failed_attempts: 3, finished_at: ago(5000) }),
    'Failed 5.0 s ago: attempt 3 of 3 timed out.',
  ],
  [
    'agents_lost',
    'what runs it dies',
    snapshot({ status: 'dead', reason: 'agents_lost', lost_attempts: 6, agent: 'ann-a', finished_at: ago(5000) }),
    'Failed 5.0 s ago: 6 agents disappeared while running it, most recently ann-a; the task may be crashing them.',
  ],
  [
    'delivery_limit',
    'whoever is given it gives it back',
    snapshot({ status: 'dead', reason: 'delivery_limit', finished_at: ago(5000) }),
    'Failed 5.0 s ago: its message was requeued too many times without an attempt; its consumers crash or cannot accept it.',
  ],
  [
    'dependency_failed',
    'fell with another, which fell with a third',
    snapshot(
      { status: 'dead', reason: 'dependency_failed', after: edges('b'), finished_at: ago(5000) },
      {
        dependencies: [dependency('r1.b', 'dead', { reason: 'dependency_failed' })],
        origin: dependency('r1.a', 'dead', { reason: 'timeout', error: 'took too long' }),
      },
    ),
    "Failed 5.0 s ago: it depends on 'b' (failed, dependency_failed); the root cause is 'a' (failed, timeout): took too long.",
  ],
  [
    'dependency_cancelled',
    'fell with a cancelled one',
    snapshot(
      { status: 'cancelled', reason: 'dependency_cancelled', after: edges('b'), finished_at: ago(5000) },
      { dependencies: [dependency('r1.b', 'cancelled', { reason: 'cancelled_by_request' })] },
    ),
    "Cancelled 5.0 s ago: it depends on 'b' (cancelled, cancelled_by_request).",
  ],
  [
    'dependency_skipped',
    'skipped',
    snapshot(
      { status: 'cancelled', reason: 'dependency_skipped', after: edges('b'), finished_at: ago(5000) },
      { dependencies: [dependency('r1.b', 'dead', { reason: 'timeout' })] },
    ),
    "Cancelled 5.0 s ago: it was skipped because of 'b' (failed, timeout).",
  ],
  [
    'skipped',
    'skipped by its handler',
    snapshot({
      status: 'cancelled',
      reason: 'skipped',
      attempt: 1,
      error: { code: 'SKIPPED', message: 'up to date' },
      finished_at: ago(5000),
    }),
    'Skipped 5.0 s ago: its handler ended the branch: up to date.',
  ],
  [
    'skipped_by_request',
    'skipped by an operator',
    snapshot({
      status: 'cancelled',
      reason: 'skipped_by_request',
      error: { code: 'SKIPPED', message: 'olga skipped it: flaky' },
      finished_at: ago(5000),
    }),
    'Skipped 5.0 s ago: olga skipped it: flaky.',
  ],
  [
    'cancelled_by_request',
    'cancelled',
    snapshot({ status: 'cancelled', reason: 'cancelled_by_request', finished_at: ago(5000) }),
    'Cancelled 5.0 s ago: cancellation was requested before its first attempt.',
  ],
  [
    'tree_cancelled',
    'an ancestor was cancelled',
    snapshot({ status: 'cancelled', reason: 'tree_cancelled', finished_at: ago(5000) }, { mark }),
    "Cancelled 5.0 s ago: run 'r0' was cancelled with its descendants by ann.",
  ],
  [
    'replaced',
    'a newer run has its unique key',
    snapshot(
      { status: 'cancelled', reason: 'replaced', finished_at: ago(5000) },
      { mark: { ...mark, by: 'its replacement r2' } },
    ),
    "Cancelled 5.0 s ago: run 'r0' was replaced by 'r2'.",
  ],
  [
    'cancelling',
    'its tree is cancelled, and no manager finishes the sweep',
    snapshot({ status: 'ready' }, { mark, managers: 0 }),
    "Being cancelled, because run 'r0' was cancelled with its descendants by ann; no manager is running to end it: start one with 'muster manager'.",
  ],
  [
    'refused',
    'its approval was refused',
    snapshot({
      status: 'cancelled',
      reason: 'refused',
      finished_at: ago(5000),
      error: { code: 'REFUSED', message: 'ann refused it: too dear' },
    }),
    'Cancelled 5.0 s ago: ann refused it: too dear.',
  ],
  [
    'dead',
    'dead, and nobody wrote why',
    snapshot({ status: 'dead', finished_at: ago(5000) }),
    'Failed 5.0 s ago: no reason was recorded.',
  ],
  [
    'cancelled',
    'cancelled, and nobody wrote why',
    snapshot({ status: 'cancelled', finished_at: ago(5000) }),
    'Cancelled 5.0 s ago: no reason was recorded.',
  ],
];

it.each([...unfinished, ...ended].map((one) => [one[0], one[1], one] as const))('%s: %s', (_reason, _name, one) =>
  holds(one),
);

it('has a case for every reason', () => {
  const shown = new Set([...unfinished, ...ended].map(([reason]) => reason));
  expect(WHY_REASONS.filter((reason) => !shown.has(reason))).toEqual([]);
  expect(TASK_REASONS.filter((reason) => !shown.has(reason))).toEqual([]);
});

it('suggests a fix as a command and as data', () => {
  const approval = why(snapshot({ status: 'blocked', waiting_for: ['#approval'] }));
  expect(approval).toMatchObject({
    plain: 'Blocked for 50 s on an approval.',
    hint: 'muster task approve r1 --key "#approval"',
    action: { do: 'approve', task: 'r1' },
  });
  const actionOf = (...given: Parameters<typeof snapshot>) => why(snapshot(...given)).action;
  expect(actionOf({ status: 'suspended', waiting_for: ['x1', '#approval:ship it'] })).toEqual({
    do: 'approve',
    task: 'r1',
    key: 'ship it',
  });
  expect(actionOf({}, { paused: true })).toEqual({ do: 'resume', capability: 'review' });
  expect(actionOf({}, { agents: [draining] })).toEqual({ do: 'undrain', agent: 'cat' });
  expect(actionOf({ status: 'dead', reason: 'timeout' })).toEqual({ do: 'replay', letter: 'r1' });
  const began = { origin: dependency('r1.a', 'dead') };
  expect(actionOf({ status: 'dead', reason: 'dependency_failed' }, began)).toEqual({ do: 'replay', letter: 'r1.a' });
  expect(actionOf({ status: 'completed' })).toBeUndefined();
});

it('keeps the sentence on one line for any error message', () => {
  const error = { code: 'X', message: `first\n\n${'long '.repeat(5000)}` };
  const { sentence } = why(
    snapshot({ status: 'dead', reason: 'not_retryable', attempt: 1, finished_at: ago(1), error }),
  );
  expect(sentence).not.toContain('\n');
  expect(sentence.length).toBeLessThan(4200);
});

it('allows for the slower heartbeat of a bus-only agent', () => {
  const bus = anAgent('sue', { kind: 'bus', instance: 'bus:sue', last_heartbeat: ago(50_000) });
  const task = { status: 'running', attempt: 1, agent: 'bus:sue', started_at: ago(60_000) } as const;
  expect(why(snapshot(task, { agents: [bus] })).reason).toBe('running');
  const silent = { ...bus, last_heartbeat: ago(61_000) };
  expect(why(snapshot(task, { agents: [silent] })).reason).toBe('running_silent');
});

it('allows a grace period before reporting a dispatch as late', () => {
  const young = snapshot({ status: 'ready', ready_at: ago(500) }, { agents: [free], managers: 0 });
  expect(why(young).reason).toBe('queued');
});
