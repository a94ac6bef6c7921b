// Redis and the embedded server agree on every response, stored value and notification, for any command sequence.
// MUSTER_MODEL_OPS sets the total number of commands (8,000 in the full run). They are the same in each run unless
// MUSTER_TEST_SEED=N is set. MUSTER_MODEL_SEED repeats one sequence. A failing sequence is shrunk before it is
// reported.

import type { Verdict } from '../../../src/core/queue/attempt/store.js';
import type { NewRun, NewTask } from '../../../src/core/queue/submit/store.js';
import { drawn, play, repeated, report } from '../../support/both-stores.js';
import { limitStep } from '../../support/limit-commands.js';
import { caseCount, seedOr } from '../../support/seeds.js';
import { FLEET, lockStep, OFFERS, routeStep, suspectStep } from '../../support/suspect-commands.js';
import { randomStep, type Step } from '../../support/task-commands.js';

const OPERATIONS = Number(process.env.MUSTER_MODEL_OPS ?? caseCount(8000));
const SEED = process.env.MUSTER_MODEL_SEED;

it.each([
  ['any sequence of commands', randomStep, 1, []],
  ['crowded limits', limitStep, 1, []],
  ['suspects', suspectStep, 0.2, OFFERS],
  ['listed tasks', routeStep, 0.3, FLEET],
  ['tasks with several locks', lockStep, 0.05, OFFERS],
])(
  'agree on %s',
  async (_, draw, share, offers) => {
    const first = Number(SEED ?? seedOr(1));
    let operations = 0;
    for (let seed = first; operations < share * OPERATIONS; seed++) {
      const steps: Step[] = [];
      const disagreement = await play(drawn(seed, steps, draw), offers);
      operations += steps.reduce((sum, step) => sum + ('commands' in step ? step.commands.length : 0), 0);
      if (disagreement !== undefined) throw new Error(await report(seed, steps, disagreement, offers));
      if (SEED !== undefined) return;
    }
  },
  600_000,
);

// In this sequence, a limit refuses a task, which is moved, starts without limits, and later has limits again.
it('agree that a start without limits resets the refusals of a task', async () => {
  expect(await play(drawn(828_397, [], limitStep), [])).toBeUndefined();
}, 60_000);

describe('agree when one call cannot notify all dependents', () => {
  const claimAll = (ids: readonly string[]): Step => ({
    commands: ids.map((id) => ({ do: 'claim', id, holder: 'ann-1', redelivered: false })),
  });
  const settleAll = (ids: readonly string[], verdict: Verdict): Step => ({
    commands: [
      {
        do: 'settleCurrent',
        settlements: ids.map((id) => ({ id, token: 'current', holder: 'ann-1', verdict, assigns: true })),
      },
    ],
  });
  const complete: Verdict = { do: 'complete', output: 'null' };
  const die: Verdict = { do: 'die', reason: 'not_retryable', error: { code: 'BROKE', message: 'broke' } };
  const redriven = (id: string): Step => ({ commands: [{ do: 'redrive', id }] });
  const released = (times: number, limit = 500): Step[] =>
    Array.from({ length: times }, () => ({ commands: [{ do: 'release', limit }] }));
  const keys = (letter: string, count: number): string[] => Array.from({ length: count }, (_, i) => `${letter}${i}`);
  const ids = (letter: string, count: number): string[] => keys(letter, count).map((key) => `r0.${key}`);

  it.each<[string, readonly NewTask[], readonly Step[]]>([
    [
      'one task with 1,200 dependents',
      [plain('a0'), ...keys('b', 1200).map((key) => plain(key, ['a0']))],
      [claimAll(ids('a', 1)), settleAll(ids('a', 1), complete), ...released(3)],
    ],
    [
      'a failure with 1,200 dependents, released in small steps',
      [plain('a0'), ...keys('b', 1200).map((key) => plain(key, ['a0']))],
      [claimAll(ids('a', 1)), settleAll(ids('a', 1), die), { pass: 1 }, ...released(9, 100), ...released(2)],
    ],
    [
      'a chain of 1,200 behind a failure',
      keys('a', 1200).map((key, i) => plain(key, i === 0 ? [] : [`a${i - 1}`])),
      [claimAll(ids('a', 1)), settleAll(ids('a', 1), die), { pass: 1 }, ...released(3)],
    ],
    [
      'sixty tasks that share twenty dependents each, settled together',
      [...keys('a', 60).map((key) => plain(key)), ...keys('b', 20).map((key) => plain(key, keys('a', 60)))],
      [claimAll(ids('a', 60)), settleAll(ids('a', 60), complete), ...released(3)],
    ],
    [
      'sixty failures at once with thirty dependents of their own',
      [...keys('a', 60).map((key) => plain(key)), ...keys('b', 1800).map((key, i) => plain(key, [`a${i % 60}`]))],
      [claimAll(ids('a', 60)), settleAll(ids('a', 60), die), ...released(5)],
    ],
    [
      'a redrive of 1,200 that is given up after its first step, and one that begins while they still fall',
      [plain('a0'), ...keys('b', 1200).map((key) => plain(key, ['a0'])), plain('c0', ['b0']), plain('d0', ['c0'])],
      [
        claimAll(ids('a', 1)),
        settleAll(ids('a', 1), die),
        { pass: 1 },
        ...released(4),
        redriven('r0.a0'),
        released(1)[0]!,
        { pass: 60_001 },
        ...released(2),
        redriven('r0.a0'),
        ...released(2),
        redriven('r0.a0'),
        { pass: 60_000 },
        ...released(9),
        ...Array.from({ length: 7 }, () => redriven('r0.a0')),
        ...released(2),
      ],
    ],
    [
      'a hundred failures at once with five dependents each: more than one call goes on with',
      [...keys('a', 100).map((key) => plain(key)), ...keys('b', 500).map((key, i) => plain(key, [`a${i % 100}`]))],
      [claimAll(ids('a', 100)), settleAll(ids('a', 100), die), ...released(3)],
    ],
  ])('%s', async (_, tasks, steps) => {
    const run: NewRun = { run: 'r0', tasks, labels: {}, digest: 'd', append: false };
    const context = { owner: 'client-1', traceparent: '', root: 'r0', hops: 0 };
    const disagreement = await play(repeated([{ commands: [{ do: 'submitRun', run, context }] }, ...steps]));
    expect(disagreement?.about).toBeUndefined();
  });
});

