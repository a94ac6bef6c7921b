// Every kind of agent runs the tasks in a pack that release 0.6.0 has left in a queue.
// As an administrator: it rewrites queues, and starts its manager late.

import { capabilityTopology } from '../../../src/base/bus/topology.js';
import { capability } from '../../../src/core/worker/capability.js';
import { startAmqpAgent } from '../../support/amqp-agent.js';
import { eventually } from '../../support/eventually.js';
import { serving } from '../../support/http.js';
import { HttpAgent } from '../../support/http-agent.js';
import { packQueued } from '../../support/packs.js';
import { type World, world } from '../../support/world.js';

let w: World;
const bus = () => w.client.instance.ports.bus;
beforeAll(async () => {
  w = await world({ settings: { MUSTER_QUEUE_IDLE_MS: 1000 } });
});
afterEach(() => w.endMembers());
afterAll(() => w.close());

/** Resolves to the ids of the tasks, which share one message. */
async function pack(count: number, name = 'work', damage = 0): Promise<readonly string[]> {
  if (name === 'work') await bus().declare(capabilityTopology(w.prefix, name));
  const run = await w.client.run({
    tasks: Array.from({ length: count }, (_, i) => ({ capability: name, parameters: { text: `ü\n${i}` } })),
  });
  if (name !== 'work') await w.until('message.parked');
  await packQueued(w.client, w.queueOf(name), count, damage);
  return run.tasks;
}

const results = (ids: readonly string[]) => Promise.all(ids.map((id) => w.client.result(id)));
const started = () => w.seen('task.started').map(({ task }) => task);
const echo = capability('work').handle((input) => input);

it.each(['auto', 'push', 'pull'] as const)('an agent in mode %s runs each task once', async (fetchMode) => {
  const tasks = await pack(32);
  await w.join('ann', echo, { concurrency: 4, fetchMode });
  expect(await results(tasks)).toEqual(tasks.map((_, i) => ({ text: `ü\n${i}` })));
  expect(started().sort()).toEqual([...tasks].sort());
  await w.endMembers();
  expect(await bus().get(w.queueOf('work'))).toBeUndefined();
});

it('an HTTP agent gets the tasks one by one', async () => {
  const tasks = await pack(3);
  const http = await serving(await w.connect());
  try {
    const agent = new HttpAgent(http.api.url, 'http');
    await agent.register(['work']);
    for (const _ of tasks) {
      const task = await agent.one();
      await agent.say('complete', task, { output: task.id });
    }
    expect(await results(tasks)).toEqual(tasks);
    await http.ask('DELETE /agents/http');
  } finally {
    await http.stop();
  }
});

describe('with a manager', () => {
  beforeAll(() => w.manager());

  it('a bus-only agent gets the tasks one by one', async () => {
    const tasks = await pack(3);
    const agent = await startAmqpAgent({
      ...(await w.connect()).instance.ports,
      prefix: w.prefix,
      id: 'http',
      capability: { name: 'work' },
      work: async ({ id }) => ({ output: id }),
    });
    expect(await results(tasks)).toEqual(tasks);
    await agent.stop();
  });

  it('a damaged pack becomes a dead letter', async () => {
    await pack(2, 'work', 1);
    await w.join('ann', echo);
    await w.until('letter.kept');
    expect(started()).toEqual([]);
  });

  it('removes cancelled tasks from an unconsumed pack, so that they cannot run after their records are deleted', async () => {
    const tasks = await pack(4, 'unoffered');
    await Promise.all(tasks.slice(0, 2).map((id) => w.client.cancel(id)));
    for (const task of tasks.slice(0, 2)) await w.until('task.duplicate', { task });
    for (const id of tasks.slice(2)) {
      const left = await eventually(
        () => bus().get(w.queueOf('unoffered')),
        (delivery) => delivery !== undefined,
      );
      expect(left!.message.messageId).toBe(id);
      left!.ack();
    }
  });
});
