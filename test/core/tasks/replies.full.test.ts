// A publisher with only RabbitMQ receives the outcomes of its tasks, and no other login does.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { storeReader } from '../../../src/app/stores.js';
import { delayQueues, submitQueue } from '../../../src/base/bus/names.js';
import { runReply, taskReply } from '../../../src/core/queue/replies/contract.js';
import { type Client, capability } from '../../../src/index.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { FleetReader } from '../../../src/modules/views/overview/read.js';
import { overviewOf } from '../../../src/modules/views/overview/rules.js';
import { explain } from '../../../src/modules/views/why/read.js';
import { DeployedWorld } from '../../support/deployed-world.js';
import { eventually } from '../../support/eventually.js';
import { serving } from '../../support/http.js';
import { HttpAgent } from '../../support/http-agent.js';
import { ReplyPublisher } from '../../support/reply-publisher.js';
import { erase } from '../worker/outcomes/property.js';

jest.setTimeout(120_000);

const broken = new Set<string>();
const runs: string[] = [];
const echo = capability('echo').handle((input, { id }) => {
  runs.push(id);
  if (broken.has(id)) throw new Error('it broke');
  const { bytes } = input as { bytes?: number };
  return bytes === undefined ? input : 'x'.repeat(bytes);
});
const TASK = { capability: 'echo', parameters: { next_page_token: 'secret' }, retry: { max_attempts: 1 } };
const LATER = { ...TASK, delay_ms: 3_600_000 };
const TO_SUBMIT = { exchange: 'submit', key: 'run' };
const UNAVAILABLE = { status: 'refused', error: { code: 'REPLY_UNAVAILABLE' } };

let blobs: string;
let world: DeployedWorld;
let operator: Client;
let shop: ReplyPublisher;
let rival: ReplyPublisher;

beforeAll(async () => {
  blobs = mkdtempSync(join(tmpdir(), 'muster-replies-'));
  world = await DeployedWorld.open({ settings: { MUSTER_BLOBS: pathToFileURL(blobs).href } });
  await world.join('ann', [echo]);
  operator = await world.connect('operator');
  shop = await ReplyPublisher.open(world, 'shop');
  rival = await ReplyPublisher.open(world, 'shop-2');
});
afterAll(async () => {
  await Promise.all([shop.close(), rival.close()]);
  await world.close();
  rmSync(blobs, { recursive: true });
});

const stored = (id: string) => eventually(() => operator.task(id), Boolean);
const outbox = () => world.admin.redis.zrange(`${world.admin.keyPrefix}:waiters:#replies`, 0, '-1');
const letterOf = async (id: string) => {
  const find = async () => (await operator.deadLetters.list()).items.find((one) => (one.task ?? one.message_id) === id);
  return (await eventually(find, Boolean))!;
};

