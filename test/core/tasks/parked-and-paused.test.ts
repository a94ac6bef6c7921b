// Tasks that no agent can take yet: parked until their capability is offered, or held while it is paused.

import { capability } from '../../../src/core/worker/capability.js';
import { VirtualWorld } from '../virtual-world.js';

let w: VirtualWorld;
beforeEach(async () => {
  w = await VirtualWorld.open();
});
afterEach(() => w.close());

/** Waits until the client has stored the confirmations, so that they cannot overwrite the test's later changes. */
async function noted(tasks: readonly { readonly id: string }[]): Promise<void> {
  await w.eventually(
    () => Promise.all(tasks.map(({ id }) => w.client.instance.ports.tasks.find(id))),
    (found) => found.every((task) => task?.status === 'dispatched'),
  );
}

const echo = (name: string) => capability(name).handle((input) => input);

it('tasks for an unoffered capability wait, and run once an agent offers it', async () => {
  await w.manager();
  const early = await Promise.all([1, 2, 3].map((n) => w.client.submit('novel', { n })));
  const addressed = await w.client.submit('novel', { n: 4 }, { assignedTo: 'author' });
  const least = await w.client.submit('novel', { n: 5 }, { route: 'least-connections' });
  await Promise.all(early.map((task) => w.until('task.dispatched', { task: task.id })));
  expect((await w.client.tasks({ capability: 'novel' })).map((task) => task.attempt)).toEqual([0, 0, 0, 0, 0]);

  await w.join('author', echo('novel'));
  const tasks = [...early, addressed, least];
  expect(await Promise.all(tasks.map((task) => w.client.result(task)))).toEqual([1, 2, 3, 4, 5].map((n) => ({ n })));
  await w.eventually(
    () => w.client.instance.ports.bus.inspect(`${w.prefix}.unrouted`),
    (seen) => seen?.messages === 0,
  );
});

it('a task cancelled while parked leaves no message behind', async () => {
  const early = await Promise.all([1, 2, 3].map((n) => w.client.submit('unheard-of', { n })));
  await noted(early);
  await w.client.cancel(early[1]!);
  await w.manager();
  // The other two wait in a separate queue.
  const { bus } = w.client.instance.ports;
  await w.eventually(
    async () => [await bus.inspect(w.queueOf('unheard-of')), await bus.inspect(`${w.prefix}.unrouted`)],
    ([own, parked]) => own?.messages === 2 && parked?.messages === 0,
  );
  await w.join('latecomer', echo('unheard-of'));
  expect(await Promise.all([early[0]!, early[2]!].map((task) => w.client.result(task)))).toEqual([{ n: 1 }, { n: 3 }]);
});

it('does not republish a task whose queue still holds messages', async () => {
  const agent = await w.join('keeper', echo('patient'));
  await agent.stop();
  const tasks = await Promise.all([1, 2, 3].map((n) => w.client.submit('patient', { n })));
  await noted(tasks);
  const { bus, tasks: store } = w.client.instance.ports;
  await w.eventually(
    () => bus.inspect(w.queueOf('patient')),
    (seen) => seen?.messages === 3,
  );
  await store.dispatched(
    tasks.map(({ id }) => ({ id, priority: 2 })),
    0,
  );
  await w.manager();
  // After the check, the next check is far in the future again.
  const nextLook = async () => {
    const scores = await w.redis.zrange(`${w.prefix}:ready:p2`, '0', '-1', 'WITHSCORES');
    return Math.min(...scores.filter((_, i) => i % 2 === 1).map(Number)) - w.clock.now();
  };
  await w.eventually(nextLook, (ms) => ms > 60_000);
  expect(await bus.inspect(w.queueOf('patient'))).toMatchObject({ messages: 3 });
  await w.join('keeper-2', echo('patient'));
  await Promise.all(tasks.map((task) => w.client.result(task)));
  expect(w.seen('task.duplicate')).toEqual([]);
});

it.each(['pull', 'push'] as const)('no agent consumes a paused queue until it is resumed (%s)', async (fetchMode) => {
  const { agents } = w.client.instance.ports;
  const offers = [echo('still'), echo('moving')];
  await w.join('one', offers, { fetchMode });
  await agents.setPaused('still', true);
  // An agent that joins during the pause must also respect it.
  await w.join('two', offers, { fetchMode });
  const still = await Promise.all(Array.from({ length: 20 }, (_, n) => w.client.submit('still', { n })));
  const direct = await w.client.submit('still', { n: 20 }, { route: 'least-connections' });
  const moving = await Promise.all(Array.from({ length: 40 }, (_, n) => w.client.submit('moving', { n })));
  await Promise.all(moving.map((task) => w.client.result(task)));
  expect(w.seen('task.started', { capability: 'still' })).toEqual([]);

  await w.manager();
  await agents.setPaused('still', false);
  const results = await Promise.all([...still, direct].map((task) => w.client.result(task)));
  expect(results).toEqual(Array.from({ length: 21 }, (_, n) => ({ n })));
});
