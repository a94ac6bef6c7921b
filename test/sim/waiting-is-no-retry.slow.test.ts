// The chart of a run and `task why` describe a suspension as a wait.

import { agent, capability, workflow } from '../../src/index.js';
import { ManualWorld } from '../../src/interfaces/testing/index.js';
import { renderWaterfall, waterfall } from '../../src/modules/views/tasks/rules/waterfall.js';
import { explainEnded } from '../../src/modules/views/why/rules/ended.js';
import type { StoredTaskSnapshot } from '../../src/modules/views/why/rules/snapshot.js';

let world: ManualWorld;
let worker: { stop(): Promise<unknown> };
beforeEach(async () => {
  world = await ManualWorld.open();
  const work = capability('work').handle(async (input, context) => {
    if ((input as { fails?: boolean }).fails === true && context.attempt === 1) throw new Error('once');
    for (const key of ['a', 'b']) await context.sleep(key, 60_000);
  });
  worker = await agent('ann', [work, workflow('parent', (_, flow) => flow.task('child', 'work', {}))]).start(
    world.client,
  );
});
afterEach(async () => {
  await world.until(worker.stop());
  await world.close();
});

async function describeTask(id: string) {
  const task = (await world.client.task(id))!;
  const nowMs = world.clock.now();
  const view = waterfall([task], await world.client.instance.ports.tasks.findTreeTasks([id], true), nowMs);
  const suspended = view.rows[0]!.segments.filter(({ kind }) => kind === 'suspended');
  return {
    waitedS: Math.round(suspended.reduce((sum, { fromMs, toMs }) => sum + toMs - fromMs, 0) / 1000),
    chart: renderWaterfall(view, { width: 160 }).join('\n'),
    why: () => explainEnded({ task, nowMs } as StoredTaskSnapshot).sentence,
  };
}

it('shows a task that never failed as waiting, at every stage', async () => {
  const { id } = await world.client.submit('work', {});
  for (const waitedS of [45, 90, 120]) {
    await world.advance(45_000);
    const described = await describeTask(id);
    expect(described.waitedS).toBe(waitedS);
    expect(described.chart).toContain('waited (suspended)');
    expect(described.chart).not.toMatch(/retried|attempt/);
  }
  expect((await describeTask(id)).why()).toMatch(
    / after its submission, on attempt 1 of 3; its handler was suspended 2 times$/,
  );
});

it('still counts the attempt that failed', async () => {
  const { id } = await world.client.submit('work', { fails: true });
  for (let stage = 0; stage < 3; stage++) {
    await world.advance(45_000);
    expect((await describeTask(id)).chart).toContain('attempt 2');
  }
});

it('reports that a task was cancelled while it waited', async () => {
  const { id } = await world.client.submit('work', {});
  await world.advance(90_000);
  await world.client.cancel(id);
  expect((await describeTask(id)).why()).toMatch(/attempt 1, while it was suspended$/);
});

it('does not count the waits of a step as attempts in the timeline of its workflow', async () => {
  const task = await world.client.submit('parent', {});
  await world.until(world.client.result(task));
  expect(await world.client.workflows.steps(task.id)).toMatchObject([{ name: 'child', attempts: 1 }]);
});
