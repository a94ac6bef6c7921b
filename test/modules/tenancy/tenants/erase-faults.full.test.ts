// Erasure over HTTP, without a manager, after a loss of data, and while a store cannot be reached.
import { mkdtempSync, renameSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { keysFor } from '../../../../src/app/catalog.js';
import { journalOf } from '../../../../src/app/stores.js';
import { feedQueue } from '../../../../src/base/bus/topology.js';
import { erasedContent, isErasable } from '../../../../src/core/journal/chain.js';
import { FeedCollector } from '../../../../src/core/messaging/events/collector.js';
import { capability, NonRetryableError, workflow } from '../../../../src/index.js';
import { startErasure } from '../../../../src/modules/tenancy/tenants/data/erase.js';
import { rewriteStream } from '../../../../src/modules/tenancy/tenants/data/rewrite-stream.js';
import { authenticator, bearer } from '../../../interfaces/api/role-keys.js';
import { environmentOf, json } from '../../../interfaces/cli/terminal.js';
import { deleteKeys } from '../../../support/delete-keys.js';
import { eventually } from '../../../support/eventually.js';
import { serving } from '../../../support/http.js';
import { packQueued } from '../../../support/packs.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import { type World, world } from '../../../support/world.js';
import { kindsOf, placesWith } from './places.js';
import { inputOf, later, markerOf, ONCE, ran, waitsFor } from './plant.js';

const [A, B] = ['acme', 'beta'] as const;
let w: World;
afterEach(() => w.close());

const erase = async (tenant: string) =>
  (await startErasure(w.client.instance, tenant, { dryRun: false, actor: 'test' })).ended;
const chainOf = () =>
  journalOf({ redis: w.redis, keys: keysFor(w.keyPrefix), postgres: w.client.instance.ports.postgres });
const decide = (tenant: string, id: string) =>
  w.client.instance.ports.journal.decide({
    decision: { id, actor: 'ann', action: 'task.approve', object: 't', reason: markerOf(tenant), details: { tenant } },
  });

it('erases in the background over HTTP, for an admin', async () => {
  w = await world();
  const api = await serving(w.client, { authenticator });
  const [admin, operator] = [{ headers: bearer('admin.a') }, { headers: bearer('operator.o') }];
  const path = `/api/v1/tenants/${A}`;
  await w.client.tenants.create({ name: A });
  await w.client.onBehalfOf({ traceparent: '', tenant: A }).schedules.add({
    name: 'nightly',
    cron: '@yearly',
    task: { capability: 'work', parameters: markerOf(A) },
  });
  try {
    expect((await api.ask(`GET ${path}/export`, { headers: bearer('viewer.v') })).status).toBe(403);
    expect((await api.ask(`GET ${path}/export`, operator)).text).toContain(markerOf(A));
    expect((await api.ask(`POST ${path}/erase`, { ...operator, body: {} })).status).toBe(403);
    const counts = { api_keys: 1, schedules: 1, settings: 1 };
    const forecast = await api.ask(`POST ${path}/erase`, { ...admin, body: { dry_run: true } });
    expect(forecast).toMatchObject({ status: 200, body: { status: 'completed', counts } });
    expect((await api.ask(`GET ${path}/erasure`, admin)).body.code).toBe('ERASURE_NOT_FOUND');

    const begun = await api.ask(`POST ${path}/erase`, { ...admin, body: {} });
    expect(begun).toMatchObject({ status: 202, body: { status: 'running' } });
    const poll = () => api.ask(`GET ${begun.headers.get('location')}`, admin);
    const { body } = await eventually(poll, (answer) => answer.body.status !== 'running');
    expect(body).toMatchObject({ status: 'completed', dry_run: false, counts });
    expect(await placesWith(w, markerOf(A))).toEqual([[]]);
    const { journal, apiKeys, tenantData } = w.client.instance.ports;
    expect((await apiKeys.list()).map(({ revoked_at }) => typeof revoked_at)).toEqual(['string']);
    const entries = (await journal.read({ limit: 100 })).filter(({ action }) => action === 'tenant.erase');
    expect(entries.map(({ outcome }) => outcome)).toEqual(['begun', 'done']);

    await tenantData![0]!.saveErasure({ ...body, status: 'running', updated_at: new Date(0).toISOString() });
    expect((await poll()).body.status).toBe('incomplete');
  } finally {
    await api.stop();
  }
});

it('is incomplete while a frozen manager holds a published task, and reaches that task afterwards', async () => {
  w = await world();
  const manager = await w.spawnManager();
  await (await w.join('ann', later)).stop();
  manager.signal('SIGSTOP');
  const body = Buffer.from(JSON.stringify({ id: 'p', capability: 'later', tenant: A, parameters: inputOf(A) }));
  await w.client.instance.ports.bus.publish({ exchange: `${w.prefix}.task`, routingKey: 'task.later.p2', body });
  const frozen = await erase(A).finally(() => manager.signal('SIGCONT'));
  expect(frozen.status).toBe('incomplete');
  expect(frozen.problems).toContainEqual({
    what: expect.stringContaining('No manager has read'),
    next: expect.stringContaining('muster status'),
  });

  expect(await erase(A)).toMatchObject({ status: 'completed', counts: { tasks: 1 } });
  expect(await placesWith(w, markerOf(A))).toEqual([[]]);
}, 90_000);

it('keeps a finished task while no manager has read its copy, from which it would run again', async () => {
  w = await world();
  await w.manager();
  await w.join('ann', later);
  await w.stopManagers();
  const body = Buffer.from(JSON.stringify({ id: 'p', capability: 'later', tenant: A, parameters: inputOf(A) }));
  await w.client.instance.ports.bus.publish({ exchange: `${w.prefix}.task`, routingKey: 'task.later.p2', body });
  await w.until('task.completed', { task: 'p' });
  expect(await erase(A)).toMatchObject({ status: 'incomplete', counts: { tasks: 0 } });

  await w.manager();
  expect(await erase(A)).toMatchObject({ status: 'completed', counts: { tasks: 1 } });
  expect(await placesWith(w, markerOf(A))).toEqual([[]]);
}, 90_000);

it('lets compensation run, reaches triggers and charts, and starts nothing for the tenant afterwards', async () => {
  w = await world();
  const { client } = w;
  const api = await serving(client);
  const undone: string[] = [];
  const books = workflow('books', async (_, flow) => {
    await flow.step('book', () => markerOf(A), { undo: (booking) => void undone.push(booking) });
    await flow.event('never');
  });
  try {
    await Promise.all([w.manager(), w.join('ann', [books, later])]);
    await client.tenants.create({ name: A });
    const task = { capability: 'later', tenant: '${event.data.org}', locks: ['${event.data.lock}'] };
    await client.triggers.set({ name: 'orders', when: { topic: 'order.placed' }, task });
    await client.triggers.set({ name: 'own', when: { topic: 'other' }, task: { capability: 'later', tenant: A } });
    const log = () => client.instance.ports.triggers.deliveries('orders');
    await eventually(
      () => client.instance.ports.triggers.find('orders'),
      (stored) => stored?.isSubscribed === true,
    );
    await client.onBehalfOf({ traceparent: '', tenant: A }).publish('order.placed', { org: A, lock: markerOf(A) });
    await w.until('trigger.failed', { trigger: 'orders' });
    await client.result(await client.submit('later', {}, { tenant: B, labels: { plan: 'plan-gold' } }));
    const booking = await client.submit('books', {}, { tenant: A, labels: { email: markerOf(A), plan: 'plan-gold' } });
    await waitsFor(w, booking.id, '#event');
    await eventually(
      async () => kindsOf((await placesWith(w, markerOf(A)))[0]!),
      (kinds) => ['redis chart', 'redis trigger-log'].every((kind) => kinds.includes(kind)),
    );

    const erased = erase(A);
    await eventually(
      () => client.tenants.get(A),
      ({ status }) => status === 'erasing',
    );
    expect(await erased).toMatchObject({
      status: 'completed',
      counts: { triggers: 1, deliveries: 1 },
    });
    expect(undone).toEqual([markerOf(A)]);
    const [left, shared] = await placesWith(w, markerOf(A), 'plan-gold');
    expect([left, kindsOf(shared!)]).toEqual([[], expect.arrayContaining(['redis chart'])]);

    const outcomeOfNext = async (count: number) => {
      await client.publish('order.placed', { org: A, lock: 'env:live' });
      return (await eventually(log, (entries) => entries.length === count))[0]!.outcome;
    };
    expect(await outcomeOfNext(1)).toBe('ignored');
    await client.tenants.create({ name: A });
    expect(await outcomeOfNext(2)).toBe('started');
  } finally {
    await api.stop();
  }
});

it('deletes nothing until the dead letter of a failed compensation is discarded', async () => {
  w = await world();
  const books = workflow('books', async (_, flow) => {
    await flow.step('book', () => markerOf(A), { undo: () => Promise.reject(new NonRetryableError('no refund')) });
    await flow.event('never');
  });
  await Promise.all([w.manager(), w.join('ann', [books])]);
  const { id } = await w.client.submit('books', {}, { tenant: A });
  await waitsFor(w, id, '#event');
  expect((await erase(A)).problems).toMatchObject([
    { what: `The compensation '${id}.undo-1' of a workflow has failed` },
  ]);
  expect((await w.client.workflows.steps(id))[0]).toMatchObject({ output: markerOf(A) });
  await json(['dlq', 'discard', `${id}.undo-1`, '--because', 'refunded'], environmentOf(w));
  expect((await erase(A)).status).toBe('completed');
  expect(await placesWith(w, markerOf(A))).toEqual([[]]);
});

it('reaches packs, parked messages, waiting events and what outlives a task, and reports an unreachable blob store', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-blobs-'));
  w = await world({
    settings: { MUSTER_BLOBS: pathToFileURL(folder).href, MUSTER_MAX_PAYLOAD: 4096 },
  });
  const { client } = w;
  const { ports, emitter } = client.instance;
  const manager = await w.manager();
  const dies = workflow('dies', async (_, flow) => {
    await flow.step('think', () => markerOf(A));
    throw new Error(markerOf(A));
  });
  await w.join('ann', [dies, later]);
  const dead = await client.submit('dies', markerOf(A).repeat(400), { tenant: A, ...ONCE });
  await w.until('letter.kept', { letter: `${dead.id}:1` });
  await w.endMembers();
  await manager.stop();
  // As its retention would.
  await ports.tenantData!.at(-1)!.deleteTree(dead.id, [dead.id]);
  await ports.tenantData![0]!.deleteTree(dead.id, [dead.id]);
  const collector = new FeedCollector({ ...ports, emitter, prefix: w.prefix, maxPayload: 2 ** 20 });
  await collector.start();
  await collector.stop();
  await client.onBehalfOf({ traceparent: '', tenant: A }).publish('order.placed', markerOf(A));
  const tenants = [A, B, A, B, B, A];
  await Promise.all(tenants.map((tenant) => client.submit('later', inputOf(tenant), { tenant })));
  await packQueued(client, w.queueOf('later'), tenants.length);
  await client.submit('nobody', inputOf(A), { tenant: A });
  const [before] = await eventually(
    () => placesWith(w, markerOf(A)),
    ([places]) => places!.includes('queue unrouted'),
  );
  expect(kindsOf(before!)).toEqual(expect.arrayContaining(['blob', 'queue dlq', 'queue task', 'redis workflow-log']));

  renameSync(folder, `${folder}-unmounted`);
  const failed = await json(['tenant', 'erase', A, '--yes'], environmentOf(w));
  renameSync(`${folder}-unmounted`, folder);
  expect(failed).toMatchObject({
    code: 1,
    document: { status: 'incomplete', counts: { messages: 4, events: expect.any(Number) } },
  });
  expect(failed.document.problems).toEqual([{ what: expect.stringContaining(folder), next: expect.any(String) }]);

  expect(await erase(A)).toMatchObject({ problems: [], counts: { dead_letters: 1, histories: 1, blobs: 1, tasks: 4 } });
  await collector.start();
  await eventually(
    () => ports.bus.inspect(feedQueue(w.prefix)),
    (state) => state?.messages === 0,
  );
  await collector.stop();
  expect(await placesWith(w, markerOf(A))).toEqual([[]]);
  ran.length = 0;
  await w.join('bob', later);
  await eventually(
    () => client.tasks({ states: ['completed'] }),
    ({ length }) => length === 3,
  );
  expect(ran).toEqual([inputOf(B), inputOf(B), inputOf(B)]);
}, 90_000);

