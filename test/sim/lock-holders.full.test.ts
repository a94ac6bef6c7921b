// The holders and waiters of a lock under random combinations of capacity, judged by when their code runs.
import * as fc from 'fast-check';
import { agent, type Context, capability, workflow } from 'muster';
import { ManualWorld } from 'muster/testing';
import { sleep } from '../../src/base/time/clock.js';
import { caseCount } from '../support/seeds.js';

jest.setTimeout(120_000);

const LOCK = 'account:1';

/** Counts the code that runs concurrently. */
function gauge({ clock }: ManualWorld) {
  const seen = { now: 0, most: 0, starts: [] as number[] };
  const during = async <T>(work: () => Promise<T>): Promise<T> => {
    seen.starts.push(clock.now());
    seen.most = Math.max(seen.most, ++seen.now);
    try {
      return await work();
    } finally {
      seen.now -= 1;
    }
  };
  return Object.assign(seen, { during, busy: (ms: number) => during(() => sleep(clock, ms)) });
}

const HOLDERS = [
  'sleeps',
  'awaits a step',
  'awaits a subtask',
  'awaits a child',
  'awaits a stranger',
  'works',
] as const;

it('waiters never stall the holder, and running code never exceeds a concurrency', async () => {
  const plan = fc.record({
    jobs: fc.array(fc.constantFrom(...HOLDERS), { minLength: 4, maxLength: 8 }),
    slots: fc.constantFrom(1, 2, 8),
    tenantSlots: fc.constantFrom(1, 2, 50),
    fetchMode: fc.constantFrom('pull', 'push', 'auto'),
    waiting: fc.constantFrom(2, 10_000),
    usesOuterClient: fc.boolean(),
  });
  const check = fc.property(plan, async ({ jobs, slots, tenantSlots, fetchMode, waiting, usesOuterClient }) => {
    const world = await ManualWorld.open();
    const { client } = world;
    const [code, sections] = [gauge(world), gauge(world)];
    const tenant = 'acme';
    await client.tenants.create({ name: tenant, concurrency: tenantSlots });
    const notBefore = new Date(world.clock.now() + 3000);
    const stranger = await client.submit('pay', {}, { tenant, notBefore });
    const waitOf = (job: unknown, context: Context): Promise<unknown> => {
      if (job === 'awaits a subtask') return context.subtask('pay', 'pay', {});
      if (job === 'awaits a stranger') return context.client.result(stranger.id);
      if (job === 'works') return code.busy(300);
      return context.client.submit('pay', {}).then((child) => context.client.result(child));
    };
    const offers = [
      capability('pay').handle(() => code.busy(200)),
      capability('plain').handle((job, context) => {
        const section = () => sections.during(() => waitOf(job, context).then(() => code.busy(50)));
        return usesOuterClient ? client.locks.acquire(LOCK, section) : context.lock(LOCK, section);
      }),
      workflow('durable', (job, flow) =>
        flow.context.lock(LOCK, async () => {
          await (job === 'sleeps' ? flow.sleep('pause', 5000) : flow.task('pay', 'pay', {}));
          await flow.step('book', () => sections.during(() => code.busy(50)));
        }),
      ),
    ];
    const running = await agent('ann', offers, { concurrency: slots, fetchMode, waiting }).start(client);
    const ids: string[] = [];
    for (const job of jobs) {
      const name = job === 'sleeps' || job === 'awaits a step' ? 'durable' : 'plain';
      ids.push((await client.submit(name, job, { tenant })).id);
      await world.advance(100);
    }
    const outcomes = await world.until(Promise.all(ids.map((id) => client.outcome(id))), 180_000);
    expect(outcomes.map(({ status, error }) => error?.code ?? status)).toEqual(jobs.map(() => 'completed'));
    expect(sections.most).toBe(1);
    expect(code.most).toBeLessThanOrEqual(Math.min(slots, tenantSlots));
    await world.until(running.stop());
    await world.close();
  });
  // The holder wakes up behind a task that its tenant's limit has admitted, and a waiter has the only slot.
  const behindAdmitted = {
    jobs: [
      'works',
      'works',
      'sleeps',
      'awaits a step',
      'awaits a stranger',
      'awaits a step',
    ] as (typeof HOLDERS)[number][],
    ...({ slots: 1, tenantSlots: 2, fetchMode: 'push', waiting: 2, usesOuterClient: true } as const),
  };
  await fc.assert(check, { numRuns: 1 + caseCount(32), endOnFailure: true, examples: [[behindAdmitted]] });
});

it('waiters keep their slots from a backlog while the holder needs none', async () => {
  const world = await ManualWorld.open();
  const { client, clock } = world;
  const handlers = gauge(world);
  const work = capability('work').handle((_, context) =>
    handlers.during(() => context.lock(LOCK, () => sleep(clock, 1500))),
  );
  const running = await agent('ann', work, { concurrency: 2 }).start(client);
  const tasks = await Promise.all([1, 2, 3, 4, 5].map((n) => client.submit('work', n)));
  await world.until(Promise.all(tasks.map((task) => client.result(task))));
  expect(handlers.most).toBe(2);
  await world.until(running.stop());
  await world.close();
});

