// An agent reports its progress while a slow broker creates its queues.
import { agent, capability } from 'muster';
import { ManualWorld } from '../../../src/interfaces/testing/simulation/manual-world.js';

it.each([
  [0, []],
  [600, [20, 40]],
])('reports its progress every ten seconds, if a declaration takes %i ms', async (ms, expected) => {
  const world = await ManualWorld.open();
  const { ports } = world.client.instance;
  const declare = ports.bus.declare.bind(ports.bus);
  ports.bus.declare = (topology, how) => {
    if (topology.queues.length > 0) world.clock.skip(ms);
    return declare(topology, how);
  };
  const progress: number[] = [];
  const observe: typeof ports.observe = (emitter) =>
    void emitter.on((event) => event.event === 'agent.joining' && progress.push(event.declared));
  Object.assign(ports, { observe });
  const offers = Array.from({ length: 45 }, (_, n) => capability(`job-${n}`).handle(() => null));

  const running = await world.until(agent('ann', offers).start(world.client));

  expect(progress).toEqual(expected);
  await world.until(running.stop());
  await world.close();
});
