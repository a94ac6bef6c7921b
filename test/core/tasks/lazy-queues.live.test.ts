// With MUSTER_QUEUES=on-demand, RabbitMQ has only the task queues that were used.
import { capabilityTopology } from '../../../src/base/bus/topology.js';
import { capability } from '../../../src/core/worker/capability.js';
import { type World, world } from '../../support/world.js';

let w: World;
beforeAll(async () => {
  w = await world({ settings: { MUSTER_QUEUES: 'on-demand', MUSTER_ASSIGN: 'off' } });
  await w.manager();
});
afterAll(() => w.close());

it.each(['create', 'check'])('creates one queue per class in use, with MUSTER_TOPOLOGY=%s', async (mode) => {
  const names = [`${mode}-a`, `${mode}-b`];
  const existing = async (): Promise<string[]> => {
    const all = names.flatMap((name) => capabilityTopology(w.prefix, name).queues.map((queue) => queue.name));
    const states = await Promise.all(all.map((queue) => w.client.instance.ports.bus.inspect(queue)));
    return all.filter((_, i) => states[i] !== undefined).map((queue) => queue.slice(w.prefix.length + 1));
  };
  const offers = names.map((name) =>
    capability(name).handle((_, { attempt }) => {
      if (attempt === 1) throw new Error('first attempt');
      return attempt;
    }),
  );
  await w.join(`agent-${mode}`, offers, {}, { MUSTER_TOPOLOGY: mode });
  expect(await existing()).toEqual([`dlq.${mode}-a`, `dlq.${mode}-b`]);

  const { id } = await w.client.submit(`${mode}-a`, {}, { priority: 'P0' });
  expect(await w.client.result(id)).toBe(2);
  expect(await existing()).toEqual([`task.${mode}-a.p0`, `dlq.${mode}-a`, `dlq.${mode}-b`]);
  expect(w.seen('loop.failed')).toEqual([]);
});
