// Invariant: after an outage, replaying all dead letters pays each order exactly once, and only what was approved.
import * as fc from 'fast-check';
import { storeReader } from '../../src/app/stores.js';
import { sleep } from '../../src/base/time/clock.js';
import { positionIn } from '../../src/core/queue/dead-letters/position.js';
import { Ancestry } from '../../src/core/tasks/replay/ancestry.js';
import { replayIfWanted } from '../../src/core/tasks/replay/superseded.js';
import { setPaused } from '../../src/core/tasks/views/queues.js';
import type { Context, RunSpec } from '../../src/index.js';
import { agent, capability, workflow } from '../../src/index.js';
import { ManualWorld } from '../../src/interfaces/testing/index.js';
import { DeadLetters } from '../../src/modules/dead-letters/dead-letters.js';
import type { ReplayOptions } from '../../src/modules/dead-letters/replay.js';
import { Failures } from '../../src/modules/views/overview/failures.js';
import { explain } from '../../src/modules/views/why/read.js';
import { Holds } from '../../src/modules/views/why/replay-holds.js';
import { caseCount } from '../support/seeds.js';

const DAY = 86_400_000;
const ONCE = { retry: { max_attempts: 1 } };

/** One task on the way from an order down to its card payment: how it calls the next, and what it does on a failure. */
interface Link {
  readonly calls: 'flow' | 'subtask' | 'client' | 'keyed' | 'outer' | 'outer-keyed';
  readonly does:
    | 'throws'
    | 'falls back'
    | 'falls back and waits'
    | 'races'
    | 'races a task'
    | 'does not wait'
    | 'asks first';
  /** After its fallback, it fails because of the outage of another service. */
  readonly dies?: 'in its code' | 'of a task' | undefined;
}
interface Order {
  readonly links: readonly Link[];
  readonly usd: number;
}
const capabilityOf = ({ links: [link] }: Order): string => link?.calls ?? 'card';

async function withShop(use: (shop: Awaited<ReturnType<typeof openShop>>) => Promise<void>): Promise<void> {
  const shop = await openShop();
  try {
    await use(shop);
  } finally {
    await shop.world.until(shop.worker.stop());
    await shop.world.close();
  }
}

async function openShop() {
  const world = await ManualWorld.open();
  const paid: string[] = [];
  let isDown = true;
  let cardMs = 0;
  const debit = ({ usd }: { usd: number }): void => void (paid.includes(`debit ${usd}`) || paid.push(`debit ${usd}`));
  const mail = (): void => {
    if (isDown) throw new Error('the mail server is down');
  };
  const follow = async (input: unknown, context: Context, call: (name: string, next: Order) => Promise<unknown>) => {
    const { links, usd } = input as Order;
    const { calls, does, dies } = links[0]!;
    const next = { links: links.slice(1), usd };
    if (does === 'asks first') await context.approval('pay', { question: 'Pay?' });
    if (does === 'does not wait') return void (await context.client.submit(capabilityOf(next), next, ONCE));
    const paying = call(capabilityOf(next), next).then(() => true);
    const timer = () => (calls === 'flow' ? context.sleep('late', 300) : sleep(world.clock, 300));
    const late = () => (does === 'races' ? timer() : context.subtask('late', 'timer', {}).then(() => false));
    const isPaid = await (does.startsWith('races') ? Promise.race([paying, late()]) : paying).catch((error) => {
      if (does === 'throws' || does === 'asks first') throw error;
    });
    if (isPaid) return;
    await (calls === 'flow' ? context.subtask('debit', 'debit', next) : debit(next));
    if (does === 'falls back and waits') await context.sleep('delivery', 30 * DAY);
    if (dies === 'of a task') await context.subtask('mail', 'mail', {}, ONCE);
    if (dies === 'in its code') mail();
  };
  const throughClient = (name: Link['calls']) =>
    capability(name).handle((input, context) =>
      follow(input, context, async (target, next) => {
        const client = name.startsWith('outer') ? world.client : context.client;
        const key = name.endsWith('keyed') ? { idempotencyKey: `pay ${context.id}` } : {};
        return client.result(await client.submit(target, next, { ...ONCE, ...key }));
      }),
    );
  const worker = await agent(
    'shop',
    [
      capability('card').handle(async (input) => {
        if (isDown && cardMs > 0) await sleep(world.clock, cardMs);
        if (isDown) throw new Error('the bank is down');
        paid.push(`card ${(input as { usd: number }).usd}`);
      }),
      capability('debit').handle((input) => debit(input as { usd: number })),
      capability('mail').handle(mail),
      capability('timer').handle(() => sleep(world.clock, 100)),
      workflow('flow', (input, flow) =>
        follow(input, flow.context, (name, next) => flow.task('pay', name, next, ONCE)),
      ),
      capability('subtask').handle((input, context) =>
        follow(input, context, (name, next) => context.subtask('pay', name, next, ONCE)),
      ),
      ...(['client', 'keyed', 'outer', 'outer-keyed'] as const).map(throughClient),
    ],
    { concurrency: 10 },
  ).start(world.client);
  const letters = await DeadLetters.of(world.client.instance, 'ann');
  return {
    world,
    worker,
    letters,
    paid,
    setBankDown(down: boolean): void {
      isDown = down;
    },
    /** Places an order during an outage. Resolves to the id of its dead card payment. */
    async fail(links: readonly Link[], options = {}): Promise<string> {
      isDown = true;
      cardMs = links.some(({ does }) => does.startsWith('races')) ? 1500 : 0;
      const order = { links, usd: 10 };
      const task = await world.client.submit(capabilityOf(order), order, { ...ONCE, ...options });
      await world.advance(2000);
      await world.client.approve(task);
      await world.advance(3000);
      isDown = false;
      return (await world.until(letters.select({ capability: 'card' }))).at(-1)!.task!;
    },
    async replay(options: Partial<ReplayOptions> = {}) {
      const report = await world.until(letters.replay({ filter: {}, ...options }));
      await world.advance(3000);
      return report;
    },
  };
}

