// Messages that RabbitMQ cannot route to a task queue, and messages that an operator has purged.
import { capability } from '../../../src/core/worker/capability.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';

let w: World;
beforeAll(async () => {
  w = await world();
});
afterEach(() => Promise.all([w.endMembers(), w.stopManagers()]));
afterAll(() => w.close());

/** Waits until the client has stored the confirmations, so that they cannot overwrite the test's later changes. */
async function noted(tasks: readonly { readonly id: string }[]): Promise<void> {
  await eventually(
    () => Promise.all(tasks.map(({ id }) => w.client.instance.ports.tasks.find(id))),
    (found) => found.every((task) => task?.status === 'dispatched'),
  );
}

const echo = (name: string) => capability(name).handle((input) => input);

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
