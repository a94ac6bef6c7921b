// Circuit breakers of two processes that share a store, on a manual clock: counting, opening, probing and local
// fallback when the store is down.

import type { EventRecord } from '../../../../src/app/catalog.js';
import { MemoryWorld } from '../../../../src/app/memory-stores.js';
import type { BreakerRules } from '../../../../src/base/process/config.js';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { createEmitter } from '../../../../src/core/emitter.js';
import { Breakers } from '../../../../src/core/policies/breakers/breakers.js';
import { KnownBreakers } from '../../../../src/core/policies/breakers/known.js';
import type { BreakerStore } from '../../../../src/core/policies/breakers/redis-store.js';
import { loseNotices, storesOf, takeStoreDown } from '../../../support/embedded.js';

const RULES: BreakerRules = { windowMs: 30_000, volume: 20, percent: 50, openMs: 5000, maxOpenMs: 120_000 };
let clock: ManualClock;
let world: MemoryWorld;
let events: EventRecord[];
let commands: string[];
let made: Breakers[];

async function process(instance: string): Promise<Breakers> {
  const emitter = createEmitter(instance, clock);
  emitter.on((record) => events.push(record));
  const store = new Proxy(storesOf(world).breakers, {
    get: (target, name: keyof BreakerStore) => {
      const method = target[name] as (...args: unknown[]) => unknown;
      return (...args: unknown[]) => {
        commands.push(name);
        return method.apply(target, args);
      };
    },
  });
  const breakers = new Breakers({ store, clock, random: () => 0, emitter, instance, rules: RULES });
  made.push(breakers);
  await breakers.start();
  return breakers;
}

beforeEach(() => {
  clock = new ManualClock();
  world = new MemoryWorld({ clock });
  events = [];
  commands = [];
  made = [];
});
afterEach(() => {
  for (const breakers of made) breakers.stop();
  // Nothing is still running: no window rotates and no lease is renewed.
  clock.advance(100_000);
  expect(clock.waiting).toBe(0);
});

const turns = async () => {
  for (let i = 0; i < 5; i++) await new Promise<void>((resolve) => setImmediate(resolve));
};
const pass = async (ms: number) => {
  for (let left = ms; left > 0; left -= 50) {
    clock.advance(Math.min(50, left));
    await turns();
  }
};
const down = () => Promise.reject(Object.assign(new Error('nobody listens'), { code: 'ECONNREFUSED' }));
const up = async () => 'fine';
const call = (breakers: Breakers, does: () => Promise<unknown>, how = {}) =>
  breakers.run(breakers.circuit('billing'), does, how).then(
    (value) => ({ value }),
    (error) => ({ error }),
  );
const many = async (count: number, breakers: Breakers, does: () => Promise<unknown>) => {
  const answers = [];
  for (let i = 0; i < count; i++) answers.push(await call(breakers, does));
  return answers;
};
const told = (name: string) => events.filter(({ event }) => event === name);

it('opens in one process, and the others stop calling within a second', async () => {
  const [ann, bob] = [await process('ann-a'), await process('bob-b')];
  await many(20, ann, down);
  expect(await call(ann, up)).toMatchObject({
    error: { code: 'CIRCUIT_OPEN', details: { breaker: 'billing', retry_after_ms: 5000 } },
  });
  await pass(1000);
  const { error } = (await call(bob, up)) as { error: Error };
  expect(error.message).toBe(
    "Breaker 'billing' is open: too many calls failed, the last with ECONNREFUSED: nobody listens. The call was not made; " +
      "the next probe is allowed in 4050 ms. Run 'muster breaker show billing' for details.",
  );
  expect(told('breaker.opened')).toMatchObject([
    { breaker: 'billing', by: 'ann-a', trips: 1, error: 'ECONNREFUSED: nobody listens', tried_in_ms: 5000 },
  ]);
});

it('opens on the combined outcomes of several processes', async () => {
  const [ann, bob] = [await process('ann-a'), await process('bob-b')];
  await many(10, ann, down);
  await many(10, bob, down);
  await pass(1000);
  expect([await call(ann, up), await call(bob, up)]).toMatchObject([
    { error: { code: 'CIRCUIT_OPEN' } },
    { error: { code: 'CIRCUIT_OPEN' } },
  ]);
  expect(told('breaker.opened')).toHaveLength(1);
});

it('sends no command per successful call, and flushes counts twice a second', async () => {
  const ann = await process('ann-a');
  commands.length = 0;
  await many(1000, ann, up);
  expect(commands).toEqual([]);
  await pass(500);
  expect(commands).toEqual(['report']);
  await pass(60_000);
  expect(commands).toEqual(['report']);
});