const FALLS_BACK: Link = { calls: 'flow', does: 'falls back' };
const THROWS: Link = { calls: 'flow', does: 'throws' };

const DOES = fc.constantFrom<Link['does']>(
  ...([
    'throws',
    'throws',
    'throws',
    'throws',
    'falls back',
    'falls back and waits',
    'races',
    'races a task',
    'does not wait',
  ] as const),
);

/** The inner race lasts as long as the timer of the outer one, which may then fall back although the card is charged. */
function paysOnceWithoutOutage(links: readonly Link[]): boolean {
  const last = links.findIndex(({ does }) => does === 'does not wait');
  return last < 0 || links.slice(0, last).filter(({ does }) => does === 'races a task').length < 2;
}

it.each([
  [
    'whichever task of a tree handles the failure',
    fc.record<Link>({
      calls: fc.constantFrom('flow', 'subtask', 'client', 'keyed', 'outer', 'outer-keyed'),
      does: DOES,
    }),
  ],
  // A handler that submits without a key pays again whenever it runs again, with or without a replay.
  [
    'although a task fails after its fallback',
    fc.record<Link>({
      calls: fc.constantFrom('flow', 'subtask', 'keyed', 'outer-keyed'),
      does: DOES,
      dies: fc.constantFrom('in its code', 'of a task'),
    }),
  ],
])('pays once, %s', async (_, link) => {
  await fc.assert(
    fc.property(fc.array(link, { minLength: 1, maxLength: 4 }).filter(paysOnceWithoutOutage), (links) =>
      withShop(async ({ world, letters, fail, replay, paid }) => {
        const card = await fail(links);
        const isUnpaid = paid.length === 0;
        const { instance } = world.client;
        const { failures } = await new Failures().read(instance.ports, instance.ports.overviews, 0);
        if (links[0]!.dies === undefined) expect(failures.length > 0).toBe(isUnpaid);
        if (!isUnpaid) expect((await explain(storeReader(instance), card)).action).toBeUndefined();
        await replay();
        expect(paid).toEqual([isUnpaid ? 'card 10' : 'debit 10']);
        const dead = await world.until(letters.judge(await world.until(letters.select({}))));
        expect(dead.filter(({ superseded }) => superseded === undefined)).toEqual([]);
        await replay();
        expect(paid).toHaveLength(1);
      }),
    ),
    { numRuns: caseCount(80) },
  );
});

const RACES: Link = { calls: 'flow', does: 'races a task' };

it('an order that loses a race against a completed task pays twice without any outage', () =>
  withShop(async ({ world, paid, setBankDown }) => {
    setBankDown(false);
    await world.client.submit('flow', { links: [RACES, RACES, { calls: 'flow', does: 'does not wait' }], usd: 10 });
    await world.advance(5000);
    expect(paid).toEqual(['card 10', 'debit 10']);
  }));

