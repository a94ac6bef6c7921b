// A routed task does not wait for an agent that is notified of it and does not claim. Runs on virtual time.
import { once } from 'node:events';
import { agent, capability } from '../../../../src/index.js';
import { httpAgentsOf } from '../../../../src/interfaces/http-agents/agents.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';

const CARD = { agent_id: 'ann', agent_name: 'ann', tags: ['gpu'], capabilities: [{ name: 'job' }] };

let world: ManualWorld;
beforeEach(async () => {
  world = await ManualWorld.open();
});
afterEach(() => world.close());

it('starts a task on an agent that joins after the notified one has left', async () => {
  const { client } = world;
  const agents = httpAgentsOf(client.instance);
  const { instance } = await world.until(agents.register(CARD));
  const task = await world.until(client.submit('job', {}, { requires: ['gpu'] }));
  await world.until(agents.leave('ann', instance));
  await world.advance(1);
  await world.until(client.instance.dispatcher.flushed());
  const bob = await world.until(
    agent(
      'bob',
      capability('job').handle(() => 'bob'),
      { tags: ['gpu'] },
    ).start(client),
  );
  expect(await world.until(client.result(task), 10_000)).toBe('bob');
  await world.until(bob.stop());
});

it('leaves a task to a less loaded agent for one second', async () => {
  const { client } = world;
  const began: number[] = [];
  const job = capability('job').handle((_, { signal }) => {
    began.push(client.instance.ports.clock.now());
    return once(signal, 'abort');
  });
  await world.until(agent('bob', job, { tags: ['gpu'], concurrency: 2 }).start(client));
  await world.until(client.submit('job', {}, { route: 'least-connections' }));
  await world.advance(100);
  await world.until(httpAgentsOf(client.instance).register(CARD));
  const submittedAt = client.instance.ports.clock.now();
  await world.until(client.submit('job', {}, { route: 'least-connections' }));
  await world.advance(3000);
  expect(began[1]! - submittedAt).toBeGreaterThanOrEqual(1000);
  expect(began[1]! - submittedAt).toBeLessThan(1600);
});
