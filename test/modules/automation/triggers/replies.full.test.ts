// Triggers send outcomes to granted destinations only, on real servers and with the logins of `muster access apply`.

import type { ConfirmChannel, ConsumeMessage, Options } from 'amqplib';
import { type Client, capability, NonRetryableError, type Task } from '../../../../src/index.js';
import type { TriggerSpec } from '../../../../src/modules/automation/triggers/contract.js';
import { muster } from '../../../interfaces/cli/terminal.js';
import { strangerAt } from '../../../support/amqp.js';
import { DeployedWorld } from '../../../support/deployed-world.js';
import { eventually } from '../../../support/eventually.js';

jest.setTimeout(120_000);

const TRACE = 'a'.repeat(32);
const headers = { traceparent: `00-${TRACE}-${'b'.repeat(16)}-01` };

let w: DeployedWorld;
let operator: Client;
let application: ConfirmChannel;
let own: string;
let callback: string;
const queues: string[] = [];
const destinations = ['amq.gen-*'];
const received: ConsumeMessage[] = [];
const runs: unknown[] = [];

const grant = () => w.logins.apply({ users: [{ name: 'manager', role: 'manager', queues, destinations }] });
const run = (...words: string[]) => muster(words, w.logins.as('operator'));
const listen = (queue: string) =>
  application.consume(queue, (message) => message && received.push(message), { noAck: true });

beforeAll(async () => {
  w = await DeployedWorld.open();
  own = `shop (${w.admin.prefix})`;
  const book = capability('book').handle((input) => {
    runs.push(input);
    if (Object(input).fails) throw new NonRetryableError('a < b & c');
    return { booked: input };
  });
  await w.join('ann', [book]);
  operator = await w.connect('operator');
  application = await (await w.admin.amqp()).createConfirmChannel();
  callback = (await application.assertQueue('', { exclusive: true })).queue;
  await listen(callback);
});
afterAll(async () => {
  for (const { name } of await operator.triggers.list()) await operator.triggers.remove(name);
  for (const queue of queues) await application.deleteQueue(queue);
  await w.close();
});

type Given = Partial<Pick<TriggerSpec, 'task' | 'reply'>> & { readonly when?: object };

/** Resolves to a function that publishes to the trigger's queue. */
async function trigger(name: string, { when, ...rest }: Given = {}, declared: object = {}) {
  const queue = `${own}.${name}`;
  await application.assertQueue(queue, { arguments: declared });
  queues.push(queue);
  await grant();
  await operator.triggers.set({ name, when: { queue, ...when }, task: { capability: 'book' }, reply: {}, ...rest });
  return async (correlationId: string, body: unknown, options: Options.Publish = {}) => {
    const bytes = Buffer.from(typeof body === 'string' ? body : JSON.stringify(body));
    application.sendToQueue(queue, bytes, { replyTo: callback, correlationId, headers, ...options });
    await application.waitForConfirms();
  };
}

async function reply(id: string, count = 1) {
  const own = () => received.filter(({ properties }) => properties.correlationId === id);
  const { content, properties } = (await eventually(own, (found) => found.length >= count)).at(-1)!;
  const text = content.toString();
  return { ...properties, text, body: properties.contentType === 'application/json' ? JSON.parse(text) : undefined };
}

const tasksOf = (name: string, label = 'trigger') =>
  eventually(
    () => operator.tasks({ labels: { [label]: name } }),
    (found) => found.length > 0,
  );

it("answers success, failure, refusal and a dropped message in the caller's trace", async () => {
  const call = await trigger('rpc', { when: { match: '${!event.spam}', unmatched: 'drop' } });
  const calls = { completed: { n: 1 }, dead: { fails: true }, refused: '{"cut":', dropped: { spam: true } };
  for (const [id, body] of Object.entries(calls)) await call(id, body);
  for (const id of Object.keys(calls)) {
    const { body, headers } = await reply(id);
    const status = id === 'dropped' ? 'refused' : id;
    expect({ body, headers }).toMatchObject({
      body: { status },
      headers: { 'x-muster-status': status, traceparent: expect.stringContaining(TRACE) },
    });
  }
  expect((await reply('completed')).body.output).toEqual({ booked: { n: 1 } });
});

