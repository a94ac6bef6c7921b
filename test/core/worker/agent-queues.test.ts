// An agent that may not declare its queues waits for as long as a manager makes progress with them.
import { agent, capability } from 'muster';
import { ManualWorld } from 'muster/testing';
import { TopologyMissing } from '../../../src/base/errors/errors.js';

const CAPABILITIES = 60;

let world: ManualWorld;
beforeEach(async () => {
  world = await ManualWorld.open();
  const { instance } = world.client;
  Object.assign(instance, { config: { ...instance.config, MUSTER_TOPOLOGY: 'check' } });
});
afterEach(() => world.close());

/** The broker gets the queues of one capability per second, until it has `declared` of them. */
function join(declared: number) {
  const { bus } = world.client.instance.ports;
  const declare = bus.declare.bind(bus);
  const startedAt = world.clock.now();
  bus.declare = async (topology, how) => {
    const existing = Math.min(declared, (world.clock.now() - startedAt) / 1000);
    const missing = topology.queues.find(({ name }) => Number(/job_(\d+)/.exec(name)?.[1]) >= existing);
    if (missing !== undefined) throw TopologyMissing(missing.name);
    return declare(topology, how);
  };
  const offers = Array.from({ length: CAPABILITIES }, (_, n) => capability(`job_${n}`).handle(() => n));
  return world.until(agent('ann', offers).start(world.client));
}

it('joins although its queues take a minute', async () => {
  const running = await join(CAPABILITIES);
  expect(await world.until(world.client.result(await world.client.submit('job_59')))).toBe(59);
  await world.until(running.stop());
});

it('gives up when no further queues appear', async () => {
  await expect(join(CAPABILITIES / 2)).rejects.toMatchObject({ code: 'TOPOLOGY_MISSING' });
});
