// What finds a tenant's records and questions without the task that caused them, on Redis.
import { keysFor } from '../../../../src/app/catalog.js';
import { capability } from '../../../../src/index.js';
import { entryOf } from '../../../../src/modules/automation/triggers/deliver.js';
import { Tally } from '../../../../src/modules/views/throughput/charts/tally.js';
import { environmentOf, muster } from '../../../interfaces/cli/terminal.js';
import { type World, world } from '../../../support/world.js';
import { kindsOf, placesWith } from './places.js';

let w: World;
beforeAll(async () => {
  w = await world();
  await w.manager();
  const pay = capability('pay').handle(async (_, { reserve }) => (await reserve({ usd: 2 })).settle());
  const lead = capability('lead').handle(async (_, { emit, subtask }) => {
    await emit('before');
    await subtask('pay', 'pay', {});
    await emit('after');
  });
  await w.join('worker', [pay, lead, capability('whose').handle((_, { tenant }) => tenant)]);
});
afterAll(() => w.close());

it("shows a descendant's question for more budget in the stream of the root", async () => {
  const { client } = w;
  const root = await client.submit('lead', {}, { budget: { usd: 1 }, onBudgetSpent: 'ask' });
  const seen: unknown[] = [];
  for await (const entry of client.stream(root)) {
    const { data } = Object(Object(entry).data);
    seen.push(data?.state ?? Object(entry).data ?? entry.type);
    if (data?.state === 'waiting') expect(await client.approve(data.task, { key: data.key })).toBe(true);
  }
  expect(seen).toEqual(['before', 'waiting', 'raised', 'after', 'end']);
});

it('gives a root without a budget none from an expired root with its id', async () => {
  const { client } = w;
  await client.instance.ports.budgets.open('again', { usd: 1 });
  const run = await client.run({ id: 'again', tasks: [{ capability: 'pay' }] });
  expect(await client.result(run.tasks[0]!)).toEqual({});
});

it('finds the keys of a tenant, including those that an earlier release has not indexed', async () => {
  const { tenants } = w.client;
  const { accessKeys } = keysFor(w.prefix);
  const { id } = (await tenants.create({ name: 'acme', budget: { usd: 1 } })).keys[0]!;
  await tenants.create({ name: 'bits' });
  const record = JSON.parse((await w.redis.hget(accessKeys, id))!);
  await w.redis.hset(accessKeys, 'older', JSON.stringify({ ...record, id: 'older' }));
  expect((await tenants.get('acme')).keys.map((key) => key.id).sort()).toEqual([id, 'older'].sort());
});

it('starts work for --tenant, and refuses caps that cannot apply', async () => {
  await w.client.tenants.create({ name: 'globex', budget: { usd: 1 } });
  expect((await muster(['request', 'whose', 'whose', '--tenant', 'globex'], environmentOf(w))).out).toContain('globex');
  const add = (...options: string[]) =>
    muster(['schedule', 'add', 'daily', '-c', 'whose', '--every', '1d', ...options], environmentOf(w));
  expect(await add('--budget', 'uds=5')).toMatchObject({ code: 2, err: expect.stringContaining("did you mean 'usd'") });
  expect((await add('--tenant', 'globx')).err).toContain("did you mean 'globex'");
  expect(await w.client.schedules.get('daily')).toBeUndefined();
  await add('--tenant', 'globex');
  expect((await w.client.schedules.get('daily'))?.task.tenant).toBe('globex');
});

it('erases the deliveries, chart series and plain workflows of a tenant that has no tasks left', async () => {
  const { client } = w;
  const { triggers, throughput } = client.instance.ports;
  await client.triggers.set({ name: 'hook', when: { topic: 'signed' }, task: { capability: 'whose' } });
  const tally = new Tally();
  for (const tenant of ['gone', 'kept']) {
    const marker = `private-${tenant}`;
    const entry = entryOf(client.instance, { id: marker, tenant }, { outcome: 'started', task: 'expired' });
    await triggers.record('hook', entry, { keys: [tenant], keepMs: 1000 });
    tally.add({ c: 1 }, [['label:user', marker]], tenant);
    await client.onBehalfOf({ traceparent: '', tenant }).workflows.createWorkflow('plain', { state: { marker } });
  }
  const period = Math.floor(Date.now() / 60_000);
  await tally.store((series) => throughput.putPeriod({ range: 'hour', period, counter: 'test', series }));
  expect(await muster(['tenant', 'erase', 'gone', '--yes'], environmentOf(w))).toMatchObject({ code: 0 });
  const [gone, kept] = await placesWith(w, 'private-gone', 'private-kept');
  expect(gone).toEqual([]);
  expect(kindsOf(kept!).join()).toMatch(/chart.*trigger-log.*workflow/);
});
