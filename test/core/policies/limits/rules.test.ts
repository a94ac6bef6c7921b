// Round-robin and token bucket rules, checked against their invariants and a reference model.

import * as fc from 'fast-check';
import { waitForToken } from '../../../../src/core/policies/limits/rules.js';
import { caseCount } from '../../../support/seeds.js';
import { embeddedTasks } from '../../../support/task-model.js';
import { aContext, aTask, CANCEL, COMPLETE } from '../../../support/task-stage.js';

/** A limit whose only slot is always taken. */
async function fullLimit() {
  const { store, limits, clock } = await embeddedTasks();
  const add = (id: string, tenant: string) => {
    clock.advance(1);
    return store.submit(aTask(id, { limit: 'one', ...(tenant && { tenant }) }), aContext({ root: id }), 'd');
  };
  const start = async (id: string) => {
    const claim = await store.claim({ id, holder: 'ann-1', redelivered: false });
    if (claim.outcome !== 'granted') throw new Error(`${id} is ${claim.outcome}`);
    return { id, token: claim.token, holder: 'ann-1' };
  };
  await limits.set('one', { concurrency: 1 });
  await add('first', 'other');
  let running = await start('first');
  return {
    add,
    remove: (id: string) => store.cancel(id, CANCEL),
    /** A task must be waiting. */
    async takeNext(): Promise<string> {
      const { ready } = await store.settle({ ...running, verdict: COMPLETE });
      running = await start(ready[0]!.id);
      return running.id;
    },
  };
}

const spend = ({ tokens, perMs }: { tokens: number; perMs: number }, until: number, now: number): number =>
  Math.max(until, now) + perMs / tokens;

const tenants = ['acme', 'bits', 'cats', ''];
type Move =
  | { readonly do: 'join'; readonly tenant: string }
  | { readonly do: 'next' }
  | { readonly do: 'leave'; readonly n: number };
const moves: fc.Arbitrary<Move[]> = fc.array(
  fc.oneof(
    fc.record({ do: fc.constant('join' as const), tenant: fc.constantFrom(...tenants) }),
    fc.record({ do: fc.constant('next' as const) }),
    fc.record({ do: fc.constant('leave' as const), n: fc.nat(200) }),
  ),
  { maxLength: 120 },
);

/** Applies the moves, and passes `served` and `waiting` to the observer after each. */
async function play(
  list: readonly Move[],
  observe: (seen: { served?: string; waiting: Map<string, string[]> }) => void,
): Promise<void> {
  const line = await fullLimit();
  const waiting = new Map<string, string[]>();
  let made = 0;
  for (const move of list) {
    if (move.do === 'join') {
      const task = `${move.tenant}-${made++}`;
      await line.add(task, move.tenant);
      waiting.set(move.tenant, [...(waiting.get(move.tenant) ?? []), task]);
      observe({ waiting });
    } else if (move.do === 'leave') {
      const all = [...waiting.values()].flat();
      const task = all[move.n % Math.max(1, all.length)];
      if (task === undefined) continue;
      const tenant = task.split('-')[0]!;
      await line.remove(task);
      waiting.set(
        tenant,
        waiting.get(tenant)!.filter((other) => other !== task),
      );
      observe({ waiting });
    } else if ([...waiting.values()].flat().length > 0) {
      const served = await line.takeNext();
      const before = new Map([...waiting].map(([tenant, tasks]) => [tenant, [...tasks]]));
      waiting.get(served.split('-')[0]!)!.splice(0, 1);
      observe({ served, waiting: before });
    }
  }
}

