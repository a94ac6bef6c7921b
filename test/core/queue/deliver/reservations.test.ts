// A task does not wait for an agent that leaves its reservation unused. Runs on virtual time.
import { agent, capability } from '../../../../src/index.js';
import { httpAgentsOf } from '../../../../src/interfaces/http-agents/agents.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';

const CARD = { agent_id: 'ann', agent_name: 'ann', tags: ['gpu'], capabilities: [{ name: 'job' }] };

let world: ManualWorld;
beforeEach(async () => {
  world = await ManualWorld.open();
});
afterEach(() => world.close());

it('dispatches a task again if its agent leaves before the confirm of its message is stored', async () => {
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

it('sends ever fewer messages to a sole agent that does not claim', async () => {
  const { client } = world;
  const { agents, bus } = client.instance.ports;
  const { instance } = await world.until(httpAgentsOf(client.instance).register(CARD));
  await agents.beat(instance, 3_600_000);
  await world.until(client.submit('job', {}, { requires: ['gpu'] }));
  await world.advance(240_000);
  expect(await bus.inspect('muster.inbox.ann')).toMatchObject({ messages: 6 });
});
