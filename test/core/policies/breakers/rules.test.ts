// When a circuit breaker opens, how long it stays open, and who may probe. Each rule is tested alone, then against a
// reference model that recounts all outcomes.

import * as fc from 'fast-check';
import type { BreakerRules } from '../../../../src/base/process/config.js';
import type { BreakerState } from '../../../../src/core/policies/breakers/redis-store.js';
import {
  admission,
  agentBreaker,
  capabilityOf,
  fleetBreaker,
  JITTER,
  nextTrips,
  opened,
  openFor,
  probed,
  probing,
  triedIn,
} from '../../../../src/core/policies/breakers/rules.js';
import { newStores } from '../../../support/embedded.js';
import { luaFunction } from '../../../support/lua-function.js';

const rules: BreakerRules = { windowMs: 30_000, volume: 20, percent: 50, openMs: 5000, maxOpenMs: 120_000 };
const why = { by: 'ann', rules, random: 0 };
const anyRules = fc
  .record({
    windowMs: fc.integer({ min: 100, max: 60_000 }),
    volume: fc.integer({ min: 1, max: 50 }),
    percent: fc.integer({ min: 1, max: 100 }),
    openMs: fc.integer({ min: 50, max: 10_000 }),
  })
  .chain((some) => fc.record({ ...constants(some), maxOpenMs: fc.integer({ min: some.openMs, max: 600_000 }) }));
function constants<T extends object>(of: T): { [K in keyof T]: fc.Arbitrary<T[K]> } {
  return Object.fromEntries(Object.entries(of).map(([key, value]) => [key, fc.constant(value)])) as never;
}

it('doubles the open duration each time, up to the cap', () => {
  const waits = [1, 2, 3, 4, 5, 6, 7, 1000].map((trips) => openFor(rules, trips, 0));
  expect(waits).toEqual([5000, 10_000, 20_000, 40_000, 80_000, 120_000, 120_000, 120_000]);
});

it('adds at most 20% jitter and never shortens the open duration', async () => {
  await fc.assert(
    fc.property(
      anyRules,
      fc.integer({ min: 1, max: 10_000 }),
      fc.double({ min: 0, max: 0.999999, noNaN: true }),
      (some, trips, random) => {
        const least = openFor(some, trips, 0);
        const wait = openFor(some, trips, random);
        expect(wait).toBeGreaterThanOrEqual(least);
        expect(wait).toBeLessThanOrEqual(some.maxOpenMs * (1 + JITTER));
        expect(wait).toBeLessThanOrEqual(least * (1 + JITTER));
        expect(openFor(some, trips + 1, 0)).toBeGreaterThanOrEqual(least);
      },
    ),
  );
});

it('does not open on a single failure unless configured to', async () => {
  const opens = async (succeeded: number, failed: number, some: BreakerRules): Promise<boolean> => {
    const { breakers } = newStores();
    await breakers.report([{ name: 'billing', succeeded, failed, rules: some, by: 'ann', trip: false, random: 0 }]);
    return (await breakers.list())[0]?.state?.state === 'open';
  };
  await fc.assert(
    fc.property(anyRules, async (some) => {
      expect(await opens(0, 1, some)).toBe(some.volume === 1);
    }),
  );
  expect([await opens(10, 10, rules), await opens(10, 9, rules), await opens(11, 10, rules)]).toEqual([
    true,
    false,
    false,
  ]);
});

/** Takes the reports of the agents, the time since which they count, the number of agents, and the volume. */
const majorityFails = luaFunction<boolean>(
  'core/policies/breakers/report',
  ['majority_fails'],
  `for agent, report in ipairs(given[1]) do
     redis.call('HSET', 'reporters', agent, report.at .. (report.failing and ' 1 ' or ' 0 ') .. report.outcomes)
   end
   return majority_fails('capability:build', 'reporters', given[2], given[4])`,
  'local function count_agents() return given[3] end',
);

it('one failing agent out of two is not a majority', () => {
  const at = 100;
  expect(
    majorityFails(
      [
        { at, failing: true, outcomes: 20 },
        { at, failing: false, outcomes: 20 },
      ],
      0,
      2,
      20,
    ),
  ).toBe(false);
  expect(
    majorityFails(
      [
        { at, failing: true, outcomes: 20 },
        { at: 0, failing: false, outcomes: 20 },
      ],
      0,
      1,
      20,
    ),
  ).toBe(true);
  expect(majorityFails([], 0, 2, 20)).toBe(true);
});

it('a single agent opens the shared breaker only if no other agent offers the capability', () => {
  const alone = [{ at: 100, failing: true, outcomes: 20 }];
  expect([0, 1, 2].map((offering) => majorityFails(alone, 0, offering, 20))).toEqual([true, true, false]);
  expect(majorityFails([...alone, { at: 100, failing: true, outcomes: 10 }], 0, 9, 20)).toBe(true);
});

it('breaker names identify their owner', () => {
  expect(capabilityOf(fleetBreaker('deploy'))).toEqual({ capability: 'deploy' });
  expect(capabilityOf(agentBreaker('deploy', 'ann'))).toEqual({ capability: 'deploy', agent: 'ann' });
  expect(capabilityOf('billing')).toBeUndefined();
});

type Step =
  | { readonly do: 'outcome'; readonly ok: boolean }
  | { readonly do: 'pass'; readonly ms: number }
  | { readonly do: 'ask'; readonly who: string }
  | { readonly do: 'end'; readonly who: string; readonly result: 'succeeded' | 'failed' | 'released' };