it('agree that a compensation task inherits the order key from behind many dependents', async () => {
  const context = { owner: 'client-1', traceparent: '', root: 'r0', hops: 0 };
  const undo: NewTask = {
    ...plain('a0-undo-1'),
    body: '{"parameters":{"$undo":"r0.a0"}}',
    dependencies: [{ key: 'a0', rule: 'continue' }],
  };
  const dependents = Array.from({ length: 300 }, (_, n) => plain(`b${n}`, ['a0']));
  const tasks = [{ ...plain('a0'), orderKey: 'k' }, ...dependents, undo, { ...plain('c0'), orderKey: 'k' }];
  const steps: Step[] = [
    { commands: [{ do: 'submitRun', run: { run: 'r0', tasks, labels: {}, digest: 'd', append: false }, context }] },
    { commands: [{ do: 'release', limit: 500 }] },
    { commands: [{ do: 'cancel', id: 'r0.a0', how: { state: 'cancelled', reason: 'cancelled_by_request' } }] },
  ];
  expect((await play(repeated(steps)))?.about).toBeUndefined();
});

it.each<[string, Step]>([
  ['a purge', { commands: [{ do: 'review', purge: { before: 2e12, dryRun: false, drained: ['build'] } }] }],
  ['the retention period', { commands: [{ do: 'expire', limit: 100 }] }],
])('free the locks of a cancelled attempt whose id is submitted again after %s', async (_, deletion) => {
  const context = { owner: 'client-1', traceparent: '', root: 's1', hops: 0 };
  const submit = (more: Partial<NewTask>): Step => ({
    commands: [{ do: 'submit', task: { ...plain(''), id: 's1', ...more }, context, digest: 'd', assigns: false }],
  });
  const steps: Step[] = [
    submit({ locks: ['db:a', 'db:b'], orderKey: 'k' }),
    { commands: [{ do: 'claim', id: 's1', holder: 'ann-1', redelivered: false }] },
    { commands: [{ do: 'cancel', id: 's1', how: { state: 'cancelled', reason: 'cancelled_by_request' } }] },
    { pass: 3_600_001 },
    deletion,
    submit({}),
    { commands: [{ do: 'release', limit: 100 }] },
  ];
  expect((await play(repeated(steps)))?.about).toBeUndefined();
});

function plain(key: string, after: readonly string[] = []): NewTask {
  const dependencies = after.map((dependency) => ({ key: dependency, rule: 'fail' as const }));
  const id = `r0.${key}`;
  return { id, capability: 'build', priority: 2, body: '{}', maxAttempts: 3, dependencies, requiresApproval: false };
}