it('answers a cancellation', async () => {
  await (await trigger('idle', { task: { capability: 'nobody' } }))('cancel', {});
  await operator.cancel((await tasksOf('idle'))[0]!.id);
  expect((await reply('cancel')).body.status).toBe('cancelled');
});

it('gives a repeated message the first outcome, and another body with its id a refusal', async () => {
  const call = await trigger('repeats');
  await call('first', { n: 'once' }, { messageId: 'm' });
  const { body } = await reply('first');
  await call('again', { n: 'once' }, { messageId: 'm' });
  await call('other', { n: 'other' }, { messageId: 'm' });
  expect((await reply('again')).body).toEqual(body);
  expect((await reply('other')).body).toMatchObject({ id: 'm', status: 'refused' });
  expect(runs.filter((input) => Object(input).n === 'once')).toHaveLength(1);
});

it('keeps the ids of two tenants apart', async () => {
  const call = await trigger('tenants', { task: { capability: 'book', tenant: '${delivery.headers.tenant}' } });
  const send = (id: string, tenant: string, body: object) => call(id, body, { messageId: 'same', headers: { tenant } });
  await Promise.all([send('acme', 'acme', { n: 1 }), send('bolt', 'bolt', { n: 2 })]);
  const first = await Promise.all(['acme', 'bolt'].map((id) => reply(id)));
  await send('cole', 'cole', { n: 1 });
  await send('bolt again', 'bolt', { n: 2 });
  const all = [...first, await reply('cole'), await reply('bolt again')];
  const tasks = await Promise.all(all.map(({ body }) => operator.task(body.id)));
  expect(tasks.map((task) => task?.tenant)).toEqual(['acme', 'bolt', 'cole', 'bolt']);
  expect(all[3]!.body).toEqual(all[1]!.body);
});

it("gives no caller the result of another's debounced input", async () => {
  const call = await trigger('bursts', { task: { capability: 'book', unique: { key: 'k', debounce_ms: 2000 } } });
  const other = (await application.assertQueue('', { exclusive: true })).queue;
  await listen(other);
  await call('replaced', { n: 1 });
  await tasksOf('bursts');
  await call('merged', { n: 'secret' }, { replyTo: other });
  for (const id of ['replaced', 'merged']) expect((await reply(id)).body.error.code).toBe('REPLY_UNAVAILABLE');
});

it('answers at a direct reply-to address, once', async () => {
  const call = await trigger('direct');
  await listen('amq.rabbitmq.reply-to');
  await call('direct', { n: 2 }, { replyTo: 'amq.rabbitmq.reply-to' });
  expect((await reply('direct')).body.status).toBe('completed');
  await eventually(
    () => w.admin.redis.zrange(`${w.admin.keyPrefix}:waiters:#replies`, 0, '-1'),
    (owed) => !owed.join().includes('amq.rabbitmq'),
  );
  expect(received.filter(({ properties }) => properties.correlationId === 'direct')).toHaveLength(1);
});

it('drops the reply to a caller whose queue has gone', async () => {
  await (await trigger('gone'))('gone', {}, { replyTo: 'amq.gen-gone' });
  await w.admin.until('reply.dropped', { queue: 'amq.gen-gone' });
});

it('maps the outcome to XML on a granted exchange, and escapes its values', async () => {
  const exchange = `${own}.results`;
  await application.assertExchange(exchange, 'topic', { autoDelete: true });
  await application.bindQueue(callback, exchange, 'done.#');
  destinations.push(`exchange:${exchange}/done.*`);
  const body = '<r n="${event.n}" is="${outcome.status}">${outcome.error.message}</r>';
  const to = `exchange:${exchange}/done.\${event.n}`;
  await (await trigger('xml', { reply: { to, body, content_type: 'text/xml' } }))('xml', { n: 7, fails: true });
  expect(await reply('xml')).toMatchObject({
    contentType: 'text/xml',
    text: '<r n="7" is="dead">a &#60; b &#38; c</r>',
  });
});

