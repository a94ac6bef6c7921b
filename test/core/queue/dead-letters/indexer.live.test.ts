// The broker feeds the dead letter index, so every message in a dead-letter queue can be found, whatever its origin.

import { deadLetterQueue, exchangeName, malformedQueue, taskKey } from '../../../../src/base/bus/topology.js';
import { capability } from '../../../../src/core/worker/capability.js';
import { eventually } from '../../../support/eventually.js';
import { type World, world } from '../../../support/world.js';

let fleet: World;
beforeAll(async () => {
  fleet = await world();
  await fleet.manager();
});
afterEach(() => fleet.endMembers());
afterAll(() => fleet.close());

const failing = (name: string) =>
  capability(name, { retry: { max_attempts: 1 } }).handle(() => {
    throw Object.assign(new Error('no such branch: "main"'), { code: 'NO_BRANCH' });
  });
const letters = () => fleet.client.instance.ports.letters;
const messagesIn = async (queue: string) => (await fleet.client.instance.ports.bus.inspect(queue))?.messages;

/** A message as a third-party publisher would send it. */
async function publish(
  exchange: 'task' | 'submit' | 'result' | 'dlx',
  key: string,
  body: Buffer,
  options: object = {},
) {
  const channel = await (await fleet.amqp()).createConfirmChannel();
  channel.publish(exchangeName(fleet.prefix, exchange), key, body, { persistent: true, ...options });
  await channel.waitForConfirms();
  await channel.close();
}

it('indexes each unreadable message once, under a distinct name', async () => {
  await publish('submit', 'run', Buffer.from('{"tasks": ['), { messageId: 'm-1' });
  await publish('submit', 'run', Buffer.from('{"tasks": ['), { messageId: 'm-1' });
  await publish('result', 'x', Buffer.from([0, 255, 1]));
  await eventually(letters().count.bind(letters()), (count) => count === 3);
  const found = [];
  for await (const page of letters().all()) found.push(...page);
  expect(found.map(({ source, reason, message_id }) => [source, reason, message_id]).sort()).toEqual([
    ['result', 'malformed', undefined],
    ['submit', 'malformed', 'm-1'],
    ['submit', 'malformed', 'm-1'],
  ]);
  expect(found.every(({ queue, task }) => queue === malformedQueue(fleet.prefix) && task === undefined)).toBe(true);
  await eventually(
    () => messagesIn(malformedQueue(fleet.prefix)),
    (count) => count === 3,
    { withinMs: 40_000 },
  );
});

it('does not lose a dead letter that has no queue', async () => {
  await publish('dlx', 'nobody.knows', Buffer.from('{}'), { messageId: 'stray' });
  const { letter } = await fleet.until('letter.kept');
  expect(await letters().find(letter)).toMatchObject({ source: 'unrouted', message_id: 'stray' });
  await publish('dlx', taskKey('gone', 2), Buffer.from('{"capability":"gone"}'), { messageId: 'late' });
  await fleet.until('letter.kept', { capability: 'gone' });
  await eventually(
    () => messagesIn(deadLetterQueue(fleet.prefix, 'gone')),
    (count) => count === 1,
    { withinMs: 40_000 },
  );
});

describe('a message that exceeds the delivery limit of its queue', () => {
  async function giveBack(name: string) {
    const channel = await (await fleet.amqp()).createChannel();
    const queue = fleet.queueOf(name);
    await eventually(
      async () => {
        const message = await channel.get(queue);
        if (message !== false) channel.reject(message, true);
        return fleet.seen('task.dead').length + fleet.seen('letter.kept').length;
      },
      (seen) => seen > 0,
      { withinMs: 40_000, everyMs: 5 },
    );
    await channel.close();
  }

  it('ends its task, which gets a dead letter and can be redriven', async () => {
    const offers = capability('work').handle(() => 'done');
    const ann = await fleet.join('ann', offers);
    await ann.stop();
    const task = await fleet.client.submit('work', { n: 1 });
    await fleet.until('task.dispatched');
    await giveBack('work');
    await fleet.until('task.dead', { task: task.id, reason: 'delivery_limit' });
    const { letter } = await fleet.until('letter.kept');
    expect(await letters().find(letter)).toMatchObject({ id: `${task.id}:1`, reason: 'delivery_limit', death: 1 });
    await fleet.join('ann', offers);
    await fleet.client.instance.taskCommands.redrive({ id: task.id, death: 1 });
    expect(await fleet.client.result(task)).toBe('done');
  });

  it('is indexed unchanged if its task is unknown', async () => {
    await (await fleet.join('ann', failing('work'))).stop();
    const body = Buffer.from('{"capability":"work","parameters":{"n":1}}');
    await publish('task', taskKey('work', 2), body, { messageId: 'stray-1', headers: { 'x-muster-stored': true } });
    await giveBack('work');
    const { letter } = await fleet.until('letter.kept');
    expect(await letters().find(letter)).toMatchObject({
      id: expect.stringMatching(/^broker-/),
      task: 'stray-1',
      reason: 'delivery_limit',
      capability: 'work',
      death: 0,
      excerpt: body.toString(),
      error: { code: 'DELIVERY_LIMIT' },
    });
    expect(Date.parse((await letters().find(letter))!.died_at)).toBeGreaterThan(Date.now() - 60_000);
  });
});

it('indexes a message that is too large to republish', async () => {
  await fleet.close();
  fleet = await world({ settings: { MUSTER_MAX_PAYLOAD: 2000 } });
  await fleet.manager();
  await publish('submit', 'run', Buffer.alloc(3000, 'x'));
  const { letter } = await fleet.until('letter.kept');
  expect(await letters().find(letter)).toMatchObject({ reason: 'rejected', source: 'submit', bytes: 3000 });
});
