// Task logs from handler to reader: the SDK, HTTP, and HTTP agents.
import { once } from 'node:events';
import { agent, applyEntries, type Client, type Context, capability, connect, type LogOptions } from 'muster';
import { eventually } from '../../../support/eventually.js';
import { type Caller, serving } from '../../../support/http.js';
import { HttpAgent } from '../../../support/http-agent.js';

const SECRET = 'whole-secret-of-this-process';
const settings = { MUSTER_LOG_LEVEL: 'silent', MUSTER_CALLBACK_SECRET: SECRET, MUSTER_DRAIN_MS: 0 } as const;
const ONCE = { retry: { max_attempts: 1 } };

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const item of items) found.push(item);
  return found;
}

let names = 0;

let client: Client;
let http: Caller;
const agents: { stop(): Promise<unknown> }[] = [];
beforeAll(async () => {
  client = await connect({ memory: true, settings });
  http = await serving(client);
});
afterAll(async () => {
  await Promise.all(agents.map((each) => each.stop()));
  await http.stop();
  await client.close();
});

async function run(handler: (context: Context, input: unknown) => unknown, options = {}) {
  const name = `logs-${++names}`;
  const offers = [capability(name).handle((input, context) => handler(context, input))];
  const running = await agent(name, offers).start(client);
  agents.push(running);
  return { ...(await client.submit(name, {}, options)), name, running };
}
const messages = async (id: string, options?: LogOptions) =>
  (await all(client.logs(id, options))).map(({ message }) => message);

it('stores info and above of every attempt, with its step and without secrets', async () => {
  const retry = { base_ms: 1, cap_ms: 1 };
  const { id, name } = await run(
    async ({ log, attempt, once }) => {
      log.debug('detail');
      await once('charge', () => log.info(`sent ${SECRET}`, { password: 'x', inputTokens: 5 }));
      log.warn('nearly done');
      if (attempt === 1) throw new Error('busy');
    },
    { retry },
  );
  const lines = await all(client.logs(id, { follow: true }));
  const fields = { password: '[redacted]', inputTokens: 5 };
  expect(lines).toMatchObject([
    { task: id, level: 'info', message: 'sent [redacted]', fields, step: 'charge', attempt: 1, agent: name },
    { level: 'warn', attempt: 1 },
    { level: 'warn', attempt: 2 },
  ]);
  expect(await all(client.logs(id, { level: 'warn' }))).toEqual(lines.slice(1));
  expect(await all(client.logs(id, { after: lines[1]!.cursor }))).toEqual(lines.slice(2));
});

it.each([1000, 1001, 1700, 5000])('keeps the end of %i lines, and counts the others', async (count) => {
  const { id } = await run(({ log }) => {
    for (let i = 0; i < count; i++) log[i === count - 1 ? 'error' : 'info'](`${i}`);
  });
  await client.result(id);
  const dropped = count - 1000 || undefined;
  const lines = await all(client.logs(id));
  expect(lines.map(({ message }) => Number(message))).toEqual(lines.map((_, i) => count - 1000 + i));
  expect([lines.length, lines[0]!.dropped]).toEqual([1000, dropped]);
  expect((await all(client.logs(id, { level: 'error' }))).map((line) => line.dropped)).toEqual([dropped]);
});

it.each(['timeout', 'cancel', 'stop'])('stores the lines around a %s', async (how) => {
  const { id, running } = await run(
    async ({ log, signal }) => {
      log.info('working');
      await once(signal, 'abort');
      log.warn('aborted');
    },
    how === 'timeout' ? { ...ONCE, timeoutMs: 1000 } : {},
  );
  await eventually(
    () => messages(id),
    ({ length }) => length > 0,
  );
  if (how === 'cancel') await client.cancel(id);
  if (how === 'stop') await running.stop();
  expect(await messages(id, { follow: how !== 'stop' })).toEqual(['working', 'aborted']);
});

it('serves a tree in pages, as its tail, and as server-sent events that resume', async () => {
  const { id } = await run(async ({ log, subtask, agent }, input) => {
    if ((input as { isChild?: true }).isChild) return log.info('child');
    await subtask('below', agent, { isChild: true });
    log.info('one');
    log.info('two');
  });
  const path = `/api/v1/tasks/${id}/logs`;
  const follow = async (headers = {}) => {
    const { text } = await http.ask(`GET ${path}/stream?tree=true`, { headers });
    return [...text.matchAll(/^data: (.*)$/gm)].map(([, data]) => JSON.parse(data!));
  };
  const events = await follow();
  expect(events).toMatchObject([{ message: 'child' }, { message: 'one' }, { message: 'two' }, { type: 'end' }]);
  expect(await follow({ 'last-event-id': events[0].cursor })).toEqual(events.slice(1));
  const page = async (query: string) => (await http.ask(`GET ${path}?${query}`)).body;
  const first = await page('tree=true&limit=2');
  expect(first).toMatchObject({ items: events.slice(0, 2), more: true });
  expect(await page(`tree=true&after=${first.next}`)).toMatchObject({ items: [events[2]], more: false });
  expect(await page('tail=true&limit=1')).toMatchObject({ items: [{ message: 'two' }] });
  for (const route of ['logs', 'logs/stream']) {
    expect((await http.ask(`GET /api/v1/tasks/missing/${route}`)).status).toBe(404);
    expect((await http.ask(`GET /api/v1/tasks/${id}/${route}?after=!`)).body.code).toBe('INVALID_INPUT');
  }
});

it('stores each batch of an HTTP agent once, and discards the chunks of its failed attempt', async () => {
  const name = `logs-${++names}`;
  const ann = new HttpAgent(http.api.url, name);
  await ann.register([name]);
  const { id } = await client.submit(name, {}, { retry: { base_ms: 1, cap_ms: 1 } });
  const first = await ann.one();
  const batch = { batch: 1, chunks: ['wrong'], logs: [{ message: 'password=x', fields: { secret: 'x' } }] };
  for (const _ of [1, 2]) expect((await ann.say('output', first, batch)).status).toBe(204);
  const tooLarge = { batch: 2, chunks: ['x'.repeat(70_000)], logs: [{ message: 'lost' }] };
  expect((await ann.say('output', first, tooLarge)).body.code).toBe('OUTPUT_TOO_LARGE');
  await ann.say('fail', first, { error: { code: 'BUSY', message: 'busy' } });
  const second = await ann.one();
  expect((await http.ask(`GET /api/v1/tasks/${id}/chunks`)).text).not.toContain('wrong');
  expect((await ann.say('output', first, { batch: 3, chunks: ['stale'] })).body.code).toBe('LEASE_LOST');
  for (const _ of [1, 2]) await ann.say('output', second, { batch: 1, chunks: ['right', { n: 1 }] });
  // A claim whose response was lost returns the attempt again.
  await ann.one({ holding: [] });
  await ann.say('complete', second);
  expect(applyEntries(await all(client.stream(id))).map(({ data }) => data)).toEqual(['right', { n: 1 }]);
  expect(await all(client.logs(id))).toMatchObject([
    { level: 'info', message: 'password=[redacted]', fields: { secret: '[redacted]' }, agent: name, attempt: 1 },
  ]);
});
