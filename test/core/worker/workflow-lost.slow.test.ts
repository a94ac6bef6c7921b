// How lost agents count for a workflow whose agent dies before it can reset the count.
import { workflow } from 'muster';
import { rescueAll } from '../../../src/core/queue/attempt/rescue.js';
import { delay, offer, outcome, start, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

it.each([
  ['completes a workflow that progresses between losses of its agent', 10, 'completed'],
  ['dead-letters a workflow that keeps losing its agent without progress', 3, 'dead'],
])('%s', async (_title, steps, status) => {
  const { instance } = world.client;
  const { tasks } = instance.ports;
  const deps = { tasks, taskCommands: instance.taskCommands, emitter: instance.emitter };
  let isDying = false;
  const reset = tasks.resetFailureCount.bind(tasks);
  // What a dying process sends does not arrive.
  tasks.resetFailureCount = async (id, token) => !isDying && reset(id, token);
  await offer(
    workflow('long', async (_, flow) => {
      const { attempt, signal } = flow.context;
      await delay(10);
      isDying = true;
      for (let n = 1; n <= Math.min(attempt, steps); n++) await flow.step(`step ${n}`, () => n);
      await delay(10);
      isDying = false;
      if (attempt > 12) return;
      await rescueAll(deps, (await tasks.find(flow.id))!.agent!, 'agent_gone', { own: true });
      // The next attempt supersedes this one.
      await flow.step(`too late ${attempt}`, () => delay(100).then(() => signal.throwIfAborted()));
    }),
  );
  expect(await outcome(await start('long'))).toMatchObject({ status });
});
