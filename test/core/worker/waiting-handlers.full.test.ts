// A handler that waits for tasks it submitted lends its slot meanwhile, so that all tasks can finish.
import { getEventListeners } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import type { RunningAgent } from '../../../src/app/agent/agent.js';
import { agent } from '../../../src/app/agent/define.js';
import type { Client } from '../../../src/app/client/client.js';
import { connect } from '../../../src/app/client/connect.js';
import { storeReader } from '../../../src/app/stores.js';
import type { AgentOptions } from '../../../src/core/worker/agent-options.js';
import { capability, type Offer } from '../../../src/core/worker/capability.js';
import { Slots } from '../../../src/core/worker/intake/slots.js';
import { explain } from '../../../src/modules/views/why/read.js';
import { eventually } from '../../support/eventually.js';

const settings = { MUSTER_PREFIX: 'waiting', MUSTER_LOG_LEVEL: 'silent', MUSTER_TRACES: 'none', MUSTER_DRAIN_MS: 200 };
let client: Client;
const running: RunningAgent[] = [];
beforeEach(async () => {
  client = await connect({ memory: true, settings });
});
afterEach(async () => {
  await Promise.all(running.splice(0).map((one) => one.stop()));
  await client.close();
});
const start = async (id: string, offers: readonly Offer[], options: AgentOptions): Promise<RunningAgent> => {
  const one = await agent(id, offers, options).start(client);
  running.push(one);
  return one;
};

/** Computes the n-th Fibonacci number with tasks that wait for tasks of the same capability. */
const fib = capability('fib').handle(async (input, context): Promise<number> => {
  const { n } = input as { n: number };
  if (n < 2) return n;
  const parts = [n - 1, n - 2].map(async (less) => context.client.submit('fib', { n: less }));
  const [a, b] = await Promise.all(parts.map(async (part) => (await context.client.result(await part)) as number));
  return a! + b!;
});

it('all finish however many wait, and concurrency never exceeds the slots', async () => {
  let [now, most, listeners] = [0, 0, 0];
  const work = async (): Promise<void> => {
    now += 1;
    most = Math.max(most, now);
    await delay(1);
    now -= 1;
  };
  const part = capability('part').handle(work);
  const whole = capability('whole').handle(async (_, context) => {
    await work();
    const parts = await Promise.all([1, 2, 3, 4, 5].map(() => context.client.submit('part')));
    const waiting = Promise.all(parts.map((one) => context.client.outcome(one, context.signal)));
    listeners = Math.max(listeners, getEventListeners(context.signal, 'abort').length);
    await waiting;
    await work();
  });
  await start('worker', [part, whole], { concurrency: 2 });
  const tasks = await Promise.all(Array.from({ length: 60 }, () => client.submit('whole')));
  const outcomes = await Promise.all(tasks.map((task) => client.outcome(task)));
  expect(outcomes.filter(({ status }) => status === 'completed')).toHaveLength(60);
  expect(most).toBe(2);
  // Node warns above ten listeners.
  expect(listeners).toBe(1);
});

it.each(['pull', 'push'] as const)(
  'tasks wait for tasks of their own capability, to any depth (%s)',
  async (fetchMode) => {
    await start('worker', [fib], { concurrency: 1, fetchMode });
    expect(await client.result(await client.submit('fib', { n: 9 }))).toBe(34);
  },
);

it('agents wait for each other alternately', async () => {
  const bounce = (name: string, other: string) =>
    capability(name).handle(async (input, context): Promise<number> => {
      const { left } = input as { left: number };
      if (left === 0) return 0;
      return 1 + ((await context.client.result(await context.client.submit(other, { left: left - 1 }))) as number);
    });
  await start('ann', [bounce('ping', 'pong')], { concurrency: 1 });
  await start('ben', [bounce('pong', 'ping')], { concurrency: 1 });
  expect(await client.result(await client.submit('ping', { left: 12 }))).toBe(12);
});

it('keep their slots if no other task may run meanwhile', async () => {
  const order: string[] = [];
  const alone = capability('alone').handle(async (input, context) => {
    order.push(`${input} begins`);
    await context.client.result(await context.client.submit('part'));
    order.push(`${input} ends`);
  });
  const part = capability('part').handle(() => delay(20));
  await start('worker', [alone], { concurrency: 1, waiting: 0 });
  await start('helper', [part], { concurrency: 1 });
  const tasks = [await client.submit('alone', 'a'), await client.submit('alone', 'b')];
  for (const task of tasks) await client.result(task);
  expect(order).toEqual(['a begins', 'a ends', 'b begins', 'b ends']);
});

