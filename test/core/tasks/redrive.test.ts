// Property of redrive: a run whose failures are all redriven ends as if nothing had failed.

import * as fc from 'fast-check';
import type { Verdict } from '../../../src/core/queue/attempt/store.js';
import type { NewTask } from '../../../src/core/queue/submit/store.js';
import type { FailureRule } from '../../../src/core/tasks/contract.js';
import { caseCount } from '../../support/seeds.js';
import { Chance } from '../../support/task-commands.js';
import { type EmbeddedTasks, embeddedTasks } from '../../support/task-model.js';
import { aContext, aTask, COMPLETE, DIE } from '../../support/task-stage.js';

const RULES: readonly FailureRule[] = ['fail', 'skip', 'continue'];

function randomRun(chance: Chance, size: number): NewTask[] {
  const keys = Array.from({ length: size }, (_, i) => `t${i}`);
  return keys.map((key, i) => {
    const dependencies = chance.some(keys.slice(0, i), 4).map((on) => ({ key: on, rule: chance.one(RULES) }));
    return aTask(`r.${key}`, { dependencies });
  });
}

/** Runs ready tasks in random order. A dead letter may be redriven between any two steps, and all are by the end. */
async function workOff(
  tasks: readonly NewTask[],
  dies: (id: string, death: number) => boolean,
  order: Chance,
): Promise<EmbeddedTasks> {
  const world = await embeddedTasks();
  const { store, clock } = world;
  await store.submitRun({ run: 'r', tasks, labels: {}, digest: 'd', append: false }, aContext());
  for (; ; clock.advance(1000)) {
    while ((await store.release(500)).more);
    const model = await world.model();
    const ready = model.ready.flatMap((index) => [...index.keys()]);
    const letters = [...model.tasks.values()].filter(
      ({ state, reason }) => state === 'dead' && reason !== 'dependency_failed',
    );
    if (ready.length === 0 && letters.length === 0) return world;
    if (letters.length > 0 && (ready.length === 0 || order.hit(0.3))) {
      const { task, deaths } = order.one(letters);
      while ((await store.redrive({ id: task.id, death: deaths })).outcome === 'more');
      continue;
    }
    const id = order.one(ready);
    const claim = await store.claim({ id, holder: 'ann-1', redelivered: false });
    if (claim.outcome !== 'granted') throw new Error(`${id} is ${claim.outcome}`);
    const verdict: Verdict = dies(id, model.tasks.get(id)!.deaths + 1) ? DIE : COMPLETE;
    await store.settle({ id, token: claim.token, holder: 'ann-1', verdict });
  }
}

it('a run completes once all its dead letters are redriven, for any failures and redrive order', async () => {
  const seeds = fc.tuple(fc.integer(), fc.integer({ min: 1, max: 25 }), fc.integer());
  await fc.assert(
    fc.property(seeds, async ([shape, size, order]) => {
      const chance = new Chance(shape);
      const tasks = randomRun(chance, size);
      const deaths = new Map(chance.some(tasks, 6).map(({ id }) => [id, 1 + chance.below(3)]));
      const world = await workOff(tasks, (id, death) => death <= (deaths.get(id) ?? 0), new Chance(order));
      const model = await world.model();
      for (const { task, state } of model.tasks.values()) expect(`${task.id} ${state}`).toBe(`${task.id} completed`);
      expect(model.runs.get('r')).toMatchObject({ state: 'completed', done: size, failed: 0 });
      const left = (await world.storedKeys()).filter((key) =>
        /:(dependents|fallen|reviving|releasing|held|timers)\b/.test(key),
      );
      expect(left).toEqual([]);
    }),
    { numRuns: caseCount(300) },
  );
});
