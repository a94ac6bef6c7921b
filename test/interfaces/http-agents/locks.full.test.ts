// HTTP agents acquire locks for their attempts, and report what they spend.

import { HttpLocks } from '../../../src/interfaces/http-agents/locks.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { type Held, HttpAgent } from '../../support/http-agent.js';
import { type World, world } from '../../support/world.js';

jest.setTimeout(60_000);

let w: World;
let http: Caller;
let [ann, bob]: HttpAgent[] = [];
beforeEach(async () => {
  w = await world();
  http = await serving(w.client);
  [ann, bob] = [new HttpAgent(http.api.url, 'ann'), new HttpAgent(http.api.url, 'bob')];
});
afterEach(async () => {
  await http.stop();
  await w.close();
});

const LOCK = 'env:production';
/** Sends a request about a running attempt. */
const say = (agent: HttpAgent, verb: string, { id, token }: Held, more: object = {}) =>
  agent.post(`/agents/${agent.id}/tasks/${id}/${verb}`, { token, ...more });
const take = (agent: HttpAgent, task: Held, more: object = {}) => say(agent, 'lock', task, { lock: LOCK, ...more });

async function working(agent: HttpAgent, budget = {}): Promise<Held> {
  await agent.register(['deploy']);
  await w.client.submit('deploy', {}, { assignedTo: agent.id, budget });
  return agent.one();
}

it("a lock has one holder at a time; a waiter keeps its position and acquires it when the holder's task ends", async () => {
  const [first, second] = [await working(ann!), await working(bob!)];
  const held = await take(ann!, first, { hold_seconds: 30 });
  expect(held).toMatchObject({ status: 200, body: { fencing_token: expect.any(Number), ends_at: expect.any(String) } });
  expect(await take(bob!, second, { wait_seconds: 0.2 })).toMatchObject({ status: 200, body: {} });
  expect(await w.client.locks.get(LOCK)).toMatchObject({ holders: [{ agent: 'ann', task: first.id }], waiting: 1 });
  // Acquiring it again extends the lock and keeps the token.
  const again = await take(ann!, first, { hold_seconds: 3600 });
  expect(again.body.fencing_token).toBe(held.body.fencing_token);
  expect(Date.parse(again.body.ends_at)).toBeGreaterThan(Date.parse(held.body.ends_at) + 3_000_000);
  const waiting = take(bob!, second, { wait_seconds: 30 });
  expect((await ann!.say('complete', first)).status).toBe(204);
  const next = await waiting;
  expect(next.body.fencing_token).toBeGreaterThan(held.body.fencing_token);
  expect((await say(bob!, 'unlock', second, { lock: LOCK })).status).toBe(204);
  expect(await w.client.locks.get(LOCK)).toBeUndefined();
  expect(await take(ann!, first)).toMatchObject({ status: 409, body: { code: 'LEASE_LOST' } });
});

it('two tasks whose attempts have the same token are distinct holders', async () => {
  const [first, second] = [await working(ann!), await working(bob!)];
  const locks = new HttpLocks(w.client.instance, 10_000);
  const take = async (id: string) => {
    const task = (await w.client.task(id))!;
    const request = { lock: LOCK, mode: 'exclusive', waitMs: 0, holdMs: 10_000 } as const;
    return locks.take({ task, holder: task.agent!, token: first.token }, request, undefined);
  };
  expect(await take(first.id)).toMatchObject({ outcome: 'held' });
  expect(await take(second.id)).toBeUndefined();
});

it('a lock is released when it expires, or when its agent learns that it has lost the task', async () => {
  const task = await working(ann!);
  await w.manager();
  await take(ann!, task, { hold_seconds: 1 });
  await w.until('lock.freed', { lock: LOCK, cause: 'expired' });
  await take(ann!, task);
  await w.client.cancel(task.id);
  expect((await ann!.beat()).body).toMatchObject({ lost: [task.id] });
  await eventually(
    () => w.client.locks.get(LOCK),
    (lock) => lock === undefined,
  );
});

