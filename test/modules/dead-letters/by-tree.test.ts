// A replay never repeats or contradicts an effect: what the tasks above a dead letter decide.

import { agent, type Context, capability, NonRetryableError, workflow } from 'muster';
import { ManualWorld } from 'muster/testing';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { Failures } from '../../../src/modules/views/overview/failures.js';

let world: ManualWorld;
let paid: unknown[];
let isBankUp: boolean;

const sleep = (ms: number) => new Promise<void>((resolve) => world.client.instance.ports.clock.after(ms, resolve));
const card = capability('card').handle(async (input) => {
  await sleep(1000);
  if (!isBankUp) throw new NonRetryableError('The bank is down');
  paid.push((input as { cents?: number }).cents ?? 'card');
});
const order = workflow('order', (input, flow) => flow.task('pay', 'card', input));

beforeEach(async () => {
  world = await ManualWorld.open();
  paid = [];
  isBankUp = false;
  await agent('bank', [card, order]).start(world.client);
});
afterEach(() => world.close());

async function run(name: string, input = {}): Promise<string> {
  const { id } = await world.client.submit(name, input);
  await world.advance(60_000);
  return id;
}

async function checkout(handler: (context: Context) => unknown): Promise<string> {
  await agent('shop', [capability('checkout').handle((_, context) => handler(context))]).start(world.client);
  return run('checkout');
}

async function replay(...args: Parameters<typeof world.client.deadLetters.replay>) {
  isBankUp = true;
  const report = await world.until(world.client.deadLetters.replay(...args));
  await world.advance(60_000);
  return report;
}

const deadLetters = () => DeadLetters.of(world.client.instance, 'ann');
const statusOf = async (id: string) => (await world.client.task(id))?.status;

async function edit(task: string, parameters: object): Promise<void> {
  const letters = await deadLetters();
  await world.until(letters.edit(await world.until(letters.show(task)), parameters));
}

describe('a child that no caller awaits', () => {
  const poll = async ({ client }: Context, detached = false): Promise<void> => {
    const { id } = await client.submit('card', {}, { detached });
    while ((await client.task(id))?.status !== 'dead') await sleep(500);
  };

  it('is held if its parent has outlived it', async () => {
    await checkout(poll);
    const { refused } = await replay({ all: true });
    expect(refused).toMatchObject([{ code: 'UNOBSERVED', why: expect.stringContaining('detached: true') }]);
    expect(paid).toEqual([]);
  });

  it('is held while its parent is unfinished', async () => {
    await checkout((context) => poll(context).then(() => context.sleep('shipping', 86_400_000)));
    await replay({ all: true });
    expect(paid).toEqual([]);
  });

  it.each(['name', 'force', 'detached'])('runs with %s', async (how) => {
    await checkout((context) => poll(context, how === 'detached'));
    const ids = (await world.client.deadLetters.list()).items.map(({ id }) => id);
    await replay(how === 'name' ? { ids } : { all: true }, how === 'force' ? { force: 'not paid' } : {});
    expect(paid).toEqual(['card']);
  });

  it('runs if its parent had ended before it failed', async () => {
    await checkout(({ client }) => client.submit('card').then(() => null));
    await replay({ all: true });
    expect(paid).toEqual(['card']);
  });
});

describe.each<[string, (context: Context) => Promise<unknown>]>([
  ['subtask()', (context) => context.subtask('pay', 'card', {})],
  ['a client', async ({ client, id }) => client.result(await client.submit('card', {}, { idempotencyKey: id }))],
])('a failure that a handler rethrows after a wait through %s', (_, pay) => {
  it('is superseded after a fallback', async () => {
    await checkout((context) =>
      pay(context).catch(async (error) => {
        await context.once('debit', () => paid.push('debit'));
        throw error;
      }),
    );
    await replay({ all: true });
    expect(paid).toEqual(['debit']);
  });

  it('is replayed without one', async () => {
    const id = await checkout(pay);
    await replay({ all: true });
    expect([paid, await statusOf(id)]).toEqual([['card'], 'completed']);
  });
});

it('a step in `finally` may be a fallback, so a bulk replay does not repeat the task before it', async () => {
  const tidy = workflow('tidy', async (input, flow) => {
    try {
      await flow.task('pay', 'card', input);
    } finally {
      await flow.step('clean up', () => null);
    }
  });
  await agent('till', [tidy]).start(world.client);
  const id = await run('tidy');
  expect(await replay({ all: true })).toMatchObject({ superseded: 1 });
  expect([paid, (await world.client.task(id))?.error?.code]).toEqual([[], 'FAILURE_IS_FINAL']);
});