it('erases two tenants concurrently from a long journal that keeps growing', async () => {
  w = await world();
  const tenants = [A, B, 'core'];
  await Promise.all(Array.from({ length: 1200 }, (_, n) => decide(tenants[n % 3]!, `d${n}`)));
  const { journal } = w.client.instance.ports;
  await journal.drain();
  const anchor = (await chainOf().head())!;
  let [isDone, appended] = [false, 0];
  const erasing = Promise.all([erase(A), erase(B)]).finally(() => (isDone = true));
  for (; !isDone; appended++)
    await journal.append({ actor: 'ann', action: 'queue.pause', object: 'q', outcome: 'done' });
  expect(await erasing).toMatchObject([A, B].map(() => ({ problems: [], counts: { decisions: 400 } })));
  expect(await placesWith(w, ...tenants.map(markerOf))).toEqual([[], [], ['redis journal']]);
  expect(await chainOf().verify([anchor])).toMatchObject({ whole: true, anchored: 1, entries: 1204 + appended });
  expect(await w.redis.pttl(`${w.keyPrefix}:journal`)).toBe(-1);
});

it('does not accept an erased decision without a recorded erasure', async () => {
  w = await world();
  await decide(A, 'one');
  await w.client.instance.ports.journal.drain();
  await erase(B);
  const keys = keysFor(w.keyPrefix);
  await rewriteStream(w.redis, keys, keys.journal, async (id, [, text = '', , hash, , content]) => {
    const link = { id, text, hash, content };
    return isErasable(link) ? erasedContent(link, A) : undefined;
  });
  expect(await chainOf().verify()).toMatchObject({
    whole: false,
    broken: { n: 1, why: expect.stringContaining('erased') },
  });
});