it('a cancelled task keeps its locks until its agent reports the end', async () => {
  await w.manager();
  await ann!.register(['deploy']);
  const submit = () => w.client.submit('deploy', {}, { locks: ['db:orders'] });
  await submit();
  const task = await ann!.one();
  await take(ann!, task);
  await w.client.cancel(task.id);
  expect((await ann!.beat()).body).toMatchObject({ lost: [task.id] });
  expect(await w.client.task(await submit())).toMatchObject({ status: 'limited' });
  expect(await w.client.locks.get(LOCK)).toMatchObject({ holders: [{ task: task.id }] });
  expect(await say(ann!, 'release', task)).toMatchObject({ status: 409, body: { code: 'LEASE_LOST' } });
  await eventually(
    () => w.client.locks.list({ task: task.id }),
    ({ length }) => length === 0,
  );
});

it.each([
  ["agent 'bob'", 1, {}],
  ["limit 'gpu'", 2, { limits: ['gpu'] }],
])("a waiter that occupies the slot of %s which the holder's child needs is refused", async (slot, capacity, needs) => {
  await w.manager();
  await w.client.limits.set('gpu', { concurrency: 1 });
  const holder = await working(ann!);
  await take(ann!, holder);
  await bob!.register(['deploy'], { capacity });
  const onBob = { assignedTo: 'bob', ...needs };
  await w.client.submit('deploy', {}, onBob);
  const waiter = await bob!.one();
  await take(bob!, waiter, { wait_seconds: 0.01 });
  expect(await take(bob!, waiter, { wait_seconds: 0.01 })).toMatchObject({ status: 200, body: {} });
  const parent = holder.id;
  expect(
    await ann!.post('/api/v1/tasks', { capability: 'deploy', assigned_to: 'bob', ...needs, parent }),
  ).toMatchObject({
    status: 201,
  });
  const { body } = await take(bob!, waiter, { wait_seconds: 20 });
  expect(body).toMatchObject({ code: 'DEADLOCK' });
  expect(JSON.stringify(body)).toContain(slot);
  expect(await w.client.locks.get(LOCK)).toMatchObject({ waiting: 0 });
});

it('a deadlock is rejected with the cycle of waiters', async () => {
  const [first, second] = [await working(ann!), await working(bob!)];
  await take(ann!, first);
  await take(bob!, second, { lock: 'env:test' });
  const waiting = take(ann!, first, { lock: 'env:test', wait_seconds: 50 });
  await eventually(
    () => w.client.locks.get('env:test'),
    (lock) => lock?.waiting === 1,
  );
  const refused = await take(bob!, second, { wait_seconds: 50 });
  expect(refused).toMatchObject({ status: 409, body: { code: 'DEADLOCK' } });
  expect(refused.body.detail).toContain(`task ${first.id} (ann) waits for 'env:test'`);
  await bob!.say('fail', second, { error: { code: 'DEADLOCK', message: 'gave way' } });
  expect((await waiting).body.fencing_token).toEqual(expect.any(Number));
  expect(await w.client.task(second.id)).toMatchObject({ status: 'retrying', failed_attempts: 0 });
});

it('a report that is repeated with its key counts once', async () => {
  const task = await working(ann!, { tokens: 1000 });
  const left = async (key: string) => (await say(ann!, 'spend', task, { used: { tokens: 100 }, key })).body.left.tokens;
  expect([await left('a'), await left('a'), await left('b')]).toEqual([900, 900, 800]);
  expect((await http.ask(`GET /api/v1/tasks/${task.id}`)).body.cost).toEqual({ tokens: 200 });
});

it('spending counts towards the budget of the root task', async () => {
  const task = await working(ann!, { tokens: 1000 });
  const spend = (used: object) => say(ann!, 'spend', task, { used });
  expect(await spend({ tokens: 600, usd: 0.1 })).toMatchObject({ status: 200, body: { left: { tokens: 400 } } });
  expect(await spend({ tokens: 600 })).toMatchObject({ status: 409, body: { code: 'BUDGET_SPENT' } });
  expect(await spend({ tokens: -1 })).toMatchObject({ status: 422 });
  expect((await http.ask(`GET /api/v1/budgets/${task.id}`)).body.spent).toEqual({ tokens: 1200, usd: 0.1 });
  await ann!.say('complete', task);
  expect(await spend({ tokens: 1 })).toMatchObject({ status: 409, body: { code: 'LEASE_LOST' } });
});