it('admits one probe across all processes, and closes everywhere when it succeeds', async () => {
  const [ann, bob] = [await process('ann-a'), await process('bob-b')];
  await many(20, ann, down);
  await pass(5050);
  let calls = 0;
  let answer: (value: string) => void = () => undefined;
  const slow = () => {
    calls += 1;
    return new Promise<string>((resolve) => {
      answer = resolve;
    });
  };
  const asked = [ann, bob, ann, bob, bob].map((breakers) => call(breakers, slow));
  await turns();
  expect(calls).toBe(1);
  answer('fine');
  const answers = await Promise.all(asked);
  expect(answers.filter((one) => 'value' in one)).toEqual([{ value: 'fine' }]);
  await turns();
  expect([await call(ann, up), await call(bob, up)]).toEqual([{ value: 'fine' }, { value: 'fine' }]);
  expect([told('breaker.half_opened').length, told('breaker.closed').length]).toEqual([1, 1]);
});

it('renews the lease of a long-running probe', async () => {
  const [ann, bob] = [await process('ann-a'), await process('bob-b')];
  await many(20, ann, down);
  await pass(5050);
  let answer: (value: string) => void = () => undefined;
  const probe = call(
    ann,
    () =>
      new Promise<string>((resolve) => {
        answer = resolve;
      }),
  );
  await pass(60_000);
  expect(await call(bob, up)).toMatchObject({ error: { code: 'CIRCUIT_OPEN' } });
  answer('late');
  expect(await probe).toEqual({ value: 'late' });
  await turns();
  expect(await call(bob, up)).toEqual({ value: 'fine' });
});

it('a hung probe does not block other probes', async () => {
  const [ann, bob] = [await process('ann-a'), await process('bob-b')];
  await many(20, ann, down);
  await pass(5050);
  let answer: (value: string) => void = () => undefined;
  const hanging = call(
    ann,
    () =>
      new Promise<string>((resolve) => {
        answer = resolve;
      }),
  );
  await pass(130_000);
  expect(await call(bob, up)).toEqual({ value: 'fine' });
  answer('at last');
  expect(await hanging).toEqual({ value: 'at last' });
});

