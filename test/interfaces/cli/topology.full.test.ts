// `muster topology apply`, which a deployment runs before starting a new version.
import { feedQueue, taskQueue } from '../../../src/base/bus/topology.js';
import { type World, world } from '../../support/world.js';
import { environmentOf, json, muster } from './terminal.js';

jest.setTimeout(60_000);

let w: World;
beforeAll(async () => {
  w = await world();
});
afterAll(() => w.close());

const inspect = (queue: string) => w.client.instance.ports.bus.inspect(queue);

it('declares the queues of the named capabilities, and is idempotent', async () => {
  const queue = taskQueue(w.prefix, 'build', 0);
  expect(await inspect(queue)).toBeUndefined();
  for (let i = 0; i < 2; i++) {
    const applied = await json(['topology', 'apply', '-c', 'build', '-c', 'test'], environmentOf(w));
    expect(applied).toMatchObject({ code: 0, document: { prefix: w.prefix, capabilities: ['build', 'test'] } });
  }
  expect(await inspect(queue)).toEqual({ messages: 0, consumers: 0 });
  // An API whose user may not declare anything can use it.
  expect(await inspect(feedQueue(w.prefix))).toEqual({ messages: 0, consumers: 0 });
  const entries = await w.client.instance.ports.journal.read({ limit: 9 });
  // The second run had nothing to create.
  expect(entries).toMatchObject([{ action: 'topology.apply', object: w.prefix, outcome: 'done' }]);
  expect(entries[0]?.details?.made).toEqual(expect.arrayContaining([queue, feedQueue(w.prefix)]));
});

it('fails on a conflicting declaration, and changes nothing', async () => {
  const queue = taskQueue(w.prefix, 'odd', 2);
  const channel = await (await w.amqp()).createChannel();
  await channel.assertQueue(queue, { durable: true });
  const refused = await muster(['topology', 'apply', '-c', 'odd'], environmentOf(w));
  expect(refused.code).not.toBe(0);
  expect(refused.err).toContain(queue);
  // The queue is still a classic queue; otherwise this would be rejected.
  await channel.assertQueue(queue, { durable: true });
  await channel.deleteQueue(queue);
});

it('rejects invalid names', async () => {
  expect(await muster(['topology', 'apply', '-c', 'No.Name'], environmentOf(w))).toMatchObject({ code: 2 });
});