type Pay = (usd: number, ms: number) => Promise<unknown>;
const keyed =
  ({ client }: Context): Pay =>
  async (usd, ms) =>
    client.result(await client.submit('slow-card', { usd, ms }, { ...ONCE, idempotencyKey: `pay ${usd}` }));
const subtask =
  (context: Context): Pay =>
  (usd, ms) =>
    context.subtask(`pay ${usd}`, 'slow-card', { usd, ms }, ONCE);
const CALLS = {
  subtask,
  keyed,
  once:
    (context: Context): Pay =>
    async (usd, ms) => {
      const submit = async () => (await context.client.submit('slow-card', { usd, ms }, ONCE)).id;
      return context.client.result(await context.once(`submit ${usd}`, submit));
    },
  flow: subtask,
};
interface Tools {
  readonly context: Context;
  readonly pay: Pay;
  readonly debit: (usd: number) => Promise<unknown>;
}

/** An order that has died in an outage. Its debits are recorded. */
async function withOrder(
  calls: keyof typeof CALLS,
  code: (tools: Tools) => Promise<unknown>,
  use: (shop: Awaited<ReturnType<typeof openShop>>, order: string) => Promise<void>,
): Promise<void> {
  await withShop(async (shop) => {
    const { world, paid } = shop;
    let isDown = true;
    const card = capability('slow-card').handle(async (input) => {
      const { usd, ms } = input as { usd: number; ms: number };
      if (isDown && ms > 0) await sleep(world.clock, ms);
      if (isDown) throw new Error('the bank is down');
      paid.push(`card ${usd}`);
    });
    const run = (context: Context) => {
      const debit = (usd: number) => context.once(`debit ${usd}`, () => void paid.push(`debit ${usd}`));
      return code({ context, pay: CALLS[calls](context), debit });
    };
    const order =
      calls === 'flow'
        ? workflow('order', (_, flow) => run(flow.context))
        : capability('order').handle((_, context) => run(context));
    const worker = await agent('orders', [order, card], { concurrency: 10 }).start(world.client);
    const { id } = await world.client.submit('order', {}, ONCE);
    await world.advance(10_000);
    isDown = false;
    await use(shop, id);
    await world.until(worker.stop());
  });
}

describe.each(['subtask', 'keyed', 'once', 'flow'] as const)('an order that pays through %s', (calls) => {
  it.each<[string, (tools: Tools) => Promise<unknown>, string[], number]>([
    ['Promise.all', ({ pay }) => Promise.all([pay(1, 0), pay(2, 0), pay(3, 900)]), ['card 1', 'card 2', 'card 3'], 1],
    [
      'a fallback for the later of two failures',
      ({ pay, debit }) => {
        const both = [pay(1, 0), pay(2, 500).catch(() => debit(2))];
        return Promise.allSettled(both).then(() => both[0]);
      },
      ['card 1', 'debit 2'],
      1,
    ],
    [
      'a fallback for the earlier of two failures',
      ({ pay, debit }) => Promise.all([pay(1, 500), pay(2, 0).catch(() => debit(2))]),
      ['card 1', 'debit 2'],
      1,
    ],
    ...[1000, 5000].map((ms): [string, (tools: Tools) => Promise<unknown>, string[], number] => [
      `a race whose loser dies after ${ms} ms`,
      async ({ pay, debit }) => {
        await Promise.race([pay(1, ms), debit(1)]);
        await pay(2, 3000);
      },
      ['card 2', 'debit 1'],
      1,
    ]),
    [
      'a second stage beside a slow task',
      ({ pay, debit }) => Promise.all([pay(1, 5000), debit(3).then(() => pay(2, 0))]),
      ['card 1', 'card 2', 'debit 3'],
      2,
    ],
  ])('is paid once after %s', (name, code, payments, rounds) =>
    withOrder(calls, code, async ({ world, replay, paid }, order) => {
      // Only its second attempt shows that a handler keeps the tasks that it submitted without a key.
      for (let round = 0; round < (calls === 'once' ? 4 : rounds); round++) await replay();
      // The fallback has made both failures final.
      const isFinal = name.includes('later of two');
      const { status } = (await world.client.task(order))!;
      const { hint } = await explain(storeReader(world.client.instance), order);
      const remedy = calls === 'flow' ? `muster workflow restore ${order} STEP` : `${order} --with-superseded`;
      if (isFinal) expect([hint, paid]).toEqual([expect.stringContaining(remedy), ['debit 2']]);
      else expect([status, paid.sort()]).toEqual(['completed', payments]);
    }),
  );
});