describeWithPostgres('after Redis has lost its data', () => {
  it('erases what only PostgreSQL has, and a restored journal does not bring a decision back', async () => {
    w = await world({ settings: { MUSTER_POSTGRES_URL: await postgresUrl() } });
    const waits = workflow('waits', async (input, flow) => [
      await flow.step('think', () => input),
      await flow.approval('pay'),
    ]);
    await w.join('ann', [waits, capability('other').handle(() => null)]);
    for (const tenant of [A, B]) {
      await waitsFor(w, (await w.client.submit('waits', markerOf(tenant), { tenant })).id, '#approval');
      await decide(tenant, tenant);
    }
    await w.endMembers();
    const { journal } = w.client.instance.ports;
    await journal.drain();
    await deleteKeys(w.redis, `${w.keyPrefix}:`);
    const [, ofB] = await placesWith(w, markerOf(A), markerOf(B));

    expect(await erase(A)).toMatchObject({ problems: [], counts: { tasks: 1, decisions: 1 } });
    // The other tenant's workflow may have been recovered into Redis by now.
    expect(await placesWith(w, markerOf(A), markerOf(B))).toEqual([[], expect.arrayContaining(ofB!)]);
    await decide(A, A);
    await journal.drain();
    expect(await placesWith(w, markerOf(A))).toEqual([['redis journal']]);
    expect(await chainOf().verify()).toMatchObject({ whole: true });
  });
});