/** Reference model: stores every event and derives the state from them. */
class Twin {
  now = 0;
  outcomes: { at: number; ok: boolean }[] = [];
  open = false;
  freeAt = 0;
  holder: string | undefined;
  trips = 0;
  closedAt = Number.NEGATIVE_INFINITY;
  readonly rules: BreakerRules;
  constructor(some: BreakerRules) {
    this.rules = some;
  }
  get span(): number {
    let span = this.rules.openMs;
    for (let i = 1; i < this.trips && span < this.rules.maxOpenMs; i++) span *= 2;
    return Math.min(span, this.rules.maxOpenMs);
  }
  outcome(ok: boolean): void {
    if (this.open) return;
    this.outcomes.push({ at: this.now, ok });
    const recent = this.outcomes.filter(({ at }) => at > this.now - this.rules.windowMs);
    const failed = recent.filter((entry) => !entry.ok).length;
    if (ok || recent.length < this.rules.volume || failed / recent.length < this.rules.percent / 100 - 1e-12) return;
    const quiet = this.now - this.closedAt >= Math.max(this.rules.windowMs, 2 * this.span);
    this.trips = quiet || this.trips === 0 ? 1 : this.trips + 1;
    this.shut();
  }
  shut(): void {
    this.open = true;
    this.holder = undefined;
    this.freeAt = this.now + this.span;
    this.outcomes = [];
  }
  ask(who: string): boolean {
    if (!this.open) return false;
    if (this.holder !== who && this.now < this.freeAt) return false;
    this.holder = who;
    this.freeAt = this.now + 5000;
    return true;
  }
  end(who: string, result: string): void {
    if (!this.open || this.holder === undefined) return;
    // After its reservation has expired, a prober can report only a success.
    if (this.holder !== who && result !== 'succeeded') return;
    if (result === 'succeeded') {
      this.open = false;
      this.closedAt = this.now;
    } else if (result === 'failed') {
      this.trips += 1;
      this.shut();
    } else {
      this.freeAt = this.now + 1000;
    }
    this.holder = undefined;
  }
}

it('matches the reference model, and never allows two concurrent probes', async () => {
  const steps = fc.array(
    fc.oneof(
      { weight: 6, arbitrary: fc.record({ do: fc.constant('outcome' as const), ok: fc.boolean() }) },
      fc.record({ do: fc.constant('pass' as const), ms: fc.constantFrom(1, 300, 1000, 5000, 40_000) }),
      fc.record({ do: fc.constant('ask' as const), who: fc.constantFrom('ann', 'bob') }),
      fc.record({
        do: fc.constant('end' as const),
        who: fc.constantFrom('ann', 'bob'),
        result: fc.constantFrom('succeeded' as const, 'failed' as const, 'released' as const),
      }),
    ),
    { maxLength: 120 },
  );
  await fc.assert(
    fc.property(anyRules, steps, (some, all: readonly Step[]) => {
      const small = { ...some, volume: Math.min(some.volume, 6) };
      const twin = new Twin(small);
      let state: BreakerState | undefined;
      let outcomes: { at: number; ok: boolean }[] = [];
      for (const step of all) {
        switch (step.do) {
          case 'pass':
            twin.now += step.ms;
            break;
          case 'outcome': {
            twin.outcome(step.ok);
            if (admission(state, twin.now) !== 'admit') break;
            outcomes.push({ at: twin.now, ok: step.ok });
            outcomes = outcomes.filter(({ at }) => at > twin.now - small.windowMs);
            const failed = outcomes.filter(({ ok }) => !ok).length;
            if (!step.ok && outcomes.length >= small.volume && failed * 100 >= small.percent * outcomes.length) {
              state = opened(state, twin.now, { by: 'ann', rules: small, random: 0 });
              outcomes = [];
            }
            break;
          }
          case 'ask': {
            const answer = probing(state, twin.now, step.who, 5000);
            expect(answer.outcome === 'granted').toBe(twin.ask(step.who));
            if (answer.outcome === 'granted') {
              state = answer.state;
              const other = step.who === 'ann' ? 'bob' : 'ann';
              expect(probing(state, twin.now, other, 5000).outcome).toBe('refused');
            }
            break;
          }
          case 'end':
            twin.end(step.who, step.result);
            state = probed(state, twin.now, step.who, step.result, { random: 0 })?.state ?? state;
        }
        expect(admission(state, twin.now) === 'admit').toBe(!twin.open);
        expect(state?.trips ?? 0).toBe(twin.trips);
        if (twin.open) expect(triedIn(state!, twin.now)).toBe(Math.max(0, twin.freeAt - twin.now));
      }
    }),
    { numRuns: 500 },
  );
});

it('continues the backoff only if it reopens soon after closing', () => {
  const first = opened(undefined, 0, why);
  const closed: BreakerState = { ...first, state: 'closed', since: 10_000 };
  expect(nextTrips(closed, 39_999)).toBe(2);
  expect(nextTrips(closed, 40_000)).toBe(1);
});

it("is not opened by one agent's failures plus one from another, but is by two failing agents or by many with a few each", async () => {
  const voice = (outcomes: number) => ({ at: 100, failing: true, outcomes });
  await fc.assert(
    fc.property(fc.integer({ min: 4, max: 100 }), fc.integer({ min: 1, max: 1e6 }), (volume, many) => {
      expect(majorityFails([voice(many), voice(1)], 0, 2, volume)).toBe(false);
      const half = Math.ceil(volume / 2);
      expect(majorityFails([voice(many + half), voice(half)], 0, 2, volume)).toBe(true);
      expect(
        majorityFails(
          Array.from({ length: volume }, () => voice(1)),
          0,
          volume,
          volume,
        ),
      ).toBe(true);
    }),
  );
});