describe('the reply', () => {
  it('is the unredacted outcome, persistent, and with the correlation id', async () => {
    await shop.publish('plain', TASK, { correlationId: 'call-1' });
    const { body, properties } = await shop.reply('call-1');
    expect(body).toEqual(await operator.outcome('plain'));
    expect(body).toMatchObject({ status: 'completed', output: { next_page_token: 'secret' } });
    expect(properties).toMatchObject({ deliveryMode: 2, type: 'task_reply', contentType: 'application/json' });
  });

  it('continues the trace of its message, also if that is repeated or refused', async () => {
    for (const [digit, task] of Object.entries({
      1: TASK,
      2: TASK,
      3: { ...TASK, unknown: 1 },
      4: { ...TASK, parameters: 4 },
    })) {
      const trace = digit.repeat(32);
      const headers = { 'x-muster-reply': true, traceparent: `00-${trace}-${'b'.repeat(16)}-01` };
      await shop.publish('traced', task, { correlationId: trace, headers });
      expect((await shop.reply(trace)).properties.headers!.traceparent).toContain(trace);
    }
  });

  it('has the task id as its default correlation id', async () => {
    await shop.publish('uncorrelated', TASK, { correlationId: undefined });
    expect((await shop.reply('uncorrelated')).body.status).toBe('completed');
  });

  it('has the task id instead of a correlation id that was not UTF-8', async () => {
    await shop.publish('binary', TASK, { correlationId: Buffer.from([0x80, 0x81]).toString() });
    expect((await shop.reply('binary')).body.status).toBe('completed');
  });

  it('has the result of a debounced input only if that came from the same login', async () => {
    const debounced = (key: string, parameters: string) => ({
      ...TASK,
      parameters,
      unique: { key, debounce_ms: 3000 },
    });
    for (const [key, second] of [
      ['own', shop],
      ['other', rival],
    ] as const) {
      await shop.publish(`${key}-1`, debounced(key, 'first'));
      await stored(`${key}-1`);
      await second.publish(`${key}-2`, debounced(key, 'second'));
    }
    expect((await shop.reply('own-1')).body).toMatchObject({ status: 'completed', output: 'second' });
    expect((await shop.reply('other-1')).body).toMatchObject(UNAVAILABLE);
  });

  it('contains a result of 50 KB', async () => {
    await shop.publish('long', { ...TASK, parameters: { bytes: 50_000 } });
    expect((await shop.reply('long')).body.output).toBe('x'.repeat(50_000));
  });

  it('refers to a result in the blob store', async () => {
    await shop.publish('huge', { ...TASK, parameters: { bytes: 2_000_000 } });
    const { body } = await shop.reply('huge');
    expect(taskReply.parse(body)).toMatchObject({ status: 'completed', output_blob: expect.any(Object) });
    expect(body.output).toBeUndefined();
  });

  it('reports a failure, and then the outcome of its replay', async () => {
    broken.add('flaky');
    await shop.publish('flaky', TASK);
    expect((await shop.reply('flaky')).body).toMatchObject({ status: 'dead', error: { message: 'it broke' } });
    broken.delete('flaky');
    await letterOf('flaky');
    await operator.deadLetters.replay({ task: 'flaky' });
    await shop.reply('flaky', 'completed');
  });

  it('reports a cancellation', async () => {
    await shop.publish('unwanted', LATER);
    await stored('unwanted');
    await operator.cancel('unwanted');
    expect((await shop.reply('unwanted')).body).toMatchObject({ status: 'cancelled', reason: 'cancelled_by_request' });
  });

  it('reports a cancellation by a repair', async () => {
    await shop.publish('repaired', LATER);
    await stored('repaired');
    await operator.backlog.cancel({ capability: 'echo', states: ['scheduled'] });
    expect((await shop.reply('repaired')).body.status).toBe('cancelled');
  });

  it('reports an expired message', async () => {
    await shop.publish('late', { ...TASK, constraints: { requires_approval: true } }, { expiration: 500 });
    expect((await shop.reply('late')).body).toMatchObject({ status: 'dead', error: { code: 'EXPIRED' } });
  });

  it('arrives for a task that is published to one agent', async () => {
    await shop.publish('addressed', TASK, { exchange: 'agent', key: 'ann' });
    expect((await shop.reply('addressed')).body.status).toBe('completed');
  });

  it('arrives for a message that a manager has forwarded, because its queue did not exist', async () => {
    await shop.publish('parked', { capability: 'new' });
    await stored('parked');
    await world.join('bob', [capability('new').handle(() => 1)]);
    expect((await shop.reply('parked')).body).toMatchObject({ status: 'completed', output: 1 });
  });

  it('arrives for a message that an agent has deferred, because a backlog was full', async () => {
    const { tasks } = operator.instance.ports;
    await world.join('cat', [capability('capped').handle(() => 2)]);
    await tasks.setCap('capability:capped', 1);
    const blocker = await operator.submit('capped', {}, { delayMs: 3_600_000 });
    await shop.publish('deferred', { capability: 'capped' });
    const { bus } = world.admin.client.instance.ports;
    await eventually(
      () => Promise.all(delayQueues(world.admin.prefix).map((queue) => bus.inspect(queue))),
      (states) => states.some((state) => (state?.messages ?? 0) > 0),
    );
    expect(await operator.task('deferred')).toBeUndefined();
    await operator.cancel(blocker.id);
    expect((await shop.reply('deferred')).body).toMatchObject({ status: 'completed', output: 2 });
  });

  it('arrives for a task of an HTTP agent', async () => {
    const http = await serving(await world.connect('manager'));
    try {
      const agent = new HttpAgent(http.api.url, 'web');
      await agent.register(['fetch']);
      await shop.publish('over-http', { capability: 'fetch' });
      await agent.say('complete', await agent.one(), { output: 3 });
      expect((await shop.reply('over-http')).body).toMatchObject({ status: 'completed', output: 3 });
    } finally {
      await http.stop();
    }
  });

  it('is erased with its tenant, if it has not been sent', async () => {
    const queue = `${shop.queue}:erased`;
    await shop.publish('erased', { ...TASK, tenant: 'acme' }, { replyTo: queue });
    await world.admin.until('loop.failed', ({ error }) => error.includes(queue));
    await erase(world.admin.client, 'acme');
    await shop.declare(queue);
    await shop.listen(queue);
    expect((await outbox()).filter((entry) => entry.startsWith('erased '))).toEqual([]);
    await shop.publish('after-erased', TASK, { replyTo: queue });
    await shop.reply('after-erased');
    expect(shop.repliesTo('erased')).toEqual([]);
  });

  it('is not sent without the header, and nothing is stored for it', async () => {
    await shop.publish('silent', TASK, { headers: {} });
    await stored('silent');
    await operator.outcome('silent');
    await shop.publish('after-silent', TASK);
    await shop.reply('after-silent');
    expect(shop.repliesTo('silent')).toEqual([]);
    const fields = await world.admin.redis.hkeys(`${world.admin.keyPrefix}:task:{silent}`);
    expect(fields).toContain('s');
    expect(fields.filter((name) => name.startsWith('ry'))).toEqual([]);
  });
});