it.each([0, 1, 3, 10, 100])('does not pay through the loser of a race, whose wait begins %d microtasks late', (ticks) =>
  withOrder(
    'keyed',
    async ({ context: { client }, pay, debit }) => {
      const submitted = client.submit('slow-card', { usd: 1, ms: 5000 }, { ...ONCE, idempotencyKey: 'pay 1' });
      const paying = submitted.then(async (task) => {
        for (let n = 0; n < ticks; n++) await undefined;
        return client.result(task);
      });
      await Promise.race([paying, debit(1)]);
      await pay(2, 3000);
    },
    async ({ replay, paid }) => {
      await replay();
      expect(paid.sort()).toEqual(['card 2', 'debit 1']);
    },
  ),
);

it('completes a handler that reported the failure of a group of subtasks', () =>
  withOrder(
    'subtask',
    ({ context }) =>
      context
        .subtasks(
          'pay',
          'slow-card',
          [1, 2].map((usd) => ({ usd, ms: 0 })),
          ONCE,
        )
        .catch((cause) => {
          throw new Error('not paid', { cause });
        }),
    async ({ replay, paid }) => {
      await replay();
      expect(paid.sort()).toEqual(['card 1', 'card 2']);
    },
  ));

it.each(['subtask', 'keyed', 'once'] as const)(
  'names a command that completes a handler with its own error: %s',
  (calls) =>
    withOrder(
      calls,
      ({ pay }) => Promise.all([pay(1, 0), pay(2, 900)]).catch(() => Promise.reject(new Error('not paid'))),
      async ({ world, letters, replay, paid }, order) => {
        const { instance } = world.client;
        await replay();
        const { hint } = await explain(storeReader(instance), order);
        expect([hint, paid]).toEqual([`muster dlq replay ${order} --with-superseded --force WHY --dry-run`, []]);
        const { failures } = await new Failures().read(instance.ports, instance.ports.overviews, 0);
        expect(failures).toMatchObject([{ awaitsSuperseded: true, instead: `muster task why ${order}` }]);
        const filter = { fingerprint: failures[0]!.fingerprint };
        await replay(await world.until(letters.withSuperseded({ filter, force: 'not paid' })));
        expect([(await world.client.task(order))?.status, paid.sort()]).toEqual(['completed', ['card 1', 'card 2']]);
      },
    ),
);

it.each<[string, object[], string[]]>([
  ['skips a task whose cleanup has run', [{ task: 'card', on_failure: 'continue' }], ['debit 10']],
  ['skips a task after whose dependent the cleanup has run', [{ task: 'ship', on_failure: 'continue' }], ['debit 10']],
  ['runs a task whose cleanup still waits', [{ task: 'ship', on_failure: 'continue' }, { task: 'slow' }], ['card 10']],
])('in a run, %s', (_, after, payments) =>
  withShop(async ({ world, replay, paid, setBankDown }) => {
    const tasks = [
      { key: 'card', capability: 'card', parameters: { usd: 10 }, ...ONCE },
      { key: 'ship', capability: 'mail', after: ['card'] },
      { key: 'slow', capability: 'nobody' },
      { key: 'cleanup', capability: 'debit', parameters: { usd: 10 }, after },
    ];
    await world.client.run({ tasks } as RunSpec);
    await world.advance(5000);
    setBankDown(false);
    await replay();
    expect(paid).toEqual(payments);
  }),
);

it('does not supersede a task that follows the one that a handler awaited', () =>
  withShop(async ({ world, replay, paid, setBankDown }) => {
    const order = capability('order').handle(async (_, { client }) => {
      const first = await client.submit('debit', { usd: 1 });
      await client.submit('card', { usd: 10 }, { ...ONCE, after: [first] });
      await client.result(first);
    });
    const worker = await agent('orders', order).start(world.client);
    await world.client.submit('order', {}, ONCE);
    await world.advance(5000);
    setBankDown(false);
    await replay({ force: 'not paid' });
    expect(paid).toEqual(['debit 1', 'card 10']);
    await world.until(worker.stop());
  }));