describe('an edited workflow', () => {
  it('replaces the task that it started with the old input', async () => {
    await edit(await run('order', { cents: 990_000 }), { cents: 9900 });
    expect(await replay({ all: true })).toMatchObject({ redriven: 1, superseded: 1 });
    expect(paid).toEqual([9900]);
  });

  it('does so while its replay waits for an agent', async () => {
    const invoice = workflow('invoice', (input, flow) => flow.task('pay', 'card', input));
    const books = await agent('books', [invoice]).start(world.client);
    const id = await run('invoice', { cents: 990_000 });
    await world.until(books.stop());
    await edit(id, { cents: 9900 });
    await replay({ ids: [id] });
    await replay({ all: true });
    expect(paid).toEqual([]);
  });

  it('keeps a task that was edited too', async () => {
    await edit(await run('order', { cents: 990_000 }), { cents: 9900 });
    const [child] = (await world.client.deadLetters.list({ capability: 'card' })).items;
    await edit(child!.task!, { cents: 99 });
    await replay({ all: true });
    expect(paid).toEqual([99]);
  });

  describe('whose finished step has returned', () => {
    async function correct(result: unknown, edited: object = { usd: 50, to: 'ann' }): Promise<string> {
      const refund = workflow('refund', async (input, flow) => {
        await flow.step('draft', () => result);
        await flow.step('pay', () => (isBankUp ? paid.push(input) : Promise.reject(new NonRetryableError('Too much'))));
      });
      await agent('till', [refund]).start(world.client);
      const id = await run('refund', { usd: 5000, to: 'ann' });
      await edit(id, edited);
      return id;
    }

    it.each(['We refund 5000 USD.', { usd: 5000 }])('the replaced value in %j needs force', async (result) => {
      const id = await correct(result);
      expect(await replay({ ids: [id] })).toMatchObject({ refused: [{ why: expect.stringContaining("'draft'") }] });
      expect(await replay({ ids: [id] }, { force: 'checked' })).toMatchObject({ redriven: 1 });
    });

    it.each<[string, unknown, object | undefined]>([
      ['an unchanged value', 'Dear ann', undefined],
      ['the digits within other values', { id: 'a-5000', balance: 15_000, rate: 0.50001 }, undefined],
      ['a value that the edit has moved', 5000, { cents: 5000, to: 'ann' }],
    ])('%s needs no force', async (_, result, edited) => {
      await replay({ ids: [await correct(result, edited)] });
      expect(paid).toHaveLength(1);
    });
  });

  it.each([
    ['needs force', new Error('The gateway timed out'), 0],
    ['needs no force', new NonRetryableError('No such account'), 1],
  ])('%s after a step has failed with %s', async (_, error, redriven) => {
    const charge = workflow('charge', (_input, flow) =>
      flow.step('charge', () => (isBankUp ? null : Promise.reject(error))),
    );
    await agent('till', [charge]).start(world.client);
    const id = await run('charge', { note: 'a' });
    await edit(id, { note: 'b' });
    expect(await replay({ ids: [id] })).toMatchObject({ redriven });
    await replay({ ids: [id] }, { force: 'checked' });
    expect(await statusOf(id)).toBe('completed');
  });
});

it('does not run the old subtask of an edited handler', async () => {
  const bill = capability('bill').handle((input, context) => context.subtask('pay', 'card', input));
  await agent('billing', [bill]).start(world.client);
  await edit(await run('bill', { cents: 990_000 }), { cents: 9900 });
  await replay({ all: true });
  await replay({ all: true });
  expect(paid).toEqual([9900]);
});

describe('callers that have died of their tasks', () => {
  let ids: string[];
  beforeEach(async () => {
    const month = workflow('month', (input, flow) => flow.task('order', 'order', input));
    await agent('months', [month]).start(world.client);
    ids = [await run('order', { cents: 1 }), await run('order', { cents: 2 }), await run('month', { cents: 3 })];
  });
  const groups = async () => world.until((await deadLetters()).groups({}));

  it('are in the group of those tasks', async () => {
    expect(await groups()).toMatchObject([{ count: 3, callers: 4, capabilities: ['card'] }]);
    const { ports } = world.client.instance;
    const { failures } = await new Failures().read(ports, ports.overviews, 0);
    expect(failures).toMatchObject([{ count: 3, callers: 4 }]);
  });

  it('are replayed with that group, also as its canary', async () => {
    const report = await replay({ fingerprint: (await groups())[0]!.fingerprint }, { canary: 1 });
    expect(report).toMatchObject({ redriven: 7, canary: { completed: 2 } });
    expect(paid.toSorted()).toEqual([1, 2, 3]);
    expect(await Promise.all(ids.map(statusOf))).toEqual(['completed', 'completed', 'completed']);
  });
});

describe('a canary', () => {
  async function twoDead(handler: (context: Context) => Promise<unknown>): Promise<void> {
    await checkout((context) => (isBankUp ? handler(context) : Promise.reject(new NonRetryableError('Closed'))));
    await run('checkout');
  }

  it('fails with a task that it starts without waiting', async () => {
    const mail = capability('mail').handle(() =>
      sleep(1000).then(() => Promise.reject(new NonRetryableError('Bounced'))),
    );
    await agent('post', [mail]).start(world.client);
    await twoDead(({ client }) => client.submit('mail').then(() => null));
    const report = await replay({ all: true }, { canary: 1 });
    expect(report).toMatchObject({ stopped: 'canary', left: 1, why: expect.stringContaining('Bounced') });
  });

  it('names the task that waits for an approval', async () => {
    await twoDead((context) => context.subtask('pay', 'card', {}, { requiresApproval: true }));
    const { why } = await replay({ all: true }, { canary: 1 });
    const [waiting] = await world.client.tasks({ capability: 'card' });
    expect(why).toContain(`task '${waiting!.id}' waits for an approval`);
  });
});