describe('a refusal', () => {
  it.each([
    ['unreadable', '{', 'MALFORMED'],
    ['invalid', { capability: 'echo', args: [] }, 'INVALID_INPUT'],
    ['oversized', { capability: 'echo', parameters: 'x'.repeat(1_200_000) }, 'REJECTED'],
  ])('is the reply to an %s message', async (id, body, code) => {
    await shop.publish(id, body);
    expect(taskReply.parse((await shop.reply(id)).body)).toMatchObject({ id, status: 'refused', error: { code } });
  });

  it('is the reply to a different task with the same id', async () => {
    await shop.publish('taken', TASK);
    await shop.reply('taken');
    await shop.publish('taken', { ...TASK, parameters: 2 }, { correlationId: 'taken-2' });
    expect((await shop.reply('taken-2')).body).toMatchObject({ error: { code: 'IDEMPOTENCY_CONFLICT' } });
  });

  it('is the reply to a task whose unique key another task holds', async () => {
    await rival.publish('holder', { ...LATER, unique: { key: 'one' } });
    await stored('holder');
    await shop.publish('merged', { ...LATER, unique: { key: 'one' } });
    expect((await shop.reply('merged')).body).toMatchObject(UNAVAILABLE);
  });

  it('is the reply to a run with a cycle', async () => {
    await shop.publish('cyclic', { tasks: [{ ...TASK, key: 'a', after: ['a'] }] }, TO_SUBMIT);
    expect((await shop.reply('cyclic')).body).toMatchObject({ status: 'refused', error: { code: 'CYCLIC_RUN' } });
    expect(shop.repliesTo('cyclic')).toHaveLength(1);
  });

  it('is followed by the outcome if the dead letter is corrected and replayed', async () => {
    await shop.publish('typo', { capability: 'echo', params: 1 });
    await shop.reply('typo', 'refused');
    const letters = await DeadLetters.of(operator.instance);
    const { id } = await letterOf('typo');
    await letters.edit(await letters.show(id), { capability: 'echo', parameters: 1 });
    await letters.replay({ filter: { ids: [id] } });
    expect((await shop.reply('typo', 'completed')).body.output).toBe(1);
  });
});