it('skips a task of a run whose dependent a handler has replaced', () =>
  withShop(async ({ world, replay, paid, setBankDown }) => {
    const order = capability('order').handle(async (_, { client }) => {
      const card = await client.submit('card', { usd: 10 }, ONCE);
      await client.result(await client.submit('mail', {}, { after: [card] })).catch(() => paid.push('debit 10'));
    });
    const worker = await agent('orders', order).start(world.client);
    await world.client.submit('order', {}, ONCE);
    await world.advance(5000);
    setBankDown(false);
    await replay();
    expect(paid).toEqual(['debit 10']);
    await world.until(worker.stop());
  }));

it.each<[string, Link[], string[]]>([
  ['skips a step that was replaced', [FALLS_BACK, THROWS], ['debit 10']],
  ['holds a task that nothing waited for', [{ calls: 'flow', does: 'does not wait' }], []],
  ['runs the step of a dead workflow', [THROWS], ['card 10']],
])('%s, after the tree has expired', (_, links, payments) =>
  withShop(async ({ world, fail, replay, paid }) => {
    const card = await fail(links);
    await world.advance(3 * DAY);
    expect(await world.client.task(card)).toBeUndefined();
    await replay();
    expect(paid).toEqual(payments);
  }),
);

it('skips a task whose failure a handler read through its client, beyond the retention period', () =>
  withShop(async ({ world, letters, fail, replay, paid }) => {
    const card = await fail([{ calls: 'client', does: 'falls back' }]);
    const { parent } = (await world.client.task(card))!;
    await world.advance(3 * DAY);
    expect(await replay()).toMatchObject({ redriven: 0, superseded: 1 });
    expect(paid).toEqual(['debit 10']);
    await world.until(letters.discard({}, 'paid by debit'));
    await world.advance(DAY / 8);
    expect([await world.client.task(card), await world.client.task(parent!)]).toEqual([undefined, undefined]);
  }));

describe('a replay of all dead letters', () => {
  const saga = (paid: string[]) =>
    workflow('saga', async (_, flow) => {
      const seat = await flow.step('book', () => paid.push('book'), { undo: () => void paid.push('release') });
      await flow.task('pay', 'card', { usd: seat }, ONCE);
    });

  it('does not pay for a booking that was undone', () =>
    withShop(async ({ world, replay, paid, setBankDown }) => {
      const worker = await agent('travel', saga(paid)).start(world.client);
      await world.client.submit('saga', {}, ONCE);
      await world.advance(5000);
      setBankDown(false);
      await replay();
      expect(paid).toEqual(['book', 'release', 'book', 'card 3']);
      await world.until(worker.stop());
    }));

  it('skips a task that died after its handler had stopped waiting', () =>
    withShop(async ({ world, replay, paid, setBankDown }) => {
      const order = capability('order').handle(async (_, { client }) => {
        const notBefore = new Date(world.clock.now() + 3000);
        const card = await client.submit('card', { usd: 10 }, { ...ONCE, notBefore });
        await client.result(card, { timeoutMs: 1000 }).catch(() => paid.push('debit 10'));
      });
      const worker = await agent('orders', order).start(world.client);
      await world.client.submit('order', {}, ONCE);
      await world.advance(6000);
      setBankDown(false);
      expect(await replay()).toMatchObject({ superseded: 1 });
      expect(paid).toEqual(['debit 10']);
      await world.until(worker.stop());
    }));

  it.each(['discarded', 'cancelled'])('skips the step of a dead workflow that was %s', (how) =>
    withShop(async ({ world, letters, fail, replay, paid }) => {
      const parent = (await world.client.task(await fail([THROWS])))!.parent!;
      if (how === 'discarded') await world.until(letters.discard({ task: parent }, 'the customer has left'));
      else await world.until(world.client.cancel(parent, { tree: true }));
      const plan = await world.until(letters.plan({ filter: {} }));
      expect(plan.filter(({ deed }) => deed !== 'refuse')).toEqual([]);
      await replay();
      expect(paid).toEqual([]);
    }),
  );
});

function latch() {
  let resolve = (): void => undefined;
  const promise = new Promise<void>((done) => {
    resolve = done;
  });
  return { promise, resolve };
}

