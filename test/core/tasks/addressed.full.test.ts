// What only RabbitMQ can show about published tasks: returns, the routing of addresses, and expiration.

import type { ConfirmChannel, Options } from 'amqplib';
import { capability } from '../../../src/index.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';

let w: World;
let channel: ConfirmChannel;
const returned = new Set<string>();
const ran: string[] = [];

beforeAll(async () => {
  w = await world({ settings: { MUSTER_QUEUE_IDLE_MS: 1000 } });
  channel = await (await w.amqp()).createConfirmChannel();
  channel.on('return', ({ content }) => returned.add(JSON.parse(String(content)).id));
});
afterEach(() => w.endMembers());
afterAll(() => w.close());

/** RabbitMQ sends a return before the confirm. */
async function publish(
  exchange: string,
  key: string,
  task: { id: string; [field: string]: unknown },
  options: Options.Publish = {},
) {
  const body = Buffer.from(JSON.stringify({ capability: 'print', ...task }));
  channel.publish(`${w.prefix}.${exchange}`, key, body, { mandatory: true, persistent: true, ...options });
  await channel.waitForConfirms();
  return returned.delete(task.id) ? 'returned' : 'accepted';
}

function join(id: string, gate?: Promise<void>) {
  const print = capability('print').handle(async (_, context) => {
    ran.push(context.id);
    await gate;
  });
  return w.join(id, print, { concurrency: 1 });
}

async function joinAndLoseInbox(id: string): Promise<void> {
  await (await join(id)).stop();
  await eventually(
    () => w.client.instance.ports.bus.inspect(`${w.prefix}.inbox.${id}`),
    (inbox) => inbox === undefined,
  );
}

const reaches = (id: string, status: string) =>
  eventually(
    () => w.client.task(id),
    (task) => task?.status === status,
  );

it('a task for an unknown agent is returned', async () => {
  await w.manager();
  expect(await publish('agent', 'nobody', { id: 'unknown' })).toBe('returned');
});

it('a task for a departed agent outlasts an outage of the managers', async () => {
  await w.manager();
  await joinAndLoseInbox('ann');
  await w.stopManagers();
  expect(await publish('agent', 'ann', { id: 'kept' })).toBe('accepted');
  expect(await publish('agent', 'ann', { id: 'own' }, { headers: { 'x-muster-stored': true } })).toBe('returned');
  await w.manager();
  await join('ann');
  expect(await reaches('kept', 'completed')).toMatchObject({ assigned_to: 'ann', attempt: 1 });
});

it('an address ends after MUSTER_ADDRESS_TTL_MS', async () => {
  await w.manager({ MUSTER_ADDRESS_TTL_MS: 1000 });
  await joinAndLoseInbox('bob');
  const late = () => publish('agent', 'bob', { id: 'late' });
  expect(await eventually(late, (answer) => answer === 'returned')).toBe('returned');
});

describe.each([
  ['task', 'task.print.p2'],
  ['agent', 'cid'],
])('the expiration of a message to the exchange %s', (exchange, key) => {
  async function occupy(id: string, options?: Options.Publish): Promise<() => void> {
    let free = (): void => undefined;
    await w.manager();
    await join('cid', new Promise((resolve) => (free = resolve)));
    await publish(exchange, key, { id }, options);
    await reaches(id, 'running');
    return free;
  }

  it.each([
    ['queued', {}],
    ['delayed', { delay_ms: 1000 }],
  ])('ends a %s task, with one dead letter that can be replayed', async (name, fields) => {
    const id = `${exchange}-${name}`;
    const free = await occupy(`before-${id}`);
    await publish(exchange, key, { id, ...fields }, { expiration: 2000 });
    expect(await reaches(id, 'dead')).toMatchObject({ reason: 'deadline', error: { code: 'EXPIRED' } });
    free();
    await publish(exchange, key, { id: `after-${id}` });
    await reaches(`after-${id}`, 'completed');
    expect(ran).not.toContain(id);

    await w.until('letter.kept', { letter: `${id}:1` });
    const desk = await DeadLetters.of(w.client.instance, 'operator');
    expect(await desk.replay({ filter: {} })).toMatchObject({ redriven: 1, refused: [] });
    await reaches(id, 'completed');
  });

  it('runs a delayed task whose message has expired in its queue', async () => {
    const id = `${exchange}-outlived`;
    await w.manager();
    // A queue of its own: after earlier expirations, RabbitMQ 3.10 may expire a message only when it is fetched.
    const post = capability('post').handle(() => 'sent');
    await (await w.join('cid', post)).stop();
    const letters = await (await w.amqp()).createChannel();
    const { queue } = await letters.assertQueue('', { exclusive: true });
    await letters.bindQueue(queue, `${w.prefix}.${exchange === 'task' ? 'dlx' : 'rescue'}`, '#');
    await publish(
      exchange,
      key.replace('print', 'post'),
      { id, capability: 'post', delay_ms: 11_000 },
      // The manager must store the task within this time.
      { expiration: 8000 },
    );
    await new Promise((resolve) => letters.consume(queue, resolve));
    await w.join('cid', post);
    expect(await reaches(id, 'completed')).toMatchObject({ attempt: 1 });
    await letters.close();
  });

  it('does not end a task that has started', async () => {
    const free = await occupy(`${exchange}-started`, { expiration: 4000 });
    await publish(exchange, key, { id: `${exchange}-later` }, { expiration: 4000 });
    await reaches(`${exchange}-later`, 'dead');
    free();
    expect(await reaches(`${exchange}-started`, 'completed')).toMatchObject({ attempt: 1 });
    await w.until('letter.kept', { letter: `${exchange}-later:1` });
    await (await DeadLetters.of(w.client.instance, 'operator')).replay({ filter: {} });
    await reaches(`${exchange}-later`, 'completed');
  });
});
