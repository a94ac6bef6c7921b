/**
 * The tenant follows work through every way in which one handler can cause another.
 *
 * @isolated It needs the first warning of a process.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { once } from 'node:events';
import * as fc from 'fast-check';
import { z } from 'zod';
import { agent, type Client, type Context, capability, workflow } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';
import { caseCount } from '../../../support/seeds.js';

const HOPS: Record<string, (client: Client, rest: string[], tenant?: string) => Promise<unknown>> = {
  task: (client, rest, tenant) => client.submit('hop', rest, { tenant }),
  run: (client, parameters, tenant) => client.run({ tasks: [{ capability: 'hop', parameters, tenant }] }),
  request: (client, rest) => client.request('hop', 'hop', rest),
  broadcast: (client, rest) => client.broadcast('hop', rest),
  subscriber: (client, rest, tenant) => client.publish('heard', rest, { tenant }),
  trigger: (client, rest, tenant) => client.publish('triggering', rest, { tenant }),
  thread: async ({ threads }, rest) =>
    (await threads.open('Hop', { with: ['listener'] })).send(JSON.stringify(rest), { to: 'listener' }),
};

let world: ManualWorld;
let client: Client;
let stop: () => Promise<unknown>;
let arrive: (tenant: string | undefined) => void;

beforeAll(async () => {
  world = await ManualWorld.open();
  client = world.client;
  const hop = capability('hop', { input: z.array(z.string()) }).handle(async ([next, ...rest], context) => {
    if (next === undefined) return arrive(context.tenant);
    const [name, whose] = next.split(' ');
    await (whose === 'own' ? HOPS[name!]!(context.client, rest) : HOPS[name!]!(client, rest, context.tenant));
  });
  const offers = [
    hop,
    capability('tell').handle((topic, { tenant }) => client.publish(String(topic), tenant, { tenant })),
    workflow('await', (_, flow) => flow.event('paid')),
  ];
  const worker = await world.until(agent('worker', offers, { concurrency: 8 }).start(client));
  stop = () => worker.stop();
  await world.until(client.subscribe('heard', async ({ data }, { client }) => void (await client.submit('hop', data))));
  const { threads } = client.onBehalfOf({ traceparent: '', author: 'listener' });
  await threads.listen(async ({ text }, { client }) => void (await client.submit('hop', JSON.parse(text))));
  const task = { capability: 'hop', parameters: '${event.data}' };
  await world.until(client.triggers.set({ name: 'all', when: { topic: 'triggering' }, task }));
});
afterAll(async () => {
  await world.until(stop());
  await world.close();
});

it('reaches the end of any chain, through its own client or with a named tenant', async () => {
  const hops = Object.keys(HOPS).flatMap((name) => [
    `${name} own`,
    ...(/request|broadcast|thread/.test(name) ? [] : [`${name} outer`]),
  ]);
  // A trigger ignores the events that it has caused.
  const chains = fc.uniqueArray(fc.constantFrom(...hops), { selector: (hop) => hop.split(' ')[0], maxLength: 5 });
  const property = fc.property(chains, fc.constantFrom('acme', 'bits', undefined), async (chain, tenant) => {
    const arrived = new Promise((resolve) => {
      arrive = resolve;
    });
    await world.until(client.submit('hop', chain, { tenant }));
    expect(await world.until(arrived, 60_000)).toBe(tenant);
  });
  await fc.assert(property, { numRuns: hops.length + caseCount(45), examples: hops.map((hop) => [[hop], 'acme']) });
});

it("a tenant's event starts and resumes no work of another tenant", async () => {
  const when = { topic: 'paid' };
  const labels = { order: '7' };
  const waiting = new Map<string | undefined, string>();
  for (const tenant of ['acme', 'bits', undefined])
    waiting.set(tenant, (await world.until(client.submit('await', {}, { tenant, labels }))).id);
  for (const tenant of ['acme', 'bits'])
    await world.until(
      client.triggers.set({ name: tenant, when, task: { capability: 'crm', tenant, parameters: '${event.data}' } }),
    );
  const send = { labels, event: 'paid', data: '${event.data}' };
  await world.until(client.triggers.set({ name: 'send', when, task: { capability: 'await' }, send }));
  for (const [tenant, recipient] of [
    ['acme', 'acme'],
    ['core', undefined],
  ]) {
    await world.until(client.submit('tell', 'paid', { tenant }));
    expect(await world.until(client.result(waiting.get(recipient)!))).toBe(tenant);
  }
  await world.advance(5000);
  expect(await client.tasks({ capability: 'crm' })).toMatchObject([{ tenant: 'acme', parameters: 'acme' }]);
  expect((await client.task(waiting.get('bits')!))?.result).toBeUndefined();
});

describe('a handler or listener that has ended', () => {
  const ENDS: Record<string, (context: Context) => unknown> = {
    returns: () => undefined,
    throws: () => Promise.reject(new Error('It fails')),
    'times-out': ({ signal }) => once(signal, 'abort').then(() => undefined),
  };
  const starts = [...Object.keys(ENDS), 'request', 'late-request', 'listener'];

  it.each(starts)('code that is left running never gets the tenant: %s', async (start) => {
    const own = client.onBehalfOf({ traceparent: '' });
    const name = start;
    let later!: <T>(code: () => Promise<T>) => Promise<T>;
    const leave = (context?: Context) => {
      later = AsyncLocalStorage.snapshot();
      return ENDS[start === 'late-request' ? 'times-out' : start]?.(context!);
    };
    const options = { timeoutMs: 1000, retry: { max_attempts: 1 } };
    const offer = capability(name, options).handle(async (_, context) => void (await leave(context)));
    const worker = await world.until(agent(name, offer).start(client));
    await world.until(own.subscribe(name, () => void leave()));
    const acme = client.onBehalfOf({ traceparent: '', tenant: 'acme' });
    if (start === 'listener') await world.until(acme.publish(name, {}));
    else if (start.endsWith('request')) await world.until(acme.gather([name], name, {}, { timeoutMs: 1000 }));
    else await world.until(client.submit(name, {}, { tenant: 'acme' }));
    await world.advance(2000);
    const tenantOf = (tenant?: string) =>
      world.until(later(() => own.submit('late', {}, { tenant }))).then(
        async ({ id }) => (await client.task(id))!.tenant,
        ({ code }) => code,
      );
    expect([await tenantOf(), await tenantOf('bits')]).toEqual(['NOT_SUPPORTED', 'bits']);
    await world.until(worker.stop());
  });
});

it("a tenant's unique key does not find the task of an operator", async () => {
  const acme = client.onBehalfOf({ traceparent: '', tenant: 'acme' });
  const submit = async (by: Client) => (await world.until(by.submit('report', {}, { unique: { key: 'monthly' } }))).id;
  const [all, own, again] = [await submit(client), await submit(acme), await submit(acme)];
  expect([own === all, own === again]).toEqual([false, true]);
});

it("a handler on a lent slot has none of the lender's asynchronous context", async () => {
  const storage = new AsyncLocalStorage<string | undefined>();
  let lend!: () => void;
  const isOtherQueued = new Promise<void>((resolve) => {
    lend = resolve;
  });
  const lender = capability('lender').handle((_, { tenant, client: own }) =>
    storage.run(tenant, async () => {
      await isOtherQueued;
      return own.result(await own.submit('borrower', {}));
    }),
  );
  const borrower = capability('borrower').handle(() => storage.getStore() ?? 'nothing');
  const worker = await world.until(agent('single', [lender, borrower], { concurrency: 1 }).start(client));
  const first = await world.until(client.submit('lender', {}, { tenant: 'acme' }));
  await world.advance(100);
  const other = await world.until(client.submit('borrower', {}, { tenant: 'bits' }));
  await world.advance(100);
  lend();
  expect(await world.until(Promise.all([client.result(first), client.result(other)]))).toEqual(['nothing', 'nothing']);
  await world.until(worker.stop());
});

it('a trigger with a constant unique key starts one task for all tenants', async () => {
  const task = { capability: 'rebuild', unique: { key: 'rebuild' } };
  await world.until(client.triggers.set({ name: 'rebuild', when: { topic: 'changed' }, task }));
  for (const tenant of ['acme', 'bits']) await world.until(client.submit('tell', 'changed', { tenant }));
  await world.advance(5000);
  expect((await client.tasks({ capability: 'rebuild' })).map(({ tenant }) => tenant)).toEqual([undefined]);
});

describe('a client that handlers share', () => {
  const whose = capability('whose').handle((_, { tenant }) => tenant ?? 'nobody');

  it("lends the tenant's slot and the agent's while it waits", async () => {
    const tenant = 'single';
    await world.until(client.tenants.create({ name: tenant, concurrency: 1 }));
    const waits = capability('waits').handle(async (ways, context) => {
      const clients = (ways as boolean[]).map((isOuter) => (isOuter ? client : context.client));
      return Promise.all(clients.map(async (one) => one.result(await one.submit('whose', {}, { tenant }))));
    });
    const worker = await world.until(agent('waiter', [waits, whose], { concurrency: 1 }).start(client));
    const property = fc.property(fc.array(fc.boolean(), { minLength: 1, maxLength: 4 }), async (ways) => {
      const task = await world.until(client.submit('waits', ways, { tenant }));
      expect(await world.until(client.result(task), 60_000)).toEqual(ways.map(() => tenant));
    });
    await fc.assert(property, { numRuns: 1 + caseCount(8), examples: [[[true]]] });
    await world.until(worker.stop());
  });

  it("takes a handler's own client or a stated tenant over the context in which a queue runs the job", async () => {
    const contexts = new Map<string, { own: Client; enter: ReturnType<typeof AsyncLocalStorage.snapshot> }>();
    const holds = capability('holds').handle(async (name, { client: own, signal }) => {
      contexts.set(String(name), { own, enter: AsyncLocalStorage.snapshot() });
      await once(signal, 'abort');
    });
    const worker = await world.until(agent('holder', holds, { concurrency: 8 }).start(client));
    const held = await world.until(
      Promise.all([
        client.submit('holds', 'acme', { tenant: 'acme' }),
        client.submit('holds', 'bits', { tenant: 'bits' }),
        client.submit('holds', 'capped', { budget: { usd: 1 } }),
      ]),
    );
    const request = client.request('holds', 'holds', 'request', { timeoutMs: 600_000 }).catch(() => undefined);
    await world.advance(100);
    const tenantOf = async (within: string, submit: () => Promise<{ id: string }>) =>
      (await client.task((await world.until(contexts.get(within)!.enter(submit))).id))!.tenant;
    for (const hop of ['task', 'run', 'request', 'broadcast'])
      await expect(world.until(contexts.get('capped')!.enter(() => HOPS[hop]!(client, [])))).rejects.toThrow(
        'would escape the budget',
      );
    for (const hop of ['task', 'run', 'request', 'broadcast', 'subscriber'])
      await expect(world.until(contexts.get('acme')!.enter(() => HOPS[hop]!(client, [])))).rejects.toThrow(
        'Use context.client',
      );
    for (const within of ['acme', 'bits', 'capped']) {
      for (const [name, { own }] of contexts)
        expect(await tenantOf(within, () => own.submit('idle'))).toBe({ acme: 'acme', bits: 'bits' }[name]);
      expect(await tenantOf(within, () => client.submit('idle', {}, { tenant: 'core', budget: { usd: 1 } }))).toBe(
        'core',
      );
      expect(await tenantOf(within, () => client.submit('idle', {}, { parent: held[2].id }))).toBeUndefined();
    }
    const heard: unknown[] = [];
    const listen = () => contexts.get('bits')!.own.subscribe('news', ({ data }) => void heard.push(data));
    await world.until(contexts.get('acme')!.enter(listen));
    for (const name of ['acme', 'bits']) await world.until(contexts.get(name)!.own.publish('news', name));
    await world.advance(100);
    expect(heard).toEqual(['bits']);
    for (const task of held) await world.until(client.cancel(task));
    await world.until(Promise.all([worker.stop(), request]));
  });
});

it('a session that is started for a tenant is only its own', async () => {
  const { sessions } = client.onBehalfOf({ traceparent: '' });
  const of = (tenant: string) => client.onBehalfOf({ traceparent: '', tenant }).sessions;
  const id = 'case';
  await world.until(sessions.start(id, { tenant: 'acme', context: { secret: 1 } }));
  expect((await world.until(of('acme').get(id)))?.context).toEqual({ secret: 1 });
  await expect(world.until(of('bits').join(id))).rejects.toMatchObject({ code: 'SESSION_NOT_FOUND' });
  await expect(world.until(of('bits').start('other', { tenant: 'acme' }))).rejects.toThrow("omit 'tenant'");
});