it('stops renewing a probe that another process ended, and does not reacquire it', async () => {
  const [ann, bob] = [await process('ann-a'), await process('bob-b')];
  await many(20, ann, down);
  await pass(5050);
  expect(await ann.probe('billing', { by: 'http:cid-k3j9x2#ann-a' })).toBeDefined();
  await turns();
  const { probe } = bob.known.state('billing')!;
  expect(probe?.holder).toMatch(/^http:cid-k3j9x2#ann-a#\d+$/);
  await bob.probed('billing', probe!.holder, 'released');
  commands.length = 0;
  await pass(20_000);
  expect(commands).toEqual([]);
  expect(await call(bob, up)).toEqual({ value: 'fine' });
});

it('releases an unfinished probe when its attempt ends', async () => {
  const [ann, bob] = [await process('ann-a'), await process('bob-b')];
  await many(20, ann, down);
  await pass(5050);
  let isUnderWay = true;
  await ann.probe('billing', { isRunning: async () => isUnderWay });
  await pass(20_000);
  expect(await call(bob, up)).toMatchObject({ error: { code: 'CIRCUIT_OPEN' } });
  isUnderWay = false;
  // The lease is checked at every third of its duration, and a released probe is retried a second later.
  await pass(3000);
  expect(await call(bob, up)).toEqual({ value: 'fine' });
});

it('probes once per wait, with growing waits, during an hour-long outage', async () => {
  const [ann, bob] = [await process('ann-a'), await process('bob-b')];
  await many(20, ann, down);
  let calls = 0;
  const counted = () => {
    calls += 1;
    return down();
  };
  for (let second = 0; second < 3600; second++) {
    clock.advance(1000);
    await Promise.all([call(ann, counted), call(bob, counted), call(bob, counted)]);
  }
  // 5 + 10 + 20 + 40 + 80 s, then every two minutes.
  expect(calls).toBeGreaterThanOrEqual(30);
  expect(calls).toBeLessThanOrEqual(5 + 3600 / 120);
});

it('calls a flapping dependency less and less often', async () => {
  const ann = await process('ann-a');
  const failures: number[] = [];
  for (let round = 0; round < 6; round++) {
    let calls = 0;
    const flap = () => {
      calls += 1;
      return down();
    };
    // Healthy briefly, then failing for a minute.
    await call(ann, up);
    for (let i = 0; i < 60; i++) {
      await call(ann, flap);
      await call(ann, flap);
      await pass(1000);
    }
    failures.push(calls);
    await pass(150_000);
  }
  expect(Math.max(...failures)).toBeLessThanOrEqual(20 + 4);
});

it('opens, probes and closes locally while the store is down, and notifies the fleet afterwards', async () => {
  const [ann, bob] = [await process('ann-a'), await process('bob-b')];
  const restoreStore = takeStoreDown(world);
  await many(20, ann, down);
  expect(await call(ann, up)).toMatchObject({ error: { code: 'CIRCUIT_OPEN' } });
  await pass(4000);
  expect(await call(bob, up)).toEqual({ value: 'fine' });
  await pass(2000);
  expect(await call(ann, down)).toMatchObject({ error: { code: 'ECONNREFUSED' } });
  expect(await call(ann, up)).toMatchObject({ error: { code: 'CIRCUIT_OPEN' } });
  restoreStore();
  await pass(2000);
  expect(await call(bob, up)).toMatchObject({ error: { code: 'CIRCUIT_OPEN' } });
  await pass(12_000);
  expect(await call(bob, up)).toEqual({ value: 'fine' });
  await turns();
  expect(await call(ann, up)).toEqual({ value: 'fine' });
});

it('admits one of many concurrent calls as the probe while the store is down', async () => {
  const ann = await process('ann-a');
  takeStoreDown(world);
  await many(20, ann, down);
  await pass(6000);
  const probe = jest.fn(down);
  await Promise.all(Array.from({ length: 50 }, () => call(ann, probe)));
  expect(probe).toHaveBeenCalledTimes(1);
});

it('counts an error response as a success, and ignores an aborted call', async () => {
  const ann = await process('ann-a');
  const notFound = () => Promise.reject(Object.assign(new Error('no such customer'), { code: 'NOT_FOUND' }));
  const how = { ignores: (error: unknown) => (error as { code: string }).code === 'NOT_FOUND' };
  for (let i = 0; i < 40; i++) expect(await call(ann, notFound, how)).toMatchObject({ error: { code: 'NOT_FOUND' } });
  expect(await call(ann, up)).toEqual({ value: 'fine' });
  await many(61, ann, down);
  await pass(5050);
  // An aborted probe is inconclusive, so another follows in a second.
  expect(await call(ann, down, { stopped: () => true })).toMatchObject({ error: { code: 'ECONNREFUSED' } });
  expect(await call(ann, up)).toMatchObject({ error: { code: 'CIRCUIT_OPEN', details: { retry_after_ms: 1000 } } });
  await pass(1000);
  expect(await call(ann, notFound, how)).toMatchObject({ error: { code: 'NOT_FOUND' } });
  expect(await call(ann, up)).toEqual({ value: 'fine' });
});

it('counts a slow call as a failure', async () => {
  const ann = await process('ann-a');
  const circuit = ann.circuit('slow', { timeoutMs: 20, rules: { ...RULES, volume: 1 } });
  const never = () => new Promise<void>(() => undefined);
  const late = expect(ann.run(circuit, never)).rejects.toMatchObject({ code: 'TIMED_OUT' });
  clock.advance(20);
  await late;
  await expect(ann.run(circuit, up)).rejects.toMatchObject({ code: 'CIRCUIT_OPEN' });
});

it('obeys operator overrides', async () => {
  const [ann, bob] = [await process('ann-a'), await process('bob-b')];
  const store = storesOf(world).breakers;
  expect(await call(ann, up)).toEqual({ value: 'fine' });
  await store.open('billing', { by: 'cli-x', reason: 'they migrate', rules: RULES });
  await pass(100);
  const refused = await call(ann, up);
  expect(refused).toMatchObject({ error: { code: 'CIRCUIT_OPEN', details: { breaker: 'billing' } } });
  expect(String((refused as { error: Error }).error)).toContain('cli-x opened it (they migrate)');
  await pass(1_000_000);
  expect(await call(bob, up)).toMatchObject({ error: { code: 'CIRCUIT_OPEN' } });
  await store.close('billing', { by: 'cli-x', reason: 'done' });
  await pass(100);
  expect([await call(ann, up), await call(bob, up)]).toEqual([{ value: 'fine' }, { value: 'fine' }]);
});

it('a lost notification costs at most one wait', async () => {
  const [ann, bob] = [await process('ann-a'), await process('bob-b')];
  await many(20, ann, down);
  await pass(1000);
  // Bob misses the notification that the breaker closed.
  loseNotices(world, world.keys.breakerChannel);
  await pass(4050);
  expect(await call(ann, up)).toEqual({ value: 'fine' });
  expect(await call(bob, up)).toEqual({ value: 'fine' });
});

it('bounds memory with unlimited breaker names', async () => {
  const ann = await process('ann-a');
  for (let i = 0; i < 3000; i++) await ann.run(ann.circuit(`host-${i}`), up);
  const first = ann.circuit('host-2999');
  expect(ann.circuit('host-2999')).toBe(first);
  // Evicted, so it is created again.
  expect(ann.circuit('host-0').counted.succeeded).toBe(0);
});

it('a wall clock jump does not change when a breaker may be probed', () => {
  let [wall, monotonic] = [Date.UTC(2026, 0, 1), 0];
  const known = new KnownBreakers({ now: () => wall, monotonic: () => monotonic, after: () => () => undefined });
  const now = wall + 500;
  const rules = { volume: 3, percent: 50, windowMs: 5000, openMs: 300, maxOpenMs: 1500 };
  const state = { state: 'open', version: 1, since: now, trips: 1, tryAt: now + 300, by: 'ann', rules } as const;
  known.learn({ name: 'bank', state, now }, true);
  wall -= 3_600_000;
  monotonic += 200;
  expect(known.triedIn('bank')).toBe(100);
  monotonic += 100;
  expect(known.admission('bank')).toBe('probe');
});
