// Work gets its tenant only from an argument or a bound client, and a tenant does not run without its budget.
import { type Context, capability, type ListenerContext, type TopicEvent, workflow } from 'muster';
import type { ServedRequest } from '../../../../src/core/policies/budgets/tasks/requests.js';
import { callingRequest } from '../../../../src/interfaces/http-agents/model-calls.js';
import { Guest } from '../../../../src/modules/tenancy/exposure/guest.js';
import { delay, offer, outcome, result, start, useManualWorld, world } from '../../../core/worker/manual-workflows.js';

useManualWorld();

const invoices: string[] = [];
const invoice = capability('invoice').handle((input, { tenant }) => void invoices.push(`${input} as ${tenant}`));

describe('listeners that share a queue', () => {
  /** Like a limiter, it runs each job in the asynchronous context of the first. */
  async function withSharedQueue(job: (name: string, context: ListenerContext) => Promise<unknown>) {
    invoices.length = 0;
    await offer(invoice);
    const jobs: (() => Promise<void>)[] = [];
    const errors: string[] = [];
    const listener = async ({ data }: TopicEvent, context: ListenerContext) => {
      jobs.push(() =>
        job(String(data), context).then(
          () => undefined,
          (error) => void errors.push(error.message),
        ),
      );
      const isFirst = jobs.length === 1;
      await delay(100);
      if (isFirst) for (const each of jobs) await each();
      await delay(1000);
    };
    await world.until(world.client.subscribe('order.paid', listener, { durable: 'billing', concurrency: 5 }));
    for (const tenant of ['acme', 'bits', undefined]) await world.client.publish('order.paid', `${tenant}`, { tenant });
    await world.advance(5000);
    return errors;
  }
  const OWN = ['acme as acme', 'bits as bits', 'undefined as undefined'];

  it('keep their tenants with their own clients', async () => {
    expect(await withSharedQueue((name, { client }) => client.submit('invoice', name))).toEqual([]);
    expect(invoices.sort()).toEqual(OWN);
  });

  it('keep them if they name them', async () => {
    await withSharedQueue(async (name, { tenant }) => tenant && world.client.submit('invoice', name, { tenant }));
    expect(invoices.sort()).toEqual(OWN.slice(0, 2));
  });

  it.each<[string, () => Promise<unknown>]>([
    ['submit', () => world.client.submit('invoice', 'x')],
    ['publish', () => world.client.publish('invoice.due', {})],
    ['schedule', () => world.client.schedules.add({ name: 's', cron: '0 0 * * *', task: { capability: 'invoice' } })],
    ['session', () => world.client.sessions.start('s', { topic: 'x' })],
    ['thread', () => world.client.threads.open('x', { with: ['bob'] })],
  ])('are refused a %s with another client', async (_, call) => {
    expect(await withSharedQueue(call)).toEqual(Array(3).fill(expect.stringContaining('(event, { client })')));
    expect(invoices).toEqual([]);
  });

  const startCarts = async (): Promise<void> => {
    for (const tenant of ['acme', 'bits']) await world.client.sessions.start('cart', { topic: tenant, tenant });
  };

  it('read the records of their own tenants with their own clients', async () => {
    await startCarts();
    const read: unknown[] = [];
    await withSharedQueue(async (name, { client }) => read.push([name, (await client.sessions.get('cart'))?.topic]));
    expect(read.sort()).toEqual([
      ['acme', 'acme'],
      ['bits', 'bits'],
      ['undefined', undefined],
    ]);
  });

  it.each<[string, () => Promise<unknown>]>([
    ['a session', () => world.client.sessions.get('cart')],
    ['the list of sessions', () => world.client.sessions.list()],
    ['a schedule', () => world.client.schedules.get('nightly')],
  ])('cannot read %s with another client', async (_, call) => {
    await startCarts();
    expect(await withSharedQueue(call)).toEqual(Array(3).fill(expect.stringContaining('(event, { client })')));
  });

  it('may read what has no name of a tenant with another client', async () => {
    const { client } = world;
    const { id } = await client.submit('unoffered');
    const thread = await client.threads.open('x', { with: ['bob'] });
    const read = () => Promise.all([client.tasks({}), client.task(id), client.threads.get(thread.id)]);
    expect(await withSharedQueue(read)).toEqual([]);
  });

  it('add the schedule of the tenant that they name', async () => {
    const add = async (_: string, { tenant }: ListenerContext) =>
      tenant && world.client.schedules.add({ name: 's', cron: '0 0 * * *', task: { capability: 'invoice', tenant } });
    expect(await withSharedQueue(add)).toEqual([]);
    expect((await world.client.schedules.list()).map(({ task }) => task.tenant).sort()).toEqual(['acme', 'bits']);
  });
});