describe('a finished id that is published again', () => {
  it('gets the outcome again, with the new correlation id and without running again', async () => {
    await shop.publish('twice', TASK);
    const first = await shop.reply('twice');
    await shop.publish('twice', TASK, { correlationId: 'twice-2' });
    expect((await shop.reply('twice-2')).body).toEqual(first.body);
    expect(runs.filter((id) => id === 'twice')).toHaveLength(1);
  });

  it('gives another login no result', async () => {
    await shop.publish('private', TASK);
    await shop.reply('private');
    await rival.publish('private', TASK);
    expect((await rival.reply('private')).body).toMatchObject(UNAVAILABLE);
  });

  it('gives no result of a task that was published without the header', async () => {
    await shop.publish('unasked', TASK, { headers: {} });
    await stored('unasked');
    await operator.outcome('unasked');
    await rival.publish('unasked', TASK);
    expect((await rival.reply('unasked')).body).toMatchObject(UNAVAILABLE);
  });
});

describe('the reply queue', () => {
  it.each([
    ['of-muster', () => ({ replyTo: world.admin.queueOf('echo') })],
    ['of-rival', () => ({ replyTo: rival.queue })],
    ['anonymous', () => ({ userId: undefined })],
    ['absent', () => ({ replyTo: undefined })],
  ])("must be the sender's, or the message is dead-lettered: %s", async (id, options) => {
    await shop.publish(id, TASK, options());
    expect((await letterOf(id)).error.message).toMatch(/set the property user_id to your login, and reply_to to/);
    expect((await outbox()).filter((entry) => entry.includes(`"${id}"`))).toEqual([]);
    expect([...shop.repliesTo(id), ...rival.repliesTo(id)]).toEqual([]);
  });

  it.each([
    ['direct', TASK],
    ['forwarded', { capability: 'unoffered', deadline_ms: 1 }],
    ['malformed', '{'],
  ])('receives nothing for a %s message that only claims to come from its login', async (kind, body) => {
    const id = `claimed-${kind}`;
    const headers = { 'x-muster-reply': true, 'x-muster-senders': rival.user };
    await shop.publish(id, body, { replyTo: rival.queue, headers });
    await world.admin.until('reply.dropped', { task: id, queue: rival.queue });
    expect(rival.repliesTo(id)).toEqual([]);
  });

  it('cannot be read by another login', async () => {
    const channel = await shop.connection.createChannel();
    channel.on('error', () => undefined);
    await expect(channel.get(rival.queue)).rejects.toThrow(/ACCESS.REFUSED/);
  });

  it('is named by the status until it exists, and then receives its reply', async () => {
    const queue = `${shop.queue}:late`;
    await shop.publish('early', TASK, { replyTo: queue });
    await world.admin.until('loop.failed', ({ loop, error }) => loop === 'replies' && error.includes(queue));
    const reader = storeReader(operator.instance);
    const needs = async () =>
      overviewOf(await new FleetReader().read(reader)).needs.filter(({ kind }) => kind === 'reply_failing');
    expect(await needs()).toMatchObject([{ title: expect.stringContaining(queue), count: 1 }]);
    expect((await explain(reader, 'early')).sentence).toContain(`Its reply to ${queue} has not been delivered`);
    await shop.declare(queue);
    await shop.listen(queue);
    expect((await shop.reply('early')).body.status).toBe('completed');
    await eventually(needs, (found) => found.length === 0);
  });

  it('receives every reply once it has room, and does not delay other queues while it is full', async () => {
    const queue = `${shop.queue}:small`;
    await shop.declare(queue, { maxLength: 1, arguments: { 'x-overflow': 'reject-publish' } });
    for (const id of ['full-1', 'full-2']) await shop.publish(id, TASK, { replyTo: queue });
    // A manager that waited for room would report this only after the bus has retried for 10 s.
    await world.admin.until(
      'loop.failed',
      ({ loop, error }) => loop === 'replies' && !error.includes(shop.queue),
      9000,
    );
    await rival.publish('beside', TASK);
    await rival.reply('beside');
    await shop.listen(queue);
    for (const id of ['full-1', 'full-2']) await shop.reply(id, 'completed');
  });
});

