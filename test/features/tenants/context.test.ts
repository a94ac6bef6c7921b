// The tenant follows work through every way in which one handler can cause another.
import fc from 'fast-check';
import { z } from 'zod';
import { agent, type Client, capability, workflow } from '../../../src/index.js';
import { ManualWorld } from '../../../src/testing/index.js';
import { caseCount } from '../../support/seeds.js';

const HOPS: Record<string, (client: Client, rest: string[]) => Promise<unknown>> = {
  task: (client, rest) => client.submit('hop', rest),
  run: (client, parameters) => client.run({ tasks: [{ capability: 'hop', parameters }] }),
  request: (client, rest) => client.request('hop', 'hop', rest),
  broadcast: (client, rest) => client.broadcast('hop', rest),
  subscriber: (client, rest) => client.publish('heard', rest),
  trigger: (client, rest) => client.publish('triggering', rest),
  thread: async ({ threads }, rest) =>
    (await threads.open('Hop', { with: ['listener'] })).send(JSON.stringify(rest), { to: 'listener' }),
};

let world: ManualWorld;
let client: Client;
let stop: () => Promise<unknown>;
let arrive: (tenant: string | undefined) => void;
let resume: () => void;
let leftBehind: Promise<{ id: string }>;

beforeAll(async () => {
  world = await ManualWorld.open();
  client = world.client;
  const hop = capability('hop', { input: z.array(z.string()) }).handle(async ([next, ...rest], context) => {
    if (next === undefined) return arrive(context.tenant);
    const [name, whose] = next.split(' ');
    await HOPS[name!]!(whose === 'own' ? context.client : client, rest);
  });
  const offers = [
    hop,
    capability('leave').handle(() => {
      leftBehind = new Promise<void>((resolve) => {
        resume = resolve;
      }).then(() => client.submit('late', {}));
    }),
    capability('tell').handle((topic, { tenant }) => client.publish(String(topic), tenant)),
    workflow('await', (_, flow) => flow.event('paid')),
  ];
  const worker = await world.until(agent('worker', offers, { concurrency: 8 }).start(client));
  stop = () => worker.stop();
  await world.until(client.subscribe('heard', async ({ data }) => void (await client.submit('hop', data))));
  const { threads } = client.onBehalfOf({ traceparent: '', author: 'listener' });
  await threads.listen(async ({ text }) => void (await client.submit('hop', JSON.parse(text))));
  const task = { capability: 'hop', parameters: '${event.data}' };
  await world.until(client.triggers.set({ name: 'all', when: { topic: 'triggering' }, task }));
});
afterAll(async () => {
  await world.until(stop());
  await world.close();
});

it('reaches the end of any chain, through any client', async () => {
  const hops = Object.keys(HOPS).flatMap((name) => [`${name} own`, `${name} outer`]);
  // A trigger ignores the events that it has caused.
  const chains = fc.uniqueArray(fc.constantFrom(...hops), { selector: (hop) => hop.split(' ')[0], maxLength: 5 });
  const property = fc.asyncProperty(chains, fc.constantFrom('acme', 'bits', undefined), async (chain, tenant) => {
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

it('does not stay with a shared client after the handler has returned', async () => {
  const { id } = await world.until(client.submit('leave', {}, { tenant: 'acme' }));
  await world.until(client.result(id));
  resume();
  const late = await world.until(leftBehind);
  expect((await client.task(late.id))!.tenant).toBeUndefined();
});

it('a trigger with a constant unique key starts one task for all tenants', async () => {
  const task = { capability: 'rebuild', unique: { key: 'rebuild' } };
  await world.until(client.triggers.set({ name: 'rebuild', when: { topic: 'changed' }, task }));
  for (const tenant of ['acme', 'bits']) await world.until(client.submit('tell', 'changed', { tenant }));
  await world.advance(5000);
  expect((await client.tasks({ capability: 'rebuild' })).map(({ tenant }) => tenant)).toEqual([undefined]);
});