it('a listener for events without a tenant may use any client', async () => {
  invoices.length = 0;
  await offer(invoice);
  await world.until(world.client.subscribe('ping', async () => void (await world.client.submit('invoice', 'x'))));
  await world.client.publish('ping', {});
  await world.advance(1000);
  expect(invoices).toEqual(['x as undefined']);
});

describe('a tenant that was never created', () => {
  const capped = () => world.until(world.client.tenants.create({ name: 'initech', budget: { usd: 5 } }));

  it('is refused once another has a budget, and runs after it is created', async () => {
    await offer(invoice);
    await capped();
    const id = await start('invoice', 'x', { tenant: 'initech-inc' });
    expect((await outcome(id)).error?.message).toContain("run 'muster tenant create initech-inc'");
    await world.until(world.client.tenants.create({ name: 'initech-inc' }));
    await world.until(world.client.deadLetters.replay({ task: id }));
    expect(await outcome(id)).toMatchObject({ status: 'completed' });
  });

  it.each(['guest:acme', 'guest:key:a1b2'])('is refused although %s resembles an outside caller', async (tenant) => {
    await offer(invoice);
    await capped();
    expect(await outcome(await start('invoice', 'x', { tenant }))).toMatchObject({ status: 'dead' });
  });

  it.each<[string, (context: Context) => Promise<unknown>]>([
    ['a subtask', (context) => context.subtask('bill', 'invoice', 'x')],
    ['a listener', ({ client }) => client.publish('listened', 'x')],
    ['a trigger', ({ client }) => client.publish('triggered', 'x')],
  ])('runs if it is an outside caller, and so does the work of %s', async (_, act) => {
    const { client } = world;
    const tenants: unknown[] = [];
    await offer(
      capability('order', { expose: ['mcp'] }).handle(async (_, context) => void (await act(context))),
      capability('invoice', { untrusted: 'allow' }).handle((_, { tenant }) => void tenants.push(tenant)),
    );
    await capped();
    await world.until(client.subscribe('listened', async (_, own) => void (await own.client.submit('invoice'))));
    await world.until(
      client.triggers.set({ name: 't', when: { topic: 'triggered' }, task: { capability: 'invoice' } }),
    );
    const principal = { kind: 'key', id: 'a1b2', roles: ['guest'] } as const;
    const traceparent = `00-${'1'.repeat(32)}-${'1'.repeat(16)}-01`;
    await world.until(new Guest(client.instance, 'mcp', { principal, traceparent }).submit('order', {}));
    await world.advance(5000);
    expect(tenants).toEqual(['guest:key:a1b2']);
  });

  it('pays for no request of an HTTP agent under the name of an outside caller, unless it stems from one', async () => {
    await capped();
    const request = { action: 'ask', tenant: 'guest:key:a1b2', deadline: world.clock.now() + 1000 };
    const serve = (served: ServedRequest) => world.until(callingRequest(world.client.instance, 'http:ann', served));
    await expect(serve(request)).rejects.toThrow(/muster tenant create/);
    const { spender } = await serve({ ...request, untrusted: { source: 'mcp:key:a1b2' } });
    expect(spender.tenant).toBe(request.tenant);
  });

  it('can be created beside one that differs only in case, if it has work', async () => {
    await offer(invoice);
    await outcome(await start('invoice', 'x', { tenant: 'Initech' }));
    await capped();
    await expect(world.until(world.client.tenants.create({ name: 'INITECH' }))).rejects.toThrow('only in case');
    await world.until(world.client.tenants.create({ name: 'Initech' }));
    expect(await outcome(await start('invoice', 'x', { tenant: 'Initech' }))).toMatchObject({ status: 'completed' });
  });

  it('runs while no tenant has a budget', async () => {
    await offer(invoice);
    await world.until(world.client.tenants.create({ name: 'initech', concurrency: 2 }));
    expect(await outcome(await start('invoice', 'x', { tenant: 'other' }))).toMatchObject({ status: 'completed' });
  });

  it('finishes the work that was under way, and work without a tenant runs', async () => {
    const order = workflow('order', async (_, flow) => {
      await flow.sleep('wait', 60_000);
      await flow.task('bill', 'invoice', 'x');
      return 'billed';
    });
    await offer(invoice, order);
    const id = await start('order', {}, { tenant: 'other' });
    await capped();
    expect([await result(id), await result(await start('order'))]).toEqual(['billed', 'billed']);
  });
});
