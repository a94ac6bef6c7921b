// One fleet calls another through Muster's own A2A server.
import { once } from 'node:events';
import { z } from 'zod';
import { agent, applyEntries, type Client, capability, connect, type StreamEntry } from '../../../src/index.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { pendingKey } from '../../support/pending-key.js';
import { useFleet } from './fleet.js';

const expose = ['a2a'] as const;
const offers = [
  capability('greet', { expose, input: z.object({ name: z.string() }) }).handle(async ({ name }, context) => {
    await context.emit('bon');
    await context.emit('jour ');
    const title = await context.askCaller('title', 'Which title?');
    await context.emit(`${title} ${name}`);
    return `bonjour ${title} ${name}`;
  }),
  capability('stay', { expose }).handle(
    async (_, context) => `${await context.askCaller('nights', 'How many nights?', { schema: z.int() })} nights`,
  ),
  capability('hurry', { expose }).handle(
    async (_, context) => (await context.askCaller('now', 'Now?', { expiresMs: 2000 })) ?? 'no answer',
  ),
  capability('hang', { expose }).handle((_, { signal }) => once(signal, 'abort')),
  capability('refund', { expose, retry: { max_attempts: 1 } }).handle((retryable) => {
    throw Object.assign(new Error('No such order.'), { code: 'PUBLIC_NO_ORDER', retryable: retryable === 'yes' });
  }),
  capability('count', { expose }).handle(() => ({ words: 2 })),
];

const fleet = useFleet();
let theirs: Client;
let http: Caller;
let worker: { stop(): Promise<unknown> };
beforeAll(async () => {
  theirs = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  worker = await agent('worker', offers).start(theirs);
  http = await serving(theirs);
});
afterAll(async () => {
  await http.stop();
  await worker.stop();
  await theirs.close();
});

it('passes on chunks, a question and the result, each once', async () => {
  const { client } = fleet;
  await fleet.bridge(`${http.api.url}/a2a/greet`);
  const task = await client.submit('translate', { name: 'Ann' });
  await eventually(() => client.approve(task, { note: 'Dr' }), Boolean);
  expect(await client.result(task)).toEqual({ text: 'bonjour Dr Ann', data: [], files: [] });
  const entries: StreamEntry[] = [];
  for await (const entry of client.stream(task)) entries.push(entry);
  const chunks = applyEntries(entries).map(({ data }) => data);
  expect(chunks.join('')).toBe('bonjour Dr Ann');
});

it('asks again if the answer is not valid', async () => {
  const { client } = fleet;
  await fleet.bridge(`${http.api.url}/a2a/stay`);
  const task = await client.submit('translate', {});
  for (const [asked, note] of [
    [/\d asks: "How many/, 'two'],
    [/rejected the answer with ".*must be integer.*", and asks: "How many/, '2'],
  ] as const) {
    await eventually(
      async () => (await client.approvals()).flatMap(({ questions = {} }) => Object.values(questions)),
      ([question = '']) => asked.test(question),
    );
    await client.approve(task, { key: await pendingKey(client, task), note });
  }
  expect(await client.result(task)).toMatchObject({ text: '2 nights' });
});

it('drops the answer to a question that has expired', async () => {
  const { client } = fleet;
  await fleet.bridge(`${http.api.url}/a2a/hurry`);
  const task = await client.submit('translate', {});
  await eventually(
    () => theirs.tasks({ capability: 'hurry' }),
    ([remote]) => remote?.status === 'completed',
  );
  // A slow bridge may not have seen the question.
  await eventually(async () => (await client.task(task.id))?.status === 'completed' || client.approve(task), Boolean);
  expect(await client.result(task)).toMatchObject({ text: 'no answer' });
});

it('starts one task if the response to the message is lost', async () => {
  const proxy = await fleet.partner();
  const statuses = [502];
  proxy.intercept = async (method, response, body) => {
    if (method === 'card') return false;
    const headers = { 'content-type': 'application/json', 'a2a-version': '1.0' };
    const text = await (await fetch(`${http.api.url}/a2a/count`, { method: 'POST', headers, body })).text();
    return response.writeHead(statuses.shift() ?? 200).end(text);
  };
  await fleet.bridge(proxy.url);
  expect(await fleet.client.result(await fleet.client.submit('translate', {}))).toMatchObject({ data: [{ words: 2 }] });
  expect(proxy.count('SendMessage')).toBe(2);
  expect(await theirs.tasks({ capability: 'count' })).toHaveLength(1);
});

it.each([
  ['no', 1, 'not_retryable'],
  ['yes', 3, 'attempts_exhausted'],
])('passes on whether an error is retryable: %s', async (retryable, runs, reason) => {
  await fleet.bridge(`${http.api.url}/a2a/refund/`, { price: { usd: 1 } });
  const task = await fleet.client.submit('translate', retryable);
  expect(await fleet.client.outcome(task)).toMatchObject({
    reason,
    error: { code: 'REMOTE_FAILED', message: expect.stringContaining('PUBLIC_NO_ORDER: No such order.') },
  });
  expect((await fleet.client.task(task))?.cost).toEqual({ usd: runs });
});

it('passes on a cancellation', async () => {
  const becomes = (status: string) =>
    eventually(
      () => theirs.tasks({ capability: 'hang' }),
      ([task]) => task?.status === status,
    );
  await fleet.bridge(`${http.api.url}/a2a/hang`);
  const task = await fleet.client.submit('translate', {});
  await becomes('running');
  await fleet.client.cancel(task);
  await becomes('cancelled');
});
