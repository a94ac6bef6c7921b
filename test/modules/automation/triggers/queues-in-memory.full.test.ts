// Triggers on another application's queue, in memory and in virtual time.
import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { Instance } from '../../../../src/app/instance.js';
import type { OutgoingMessage } from '../../../../src/base/bus/port.js';
import { agent, capability } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';
import type { EventTrigger } from '../../../../src/modules/automation/triggers/contract.js';
import { QueueReader } from '../../../../src/modules/automation/triggers/queue-reader.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';
import { caseCount } from '../../../support/seeds.js';

const QUEUE = 'orders';
const MINUTE_MS = 60_000;

let w: ManualWorld;
beforeEach(async () => {
  w = await ManualWorld.open();
});
afterEach(() => w.close());

const ports = () => w.client.instance.ports;
const declare = (settings = {}) =>
  ports().bus.declare(
    { exchanges: [], queues: [{ name: QUEUE, kind: 'quorum', arguments: settings }], bindings: [] },
    'once',
  );

function publish(body: unknown, more: Partial<OutgoingMessage> = {}): Promise<void> {
  const bytes = Buffer.isBuffer(body) ? body : Buffer.from(JSON.stringify(body));
  return w.until(ports().bus.publish({ exchange: '', routingKey: QUEUE, body: bytes, ...more }));
}

const set = ({
  when,
  task,
  ...rest
}: {
  when?: object;
  task?: object;
  name?: string;
  reply?: object;
  most_per_minute?: number;
} = {}) =>
  w.until(
    w.client.triggers.set({
      name: 'a',
      when: { queue: QUEUE, ...when },
      task: { capability: 'work', ...task },
      ...rest,
    }),
  );

async function started() {
  await w.advance(2000);
  const found = await w.client.tasks({ labels: { trigger: 'a' }, limit: 1000 });
  return Promise.all(found.map(async ({ id }) => (await w.client.task(id))!));
}
const inputs = async () => (await started()).map(({ parameters }) => parameters);
const deadLetters = async () => {
  await w.advance(5000);
  const found = await w.client.tasks({ capability: 'muster-trigger', states: ['dead'] });
  return Promise.all(found.map(async ({ id }) => (await w.client.task(id))!));
};