it('starts nothing for a destination that is not granted, and answers the replay after the grant', async () => {
  const call = await trigger('aimed');
  const victim = `${own}.victim`;
  await application.assertQueue(victim);
  queues.push(victim);
  await call('aimed', { n: 'aimed' }, { replyTo: victim });
  const [{ id }] = (await tasksOf('aimed', 'trigger_delivery')) as [Task];
  await w.admin.until('letter.kept', { letter: `${id}:1` });
  expect((await operator.task(id))!.error!.message).toContain("to 'destinations' of the manager in the roster");
  expect([
    runs.some((input) => Object(input).n === 'aimed'),
    (await application.checkQueue(victim)).messageCount,
  ]).toEqual([false, 0]);
  destinations.push(victim);
  await grant();
  await listen(victim);
  expect(await run('dlq', 'replay', id)).toMatchObject({ code: 0 });
  expect((await reply('aimed')).body.status).toBe('completed');
});

it("sends nothing to Muster's own queues, even if the roster lists them", async () => {
  destinations.push(`${w.admin.prefix}.*`);
  await (await trigger('inward'))('inward', {}, { replyTo: `${w.admin.prefix}.task.book.p0` });
  const [{ id }] = (await tasksOf('inward', 'trigger_delivery')) as [Task];
  expect((await operator.outcome(id)).error!.message).toContain('belongs to Muster');
});

it("ignores a publisher's claim to a granted destination", async () => {
  const publisher = await strangerAt(w.logins.as('publisher').AMQP_URL!);
  const channel = await publisher.createConfirmChannel();
  const request = JSON.stringify({ queue: callback, granted: true, senders: [], correlationId: 'claimed' });
  const body = { id: 'claimed', capability: 'book', priority: 'P2', parameters: {} };
  channel.publish(`${w.admin.prefix}.task`, 'task.book.p2', Buffer.from(JSON.stringify(body)), {
    appId: 'muster',
    messageId: 'claimed',
    headers: { 'x-muster-reply': true, 'x-muster-request': request },
  });
  await w.admin.until('reply.dropped', { task: 'claimed' }).finally(() => publisher.close());
  expect(received.some(({ properties }) => properties.correlationId === 'claimed')).toBe(false);
});

it('keeps a reply while its queue is missing, and names the queue', async () => {
  const missing = `${own}.missing`;
  destinations.push(missing);
  await (await trigger('later', { reply: { to: missing } }))('later', {});
  await eventually(
    () => run('status'),
    ({ out }) => out.includes(`${missing} has not accepted`),
    { everyMs: 500 },
  );
  await application.assertQueue(missing);
  queues.push(missing);
  await listen(missing);
  expect((await reply('later')).body.status).toBe('completed');
});

it('ranks messages by their AMQP priority, and none below a message without one', async () => {
  const call = await trigger('ranked', { task: { capability: 'nobody' }, reply: undefined });
  const expected = { 0: 'P2', 1: 'P2', 4: 'P2', 5: 'P1', 9: 'P0', 200: 'P0' };
  for (const priority of Object.keys(expected)) await call('', priority, { priority: Number(priority) });
  const tasks = await eventually(
    () => tasksOf('ranked'),
    (found) => found.length === 6,
  );
  expect(Object.fromEntries(tasks.map(({ parameters, priority }) => [parameters, priority]))).toEqual(expected);
});

it('refuses a stream, and handles none of its messages', async () => {
  const call = await trigger('stream', {}, { 'x-queue-type': 'stream' });
  await call('streamed', {});
  const found = await eventually(
    () => operator.triggers.get('stream'),
    (one) => one?.problem?.includes('is a stream') === true,
  );
  expect(found!.fired).toBe(0);
});
