// The model calls of Python agents are reserved and charged by the rules of `muster/ai`.
import { type Caller, serving } from '../support/http.js';
import { type World, world } from '../support/world.js';
import { killPythons, startAgent } from './support.js';

let fleet: World;
let http: Caller;

beforeAll(async () => {
  // No request is sent to this model.
  const model = { MUSTER_LLM_URL: 'http://127.0.0.1:1/v1/chat/completions', MUSTER_LLM_KEY: 'unused' };
  fleet = await world({ settings: { ...model, MUSTER_LLM_MODEL: 'house', MUSTER_LLM_PRICE: '3/5' } });
  await fleet.manager();
  http = await serving(fleet.client);
  await startAgent('payer.py', { api: http.api.url });
});
afterAll(async () => {
  await killPythons();
  await http.stop();
  await fleet.close();
});

async function pay(input: object, options: object = {}) {
  const { id } = await fleet.client.submit('pay', input, options);
  // The error of a dead task is read below.
  const output = await fleet.client.result(id).catch(() => undefined);
  const { error, cost } = (await fleet.client.task(id))!;
  return { id, output: output as Record<string, unknown>, error, cost };
}
const usage = { input: 1000, output: 100, cache_read: 400 };

it('charges the bundled price to the budget, and records the model and the step', async () => {
  const { id, output } = await pay({ usage }, { budget: { usd: 1 } });
  const cost = { tokens: 1100, usd: 0.003 };
  expect(output).toMatchObject({ limit: 8192, cost, tokens: { input: 1000, output: 100, cacheRead: 400 } });
  expect((await fleet.client.costs({ by: 'model', root: id })).items).toMatchObject([{ key: 'gpt-4o', cost }]);
  expect((await fleet.client.costs({ by: 'step', root: id })).items).toMatchObject([{ key: 'model', cost }]);
  const { body } = await http.ask(`GET /api/v1/budgets/${id}`);
  expect([body.spent.usd, body.reserved]).toEqual([0.003, {}]);
});

it("prefers the caller's prices to the operator's", async () => {
  expect((await pay({ name: 'house', usage })).cost).toEqual({ tokens: 1100, usd: 0.0035 });
  const prices = { house: { input: 1, output: 1, cache_read: 0 } };
  expect((await pay({ name: 'house', usage, prices })).cost).toEqual({ tokens: 1100, usd: 0.0007 });
});

it('refuses an unknown price only under a budget in usd', async () => {
  expect((await pay({ name: 'mystery', usage }, { budget: { tokens: 50_000 } })).cost).toEqual({ tokens: 1100 });
  const { error, cost } = await pay({ name: 'mystery', usage }, { budget: { usd: 1 } });
  expect(error).toMatchObject({ code: 'PRICE_UNKNOWN', message: expect.stringContaining("prices={'mystery'") });
  expect(cost).toBeUndefined();
});

it('charges the speed and the region that a response names', async () => {
  const served = { input: 100_000, output: 0, speed: 'fast', region: 'us' };
  expect((await pay({ name: 'claude-opus-4-8', usage: served })).cost).toMatchObject({ usd: 1.1 });
});

it('refuses a service tier without a price, until its factor is stated', async () => {
  const [served, budget] = [{ ...usage, tier: 'warp' }, { usd: 1 }];
  const { error } = await pay({ usage: served }, { budget });
  expect(error).toMatchObject({ code: 'PRICE_UNKNOWN', message: expect.stringContaining("'tiers': {'warp'") });
  const prices = { 'gpt-4o': { input: 1, output: 10, tiers: { warp: 3 } } };
  expect(await pay({ usage: served, prices }, { budget })).toMatchObject({ cost: { usd: 0.006 }, error: undefined });
});

it('refuses a prompt that the budget does not cover, and shortens an answer to fit', async () => {
  const budget = { tokens: 5000 };
  expect(await pay({ usage, words: 100_000 }, { budget })).toMatchObject({ error: { code: 'BUDGET_SPENT' } });
  const { limit } = (await pay({ usage, words: 3000 }, { budget })).output;
  expect(limit).toBeGreaterThan(1000);
  expect(limit).toBeLessThan(2000);
  const cutOff = (output: number) => ({ usage: { input: 10, output }, ends: 'cut off' });
  expect(await pay(cutOff(4900), { budget })).toMatchObject({
    error: { code: 'BUDGET_SPENT' },
    cost: { tokens: 4910 },
  });
  expect((await pay(cutOff(8192), { budget: { usd: 1 } })).error?.code).toBe('MODEL_CALL_FAILED');
});

it('estimates the usage of an answer that broke off', async () => {
  const { tokens } = (await pay({ ends: 'broken', words: 20_000 })).output as { tokens: { input: number } };
  expect(tokens).toMatchObject({ output: 50, estimated: true });
  expect(tokens.input / 20_000).toBeCloseTo(1, 1);
});

it('pauses a model that is rate limited, and charges nothing', async () => {
  expect((await pay({ name: 'gpt-4.1', ends: 'throttled' })).cost).toBeUndefined();
  expect((await pay({ name: 'gpt-4.1', usage })).output.paused).toBeGreaterThan(3000);
  expect((await pay({ usage })).cost?.tokens).toBe(1100);
});

it('hides a refused key that the server repeats', async () => {
  const { error } = await pay({ name: 'Zq81localKey77x', ends: 'refused' });
  expect(error?.message).toBe('Unknown key [redacted]');
  expect(JSON.stringify(error)).not.toContain('Zq81');
});