describe('with its queue', () => {
  beforeEach(() => declare());

  it('deduplicates by message_id, and never by the body', async () => {
    expect(await set()).not.toHaveProperty('problem');
    for (const messageId of [undefined, undefined, '', '', 'm1', 'm1', 'm2']) await publish({ n: 1 }, { messageId });
    expect(await inputs()).toEqual(Array(6).fill({ n: 1 }));
    expect(await ports().bus.inspect(QUEUE)).toMatchObject({ messages: 0 });
  });

  it('keeps another body under a known id, and runs it once an operator calls it distinct', async () => {
    for (const n of [1, 2, 2, 1]) await publish({ n }, { messageId: 'm' });
    await set();
    expect(await inputs()).toEqual([{ n: 1 }]);
    const [letter, ...others] = await deadLetters();
    expect([letter!.parameters, others]).toMatchObject([{ event: { n: 2 } }, []]);
    const letters = await DeadLetters.of(w.client.instance);
    const edited = { ...(letter!.parameters as object), distinct: true };
    await w.until(letters.edit(await w.until(letters.show(letter!.id)), edited));
    await w.until(w.client.deadLetters.replay({ capability: 'muster-trigger' }));
    expect(await inputs()).toEqual([{ n: 2 }, { n: 1 }]);
  });

  it('recognizes a redelivery with another envelope, or after a change of the trigger', async () => {
    await set({ task: { parameters: '${event.message}' } });
    for (const sent of [1, 2]) await publish({ sent, message: { n: 1 } }, { messageId: 'm' });
    await started();
    await set({ task: { parameters: { whole: '${event}' } } });
    await publish({ sent: 1, message: { n: 1 } }, { messageId: 'm' });
    expect([await inputs(), await deadLetters()]).toEqual([[{ n: 1 }], []]);
  });

  it('keeps each unreadable body that has the same id', async () => {
    await set();
    for (const text of ['<a/>', '<b/>']) await publish(Buffer.from(text), { messageId: 'm' });
    expect(await deadLetters()).toHaveLength(2);
  });

  it.each([
    [undefined, 1],
    ['drop', 0],
  ])('with unmatched %s, leaves %i dead letters of a message that fails its filter', async (unmatched, count) => {
    await set({ when: { match: { kind: 'order' }, ...(unmatched && { unmatched }) } });
    await publish({ kind: 'refund' });
    expect([await started(), (await deadLetters()).length]).toEqual([[], count]);
  });

  it('takes a binary message_id, which the client cannot decode, for no id', async () => {
    await set();
    for (const last of [0x80, 0x81]) await publish({}, { messageId: Buffer.from([0, last]).toString() });
    expect(await started()).toHaveLength(2);
  });

  it('deduplicates by a template instead, and keeps a message without a value for it', async () => {
    await set({ when: { id: '${event.order}' } });
    for (const order of ['o1', 'o1', 'o2', undefined, null]) await publish({ order }, { messageId: 'same' });
    expect(await inputs()).toEqual(expect.arrayContaining([{ order: 'o1' }, { order: 'o2' }]));
    expect(await started()).toHaveLength(2);
    const dead = await deadLetters();
    expect(dead.map(({ error }) => error?.message)).toEqual(Array(2).fill(expect.stringContaining('when.id')));
  });

  it('shows headers, the routing key and properties to templates and filters', async () => {
    const match = { 'delivery.headers.kind': 'order.*', 'address.city': 'Oslo' };
    const parameters = [
      '${delivery.headers.ce_id}',
      '${delivery.routing_key}',
      '${delivery.properties.correlation_id}',
    ];
    await set({ when: { match }, task: { parameters } });
    for (const kind of ['order.paid', 'refund'])
      await publish({ address: { city: 'Oslo' } }, { headers: { kind, 'ce:id': 'e1' }, correlationId: 'c1' });
    expect(await inputs()).toEqual([['e1', QUEUE, 'c1']]);
  });

  it('takes no option from a message, marks its work, and continues its trace', async () => {
    await set();
    const body = { tenant: 'acme', priority: 'P0', id: 'chosen', untrusted: null, capability: 'other' };
    await publish(body, { headers: { traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01` } });
    const [task] = await started();
    expect(task).toMatchObject({ capability: 'work', priority: 'P2', untrusted: { source: 'queue:a' } });
    expect([task!.tenant, task!.id === 'chosen']).toEqual([undefined, false]);
    expect(await ports().tasks.body(task!.id)).toContain('a'.repeat(32));
  });

  it('reads a compressed body, a byte-order mark and a long number', async () => {
    await set();
    await publish(gzipSync('\ufeff{"order":1152921504606846977}'), { contentEncoding: 'gzip' });
    expect(await inputs()).toEqual([{ order: '1152921504606846977' }]);
  });

  it.each([
    ['application/xml', Buffer.from('<a>é</a>'), { text: '<a>é</a>' }],
    ['text/csv; charset=windows-1252', Buffer.from([0x80, 0x35]), { text: '€5' }],
    ['text/xml; charset=UTF-16', Buffer.from('\ufeff<a/>', 'utf16le').swap16(), { text: '<a/>' }],
    ['text/csv; charset=iso-8859-1', Buffer.from('é,1', 'latin1'), { text: 'é,1' }],
    ['text/xml', Buffer.from('é', 'latin1'), { base64: '6Q==' }],
    ['text/plain', Buffer.from('7'), { text: '7' }],
    ['text/plain', Buffer.from('[section]'), { text: '[section]' }],
    ['application/pdf', Buffer.from('%PDF'), { base64: 'JVBERg==' }],
    ['', Buffer.from('<a/>'), { text: '<a/>' }],
  ])('passes a body of %s whole, with its content type', async (contentType, body, content) => {
    await set();
    await publish(body, { contentType });
    expect(await inputs()).toEqual([{ content_type: contentType || null, ...content }]);
  });

  it('reads an object as JSON under any content type', async () => {
    await set();
    for (const contentType of ['text/plain', 'application/octet-stream', '']) await publish({ n: 1 }, { contentType });
    expect(await inputs()).toEqual(Array(3).fill({ n: 1 }));
  });

  it.each([
    [{ task: { parameters: '${event.message}' } }, {}],
    [{ task: { parameters: '${event.base64}' } }, {}],
    [{ when: { match: { kind: 'order' }, unmatched: 'drop' } }, {}],
    [{ task: { parameters: '${delivery.cloudevent.data}' } }, {}],
    [{}, { task: 'add', id: 'of-celery' }],
  ])('keeps text that the trigger %j would lose, and runs it after a correction', async (given, headers) => {
    await set(given);
    await publish(Buffer.from('<a/>'), { contentType: 'text/xml', headers });
    expect(await inputs()).toEqual([]);
    expect(await deadLetters()).toMatchObject([{ parameters: { text: '<a/>' } }]);
    if ('task' in headers) return;
    await set({ task: { parameters: '${event.text}' } });
    await w.until(w.client.deadLetters.replay({ capability: 'muster-trigger' }));
    expect(await inputs()).toEqual(['<a/>']);
  });

  it('gives a CloudEvent the same data in both modes', async () => {
    await set({ task: { parameters: ['${delivery.cloudevent.id}', '${delivery.cloudevent.data}'] } });
    const binary = (id: string, body: unknown, contentType: string, prefix = 'cloudEvents_') =>
      publish(body, { contentType, headers: { [`${prefix}specversion`]: '1.0', [`${prefix}id`]: id } });
    const structured = (id: string, fields: object) =>
      publish({ specversion: '1.0', id, ...fields }, { contentType: 'application/cloudevents+json; charset=utf-8' });
    const data = { ticket: 7, data: { a: 1 } };
    await binary('json', data, 'application/json');
    await structured('json', { data });
    await binary('none', Buffer.alloc(0), 'application/json', 'ce-');
    await structured('none', {});
    await binary('xml', Buffer.from('<a/>'), 'text/xml', 'cloudEvents:');
    await structured('xml', { datacontenttype: 'text/xml', data: '<a/>' });
    await binary('png', Buffer.from([0x89]), 'image/png');
    await structured('png', { datacontenttype: 'image/png', data_base64: 'iQ==' });
    const each = [
      ['json', data],
      ['none', null],
      ['png', { content_type: 'image/png', base64: 'iQ==' }],
      ['xml', { content_type: 'text/xml', text: '<a/>' }],
    ];
    expect((await inputs()).sort()).toEqual(each.flatMap((one) => [one, one]));
  });

  it('takes the priority from a template, and keeps a message with an invalid one', async () => {
    await set({ task: { priority: '${event.urgency}' } });
    for (const urgency of ['high', 10, undefined, 'soon']) await publish({ urgency });
    expect((await started()).map(({ priority }) => priority).sort()).toEqual(['P0', 'P1', 'P2']);
    expect(await deadLetters()).toHaveLength(1);
  });

  it("continues the trace in MassTransit's header", async () => {
    await set();
    await publish({}, { headers: { 'MT-Activity-Id': `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01` } });
    expect((await started())[0]!.traceparent).toContain('a'.repeat(32));
  });

  it('sends no outcome anywhere without a grant, although no login restricts it', async () => {
    await set({ reply: {} });
    await publish({}, { replyTo: QUEUE });
    expect(await started()).toEqual([]);
    expect((await deadLetters())[0]!.error!.message).toContain(`Add "orders" to 'destinations'`);
  });

  it('keeps the bytes and headers of an unreadable message, and handles the next', async () => {
    await set();
    const pickle = Buffer.from([0x80, 0x04, 0xff, 0x00]);
    await publish(pickle, { headers: { task: 'add' }, messageId: 'm1' });
    await publish(Buffer.from('{"cut":'));
    await publish({ n: 1 });
    expect(await inputs()).toEqual([{ n: 1 }]);
    const message = { headers: { task: 'add' }, routing_key: QUEUE, properties: { message_id: 'm1' } };
    expect((await deadLetters()).map(({ parameters }) => parameters)).toEqual(
      expect.arrayContaining([
        expect.objectContaining({
          bytes: pickle.toString('base64'),
          message: { ...message, exchange: '', properties: expect.objectContaining(message.properties) },
        }),
        expect.objectContaining({ text: '{"cut":' }),
      ]),
    );
  });

  it('leaves messages above the rate limit in the queue, and counts them', async () => {
    await set({ most_per_minute: 10 });
    for (let n = 0; n < 30; n++) await publish({ n });
    expect(await started()).toHaveLength(10);
    expect(await ports().bus.inspect(QUEUE)).toMatchObject({ messages: 12 });
    const waiting_for = 'the limit of 10 per minute is reached';
    expect(await w.client.triggers.list()).toMatchObject([{ backlog: 20, waiting_for }]);
    await w.advance(2 * MINUTE_MS);
    expect(await started()).toHaveLength(30);
    expect(await w.client.triggers.get('a')).toMatchObject({ backlog: 0 });
  });

  it('keeps the order of messages only while it is the only consumer', async () => {
    const other = await ports().bus.consume(QUEUE, { prefetch: 1 }, () => undefined);
    const trigger = await set({ task: { order_key: '${event.key}' } });
    expect(trigger.problem).toContain('has another consumer');
    await other.cancel();
    await publish({ key: 'k' });
    await w.advance(5000);
    expect(await inputs()).toEqual([{ key: 'k' }]);
  });

  it('gives an ordered trigger one consumer if two managers take the lead together', async () => {
    const spec = { name: 'a', when: { queue: QUEUE }, task: { capability: 'work', order_key: 'k' } } as EventTrigger;
    const { config } = w.client.instance;
    const managers = await w.until(Promise.all(['ann', 'ben'].map((name) => Instance.open(ports(), config, name))));
    const readers = managers.map((instance) => new QueueReader(instance, QUEUE, spec));
    for (const [first, second] of [readers, readers.toReversed()]) {
      await w.until(Promise.all([first!.check(spec), second!.check(spec)]));
      expect(await ports().bus.inspect(QUEUE)).toMatchObject({ consumers: 1 });
    }
    await w.until(Promise.all(readers.map((reader) => reader.stop())));
    await w.until(Promise.all(managers.map((instance) => instance.close())));
  });

  it.each([
    [{ name: 'b' }, 'the trigger a reads'],
    [{ when: { queue: 'muster.dlq.work' } }, "Muster's own queues"],
    [{ when: { queue: 'amq.gen-1' } }, "prefix 'amq.'"],
    [{ when: { match: { 'event.type': 'a' } } }, "omit 'event.'"],
    [{ when: { match: { 'delivery.header.type': 'a' } } }, 'would be read inside the body'],
    [{ when: { id: 'message_id' } }, 'every message a duplicate'],
    [{ when: { id: '${delivery.properties.messageId}' } }, 'must read event'],
    [{ when: { match: { 'delivery.headers.ce:type': 'a' } } }, 'write _ for punctuation'],
  ])('refuses the definition %j', async (spec, problem) => {
    await set();
    await expect(set(spec)).rejects.toThrow(problem);
  });
});

it('reports a missing queue without declaring it, and resumes when it returns', async () => {
  expect((await set()).problem).toContain("the queue 'orders' does not exist");
  for (const n of [1, 2]) {
    await w.advance(10_000);
    expect(await ports().bus.inspect(QUEUE)).toBeUndefined();
    expect((await w.client.triggers.get('a'))?.problem).toContain('does not exist');
    await declare();
    await publish({ n });
    await w.advance(5000);
    expect(await started()).toHaveLength(n);
    expect(await w.client.triggers.get('a')).not.toHaveProperty('problem');
    await ports().bus.removeQueue(QUEUE);
  }
});

it('loses and repeats nothing during a long wait at a cap, although the queue has a delivery limit', async () => {
  await declare({ 'x-delivery-limit': 1 });
  await ports().tasks.setCap('capability:work', 1);
  await set();
  for (let n = 0; n < 12; n++) await publish({ same: true });
  await w.advance(42 * MINUTE_MS);
  expect(await ports().bus.inspect(QUEUE)).toEqual({ messages: 11, consumers: 0 });
  expect(await w.client.triggers.get('a')).toMatchObject({ backlog: 11, waiting_for: expect.stringContaining('cap') });
  await ports().tasks.setCap('capability:work', 100);
  await w.advance(10_000);
  expect(await started()).toHaveLength(12);
  expect(await w.client.triggers.get('a')).toMatchObject({ backlog: 0 });
});

it('returns no message when its rate limit changes', async () => {
  await declare({ 'x-delivery-limit': 0 });
  await ports().tasks.setCap('capability:work', 1);
  await set();
  for (let n = 0; n < 12; n++) await publish({ n });
  for (const most_per_minute of [4800, 60]) {
    await set({ most_per_minute });
    await w.advance(3000);
  }
  expect(await w.client.triggers.get('a')).toMatchObject({ backlog: 11 });
});

it('runs the messages of each order key once and in order, under any rate limit and cap', async () => {
  const keys = fc.array(fc.constantFrom('x', 'y', 'z'), { minLength: 10, maxLength: 30 });
  const property = fc.property(
    keys,
    fc.integer({ min: 12, max: 40 }),
    fc.integer({ min: 1, max: 5 }),
    async (all, rate, cap) => {
      await w.close();
      w = await ManualWorld.open();
      await declare();
      await ports().tasks.setCap('capability:work', cap);
      await set({ task: { order_key: '${event.key}' }, most_per_minute: rate });
      const sent = all.map((key, n) => ({ key, n }));
      for (const message of sent) await publish(message);
      const ran: typeof sent = [];
      const work = capability('work').handle((input) => void ran.push(input as never));
      const worker = await w.until(agent('worker', work).start(w.client));
      await w.advance((sent.length / rate + 1) * MINUTE_MS);
      await w.until(worker.stop());
      const byKey = (list: typeof sent) => list.toSorted((a, b) => a.key.localeCompare(b.key));
      expect(byKey(ran)).toEqual(byKey(sent));
    },
  );
  await fc.assert(property, { numRuns: caseCount(20) });
});

it('counts the events that wait behind a topic trigger', async () => {
  await w.until(
    w.client.triggers.set({ name: 'a', when: { topic: 'a' }, task: { capability: 'work' }, most_per_minute: 2 }),
  );
  for (let n = 0; n < 30; n++) await w.until(w.client.publish('a', n));
  await w.advance(2000);
  expect(await w.client.triggers.get('a')).toMatchObject({
    backlog: 28,
    waiting_for: expect.stringContaining('limit'),
  });
});
