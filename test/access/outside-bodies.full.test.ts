// Every entrance reads the body of another program by the same rules.
import { randomUUID } from 'node:crypto';
import { deflateSync, gzipSync } from 'node:zlib';
import type { Options } from 'amqplib';
import { type Client, capability } from '../../src/index.js';
import { DeadLetters } from '../../src/modules/dead-letters/dead-letters.js';
import { DeployedWorld } from '../support/deployed-world.js';
import { eventually } from '../support/eventually.js';
import { type Caller, serving } from '../support/http.js';
import { type Publisher, publisherIn } from '../support/publisher.js';

const LONG = '1152921504606846977';
const MAX_PAYLOAD = 100_000;
type Encoded = readonly [body: Buffer, properties: Options.Publish];
const ENCODINGS: readonly (readonly [string, (json: string) => Encoded])[] = [
  ['a byte-order mark', (json) => [Buffer.from(`\ufeff${json}`), {}]],
  ["Spring's gzip", (json) => [gzipSync(json), { contentEncoding: 'gzip, UTF-8' }]],
  [
    "kombu's zlib",
    (json) => [deflateSync(json), { contentEncoding: 'utf-8', headers: { compression: 'application/x-gzip' } }],
  ],
];

let w: DeployedWorld;
let client: Client;
let publisher: Publisher;
let http: Caller;
let letters: DeadLetters;
const inputs: unknown[] = [];
const events = { durable: [] as unknown[], transient: [] as unknown[] };
const SUBSCRIPTION = '/agents/py/subscriptions/orders';

beforeAll(async () => {
  w = await DeployedWorld.open({ settings: { MUSTER_MAX_PAYLOAD: MAX_PAYLOAD } });
  const echo = capability('echo').handle((input) => {
    inputs.push(input);
    return input;
  });
  await w.join('ann', [echo], { subscriptions: ['billing'] });
  [client, publisher] = await Promise.all([w.connect(), publisherIn(w)]);
  http = await serving(await w.connect('manager'));
  letters = await DeadLetters.of((await w.connect('operator')).instance, 'test');
  const subscriber = await w.connect('agent.ann');
  await subscriber.subscribe('order.paid', ({ data }) => void events.durable.push(data), { durable: 'billing' });
  await subscriber.subscribe('order.paid', ({ data }) => void events.transient.push(data));
  await http.ask(`PUT ${SUBSCRIPTION}`, { body: { pattern: 'order.paid' } });
});
afterAll(async () => {
  await http.ask(`DELETE ${SUBSCRIPTION}`);
  await Promise.all([http.stop(), publisher.close()]);
  await w.close();
});

const stored = (id: string) => eventually(() => client.runState(id), Boolean);
const letterOf = (id: string) =>
  eventually(
    async () => (await letters.select({})).filter(({ message_id }) => message_id === id),
    (found) => found.length > 0,
  );
const eventWith = (data: string): string =>
  `{"event":"order.paid","at":"${new Date().toISOString()}","source":"shop","data":${data}}`;
const requestWith = (parameters: string): string =>
  `{"event_type":"agent_request","event_id":"${randomUUID()}","source_agent":"publisher","target_agent":"*","action":"echo","parameters":${parameters},"timeout_seconds":30,"created_at":"${new Date().toISOString()}"}`;
const broadcast = (body: Buffer | string, properties: Options.Publish = {}) =>
  publisher.publish('broadcast', '', body, {
    ...properties,
    type: 'agent_request',
    userId: `${w.admin.prefix}.publisher`,
  });
async function claimEvents(): Promise<unknown[]> {
  const { body } = await http.ask(`POST ${SUBSCRIPTION}/claim`, { body: { wait_seconds: 1, max: 10 } });
  const claimed: { receipt: string; event: { data: unknown } }[] = body.events;
  const receipts = claimed.map(({ receipt }) => receipt);
  if (receipts.length > 0) await http.ask('POST /agents/py/events/ack', { body: { receipts } });
  return claimed.map(({ event }) => event.data);
}
const readFeed = async () => [await w.admin.client.instance.ports.feed.read('0', 1000)];
const hasMark = (mark: string) => (seen: readonly unknown[]) => JSON.stringify(seen).includes(mark);

