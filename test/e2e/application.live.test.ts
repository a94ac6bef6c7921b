// The recipes of docs/guides/application.md. runtimes.full.test.ts has those that need other packages.
import { posix } from 'node:path';
import { transformSync } from 'esbuild';
import { agent, type Context, connect, workflow } from '../../src/index.js';
import { priceOf } from '../../src/integrations/ai/index.js';
import { eventually } from '../support/eventually.js';
import { serving } from '../support/http.js';
import { modelServer } from '../support/model-server.js';
import { RECIPES } from '../support/recipes.js';

/** Evaluates the file again on every call, like a hot reload. */
function load(file: string, replaced: Record<string, unknown> = {}) {
  const module = { exports: Object({}) };
  const resolve = (name: string): unknown =>
    name.startsWith('.') ? load(`${posix.join(posix.dirname(file), name)}.ts`) : (replaced[name] ?? require(name));
  new Function('module', 'require', transformSync(RECIPES[file]!, { loader: 'ts', format: 'cjs' }).code)(
    module,
    resolve,
  );
  return module.exports;
}

const environment = { ...process.env };
beforeEach(() => {
  Object.assign(process.env, { MUSTER_PREFIX: 'application', MUSTER_LOG_LEVEL: 'silent', AMQP_URL: '', REDIS_URL: '' });
});
afterEach(() => {
  for (const name of Object.keys(process.env)) delete process.env[name];
  Object.assign(process.env, environment);
});

it('the front end submits an order once, and the worker ships it', async () => {
  const client = await connect();
  const server = await serving(client);
  process.env.MUSTER_API_URL = server.api.url;
  const worker = await load('worker.ts').running;
  const { GET, POST } = load('app/api/orders/route.ts');
  const post = (items: string[]) =>
    POST(new Request('http://localhost', { method: 'POST', body: JSON.stringify({ id: '7', items }) }));
  expect((await post([])).status).toBe(400);
  const { task } = await (await post(['tea', 'cup'])).json();
  expect(await (await post(['tea', 'cup'])).json()).toEqual({ task });
  const get = async () => (await GET(new Request(`http://localhost/?task=${task}`))).json();
  expect((await eventually(get, ({ status }) => status === 'completed')).result).toEqual({ shipped: 2 });
  await server.stop();
  await worker.stop();
  await client.close();
});

it('a hot reload keeps the connection, but not a failure to connect', async () => {
  process.env.MUSTER_REQUIRE_SERVERS = 'true';
  await expect(load('lib/muster.ts').muster()).rejects.toMatchObject({ code: 'INVALID_CONFIG' });
  process.env.MUSTER_REQUIRE_SERVERS = 'false';
  const client = await load('lib/muster.ts').muster();
  expect(await load('lib/muster.ts').muster()).toBe(client);
  await client.close();
  Reflect.deleteProperty(globalThis, 'muster');
});

it("Muster writes to the application's pino and prom-client", async () => {
  const lines: string[] = [];
  const register = new (require('prom-client').Registry)();
  const pino = () => require('pino').pino({}, { write: (line: string) => lines.push(line) });
  const client = await load('telemetry.ts', { pino: { pino }, 'prom-client': { register } }).connected;
  await (
    await agent(
      'ann',
      workflow('idle', () => null),
    ).start(client)
  ).stop();
  await client.submit('idle');
  await client.close();
  expect(lines.map((line) => JSON.parse(line))).toContainEqual(
    expect.objectContaining({ level: 30, event: 'agent.joined' }),
  );
  expect(await register.metrics()).toContain('capability="idle"');
});

it.each([
  ['askClaude', 'claude-sonnet-4-5', 0.0045],
  ['askGpt', 'gpt-4o', 0.0035],
])('%s is charged to the budget, and is not sent without one that suffices', async (name, model, usd) => {
  const provider = await modelServer({ text: 'Hello', usage: { input: 1000, output: 100 } });
  Object.assign(process.env, {
    ANTHROPIC_BASE_URL: provider.origin,
    ANTHROPIC_API_KEY: 'a',
    OPENAI_BASE_URL: provider.url,
    OPENAI_API_KEY: 'a',
  });
  const ask: (context: Context, prompt: string) => Promise<string> = load('models.ts')[name];
  const greet = workflow('greet', (_, flow) => flow.step('ask', () => ask(flow.context, 'Hi')));
  const client = await connect();
  const running = await agent('ann', greet).start(client);
  const paid = await client.submit(greet, {}, { budget: { usd: 1 } });
  expect(await client.result(paid)).toBe('Hello');
  expect((await client.task(paid))!.cost).toEqual({ usd, tokens: 1100 });
  expect(await client.outcome(await client.submit(greet, {}, { budget: { usd: 0.001 } }))).toMatchObject({
    status: 'dead',
  });
  expect(provider.calls.map((call) => call.model)).toEqual([model]);
  await running.stop();
  await client.close();
  await provider.stop();
});

it('priceOf() takes stated prices, and refuses what it cannot price', () => {
  const tokens = { input: 1_000_000, output: 0, cacheRead: 500_000 };
  expect(priceOf('own', tokens, { prices: { own: { input: 2, output: 4, cacheRead: 1 } } }).usd).toBe(1.5);
  expect(() => priceOf('own', tokens)).toThrow(expect.objectContaining({ code: 'PRICE_UNKNOWN' }));
  expect(() => priceOf('gpt-4o', { ...tokens, input: 1 })).toThrow("'input' must include");
});
