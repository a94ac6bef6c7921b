// How fleet events are counted as autonomous or as needing human intervention.

import { systemNames } from '../../../../src/base/time/clock.js';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { AutonomyCounter } from '../../../../src/modules/automation/autonomy/counter.js';
import { readAutonomy } from '../../../../src/modules/automation/autonomy/read.js';
import type { AutonomyStore } from '../../../../src/modules/automation/autonomy/redis-store.js';
import { DAY_MS } from '../../../../src/modules/automation/autonomy/store.js';
import { newStores } from '../../../support/embedded.js';

const clock = new ManualClock();
let store: AutonomyStore;
let counter: AutonomyCounter;
beforeEach(() => {
  store = newStores(clock).autonomy;
  counter = another();
});
const another = () => new AutonomyCounter({ store, clock, names: systemNames, emitter: { emit: () => undefined } });

const said = (event: string, data: object, redelivered = false) => ({
  event,
  text: JSON.stringify({ event, source: 'client-a1b2c3', capability: 'deploy', ...data }),
  redelivered,
});
const completed = (task: string) => said('task.completed', { task });
const dead = (task: string, reason = 'attempts_exhausted') => said('task.dead', { task, reason });
const redriven = (task: string) => said('task.redriven', { task });
const approved = (task: string, by = 'ann@desk', source = 'client-a1b2c3') =>
  said('task.approved', { task, by, source });
const finished = (run: string, status: string) => said('run.finished', { run, status, workflow_type: 'release' });

/** The counts are stored after each list of events, and another process continues counting. */
async function shares(...lists: ReturnType<typeof said>[][]) {
  for (const events of lists) {
    counter.count(events);
    await counter.stop();
    counter = another();
  }
  const { tasks, runs, capabilities, workflows } = await readAutonomy(store, clock.now());
  return { tasks, runs, capabilities, workflows };
}
const numbers = (ended: number, by_itself: number) => expect.objectContaining({ ended, by_itself });

it('counts each task once, by its capability', async () => {
  const seen = await shares([completed('a'), completed('b'), dead('c'), said('task.completed', { task: 'a' }, true)]);
  expect(seen.capabilities).toEqual([
    expect.objectContaining({ type: 'deploy', ended: 3, by_itself: 2, share: 0.6667, deeds: [] }),
  ]);
});

it.each([
  ['approved', [approved('a'), completed('a')]],
  [
    'refused',
    [said('task.refused', { task: 'a', by: 'ann' }), said('task.cancelled', { task: 'a', reason: 'refused' })],
  ],
  ['cancelled', [said('task.cancelled', { task: 'a', reason: 'cancelled_by_request', by: 'ann' })]],
  ['freed', [said('lock.freed', { task: 'a', cause: 'forced', by: 'ann' }), completed('a')]],
  ['replayed', [dead('a'), redriven('a'), completed('a')]],
])('counts a task that a person %s as assisted, in one process or several', async (deed, events) => {
  const together = await shares(events);
  expect(together.tasks).toMatchObject({ ended: 1, by_itself: 0, deeds: [{ deed, times: 1 }] });
  store = newStores(clock).autonomy;
  counter = another();
  expect((await shares(...events.map((one) => [one]))).tasks).toEqual(together.tasks);
});

it('ignores actions of rules, agents and schedules, and skipped tasks', async () => {
  const seen = await shares([
    approved('a', 'rule:deploy'),
    completed('a'),
    approved('b', 'planner', 'planner-x1y2z3'),
    completed('b'),
    said('task.cancelled', { task: 'c', reason: 'cancelled_by_request' }),
    said('task.cancelled', { task: 'd', reason: 'dependency_skipped' }),
    dead('e', 'dependency_failed'),
  ]);
  expect(seen.tasks).toEqual(numbers(2, 2));
});

