// No delivery that matches is lost: it ends as work, a duplicate or a dead letter. In memory, on virtual time.
import { randomBytes } from 'node:crypto';
import * as fc from 'fast-check';
import { storeReader } from '../../../../src/app/stores.js';
import { StoreUnavailable } from '../../../../src/base/errors/errors.js';
import { agent, workflow } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';
import type { TriggerSpec } from '../../../../src/modules/automation/triggers/contract.js';
import { receiveWebhook } from '../../../../src/modules/automation/triggers/webhook.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';
import { FleetReader } from '../../../../src/modules/views/overview/read.js';
import { overviewOf } from '../../../../src/modules/views/overview/rules.js';
import { caseCount } from '../../../support/seeds.js';
import { fromGitHub, GITHUB, type Signed, useSecrets } from './deliveries.js';

useSecrets();
const MINUTE_MS = 60_000;
const traceparent = `00-${'1'.repeat(32)}-${'1'.repeat(16)}-01`;
const LONG = 'x'.repeat(300);

async function open() {
  const world = await ManualWorld.open();
  const { client } = world;
  const { instance } = client;
  const letters = await DeadLetters.of(instance, 'ann');
  const receive = ({ headers, body }: Signed) =>
    receiveWebhook(instance, 'hook', {
      header: (name) => headers[name],
      body: [Buffer.from(body)],
      traceparent,
      beforeDecoding: async () => undefined,
      beforeParsing: () => undefined,
    }).catch((error) => {
      if (error.code !== 'DELIVERY_FAILED') throw error;
      return { outcome: 'failed', reason: error.message };
    });
  return {
    world,
    client,
    set: (spec: Partial<TriggerSpec>) =>
      world.until(client.triggers.set({ name: 'hook', when: GITHUB, task: { capability: 'work' }, ...spec })),
    post: async (event: object, id?: string) => world.until(receive(await fromGitHub(event, { id }))),
    inputs: async () => (await client.tasks({ capability: 'work' })).map(({ parameters }) => parameters),
    async dead() {
      await world.advance(5000);
      return world.until(letters.select({}));
    },
    async replay() {
      await world.until(letters.replay({ filter: {} }));
      await world.advance(5000);
    },
  };
}

type Methods = Record<string, (...args: unknown[]) => Promise<unknown>>;

/** Cuts the connection before or after the `nth` call with which a delivery reads or writes. */
function cutCall(stores: { triggers: object; tasks: object }, nth: number, isAfter: boolean): () => void {
  let calls = 0;
  const names = { triggers: ['find', 'receipt', 'admit', 'record'], tasks: ['find', 'submit'] };
  const spies = (['triggers', 'tasks'] as const).flatMap((name) =>
    names[name].map((method) => {
      const store = stores[name] as Methods;
      const real = store[method]!.bind(store);
      return jest.spyOn(store, method).mockImplementation(async (...args) => {
        if (calls++ !== nth) return real(...args);
        if (isAfter) await real(...args);
        throw StoreUnavailable('the connection was cut');
      });
    }),
  );
  return () => {
    for (const spy of spies) spy.mockRestore();
  };
}

it('starts each acknowledged delivery exactly once, whatever the rate, faults, repetitions and corrections', async () => {
  const step = fc.record({
    n: fc.nat(5),
    cut: fc.option(fc.tuple(fc.nat(6), fc.boolean()), { freq: 2 }),
    waitMs: fc.constantFrom(0, 0, 2000, MINUTE_MS),
    setsAgain: fc.boolean(),
  });
  await fc.assert(
    fc.property(
      fc.array(step, { minLength: 3, maxLength: 10 }),
      fc.integer({ min: 1, max: 4 }),
      async (steps, rate) => {
        const { world, client, set, post, inputs, dead, replay } = await open();
        const task = { capability: 'work', parameters: '${event.n}' };
        const faulty = { task: { ...task, labels: { text: '${event.text}' } }, most_per_minute: rate };
        const isValid = (n: number) => n % 3 > 0;
        await set(faulty);
        const acknowledged = new Set<number>();
        for (const { n, cut, waitMs, setsAgain } of steps) {
          const restore = cut && cutCall(client.instance.ports, ...cut);
          await post({ n, text: isValid(n) ? '' : LONG }, `id-${n}`).then(
            () => acknowledged.add(n),
            (error) => expect([cut !== null, error.code]).toEqual([true, 'STORE_UNAVAILABLE']),
          );
          restore?.();
          if (setsAgain) await set(faulty);
          await world.advance(waitMs);
        }
        await world.advance(30 * MINUTE_MS);
        const expectOnce = async (wanted: number[]) => {
          const started = await inputs();
          expect(started).toEqual(expect.arrayContaining(wanted));
          expect(started).toEqual([...new Set(started)]);
        };
        await expectOnce([...acknowledged].filter(isValid));
        expect((await dead()).length).toBeGreaterThanOrEqual([...acknowledged].filter((n) => !isValid(n)).length);
        await set({ task });
        await replay();
        await expectOnce([...acknowledged]);
        expect(await dead()).toEqual([]);
        await world.close();
      },
    ),
    { numRuns: caseCount(20) },
  );
}, 60_000);