describe.each([
  ['a limit', 'plain', { limits: ['gpu'] }],
  ['locks', 'plain', { locks: [LOCK] }],
  ['an order key', 'plain', { orderKey: 'chat' }],
  ['a limit, locks and an order key', 'plain', { limits: ['gpu'], locks: [LOCK], orderKey: 'chat' }],
  ['context.lock()', 'locking', {}],
  ['a section of a workflow', 'durable', {}],
])('a handler with %s that is cancelled after 1 s', (_, name, options) => {
  it.each([10_000, 100_000])('excludes the next while it works for %i ms', async (ms) => {
    const world = await ManualWorld.open();
    const { client } = world;
    const code = gauge(world);
    const work = () => code.busy(code.starts.length === 0 ? ms : 0);
    const offers = [
      capability('plain').handle(work),
      capability('locking').handle((_, context) => context.lock(LOCK, work)),
      workflow('durable', (_, flow) => flow.context.lock(LOCK, () => flow.step('work', work))),
    ];
    await client.limits.set('gpu', { concurrency: 1 });
    const running = await agent('ann', offers, { concurrency: 2 }).start(client);
    const first = await client.submit(name, {}, options);
    await world.advance(1000);
    await world.until(client.cancel(first));
    await world.until(client.result(await client.submit(name, {}, options)));
    expect(code.starts[1]! - code.starts[0]!).toBeGreaterThanOrEqual(ms - 10);
    expect(code.starts[1]! - code.starts[0]!).toBeLessThan(ms + 1500);
    await world.until(running.stop());
    await world.close();
  });
});

describe.each([
  ['a limit', 'plain', { limits: ['gpu'] }],
  ['locks', 'plain', { locks: [LOCK] }],
  ['an order key', 'plain', { orderKey: 'chat' }],
  ['context.lock()', 'locking', {}],
  ['a section of a workflow', 'section', {}],
  ['a lock that a workflow releases itself', 'releasing', {}],
  ['locks, as a workflow', 'durable', { locks: [LOCK] }],
])('a task with %s excludes others exactly until its code returns', (_, name, options) => {
  it.each(['timeout', 'timeout and retry', 'deadline'])('after a %s, whenever it is replayed', async (end) => {
    const times = [fc.integer({ min: 6000, max: 12_000 }), fc.integer({ min: 3500, max: 5500 })] as const;
    const check = fc.property(...times, async (workMs, replayMs) => {
      const world = await ManualWorld.open();
      const { client, clock } = world;
      const code = gauge(world);
      const work = () => code.busy(code.starts.length === 0 ? workMs : 50);
      const offers = [
        capability('plain').handle(work),
        capability('locking').handle((_, context) => context.lock(LOCK, work)),
        workflow('durable', (_, flow) => flow.step('work', work)),
        workflow('section', (_, flow) => flow.context.lock(LOCK, () => flow.step('work', work))),
        workflow('releasing', async (_, flow) => {
          const held = await flow.context.client.locks.acquire(LOCK);
          await flow.step('work', work).finally(held.release);
        }),
      ];
      await client.limits.set('gpu', { concurrency: 1 });
      const running = await agent('ann', offers, { concurrency: 4 }).start(client);
      const retry = { max_attempts: end === 'timeout and retry' ? 2 : 1, base_ms: 100 };
      const limit = end === 'deadline' ? { deadlineAt: new Date(clock.now() + 2000) } : { timeoutMs: 2000 };
      const { id } = await client.submit(name, {}, { ...options, ...limit, retry });
      await world.advance(500);
      const next = await client.submit(name, {}, options);
      const replay = () => world.until(client.instance.taskCommands.redrive({ id }));
      await world.advance(replayMs - 500);
      await replay();
      await world.until(client.result(next));
      await world.until(client.outcome(id));
      await replay();
      expect((await world.until(client.outcome(id))).status).toBe('completed');
      expect(code.most).toBe(1);
      expect(code.starts[1]! - code.starts[0]!).toBeLessThan(workMs + 1500);
      await world.until(running.stop());
      await world.close();
    });
    await fc.assert(check, { numRuns: caseCount(1), endOnFailure: true });
  });
});

it('a waiter whose order key blocks the holder fails, since a retry would keep its turn, and can be replayed', async () => {
  const world = await ManualWorld.open();
  const { client } = world;
  const ordered = { orderKey: 'account' };
  const offers = [
    capability('pay').handle(() => null),
    capability('waiter').handle((_, context) => context.lock(LOCK, () => null)),
    workflow('holder', (_, flow) =>
      flow.context.lock(LOCK, () => flow.sleep('pause', 2000).then(() => flow.task('pay', 'pay', {}, ordered))),
    ),
  ];
  const running = await agent('ann', offers, { concurrency: 4 }).start(client);
  const holder = await client.submit('holder', {});
  await world.advance(1000);
  const { id } = await client.submit('waiter', {}, ordered);
  expect((await world.until(client.outcome(id))).error?.code).toBe('WAIT_CIRCLE');
  await world.until(client.result(holder));
  await world.until(client.instance.taskCommands.redrive({ id }));
  await world.until(client.result(id));
  await world.until(running.stop());
  await world.close();
});