describe.each(['step', 'client'])('a parent that learns of a failure through its %s', (kind) => {
  it.each(['between the check and the redrive', 'after the redrive'])('%s pays once', (when) =>
    withShop(async ({ world, letters, paid, setBankDown }) => {
      const { instance } = world.client;
      const mayRead = latch();
      const options = { ...ONCE, notBefore: new Date(instance.ports.clock.now() + 60_000) };
      const pay = async (context: Context): Promise<unknown> => {
        if (kind === 'step') return context.subtask('pay', 'card', { usd: 10 }, options);
        const card = await context.client.submit('card', { usd: 10 }, options);
        await mayRead.promise;
        return context.client.result(card);
      };
      const payOrDebit = (context: Context) => pay(context).catch(() => void paid.push('debit 10'));
      // A pause keeps a workflow from reading the failure, but no handler that waits in memory.
      const late =
        kind === 'step'
          ? workflow('late', (_, flow) => payOrDebit(flow.context))
          : capability('late').handle((_, context) => payOrDebit(context));
      const worker = await agent('late', late).start(world.client);
      const order = await world.client.submit('late', {}, ONCE);
      await world.advance(50_000);
      await setPaused(instance, 'late', true);
      await world.advance(15_000);
      setBankDown(false);
      const resume = async (): Promise<void> => {
        mayRead.resolve();
        await setPaused(instance, 'late', false);
        await world.advance(1000);
      };
      const id = (await world.until(letters.select({})))[0]!.task!;
      const { tasks, clock } = instance.ports;
      const checked = latch();
      const mayRedrive = latch();
      const deps = { ancestry: new Ancestry(instance.ports), clock };
      const replay = replayIfWanted(deps, id, positionIn(id, await tasks.body(id)), async (premises) => {
        checked.resolve();
        await mayRedrive.promise;
        return (await instance.taskCommands.redrive({ id, premises })).outcome;
      });
      await checked.promise;
      if (when !== 'after the redrive') await resume();
      mayRedrive.resolve();
      await world.until(replay);
      await resume();
      await world.until(world.client.result(order));
      expect(paid).toEqual([when === 'after the redrive' ? 'card 10' : 'debit 10']);
      await world.until(worker.stop());
    }),
  );
});

it('says that a pause holds the replayed tasks', () =>
  withShop(async ({ world, fail, replay }) => {
    const { instance } = world.client;
    await fail([THROWS]);
    await setPaused(instance, 'card', true);
    const holds = new Holds();
    await replay({ onReplayed: holds.add });
    expect(await holds.describe(storeReader(instance))).toEqual([expect.stringContaining('queue resume card')]);
  }));

it('replays a superseded task only by id and by force', () =>
  withShop(async ({ world, letters, fail, replay, paid }) => {
    const filter = { ids: [await fail([FALLS_BACK])] };
    await fail([]);
    expect(await world.until(letters.groups({}))).toMatchObject([{ count: 2, superseded: 1 }]);
    const plan = await world.until(letters.plan({ filter: {} }));
    expect(plan).toMatchObject([{ refusal: 'superseded' }, { deed: 'redrive' }]);
    expect(await replay({ limit: 1, force: 'new schema' })).toMatchObject({ redriven: 1, superseded: 1, refused: [] });
    expect(await replay({ filter })).toMatchObject({ refused: [{ code: 'SUPERSEDED' }] });
    expect(paid).toHaveLength(2);
    await replay({ filter, force: 'the debit bounced' });
    expect(paid).toHaveLength(3);
  }));

describe.each<[string, Link[], object]>([
  ['its own approval', [], { requiresApproval: true, risk: 0.1 }],
  ['the approval of its root', [THROWS], { requiresApproval: true }],
  ['an approval in a workflow above it', [{ calls: 'flow', does: 'asks first' }, THROWS], {}],
  ['an approval in a handler above it', [{ calls: 'subtask', does: 'asks first' }], {}],
])('a task that ran on %s', (_, links, options) => {
  it('needs none for a replay', () =>
    withShop(async ({ fail, replay, paid }) => {
      await replay({ filter: { task: await fail(links, options) } });
      expect(paid).toEqual(['card 10']);
    }));

  it('needs a new one after an edit', () =>
    withShop(async ({ world, letters, fail, replay, paid }) => {
      const task = await fail(links, options);
      await letters.edit(await world.until(letters.show(task)), { links: [], usd: 9000 });
      expect(await replay({ filter: { task } })).toMatchObject({ awaiting_approval: 1 });
      expect([paid, (await world.client.task(task))?.risk]).toEqual([[], undefined]);
      await world.client.approve(task);
      await world.advance(1000);
      expect(paid).toEqual(['card 9000']);
    }));
});