it('reports a failed event with its tenant, and replays it after the trigger was removed and corrected', async () => {
  const { world, client, set, inputs, dead, replay } = await open();
  const when = { topic: 'ticket' };
  const task = { capability: 'work', tenant: '${event.data.org}', parameters: '${event.data.subject}' };
  await set({ when, task: { ...task, labels: { subject: '${event.data.subject}' } } });
  await world.until(client.publish('ticket', { org: 'acme', subject: LONG }));
  const [letter] = await dead();
  expect(letter).toMatchObject({ error: { code: 'DELIVERY_FAILED', message: expect.stringContaining("'hook'") } });
  expect(await client.task(letter!.task!)).toMatchObject({ tenant: 'acme' });
  const { needs } = overviewOf(await world.until(new FleetReader().read(storeReader(client.instance))));
  expect(JSON.stringify(needs)).toContain("The trigger 'hook'");
  await client.triggers.remove('hook');
  await set({ when, task: { ...task, tenant: 'other' } });
  await replay();
  expect(await dead()).toMatchObject([{ error: { message: expect.stringContaining('belongs to the tenant acme') } }]);
  await set({ when, task });
  await replay();
  expect([await inputs(), await dead()]).toEqual([[LONG], []]);
  await world.close();
});

it('keeps one dead letter for a repeated delivery, and starts its work once, with its mark', async () => {
  const { world, client, set, post, dead, replay } = await open();
  await set({ task: { capability: 'work', labels: { text: '${event.text}' } } });
  expect(await post({ text: LONG }, 'a')).toMatchObject({ outcome: 'failed' });
  await dead();
  expect(await post({ text: LONG }, 'a')).toMatchObject({ outcome: 'duplicate' });
  await post({ text: `${LONG}b` }, 'b');
  expect(await dead()).toHaveLength(2);
  await set({});
  expect(await post({ text: LONG }, 'a')).toMatchObject({ outcome: 'started' });
  await replay();
  const marked = { untrusted: { source: 'webhook:hook' } };
  expect(await client.tasks({ capability: 'work' })).toMatchObject([marked, marked]);
  await world.close();
});

it("holds a send until its tenant's workflow starts, and makes it a dead letter if none does", async () => {
  const { world, client, set, post, dead } = await open();
  const waits = workflow('waits', (_, flow) => flow.event('paid'));
  const waiter = await world.until(agent('waiter', waits).start(client));
  await set({
    task: { capability: 'waits', tenant: '${event.org}' },
    send: { labels: { order: '1' }, event: 'paid', data: '${event.org}' },
  });
  for (const org of ['acme', 'bolt']) expect(await post({ org })).toMatchObject({ outcome: 'waiting' });
  await world.advance(5 * MINUTE_MS);
  const started = await world.until(client.submit(waits, {}, { labels: { order: '1' }, tenant: 'bolt' }));
  expect(await world.until(client.result(started), MINUTE_MS)).toBe('bolt');
  await world.advance(10 * MINUTE_MS);
  expect(await dead()).toMatchObject([{ error: { message: expect.stringContaining('no unfinished workflow') } }]);
  await world.until(waiter.stop());
  await world.close();
});

