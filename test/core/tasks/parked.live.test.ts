// Tasks that no agent can take yet: parked until their capability is offered, republished after a purge, or held while
// paused.
import { capability } from '../../../src/core/worker/capability.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';

let w: World;
beforeEach(async () => {
  w = await world();
});
afterEach(() => w.close());

/** Waits until the client has stored the confirmations, so that they cannot overwrite the test's later changes. */
async function noted(tasks: readonly { readonly id: string }[]): Promise<void> {
  await eventually(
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
  await eventually(
    () => w.client.instance.ports.bus.inspect(`${w.prefix}.unrouted`),
    (seen) => seen?.messages === 0,
  );
});

it('a third-party task for an unoffered capability is parked, and runs once an agent offers it', async () => {
  await w.manager();
  const channel = await (await w.amqp()).createConfirmChannel();
  channel.publish(`${w.prefix}.task`, 'task.foreign.p1', Buffer.from('{"capability":"foreign","parameters":{"n":1}}'), {
    messageId: 'from-outside',
    persistent: true,
  });
  await channel.waitForConfirms();
  await w.join('host', echo('foreign'));
  await w.until('task.completed', { task: 'from-outside' });
  expect(await w.client.result('from-outside')).toEqual({ n: 1 });
});

it('a message whose routing key names no capability becomes a dead letter with that reason', async () => {
  await w.manager();
  const channel = await (await w.amqp()).createConfirmChannel();
  const { bus } = w.client.instance.ports;
  const wrong: [string, string][] = [
    ['task.build.high', "probably 'task.build.p1'"],
    ['task.Build.p0', "probably 'task.build.p0'"],
    ['task.build.p2 ', "probably 'task.build.p2'"],
    ['task.build', "probably 'task.build.p2'"],
    ['build', "'task.<capability>.p0'"],
  ];
  for (const [key, right] of wrong) {
    channel.publish(`${w.prefix}.task`, key, Buffer.from('{"capability":"build"}'), { messageId: 'typo' });
    await channel.waitForConfirms();
    const letter = await eventually(
      () => bus.get(`${w.prefix}.dlq.unknown`),
      (found) => found !== undefined,
    );
    const said = letter!.message.headers['x-muster-error-message'];
    expect(said).toMatch(`'${key}'`);
    expect(said).toContain(right);
    letter!.ack();
  }
});

it('a task cancelled while parked leaves no message behind', async () => {
  const early = await Promise.all([1, 2, 3].map((n) => w.client.submit('unheard-of', { n })));
  await noted(early);
  await w.client.cancel(early[1]!);
  await w.manager();
  // The other two wait in a separate queue.
  const { bus } = w.client.instance.ports;
  await eventually(
    async () => [await bus.inspect(w.queueOf('unheard-of')), await bus.inspect(`${w.prefix}.unrouted`)],
    ([own, parked]) => own?.messages === 2 && parked?.messages === 0,
    { withinMs: 30_000 },
  );
  await w.join('latecomer', echo('unheard-of'));
  expect(await Promise.all([early[0]!, early[2]!].map((task) => w.client.result(task)))).toEqual([{ n: 1 }, { n: 3 }]);
});

it('republishes a task at its next check if an operator purged its queue', async () => {
  const holder = capability('fragile').handle((input) => input);
  const agent = await w.join('keeper', holder);
  await agent.stop();
  const tasks = await Promise.all([1, 2, 3].map((n) => w.client.submit('fragile', { n })));
  await noted(tasks);
  const { bus, tasks: store } = w.client.instance.ports;
  const channel = await (await w.amqp()).createChannel();
  expect(await channel.purgeQueue(w.queueOf('fragile'))).toEqual({ messageCount: 3 });

  // The check is normally due ten minutes after the confirmation; run it now.
  await store.dispatched(
    tasks.map(({ id }) => ({ id, priority: 2 })),
    0,
  );
  await w.manager();
  // There may be more than three: if the broker takes over 2 s to store the messages, the next check finds the queue empty again.
  await eventually(
    () => bus.inspect(w.queueOf('fragile')),
    (seen) => seen !== undefined && seen.messages >= 3,
    { withinMs: 40_000 },
  );
  await w.join('keeper-2', holder);
  expect(await Promise.all(tasks.map((task) => w.client.result(task)))).toEqual([1, 2, 3].map((n) => ({ n })));
}, 90_000);

it('does not republish a task whose queue still holds messages', async () => {
  const agent = await w.join('keeper', echo('patient'));
  await agent.stop();
  const tasks = await Promise.all([1, 2, 3].map((n) => w.client.submit('patient', { n })));
  await noted(tasks);
  const { bus, tasks: store } = w.client.instance.ports;
  await eventually(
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
    return Math.min(...scores.filter((_, i) => i % 2 === 1).map(Number)) - Date.now();
  };
  await eventually(nextLook, (ms) => ms > 60_000, { withinMs: 40_000 });
  expect(await bus.inspect(w.queueOf('patient'))).toMatchObject({ messages: 3 });
  await w.join('keeper-2', echo('patient'));
  await Promise.all(tasks.map((task) => w.client.result(task)));
  expect(w.seen('task.duplicate')).toEqual([]);
}, 90_000);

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
