// Cancelled trees on Redis: the scripts agree with the model, and Redis users of an earlier version keep working.
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { createEmitter } from '../../../../src/core/emitter.js';
import { TreeCanceller } from '../../../../src/core/queue/tasks/cancellation/sweep.js';
import type { TaskModel } from '../../../../src/core/queue/tasks/memory/model.js';
import type { NewTask } from '../../../../src/core/queue/tasks/store-types.js';
import { type RedisUser, redisUsers } from '../../../../src/modules/tenancy/server-users/redis-users.js';
import { play } from '../../../support/both-stores.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { testSeeds } from '../../../support/seeds.js';
import { Chance, RUNS, randomStep, SINGLES, type Step } from '../../../support/task-commands.js';
import { aContext, aRunOf, CANCEL } from '../../../support/task-stage.js';

const ROOTS = [...RUNS, ...SINGLES, 'elsewhere'];

/** Random commands in which most tasks have random ancestors, and some are marked. */
function* stepsWithMarks(chance: Chance, model: TaskModel): Generator<Step> {
  for (let i = 0; i < 250; i++) {
    const ids = [...model.tasks.keys(), 'never'];
    if (chance.hit(0.04)) {
      const isRun = chance.hit(0.4);
      yield { commands: [{ do: 'markCancelled', id: chance.one(isRun ? RUNS : ids), isRun, by: 'ann' }] };
      yield { commands: ROOTS.map((root) => ({ do: 'covered', root, ids })) };
    }
    const [parent, ancestor] = [chance.one(ids), chance.one(ids)];
    const lineage = { parent, ancestors: [ancestor], ...(chance.hit(0.2) && { detached_ancestor: parent }) };
    const adopt = (task: NewTask): NewTask => ({ ...task, lineage });
    const step = randomStep(chance, model);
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
  yield { commands: [...model.sweeps].map(([root, until]) => ({ do: 'finishSweep', root, until, keepsMarks: false })) };
}

it.each(testSeeds(6))('the scripts and the model agree on sequence %i with cancelled trees', async (seed) => {
  let steps: Generator<Step> | undefined;
  const disagreement = await play((model) => {
    steps ??= stepsWithMarks(new Chance(seed), model);
    return steps.next().value;
  });
  expect(disagreement).toBeUndefined();
});

it('a Redis user without access to marks still claims tasks and cancels runs, but not trees', async () => {
  const live = await liveTasks();
  const { redis, keys } = live;
  const [{ name, rules }] = redisUsers(keys.prefix, {
    agents: [{ id: 'ann', pool: false, kind: 'full', capabilities: [] }],
    users: [],
  }) as [RedisUser];
  const before = rules.filter((rule) => !/:(cancelled:\*|sweeps)$/.test(rule));
  expect(before).toHaveLength(rules.length - 2);
  await redis.call('ACL', 'SETUSER', name, 'reset', 'on', '>secret', ...before);
  const own = redis.duplicate({ username: name, password: 'secret' });
  try {
    const tasks = await live.over(own);
    const cancel = async (id: string) => {
      const { outcome, state } = await tasks.cancel(id, CANCEL);
      return { cancelled: outcome === 'cancelled', state };
    };
    const trees = new TreeCanceller({ tasks, emitter: createEmitter('test', new ManualClock()), cancel });
    const run = { run: 'r', tasks: aRunOf('r', ['a', 'b after a']), labels: {}, digest: 'd', append: false };
    await tasks.submitRun(run, aContext());
    const claim = { id: 'r.a', holder: 'ann-abcdef', redelivered: false };
    expect(await tasks.claim(claim)).toMatchObject({ outcome: 'granted' });
    await expect(trees.cancelTask('r.a')).rejects.toThrow('muster access apply');
    expect(await trees.cancelRun('r')).toEqual({ cancelled: 2, descendants: 0 });
  } finally {
    own.disconnect();
    await redis.call('ACL', 'DELUSER', name);
    await live.close();
  }
});