it('keeps a large delivery whole for a replay', async () => {
  const { world, set, post, inputs, replay, dead } = await open();
  await set({ task: { capability: 'work', unique: { key: 'all', debounce_ms: 10 } } });
  const files = Array.from({ length: 200_000 }, (_, n) => `file-${n}`);
  expect(await post({ files })).toMatchObject({ outcome: 'failed', reason: expect.stringContaining('fewer fields') });
  await dead();
  await set({ task: { capability: 'work', parameters: '${event.files.199999}' } });
  await replay();
  expect(await inputs()).toEqual(['file-199999']);
  await world.close();
});

describe('without a blob store, a large delivery', () => {
  const noise = randomBytes(1_100_000).toString('base64');
  let fleet: Awaited<ReturnType<typeof open>>;
  beforeEach(async () => {
    fleet = await open();
    const { values, config } = fleet.client.instance;
    jest.spyOn(values, 'maxBytes').mockResolvedValue(config.MUSTER_MAX_PAYLOAD);
    await fleet.set({ task: { capability: 'work', parameters: '${event.name}' }, most_per_minute: 1 });
  });
  afterEach(() => fleet.world.close());

  it('starts its work if it need not wait', async () => {
    await fleet.post({ noise, name: 'large' });
    expect(await fleet.inputs()).toEqual(['large']);
  });

  it.each([
    ['can be compressed', Array(120_000).fill('src/index.ts')],
    ['just fits', [noise.slice(0, 1_000_000)]],
  ])('waits with all its fields if it %s', async (_, files) => {
    await fleet.post({ name: 'first' });
    await fleet.post({ files, name: 'large' });
    await fleet.set({ task: { capability: 'work', parameters: '${event.files.length}' }, most_per_minute: 1 });
    await fleet.world.advance(2 * MINUTE_MS);
    expect(await fleet.inputs()).toContain(files.length);
  });

  it('is refused if it cannot wait whole, and runs when it is delivered again', async () => {
    const post = () => fleet.post({ noise, name: 'large' }, 'large');
    await fleet.post({ name: 'first' });
    await expect(post()).rejects.toMatchObject({ status: 413, message: expect.stringContaining('add a blob store') });
    expect(await fleet.client.instance.ports.triggers.deliveries('hook')).toContainEqual(
      expect.objectContaining({ id: 'large', outcome: 'refused' }),
    );
    await fleet.world.advance(2 * MINUTE_MS);
    await post();
    expect((await fleet.inputs()).sort()).toEqual(['first', 'large']);
  });
});

it('does not loop on the events of its own stored deliveries', async () => {
  const { world, client, set, dead } = await open();
  await set({ when: { topic: 'task.#' }, task: { capability: 'work', tenant: '${event.nothing}' } });
  await world.until(client.submit('other', {}));
  const { length } = await dead();
  expect(length).toBeGreaterThan(0);
  await world.advance(MINUTE_MS);
  expect(await dead()).toHaveLength(length);
  await world.close();
});

it('runs no delivery that a caller submits', async () => {
  const { world, client, set, inputs, dead } = await open();
  await set({});
  const receipts = { keys: ['a'], keepMs: 1000 };
  await world.until(client.submit('muster-trigger', { trigger: 'hook', outcome: 'limited', event: {}, receipts }));
  expect(await dead()).toMatchObject([{ error: { message: expect.stringContaining('only its trigger') } }]);
  expect(await inputs()).toEqual([]);
  await world.close();
});

it.each(['capability:work', 'tenant:acme'])(
  'refuses and logs a flood at the cap %s, also beyond its rate',
  async (cap) => {
    const { world, client, set, post, inputs } = await open();
    await set({ most_per_minute: 4, task: { capability: 'work', tenant: 'acme' } });
    await client.instance.ports.tasks.setCap(cap, 2);
    const answers = [];
    for (let n = 0; n < 7; n++)
      answers.push(
        await post({ n }, `id-${n}`).then(
          ({ outcome }) => outcome,
          ({ code }) => code,
        ),
      );
    expect(answers).toEqual(['started', 'started', ...Array(5).fill('BACKLOG_FULL')]);
    await world.advance(3 * MINUTE_MS);
    expect(await inputs()).toHaveLength(2);
    const { deliveries = [] } = (await client.triggers.get('hook'))!;
    expect(deliveries.filter(({ outcome }) => outcome === 'refused')).toHaveLength(5);
    await world.close();
  },
);
