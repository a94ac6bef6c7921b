// Cancelled trees: the embedded server agrees with Redis.

import type { NewTask } from '../../../src/core/queue/submit/store.js';
import { play } from '../../support/both-stores.js';
import { testSeeds } from '../../support/seeds.js';
import { Chance, RUNS, randomStep, SINGLES, type Step } from '../../support/task-commands.js';
import type { TaskModel } from '../../support/task-model.js';

const ROOTS = [...RUNS, ...SINGLES, 'elsewhere'];

/** Random commands in which most tasks have random ancestors, and some are marked. */
function* stepsWithMarks(chance: Chance, model: () => TaskModel): Generator<Step> {
  for (let i = 0; i < 250; i++) {
    const ids = [...model().tasks.keys(), 'never'];
    if (chance.hit(0.04)) {
      const isRun = chance.hit(0.4);
      yield { commands: [{ do: 'markCancelled', id: chance.one(isRun ? RUNS : ids), isRun, by: 'ann' }] };
      yield { commands: ROOTS.map((root) => ({ do: 'covered', root, ids })) };
    }
    const [parent, ancestor] = [chance.one(ids), chance.one(ids)];
    const lineage = { parent, ancestors: [ancestor], ...(chance.hit(0.2) && { detached_ancestor: parent }) };
    const adopt = (task: NewTask): NewTask => ({ ...task, lineage });
    const step = randomStep(chance, model());
    if ('pass' in step) {
      yield step;
      continue;
    }
    // One at a time: a command whose script Redis has not loaded yet would be overtaken by the next one.
    for (const command of step.commands) {
      if (command.do === 'submit' && chance.hit(0.8)) yield { commands: [{ ...command, task: adopt(command.task) }] };
      else if (command.do === 'submitRun' && chance.hit(0.8))
        yield { commands: [{ ...command, run: { ...command.run, tasks: command.run.tasks.map(adopt) } }] };
      else yield { commands: [command] };
    }
  }
  yield { pass: 6000 };
  yield { commands: [{ do: 'dueSweeps', limit: 100 }] };
  yield {
    commands: [...model().sweeps].map(([root, until]) => ({ do: 'finishSweep', root, until, keepsMarks: false })),
  };
}

it.each(testSeeds(6))('Redis and the embedded server agree on sequence %i with cancelled trees', async (seed) => {
  let latest: TaskModel;
  const steps = stepsWithMarks(new Chance(seed), () => latest);
  const disagreement = await play((model) => {
    latest = model;
    return steps.next().value;
  });
  expect(disagreement).toBeUndefined();
});
