// The queues of unoffered capabilities are removed without losing concurrently published messages.
import { capability } from '../../../src/core/worker/capability.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';

let w: World;
beforeEach(async () => {
  w = await world({ settings: { MUSTER_QUEUE_IDLE_MS: 1000 } });
});
afterEach(() => w.close());

const CLASSES = [0, 1, 2, 3] as const;

it('loses no published task and delays no joining agent while queues are removed', async () => {
  const { bus } = (await w.manager()).instance.ports;
  const done = new Set<string>();
  const flicker = capability('flicker').handle((_, { id }) => void done.add(id));
  const channel = await (await w.amqp()).createConfirmChannel();
  // These tasks are not stored until claimed, so losing the message loses the task.
  const publish = async (id: string, exchange: string, key: string): Promise<void> => {
    channel.publish(exchange, key, Buffer.from('{"capability":"flicker"}'), { messageId: id, persistent: true });
    await channel.waitForConfirms();
  };
  // After unbinding the queues, the manager checks that they are still empty. Delay that check until both messages
  // arrive.
  let sent = (): void => undefined;
  const bothSent = new Promise<void>((resolve) => {
    sent = resolve;
  });
  const { consume, inspect } = bus;
  const removing = new Promise<void>((resolve) => {
    jest.spyOn(bus, 'consume').mockImplementation((queue, ...more) => {
      if (queue === w.queueOf('flicker')) {
        jest.spyOn(bus, 'inspect').mockImplementation((name) => bothSent.then(() => inspect(name)));
        resolve();
      }
      return consume(queue, ...more);
    });
  });
  const first = await w.join('moth', flicker);
  await first.stop();
  await removing;
  const joining = w.join('moth', flicker);
  // The second message was in flight when the queue was unbound.
  await publish('parked', `${w.prefix}.task`, 'task.flicker.p2');
  await publish('late', '', w.queueOf('flicker'));
  sent();
  await joining;
  await eventually(
    () => [...done].sort(),
    (ids) => ids.join() === 'late,parked',
  );
});

it("keeps the dead-letter queue, and removes the capability's other queues", async () => {
  await w.manager();
  const fails = capability('fails').handle(() => {
    throw new Error('as always');
  });
  const agent = await w.join('sisyphus', fails);
  const task = await w.client.submit('fails', {}, { retry: { max_attempts: 1 } });
  await w.until('letter.kept', { letter: `${task.id}:1` });
  await agent.stop();
  // If the queues appeared to be in use, the manager checks again only after a minute.
  await w.until('queue.removed', { capability: 'fails', queues: 4 }, 100_000);
  const { bus } = w.client.instance.ports;
  expect(await Promise.all(CLASSES.map((priority) => bus.inspect(w.queueOf('fails', priority))))).toEqual(
    CLASSES.map(() => undefined),
  );
  await eventually(
    () => bus.inspect(`${w.prefix}.dlq.fails`),
    (seen) => seen?.messages === 1,
  );
}, 150_000);
