import { capability, workflow } from '../../../../src/index.js';
import { VirtualWorld } from '../../../core/virtual-world.js';
import { serving } from '../../../support/http.js';
import { tenant } from './payments.js';

let w: VirtualWorld;
beforeEach(async () => {
  w = await VirtualWorld.open();
});
afterEach(() => w.close());

it('of concurrent calls, one creates the tenant, and only its key is valid', async () => {
  const all = await Promise.all([1, 2, 3].map(() => w.client.tenants.create({ name: tenant, rate: '60/60s' })));
  const [key, ...others] = all.flatMap((each) => each.key ?? []);
  const valid = (await w.client.tenants.create({ name: tenant, rate: '60/min' })).keys.filter(
    ({ state }) => state === 'valid',
  );
  expect([others, valid.map(({ id }) => key!.includes(id))]).toEqual([[], [true]]);
});

it.each([true, undefined])('the first key gets may_leave: %s', async (may_leave) => {
  await w.client.tenants.create({ name: tenant, may_leave });
  expect((await w.client.instance.ports.apiKeys.list()).map(({ scope }) => scope?.may_leave)).toEqual([may_leave]);
});

it.each([
  { name: 'a b' },
  { name: 'x'.repeat(57), concurrency: 1 },
  { name: tenant, budget: { usd: -1 } },
  { name: tenant, burst: 5 },
  { name: tenant, role: 'admin' },
  { name: tenant, per: 'week' },
])('refuses %j, and stores nothing', async (given) => {
  await expect(w.client.tenants.create(given as never)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  expect([await w.client.tenants.list(), await w.client.instance.ports.apiKeys.list()]).toEqual([[], []]);
});

it.each([
  [{ concurrency: 2 }, { concurrency: 2, rate: '5/s', burst: 3 }],
  [{ rate: '9/s' }, { concurrency: 4, rate: '9/s' }],
])('a change of %j keeps the other limit of the tenant', async (change, limit) => {
  await w.client.tenants.create({ name: tenant, concurrency: 4, rate: '5/s', burst: 3 });
  expect((await w.client.tenants.set(tenant, change)).limit).toMatchObject(limit);
});

it.each([
  ['tenant', { usd: 3, tokens: 900 }, { usd: 10, tokens: 500 }],
  ['tree', { usd: 10, tokens: 500 }, { usd: 3, tokens: 900 }],
])('a handler sees the lower remainder of each unit, if the %s has less money', async (_, ofTenant, ofTree) => {
  await w.client.tenants.create({ name: tenant, budget: ofTenant });
  await w.join(
    'ann',
    capability('pay').handle((_, context) => context.spend({ usd: 1, tokens: 100 })),
  );
  const task = await w.client.submit('pay', {}, { tenant, budget: ofTree });
  expect(await w.client.result(task)).toEqual({ usd: 2, tokens: 400 });
});

it('the limit of a tenant holds back its tasks however they were submitted, and no others', async () => {
  const { client } = w;
  w.followRealTime();
  const http = await serving(client);
  const task = { capability: 'work', tenant };
  const queued = await client.submit('work', {}, { tenant });
  await client.tenants.create({ name: tenant, concurrency: 0 });
  await w.manager();
  await w.join('ann', [
    capability('work').handle(() => null),
    capability('parent').handle(async (_, context) => (await context.client.submit('work', {}, { tenant })).id),
  ]);
  await client.submit('work', {}, { tenant, limits: ['other'] });
  await client.run({ tasks: [task] });
  await http.ask('POST /api/v1/tasks', { body: task }).finally(() => http.stop());
  await client.result(await client.submit('parent', {}, { tenant: 'bits' }));
  await client.schedules.add({ name: 'tick', every_ms: 1000, task });
  await w.until('schedule.fired');
  await client.schedules.remove('tick');
  await w.publish('task', 'task.work.p2', task, 'published');
  for (const other of ['bits', undefined]) await client.result(await client.submit('work', {}, { tenant: other }));
  const ofTenant = async () => (await client.tasks({ capability: 'work' })).filter((one) => one.tenant === tenant);
  const all = await w.eventually(
    ofTenant,
    (some) => some.length >= 7 && some.every(({ status }) => status === 'limited'),
  );
  expect(all.map(({ id }) => id)).toContain(queued.id);
  await client.tenants.set(tenant, { concurrency: 'none' });
  for (const { id } of all) await client.result(id);
});

it('parents that wait for their subtasks share one slot with them', async () => {
  const { client } = w;
  await w.manager();
  let [running, most] = [0, 0];
  await client.tenants.create({ name: tenant, concurrency: 1 });
  const leaf = capability('leaf').handle(async () => {
    most = Math.max(most, ++running);
    await new Promise(setImmediate);
    running -= 1;
  });
  const waits = capability('waits').handle(async (_, { client }) => {
    await Promise.all([1, 2].map(async () => client.result(await client.submit('leaf', {}))));
  });
  const top = workflow('top', (_, flow) => Promise.all([flow.task('a', 'waits', {}), flow.task('b', 'leaf', {})]));
  await w.join('ann', [leaf, waits, top], { concurrency: 8 });
  const roots = ['top', 'top', 'waits', 'waits', 'leaf'].map((name) => client.submit(name, {}, { tenant }));
  for (const root of roots) await client.result(await root);
  expect(most).toBe(1);
});
