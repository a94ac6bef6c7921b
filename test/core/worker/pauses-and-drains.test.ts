// Task intake while capabilities are paused, and while an agent stops.

import { capability } from '../../../src/core/worker/capability.js';
import { VirtualWorld } from '../virtual-world.js';

let w: VirtualWorld;
beforeAll(async () => {
  w = await VirtualWorld.open();
});
afterAll(() => w.close());

/** Runs until the test ends it. */
function held(name: string) {
  const ends: (() => void)[] = [];
  const offer = capability(name).handle(() => new Promise<void>((resolve) => void ends.push(resolve)));
  const end = async (): Promise<void> => {
    await w.eventually(
      () => ends,
      (all) => all.length > 0,
    );
    ends.shift()!();
  };
  return { offer, end };
}
const quick = (name: string) => capability(name).handle(async () => 'done');

/** The state of a dependent task after its dependency in the same run has ended. */
async function stateAfter(dependent: string, first: string): Promise<string | undefined> {
  await w.until('task.completed', { task: first });
  return (await w.client.task(dependent))?.status;
}

it('does not start a dependent or directly addressed task of a capability that was paused meanwhile', async () => {
  const { offer, end } = held('build');
  const running = await w.join('builder', [offer, quick('ship')]);
  const run = await w.client.run({
    tasks: [
      { key: 'build', capability: 'build' },
      { key: 'ship', capability: 'ship', after: ['build'] },
    ],
  });
  await w.until('task.started', { task: `${run.id}.build` });
  await running.instance.ports.agents.setPaused('ship', true);
  const addressed = await w.client.submit('ship', null, { assignedTo: 'builder' });
  await end();
  expect(await stateAfter(`${run.id}.ship`, `${run.id}.build`)).toBe('ready');
  expect(await w.client.task(addressed.id)).toMatchObject({ status: 'ready', attempt: 0 });
  await running.instance.ports.agents.setPaused('ship', false);
  expect(await w.client.result(addressed)).toBe('done');
  expect(await w.client.runOutcome(run.id)).toMatchObject({ status: 'completed' });
});

it('does not give a slot reserved for P0 to a less urgent dependent task', async () => {
  const { offer, end } = held('long');
  await w.join('careful', [offer, quick('urgent'), quick('later')], { concurrency: 2, reserveP0: 1 });
  const long = await w.client.submit('long');
  await w.until('task.started', { task: long.id });
  const run = await w.client.run({
    tasks: [
      { key: 'urgent', capability: 'urgent', priority: 'P0' },
      { key: 'later', capability: 'later', priority: 'P3', after: ['urgent'] },
    ],
  });
  expect(await stateAfter(`${run.id}.later`, `${run.id}.urgent`)).toMatch(/ready|dispatched/);
  await end();
  expect(await w.client.runOutcome(run.id)).toMatchObject({ status: 'completed' });
});

it('does not rejoin after losing its lease if it is stopped meanwhile', async () => {
  const running = await w.join('leaver', quick('leave'));
  const { ports, id } = running.instance;
  await ports.agents.leave('leaver', id, 'lease_expired');
  await w.until('agent.left', { agent: 'leaver', reason: 'lease_expired' });
  await running.stop();
  await w.sleep(3000);
  expect(await w.redis.hget(`${w.keyPrefix}:agents`, 'leaver')).toBeNull();
});