it('counts a run as assisted if one of its tasks was, and counts a replayed run once', async () => {
  const seen = await shares(
    [completed('r1.a'), finished('r1', 'completed')],
    [approved('r2.a')],
    [completed('r2.a'), finished('r2', 'completed')],
    [dead('r3.a'), finished('r3', 'failed')],
    [redriven('r3.a'), completed('r3.a'), finished('r3', 'completed')],
    [dead('r4.a'), redriven('r4.a'), completed('r4.a'), finished('r4', 'completed')],
  );
  expect(seen.runs).toEqual(numbers(4, 1));
  expect(seen.workflows[0]).toMatchObject({
    type: 'release',
    deeds: [
      { deed: 'replayed', times: 2 },
      { deed: 'approved', times: 1 },
    ],
  });
});

const submitted = (task: string, parent: string) => said('task.submitted', { task, parent });

it("counts a decision for every task that waited for it, even if the task's end event arrives first", async () => {
  const seen = await shares([
    submitted('inner', 'outer'),
    said('run.submitted', { run: 'r', parent: 'inner' }),
    submitted('sibling', 'outer'),
    said('vote.opened', { vote: 'v', task: 'opener' }),
    said('task.suspended', { task: 'reader', waiting_for: 'x, #vote:v' }),
    ...['r.a', 'inner', 'sibling', 'outer', 'opener', 'reader'].map(completed),
    approved('r.a'),
    said('person.decided', { vote: 'v', deed: 'voted' }),
  ]);
  expect(seen.tasks).toMatchObject({
    ended: 6,
    by_itself: 1,
    deeds: [
      { deed: 'approved', times: 3 },
      { deed: 'voted', times: 2 },
    ],
  });
});

it.each([
  ['survives', [completed('parent')]],
  ['dies later', [dead('parent'), redriven('parent'), completed('parent')]],
])('counts a task once when its subtask is replayed and it %s', async (_, end) => {
  const seen = await shares([
    submitted('child', 'parent'),
    dead('child'),
    redriven('child'),
    completed('child'),
    ...end,
  ]);
  expect(seen.tasks).toEqual(numbers(2, 0));
});

it('counts a decision for the root of a task that was submitted before the counter started', async () => {
  const rootOf = async (task: string) => (task === 'step' ? 'flow' : undefined);
  counter = new AutonomyCounter({ store, clock, names: systemNames, emitter: { emit: () => undefined }, rootOf });
  expect((await shares([approved('step'), completed('step')], [completed('flow')])).tasks).toEqual(numbers(2, 0));
});

it.each([
  [0, 1, 2],
  [1, 0, 2],
  [0, 2, 1],
])('counts a ballot whose events arrive in the order %i, %i, %i, wherever a flush falls', async (...order) => {
  const events = [
    said('vote.opened', { vote: 'v', task: 'a' }),
    said('person.decided', { vote: 'v', deed: 'voted' }),
    completed('a'),
  ];
  const pass = async (ms: number) => {
    for (let passed = 0; passed < ms; passed += 5) {
      await new Promise(setImmediate);
      clock.advance(5);
    }
  };
  for (const firstAfterMs of [100, 490, 495, 985, 995]) {
    store = newStores(clock).autonomy;
    counter = another();
    counter.start();
    await pass(firstAfterMs);
    for (const index of order) {
      counter.count([events[index]!]);
      await pass(10);
    }
    await pass(2000);
    const { tasks } = await readAutonomy(store, clock.now());
    expect(tasks).toMatchObject({ ended: 1, by_itself: 0, deeds: [{ deed: 'voted', times: 1 }] });
    await counter.stop();
  }
});

it('reports counts per day', async () => {
  await shares([completed('a')]);
  clock.advance(DAY_MS);
  const { tasks } = await shares([dead('b')]);
  expect(tasks.days.slice(-2)).toEqual([numbers(1, 1), numbers(1, 0)]);
});

it('retries counts that the store rejected', async () => {
  const marks = jest.spyOn(store, 'marks').mockRejectedValueOnce(new Error('away'));
  counter.start();
  counter.count([approved('a'), completed('a')]);
  clock.advance(1000);
  await new Promise(setImmediate);
  expect(marks).toHaveBeenCalledTimes(1);
  expect((await shares([])).tasks).toEqual(numbers(1, 0));
});

it('rejects a range longer than the retention period', async () => {
  await expect(readAutonomy(store, clock.now(), 31)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
});