describe('round-robin', () => {
  it('serves a task whenever one waits, in FIFO order per tenant, and never twice', async () => {
    await fc.assert(
      fc.property(moves, async (list) => {
        const seen = new Set<string>();
        await play(list, ({ served, waiting }) => {
          if (served === undefined) return;
          expect(seen.has(served)).toBe(false);
          seen.add(served);
          expect(waiting.get(served.split('-')[0]!)![0]).toBe(served);
        });
      }),
      { numRuns: caseCount(100) },
    );
  });

  it("serves each other tenant at most once between a tenant's turns, or twice before its first", async () => {
    await fc.assert(
      fc.property(moves, async (list) => {
        // Per waiting tenant: how often each other tenant was served since it arrived or was last served, and which of
        // the two applies.
        const passed = new Map<string, Map<string, number>>();
        const isServed = new Set<string>();
        await play(list, ({ served, waiting }) => {
          for (const tenant of tenants) {
            if ((waiting.get(tenant) ?? []).length === 0) {
              passed.delete(tenant);
              isServed.delete(tenant);
            }
            if ((waiting.get(tenant) ?? []).length > 0 && !passed.has(tenant)) passed.set(tenant, new Map());
          }
          if (served === undefined) return;
          const by = served.split('-')[0]!;
          passed.set(by, new Map());
          isServed.add(by);
          for (const [tenant, counts] of passed) {
            if (tenant === by) continue;
            counts.set(by, (counts.get(by) ?? 0) + 1);
            expect(counts.get(by)).toBeLessThanOrEqual(isServed.has(tenant) ? 1 : 2);
          }
        });
      }),
      { numRuns: caseCount(100) },
    );
  });

  it('shares evenly, to within one, among continuously waiting tenants, regardless of backlog', async () => {
    const line = await fullLimit();
    for (let i = 0; i < 1000; i++) await line.add(`acme-${i}`, 'acme');
    for (let i = 0; i < 10; i++) for (const tenant of ['bits', 'cats']) await line.add(`${tenant}-${i}`, tenant);
    const served: string[] = [];
    while (served.length < 30) served.push((await line.takeNext()).split('-')[0]!);
    for (const tenant of ['acme', 'bits', 'cats']) expect(served.filter((by) => by === tenant)).toHaveLength(10);
    expect(await line.takeNext()).toBe('acme-10');
  });
});

describe('a rate', () => {
  const rates = fc.record({ tokens: fc.integer({ min: 1, max: 50 }), perMs: fc.integer({ min: 50, max: 10_000 }) });

  it('admits a full burst immediately, then one task per accrued token', () => {
    const rate = { tokens: 100, perMs: 60_000 };
    let until = 0;
    for (let i = 0; i < 100; i++) {
      expect(waitForToken(rate, until, 1_000_000)).toBeUndefined();
      until = spend(rate, until, 1_000_000);
    }
    expect(waitForToken(rate, until, 1_000_000)).toBe(600);
    expect(waitForToken(rate, until, 1_000_600)).toBeUndefined();
  });

  it('matches a bucket that is refilled every millisecond', async () => {
    await fc.assert(
      fc.property(rates, fc.array(fc.integer({ min: 0, max: 3000 }), { maxLength: 60 }), (rate, gaps) => {
        let [now, until] = [1_000_000, 0];
        // Reference model: a bucket and its level at a point in time.
        let bucket = rate.tokens;
        for (const gap of gaps) {
          now += gap;
          bucket = Math.min(rate.tokens, bucket + (gap * rate.tokens) / rate.perMs);
          // Within a rounding error of a whole token both answers are right.
          if (Math.abs(bucket - 1) < 1e-6) return;
          expect(waitForToken(rate, until, now) === undefined).toBe(bucket >= 1);
          if (bucket < 1) continue;
          bucket -= 1;
          until = spend(rate, until, now);
        }
      }),
    );
  });

  it('returns the wait until the next token, to within 1.5 ms', async () => {
    await fc.assert(
      fc.property(rates, fc.integer({ min: 0, max: 20_000 }), (rate, ahead) => {
        const now = 1_000_000;
        const wait = waitForToken(rate, now + ahead, now);
        if (wait === undefined) return;
        expect(waitForToken(rate, now + ahead, now + wait)).toBeUndefined();
        expect(waitForToken(rate, now + ahead, now + wait - 1.5)).toBeDefined();
      }),
    );
  });
});

it('a full bucket admits a whole burst, whatever the interval between tokens', () => {
  const now = Date.UTC(2026, 0, 1);
  for (let tokens = 1; tokens <= 30; tokens++)
    for (let burst = 1; burst <= tokens; burst++)
      expect(waitForToken({ tokens, perMs: 1000, burst }, 0, now, burst)).toBeUndefined();
});
