// Random runs in which handlers skip or die, operators repair, and agents and callers crash, against a naive traversal.

import * as fc from 'fast-check';
import type { NewTask } from '../../../src/core/queue/submit/store.js';
import type { FailureRule } from '../../../src/core/tasks/contract.js';
import { caseCount } from '../../support/seeds.js';
import { Chance, RESOLUTIONS } from '../../support/task-commands.js';
import { embeddedTasks, type TaskModel, type TaskRecord } from '../../support/task-model.js';
import { aContext, aTask, DIE } from '../../support/task-stage.js';

/** `waives`: an operator skips it, at any time. `flaky`: it dies once, and is replayed. */
type Fate = 'completes' | 'skips' | 'waives' | 'flaky';
const FATES: readonly Fate[] = ['completes', 'completes', 'skips', 'waives', 'flaky'];
const RULES: readonly FailureRule[] = ['fail', 'fail', 'skip', 'continue'];
const SKIP = { do: 'skip', error: { code: 'SKIPPED', message: 'nothing to do' } } as const;
const COMPLETE = { do: 'complete', output: '1' } as const;

it('after all repairs, every task has the end that its dependencies predict, and the run has completed', async () => {
  await fc.assert(
    fc.asyncProperty(fc.integer(), fc.integer({ min: 1, max: 14 }), async (seed, size) => {
      const chance = new Chance(seed);
      const keys = Array.from({ length: size }, (_, i) => `t${i}`);
      const tasks = keys.map((key, i) => {
        const dependencies = chance.some(keys.slice(0, i), 3).map((on) => ({ key: on, rule: chance.one(RULES) }));
        return aTask(`r.${key}`, { dependencies });
      });
      const fates = new Map(tasks.map(({ id }) => [id, chance.one(FATES)]));
      const model = await workOff(tasks, fates, chance);
      const ends = [...model.tasks].map(([id, { state, reason }]) => [id, reason || state]);
      expect(Object.fromEntries(ends)).toEqual(predict(tasks, fates));
      expect(model.runs.get('r')).toMatchObject({ state: 'completed', done: size, failed: 0 });
    }),
    { numRuns: caseCount(200) },
  );
});

it('after a missed deadline, the tasks that could have run are the only ones to replay', async () => {
  await fc.assert(
    fc.asyncProperty(fc.integer(), fc.integer({ min: 2, max: 10 }), async (seed, size) => {
      const chance = new Chance(seed);
      const { store, clock, model } = await embeddedTasks();
      const keys = Array.from({ length: size }, (_, i) => `t${chance.below(10)}-${i}`);
      const tasks = keys.map((key, i) => {
        const dependencies = chance.some(keys.slice(0, i), 3).map((on) => ({ key: on, rule: chance.one(RULES) }));
        return aTask(`r.${key}`, { dependencies, deadlineAt: clock.now() + 1000 });
      });
      await store.submitRun({ run: 'r', tasks, labels: {}, digest: 'd', append: false }, aContext());
      clock.advance(1000);
      for (const { id } of await store.overdue(0, 100)) await store.cancel(id, { state: 'dead', reason: 'deadline' });
      expect((await model()).runs.get('r')).toMatchObject({ state: 'failed' });
      for (const { id, dependencies } of tasks) if (dependencies.length === 0) await store.redrive({ id });
      const { tasks: stored } = await model();
      expect(tasks.map(({ id }) => stored.get(id)!.state)).toEqual(
        tasks.map(({ dependencies }) => (dependencies.length === 0 ? 'ready' : 'blocked')),
      );
    }),
    { numRuns: caseCount(100) },
  );
});

function predict(tasks: readonly NewTask[], fates: ReadonlyMap<string, Fate>): Record<string, string> {
  const ends: Record<string, string> = {};
  for (const { id, dependencies } of tasks) {
    const isCutOff = dependencies.some(({ key, rule }) => rule !== 'continue' && ends[`r.${key}`] === 'skipped');
    if (isCutOff || fates.get(id) === 'skips') ends[id] = 'skipped';
    else ends[id] = fates.get(id) === 'waives' ? 'skipped_by_request' : 'completed';
  }
  return ends;
}

/** The ancestors that a running task has overtaken. An edge with the rule 'continue' may pass one that is replayed later. */
function unmet({ dependencies }: TaskRecord['task'], model: TaskModel): string[] {
  return dependencies.flatMap(({ task: key, on_failure: rule }) => {
    if (rule === 'continue') return [];
    const { state, reason, task } = model.tasks.get(`r.${key}`)!;
    return state === 'completed' || reason === 'skipped_by_request' ? unmet(task, model) : [key];
  });
}

/** Takes random steps until none is left. No caller acts on a reply of the store, as if each had crashed after its call. */
async function workOff(tasks: readonly NewTask[], fates: ReadonlyMap<string, Fate>, chance: Chance) {
  const { store, model } = await embeddedTasks();
  await store.submitRun({ run: 'r', tasks, labels: {}, digest: 'd', append: false }, aContext());
  for (;;) {
    const now = await model();
    const steps: (() => Promise<unknown>)[] = [];
    for (const [id, { state, reason, open, token, holder = '', deaths, attempt }] of now.tasks) {
      const fate = fates.get(id)!;
      const waive = () => store.resolve({ id, outcome: RESOLUTIONS.skip, by: 'olga' });
      const hasDied = state === 'dead' && reason !== 'dependency_failed';
      if (state === 'ready')
        steps.push(() => store.claim({ id, holder: `agent-${id}-${attempt}`, redelivered: false }));
      if (state === 'running') {
        const dies = fate === 'waives' || (fate === 'flaky' && deaths === 0);
        const verdict = dies ? DIE : fate === 'skips' ? SKIP : COMPLETE;
        steps.push(() => store.settle({ id, token, holder, verdict }));
        if (attempt === 1) steps.push(() => store.rescue(holder, 6, 500));
      }
      if (hasDied && fate === 'flaky') steps.push(() => store.redrive({ id }));
      const isOpen = ['blocked', 'ready', 'running'].includes(state) && !open.has('#outcome');
      if (fate === 'waives' && (hasDied || isOpen)) steps.push(waive);
    }
    for (const id of Object.keys(await store.replacements())) steps.push(() => store.releaseSuccessors(id, [id]));
    for (const { state, task } of now.tasks.values()) if (state === 'running') expect(unmet(task, now)).toEqual([]);
    if (steps.length === 0) return now;
    await chance.one(steps)();
  }
}