it('a part routed to the least loaded agent gets a lent slot', async () => {
  const part = capability('part').handle(() => 1);
  const whole = capability('whole').handle(async (_, context) =>
    context.client.result(await context.client.submit('part', {}, { route: 'least-connections' })),
  );
  await start('worker', [part, whole], { concurrency: 1 });
  const tasks = await Promise.all([client.submit('whole'), client.submit('whole')]);
  expect(await Promise.all(tasks.map((task) => client.result(task, { timeoutMs: 30_000 })))).toEqual([1, 1]);
});

it('a handler that exceeds the limit gets an error with the reason', async () => {
  const wait = capability('wait', { retry: { max_attempts: 1 } }).handle((_, context) =>
    context.client.result('run.never'),
  );
  await start('worker', [wait], { concurrency: 1, waiting: 1 });
  // A task of an open run that is never submitted.
  const held = await client.run({ id: 'run', tasks: [{ key: 'never', capability: 'nobody-offers-this' }] });
  const [first, second] = [await client.submit('wait'), await client.submit('wait')];
  expect(await client.outcome(second)).toMatchObject({
    status: 'dead',
    error: {
      code: 'TOO_MANY_WAITING',
      message: expect.stringMatching(/^1 handlers of agent 'worker' are already waiting/),
    },
  });
  // `task why` and `task show` report the state of the other task.
  const note = `waits for run.never`;
  await eventually(
    () => client.task(first.id),
    (task) => task?.progress?.note === note,
  );
  expect((await explain(storeReader(client.instance), first.id)).sentence).toContain(note);
  await client.cancelRun(held.id);
  expect(await client.outcome(first)).toMatchObject({ status: 'dead', error: { code: 'TASK_CANCELLED' } });
});

it('a wait ends with its attempt, and a drain waits for waiting handlers', async () => {
  const ends: unknown[] = [];
  let begun = 0;
  let bothBegun = (): void => undefined;
  const begin = new Promise<void>((resolve) => {
    bothBegun = resolve;
  });
  const wait = capability('wait', { retry: { max_attempts: 1 } }).handle(async (_, context) => {
    begun += 1;
    if (begun === 2) bothBegun();
    await context.client.outcome('held.never').catch((error) => ends.push(error.code));
  });
  const worker = await start('worker', [wait], { concurrency: 1 });
  await client.run({ id: 'held', tasks: [{ key: 'never', capability: 'nobody-offers-this' }] });
  const tasks = await Promise.all([client.submit('wait'), client.submit('wait', {}, { timeoutMs: 300 })]);
  await begin;
  expect(worker.busy).toBe(2);
  let isDrained = false;
  const drained = worker.drain().then(() => {
    isDrained = true;
  });
  await client.cancel(tasks[0]!);
  await eventually(
    () => ends,
    (seen) => seen.length === 2,
  );
  expect(ends.sort()).toEqual(['TASK_CANCELLED', 'TIMED_OUT']);
  await drained;
  expect([isDrained, worker.busy]).toEqual([true, 0]);
});

describe('Slots', () => {
  const slots = (capacity: number, reserveP0: number) => {
    const seen: number[] = [];
    const all = new Slots({
      clock: { after: () => () => undefined },
      capacity,
      reserveP0,
      onBusy: (busy) => seen.push(busy),
      onLent: () => undefined,
      onFree: () => undefined,
    });
    return { all, seen };
  };

  it('returns slots in priority order, and keeps those reserved for P0', async () => {
    const { all } = slots(2, 1);
    const back: string[] = [];
    const lend = (name: string, priority: 0 | 2 | 3) => {
      const slot = all.take(priority);
      slot.lend();
      return {
        slot,
        ask: async () => {
          await slot.back(priority);
          back.push(name);
        },
      };
    };
    const [low, urgent, usual] = [lend('P3', 3), lend('P0', 0), lend('P2', 2)];
    const other = all.take(2);
    const asked = [low.ask(), usual.ask()];
    await Promise.all([urgent.ask(), delay(1)]);
    expect([back, all.busy, all.lent]).toEqual([['P0'], 2, 2]);
    urgent.slot.free();
    other.free();
    await asked[1];
    expect([back, all.busy, all.lent]).toEqual([['P0', 'P2'], 1, 1]);
    usual.slot.free();
    await asked[0];
    low.slot.free();
    expect([back, all.busy, all.lent]).toEqual([['P0', 'P2', 'P3'], 0, 0]);
  });

  it('counts correctly when a handler waits again before regaining its slot', async () => {
    const { all } = slots(1, 0);
    const slot = all.take(2);
    slot.lend();
    const other = all.take(2);
    const asked = [slot.back(2), slot.back(2)];
    slot.lend();
    await Promise.all(asked);
    expect([all.busy, all.lent]).toEqual([1, 1]);
    const again = slot.back(2);
    other.free();
    await again;
    expect([all.busy, all.lent]).toEqual([1, 0]);
    slot.free();
    expect([all.busy, all.lent]).toEqual([0, 0]);
  });
});