describe.each(ENCODINGS)('a body with %s', (_, encode) => {
  it('is read as a task', async () => {
    const id = randomUUID();
    await publisher.publish(
      'task',
      'task.echo.p2',
      ...encode(`{"id":"${id}","capability":"echo","parameters":{"n":1}}`),
    );
    await stored(id);
    expect(await client.result(id)).toEqual({ n: 1 });
  });

  it('is read as a run', async () => {
    const id = randomUUID();
    await publisher.publish('submit', 'run', ...encode(`{"id":"${id}","tasks":[{"key":"a","capability":"echo"}]}`));
    await stored(id);
    expect(await client.runOutcome(id)).toMatchObject({ status: 'completed' });
  });

  it('is read as a broadcast', async () => {
    const mark = randomUUID();
    await broadcast(...encode(requestWith(`{"mark":"${mark}"}`)));
    expect(await eventually(() => inputs, hasMark(mark))).toContainEqual({ mark });
  });

  it('is read as an event by all subscribers and by the feed', async () => {
    const mark = randomUUID();
    await publisher.publish('event', 'event.order.paid', ...encode(eventWith(`"${mark}"`)));
    await eventually(() => events.durable, hasMark(mark));
    await eventually(() => events.transient, hasMark(mark));
    expect(await eventually(claimEvents, hasMark(mark))).toContain(mark);
    await eventually(readFeed, hasMark(mark));
  });
});

describe('a number that would be rounded', () => {
  it('reaches no subscriber, and makes a dead letter for each durable one', async () => {
    await publisher.publish('event', 'event.order.paid', eventWith(LONG), { messageId: 'long' });
    await publisher.publish('event', 'event.order.paid', eventWith('"behind"'));
    await eventually(() => events.transient, hasMark('behind'));
    expect(await eventually(claimEvents, hasMark('behind'))).toEqual(['behind']);
    const dead = await eventually(
      () => letterOf('long'),
      (found) => found.length === 2,
    );
    for (const { error } of dead) expect(error.message).toContain(`${LONG} has more digits`);
    const feed = await eventually(readFeed, hasMark('behind'));
    expect(JSON.stringify(events)).not.toContain(String(Number(LONG)));
    expect(JSON.stringify(feed)).not.toContain(`:${Number(LONG)}`);
  });

  it('does not reach the handler of a request', async () => {
    await broadcast(requestWith(`{"order":${LONG}}`));
    await w.admin.until('message.malformed', ({ queue, problem }) => queue === 'instance' && problem.includes(LONG));
    expect(JSON.stringify(inputs)).not.toContain(String(Number(LONG)));
  });
});

describe('a compressed body', () => {
  const huge = gzipSync(JSON.stringify({ capability: 'echo', parameters: { text: 'a'.repeat(3 * MAX_PAYLOAD) } }));
  const post = (body: Buffer) =>
    fetch(`${http.api.url}/api/v1/tasks`, {
      method: 'POST',
      body: new Uint8Array(body),
      headers: { 'content-type': 'application/json', 'content-encoding': 'gzip' },
    });

  it.each([
    ['too-large', huge, 'gzip', 'when decompressed'],
    ['undeclared', gzipSync('{}'), undefined, 'compressed with gzip'],
  ])('that is %s becomes a dead letter that says so', async (messageId, body, contentEncoding, problem) => {
    await publisher.publish('task', 'task.echo.p2', body, { messageId, contentEncoding });
    expect((await letterOf(messageId))[0]!.error.message).toContain(problem);
  });

  it('is read over HTTP', async () => {
    const response = await post(gzipSync('{"capability":"echo","parameters":{"n":2}}'));
    expect(await client.result(((await response.json()) as { id: string }).id)).toEqual({ n: 2 });
  });

  it('is limited over HTTP', async () => {
    expect((await post(huge)).status).toBe(413);
  });
});

it("the body's id wins over a generated message_id, so a repeated publish is one task", async () => {
  const task = { id: 'order-42', capability: 'echo', parameters: { order: 42 } };
  for (const messageId of [randomUUID(), randomUUID()])
    await publisher.publish('task', 'task.echo.p2', task, { messageId });
  await publisher.publish('task', 'task.echo.p2', { id: 'behind', capability: 'echo' });
  await w.admin.until('task.completed', { task: 'behind' });
  expect(await letters.select({ ids: ['order-42'] })).toEqual([]);
  expect(await client.result('order-42')).toEqual({ order: 42 });
  expect(inputs.filter((input) => JSON.stringify(input) === '{"order":42}')).toHaveLength(1);
});

it('a task with more than 8 KiB of headers runs', async () => {
  const headers = { baggage: 'a'.repeat(20_000) };
  await publisher.publish('task', 'task.echo.p2', { id: 'heavy', capability: 'echo' }, { headers });
  await stored('heavy');
  expect(await client.outcome('heavy')).toMatchObject({ status: 'completed' });
});
