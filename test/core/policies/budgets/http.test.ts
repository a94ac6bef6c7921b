// Budgets over HTTP: for agents that use only HTTP, and for operators.

import { type Caller, serving } from '../../../support/http.js';
import { type Held, HttpAgent } from '../../../support/http-agent.js';
import { VirtualWorld } from '../../virtual-world.js';
import { payRun, statesOf, theApproval } from './fleet.js';

let w: VirtualWorld;
let http: Caller;
let ann: HttpAgent;
beforeEach(async () => {
  w = await VirtualWorld.open();
  w.followRealTime();
  http = await serving(w.client);
  ann = new HttpAgent(http.api.url, 'ann');
  await ann.register(['pay']);
});
afterEach(async () => {
  await ann.stop();
  await http.stop();
  await w.close();
});

const say = (verb: string, { id, token }: Held, more: object) =>
  ann.post(`/agents/ann/tasks/${id}/${verb}`, { token, ...more });
const reserve = (task: Held, usd: number, wait_seconds = 30) =>
  say('reserve', task, { key: 'call', amounts: { usd }, wait_seconds });

it('reserves, waits, settles once, and delivers no task of a spent budget', async () => {
  const run = await payRun(w.client, 4, { usd: 2 });
  const [first, second, third] = [await ann.one({ max: 1 }), await ann.one({ max: 1 }), await ann.one({ max: 1 })];
  for (const _ of [1, 2]) expect((await reserve(first, 2)).body).toEqual({ granted: true });
  expect((await reserve(second, 1, 0)).body).toEqual({ granted: false });
  const waiting = reserve(second, 1);
  for (const _ of [1, 2])
    expect((await say('settle', first, { key: 'call', used: { usd: 1 } })).body).toEqual({ left: { usd: 1 } });
  expect((await waiting).body).toEqual({ granted: true });
  const refused = await reserve(third, 1.5);
  expect(refused).toMatchObject({ status: 409, body: { code: 'BUDGET_SPENT' } });
  expect(JSON.stringify(refused.body)).toMatch(/ has [\d.]+ usd left, too little to reserve 1.5: its tasks have used /);

  await ann.say('complete', second);
  expect((await reserve(third, 1)).body).toEqual({ granted: true });
  expect((await say('unreserve', third, { key: 'call' })).status).toBe(204);
  expect((await http.ask(`GET /api/v1/budgets/${third.id}`)).body.reserved).toEqual({});
  expect((await say('settle', second, { key: 'call', used: { usd: 1 } })).body).toEqual({ left: { usd: 0 } });
  const stranger = await ann.post(`/agents/bob/tasks/${second.id}/settle`, { token: 1, key: 'k', used: { usd: 1 } });
  expect(stranger).toMatchObject({ status: 409, body: { code: 'LEASE_LOST' } });

  ann.work(() => null);
  const { task: dead } = await w.until('task.dead');
  expect((await w.client.task(dead))?.error?.code).toBe('BUDGET_SPENT');
  const raised = await http.ask(`POST /api/v1/budgets/${run.id}/raise`, { body: { limits: { usd: 3 }, replay: true } });
  expect(raised).toMatchObject({ status: 200, body: { limits: { usd: 3 }, status: 'available', replayed: 1 } });
  await w.until('task.completed', { task: dead });
});

it('records usage that is reported after the attempt has ended, but not by another agent', async () => {
  await payRun(w.client, 3, { usd: 10 });
  const held = [await ann.one({ max: 1 }), await ann.one({ max: 1 }), await ann.one({ max: 1 })] as const;
  await w.client.cancel(held[0].id);
  await ann.say('complete', held[1]);
  await ann.say('release', held[2]);
  const lost = { status: 409, body: { code: 'LEASE_LOST' } };
  const report = { key: 'call', used: { usd: 1 } };
  for (const task of held) {
    for (const _ of [1, 2]) expect(await say('spend', task, report)).toMatchObject(lost);
    expect(await ann.post(`/agents/bob/tasks/${task.id}/spend`, { token: 1, ...report })).toMatchObject(lost);
  }
  expect(await Promise.all(held.map(async ({ id }) => (await w.client.task(id))?.cost?.usd))).toEqual([1, 1, 1]);
});

it('sums usage by the model that a report or a settlement names', async () => {
  await payRun(w.client, 1, { usd: 10 });
  const task = await ann.one({ max: 1 });
  await say('spend', task, { used: { usd: 1 }, model: 'small' });
  await say('reserve', task, { key: 'call', amounts: { usd: 3 } });
  await say('settle', task, { key: 'call', used: { usd: 2 }, model: 'large' });
  await ann.say('complete', task);
  expect((await w.client.costs({ by: 'model', root: task.id })).items).toEqual([
    { key: 'large', cost: { usd: 2 } },
    { key: 'small', cost: { usd: 1 } },
  ]);
});

it('suspends an attempt that reserves or keeps reporting under a budget that asks', async () => {
  const run = await payRun(w.client, 3, { usd: 1 }, 'ask');
  const [first, second] = [await ann.one({ max: 1 }), await ann.one({ max: 1 })];
  for (const _ of [1, 2])
    expect((await say('spend', first, { key: 'a', used: { usd: 2 } })).body).toEqual({ left: { usd: -1 } });
  const suspended = { status: 409, body: { code: 'SUSPENDED' } };
  expect(await say('spend', first, { key: 'b', used: { usd: 1 } })).toMatchObject(suspended);
  expect(await reserve(second, 1)).toMatchObject(suspended);
  ann.holding.clear();
  const delivered: string[] = [];
  ann.work(({ id }) => delivered.push(id));
  await w.eventually(
    () => statesOf(w.client, run.id),
    (states) => states.suspended === 3,
  );
  const { task } = await theApproval(w.client);
  expect([delivered, w.seen('budget.asked').length]).toEqual([[], 1]);
  await http.ask(`POST /api/v1/tasks/${task}/approve`, { body: { data: { usd: 10 } } });
  expect(await w.client.runOutcome(run)).toMatchObject({ status: 'completed' });
  expect(w.seen('budget.raised')).toMatchObject([{ root: run.id, limits: { usd: 10 } }]);
});
