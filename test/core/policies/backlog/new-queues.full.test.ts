// A task that is published while its queue is being created is queued once, and a repair reaches it.
// As an administrator: the tests stop the manager, and agents declare their own queues.
import { setTimeout } from 'node:timers/promises';
import type { MessageProperties } from 'amqplib';
import { COPY_HEADER } from '../../../../src/base/bus/names.js';
import { classTopology } from '../../../../src/base/bus/topology.js';
import { capability } from '../../../../src/index.js';
import { openManagement } from '../../../../src/modules/tenancy/server-users/management.js';
import { eventually } from '../../../support/eventually.js';
import { sharedManagementUrl } from '../../../support/shared-servers.js';
import { type World, world } from '../../../support/world.js';
import { publish } from './waitlists.suite.js';

const NAMES = ['a', 'b', 'c', 'd', 'e'];

let w: World;
beforeEach(async () => {
  w = await world();
});
afterEach(() => w.close());

const queued = async (name: string) => (await w.client.instance.ports.bus.inspect(w.queueOf(name)))?.messages ?? 0;

/** The properties of the messages in a queue, which keeps them. */
async function messagesOf(name: string): Promise<MessageProperties[]> {
  const channel = await (await w.amqp()).createChannel();
  const { messageCount } = await channel.checkQueue(w.queueOf(name));
  const messages: MessageProperties[] = [];
  await channel.prefetch(65_535);
  await channel.consume(w.queueOf(name), (message) => messages.push(message!.properties));
  await eventually(
    async () => messages.length,
    (count) => count >= messageCount,
  );
  await channel.close();
  return messages;
}

/** Publishes tasks for each name until its queue has one, and returns how many. `create` runs meanwhile. */
async function publishWhile(create: (name: string) => Promise<unknown>): Promise<number[]> {
  const channel = await (await w.amqp()).createConfirmChannel();
  const published: number[] = [];
  for (const name of NAMES) {
    const body = Buffer.from(JSON.stringify({ capability: name }));
    let isFilling = false;
    const filling = Promise.all([create(name), eventually(() => queued(name), Boolean)]).finally(() => {
      isFilling = true;
    });
    // RabbitMQ nacks a message if one manager has bound the queue that another is still starting.
    const send = (messageId: string): Promise<void> =>
      new Promise((resolve) => {
        channel.publish(`${w.prefix}.task`, `task.${name}.p2`, body, { messageId }, (nack) =>
          resolve(nack ? setTimeout(100, messageId).then(send) : undefined),
        );
      });
    const sent: Promise<void>[] = [];
    while (!isFilling) {
      sent.push(send(`${name}${sent.length}`));
      // Sets the rate: the two bindings of a queue are about a millisecond apart.
      await setTimeout(1);
    }
    await Promise.all([filling, ...sent]);
    published.push(sent.length);
  }
  return published;
}

async function expectAllReached(published: number[]): Promise<void> {
  const preview = await w.client.backlog.cancel({ since: new Date(0) }, { dryRun: true });
  expect([preview.changed, preview.unstored]).toEqual([published.reduce((sum, sent) => sum + sent), undefined]);
  for (const [i, name] of NAMES.entries()) {
    const messages = await messagesOf(name);
    expect(new Set(messages.map(({ messageId }) => messageId)).size).toBe(published[i]);
    // A manager whose confirms are late forwards its messages again, and marks them. Routing must add no duplicate.
    const unmarked = messages.filter(({ headers }) => headers?.[COPY_HEADER] === undefined);
    expect(new Set(unmarked.map(({ messageId }) => messageId)).size).toBe(unmarked.length);
  }
}

it('while managers create the queue', async () => {
  await Promise.all([w.manager(), w.manager()]);
  await expectAllReached(await publishWhile(async () => {}));
}, 60_000);

it('while a joining agent creates the queue', async () => {
  await w.manager();
  await w.stopManagers();
  for (const name of NAMES) await w.client.queues.pause(name);
  const published = await publishWhile(async (name) => {
    const offer = capability(name).handle(() => {});
    await (await w.join('ann', offer)).stop();
  });
  await w.manager();
  await expectAllReached(published);
}, 60_000);

it('an agent whose login may not declare bridges joins, and reports that', async () => {
  await w.manager();
  const management = openManagement(sharedManagementUrl());
  const username = `${w.prefix}.narrow`;
  await management.put(`/users/${username}`, { password: 'secret', tags: '' });
  await management.put(`/permissions/%2F/${username}`, { configure: '^(?!.*[.]bridge$)', write: '.*', read: '.*' });
  const AMQP_URL = Object.assign(new URL(String(w.settings.AMQP_URL)), { username, password: 'secret' }).href;
  const job = capability('job').handle(() => 'done');
  const ann = await w.join('ann', job, {}, { AMQP_URL });
  expect((await w.until('loop.failed', { loop: 'bus topology' })).error).toContain('.bridge');
  expect(await w.client.result(await w.client.submit('job'))).toBe('done');
  await ann.stop();
  await publish(w.client, ['a']);
  expect(await w.client.backlog.cancel({ capability: 'job' })).toMatchObject({ changed: 1 });
  await management.delete(`/users/${username}`);
});

it.each(['deleted', 'unbound'])(
  'a bridge that a crash left linked adds no duplicate, and loses no task once its queue is %s',
  async (how) => {
    await w.manager();
    await w.stopManagers();
    const { bus } = w.client.instance.ports;
    const topology = classTopology(w.prefix, 'job', 2);
    await bus.declare(topology, 'once');
    const channel = await (await w.amqp()).createConfirmChannel();
    await channel.bindExchange(`${w.prefix}.ingest.job.p2.bridge`, `${w.prefix}.delay.deliver`, 'task.job.p2');
    await publish(w.client, ['a']);
    expect(await bus.inspect(w.queueOf('job'))).toMatchObject({ messages: 1 });

    await (how === 'deleted' ? bus.removeQueue(w.queueOf('job')) : bus.unbind(topology.bindings, topology.taps));
    await publish(w.client, ['b']);
    expect(await w.client.backlog.cancel({ capability: 'job' })).toMatchObject({ unstored: 2, unrouted: 1 });
  },
);
