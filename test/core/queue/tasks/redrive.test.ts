// Property of redrive: a run whose failures are all redriven ends as if nothing had failed.
import fc from 'fast-check';
import type { FailureRule } from '../../../../src/core/queue/tasks/contract.js';
import { apply } from '../../../../src/core/queue/tasks/memory/machine.js';
import { emptyModel, type TaskModel } from '../../../../src/core/queue/tasks/memory/model.js';
import type { NewTask, Verdict } from '../../../../src/core/queue/tasks/store-types.js';
import { Chance } from '../../../support/task-commands.js';
import { aContext, aTask, COMPLETE, DIE } from '../../../support/task-stage.js';

const START = Date.UTC(2026, 0, 1);
const RULES: readonly FailureRule[] = ['fail', 'skip', 'continue'];

function randomRun(chance: Chance, size: number): NewTask[] {
  const keys = Array.from({ length: size }, (_, i) => `t${i}`);
  return keys.map((key, i) => {
    const dependencies = chance.some(keys.slice(0, i), 4).map((on) => ({ key: on, rule: chance.one(RULES) }));
    return aTask(`r.${key}`, { dependencies });
  });
}

/** Runs ready tasks in random order. A dead letter may be redriven between any two steps, and all are by the end. */
function workOff(tasks: readonly NewTask[], dies: (id: string, death: number) => boolean, order: Chance): TaskModel {
  const model = emptyModel();
  apply(
    model,
    { do: 'submitRun', run: { run: 'r', tasks, labels: {}, digest: 'd', append: false }, context: aContext() },
    START,
  );
  for (let now = START; ; now += 1000) {
    while (apply(model, { do: 'release', limit: 500 }, now).more);
    const ready = model.ready.flatMap((index) => [...index.keys()]);
    const letters = [...model.tasks.values()].filter(
      ({ state, reason }) => state === 'dead' && reason !== 'dependency_failed',
    );
    if (ready.length === 0 && letters.length === 0) return model;
    if (letters.length > 0 && (ready.length === 0 || order.hit(0.3))) {
      const { task, deaths } = order.one(letters);
      while (apply(model, { do: 'redrive', id: task.id, death: deaths }, now).outcome === 'more');
      continue;
    }
    const id = order.one(ready);
    const claim = apply(model, { do: 'claim', id, holder: 'ann-1', redelivered: false }, now);
    if (claim.outcome !== 'granted') throw new Error(`${id} is ${claim.outcome}`);
    const verdict: Verdict = dies(id, model.tasks.get(id)!.deaths + 1) ? DIE : COMPLETE;
    apply(model, { do: 'settle', settlements: [{ id, token: claim.token, holder: 'ann-1', verdict }] }, now);
  }
}

it('a run completes once all its dead letters are redriven, for any failures and redrive order', () => {
  const seeds = fc.tuple(fc.integer(), fc.integer({ min: 1, max: 25 }), fc.integer());
  fc.assert(
    fc.property(seeds, ([shape, size, order]) => {
      const chance = new Chance(shape);
      const tasks = randomRun(chance, size);
      const deaths = new Map(chance.some(tasks, 6).map(({ id }) => [id, 1 + chance.below(3)]));
      const model = workOff(tasks, (id, death) => death <= (deaths.get(id) ?? 0), new Chance(order));
      for (const { task, state } of model.tasks.values()) expect(`${task.id} ${state}`).toBe(`${task.id} completed`);
      expect(model.runs.get('r')).toMatchObject({ state: 'completed', done: size, failed: 0 });
      const left = [model.dependents, model.fallen, model.reviving, model.releasing, model.held, model.timers];
      expect(left.map((index) => index.size)).toEqual([0, 0, 0, 0, 0, 0]);
    }),
    { numRuns: 300 },
  );
});