it('sends the reply of a task that ended without a manager, although another manager reserved it and crashed', async () => {
  await shop.publish('crash', LATER);
  await stored('crash');
  await world.admin.stopManagers();
  await operator.cancel('crash');
  const reserved = await operator.instance.ports.tasks.reserveReplies(100);
  expect(reserved.map(({ id }) => id)).toContain('crash');
  await world.admin.manager(world.logins.as('manager'));
  expect((await shop.reply('crash')).body.status).toBe('cancelled');
  await eventually(outbox, (entries) => !entries.some((entry) => entry.startsWith('crash ')));
});

describe('a published run', () => {
  const unique = { key: 'mobile', replace: true };
  const night = (id: string, first: object) => ({
    id,
    name: 'Upgrade mobile',
    unique,
    tasks: [
      { ...first, key: 'scan' },
      { ...TASK, key: 'pr', after: ['scan'] },
    ],
  });

  it('gets one reply when it ends or is replaced, with the state of each task', async () => {
    await shop.publish('monday', night('monday', LATER), TO_SUBMIT);
    await shop.publish('tuesday', night('tuesday', TASK), TO_SUBMIT);
    const replaced = { status: 'cancelled', reason: 'replaced' };
    expect(runReply.parse((await shop.reply('monday')).body)).toMatchObject({
      status: 'failed',
      replaced_by: 'tuesday',
      tasks: [
        { key: 'scan', ...replaced },
        { key: 'pr', ...replaced },
      ],
    });
    const { body, properties } = await shop.reply('tuesday');
    expect(body).toMatchObject({ name: 'Upgrade mobile', tasks: [{ status: 'completed' }, { status: 'completed' }] });
    expect(properties).toMatchObject({ type: 'run_reply', headers: { 'x-muster-status': 'completed' } });
    expect([shop.repliesTo('monday').length, shop.repliesTo('tuesday').length]).toEqual([1, 1]);
  });

  it('gets another reply after a replay and for a repeat, but none goes to another login', async () => {
    const run = { id: 'mended', tasks: [{ ...TASK, key: 'a' }] };
    broken.add('mended.a');
    await shop.publish('mended', run, TO_SUBMIT);
    const failed = await shop.reply('mended', 'failed');
    expect(failed.body).toMatchObject({ tasks: [{ status: 'dead', error: { message: 'it broke' } }] });
    broken.clear();
    await operator.deadLetters.replay({ ids: [(await letterOf('mended.a')).id] });
    await shop.reply('mended', 'completed');
    await shop.publish('mended', run, { ...TO_SUBMIT, correlationId: 'again' });
    await shop.reply('again', 'completed');
    await rival.publish('mended', run, TO_SUBMIT);
    expect((await rival.reply('mended')).body).toMatchObject(UNAVAILABLE);
  });

  it('learns that it has expired in the queue of runs, and never starts', async () => {
    const expiring = { ...TO_SUBMIT, expiration: '200' };
    const tasks = [{ ...TASK, key: 'a' }];
    await world.admin.stopManagers();
    await shop.publish('stale', { id: 'stale', tasks }, expiring);
    await shop.publish('stale-2', { id: 'stale-2', unique: { key: 'stale', replace: true }, tasks }, expiring);
    await eventually(
      () => operator.instance.ports.bus.inspect(submitQueue(world.admin.prefix)),
      (queue) => queue?.messages === 0,
    );
    await world.admin.manager(world.logins.as('manager'));
    for (const id of ['stale', 'stale-2'])
      expect(await shop.reply(id)).toMatchObject({
        body: { id, status: 'refused', error: { code: 'EXPIRED' } },
        properties: { type: 'run_reply' },
      });
    expect(await Promise.all(['stale', 'stale-2'].map((id) => operator.runState(id)))).toEqual([undefined, undefined]);
  });
});
