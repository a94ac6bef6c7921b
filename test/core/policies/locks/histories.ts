// Seeded random sequences of lock operations, and the invariant of every store: never two exclusive holders, and tokens
// never decrease.
import assert from 'node:assert';
import * as fc from 'fast-check';
import type { LockStore } from '../../../../src/core/policies/locks/redis-store.js';
import type { Held, LockReply, LockRequest } from '../../../../src/core/policies/locks/store.js';
import { LEASE, type LockStoreWorld } from './world.js';

const INSTANCES = ['ann-aaaaaa', 'bob-bbbbbb', 'client-cccccc'];
const LOCKS = ['env:a', 'env:b', 'db:c'];

const instance = fc.constantFrom(...INSTANCES);
const lock = fc.constantFrom(...LOCKS);
/** The index of an earlier request, counted from the last. */
const back = fc.nat(5);

export const step = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      do: fc.constant('ask' as const),
      instance,
      lock,
      mode: fc.constantFrom('exclusive' as const, 'shared' as const),
      waits: fc.boolean(),
      priority: fc.constantFrom(0 as const, 2 as const, 3 as const),
      ttlMs: fc.constantFrom(undefined, undefined, 700, 5000),
      /** Nested under earlier tickets of the instance. */
      nested: fc.boolean(),
    }),
  },
  { weight: 4, arbitrary: fc.record({ do: fc.constant('release' as const), back }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('extend' as const), back, ms: fc.constantFrom(100, 9000) }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('look' as const), instance }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('force' as const), lock }) },
  {
    weight: 1,
    arbitrary: fc.record({
      do: fc.constant('giveUp' as const),
      instance,
      cause: fc.constantFrom('agent_gone' as const, 'lease_expired' as const),
    }),
  },
  { weight: 3, arbitrary: fc.record({ do: fc.constant('sweep' as const) }) },
  { weight: 3, arbitrary: fc.record({ do: fc.constant('pass' as const), ms: fc.constantFrom(1, 300, 1000, 8000) }) },
);
/** The store may also lose recent writes, reverting to its state at the last 'remember'. */
export const stepOrRewind = fc.oneof(
  { weight: 12, arbitrary: step },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('remember' as const) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('rewind' as const) }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('regain' as const), back }) },
);
export type Step = typeof stepOrRewind extends fc.Arbitrary<infer T> ? T : never;

/** Applies steps to a store. Tickets have the same names in every store. */
export class Player {
  readonly #world: LockStoreWorld;
  readonly #asked: LockRequest[] = [];
  readonly #held = new Map<string, Held>();
  #back: (() => Promise<void>) | undefined;

  constructor(world: LockStoreWorld) {
    this.#world = world;
  }

  async play(step: Step): Promise<unknown> {
    const { store } = this.#world;
    switch (step.do) {
      case 'ask': {
        const { do: _, nested, ttlMs, ...question } = step;
        const ticket = `t${String(this.#asked.length).padStart(3, '0')}`;
        const own = this.#asked.filter((asked) => asked.instance === step.instance).map((asked) => asked.ticket);
        const within = nested ? await heldOf(store, step.instance, own.slice(-4)) : [];
        const whole = { ...question, ticket, leaseMs: LEASE, within, ...(ttlMs === undefined ? {} : { ttlMs }) };
        this.#asked.push(whole);
        const answer = await store.acquire(whole);
        if (answer.outcome === 'held') this.#held.set(ticket, answer);
        return answer;
      }
      case 'regain': {
        const asked = this.#asked.at(-1 - step.back);
        const held = this.#held.get(asked?.ticket ?? '');
        return asked === undefined || held === undefined ? undefined : store.regain(asked, held);
      }
      case 'remember':
        this.#back = await this.#world.remember();
        return undefined;
      case 'rewind':
        return this.#back?.();
      case 'release':
      case 'extend': {
        const asked = this.#asked.at(-1 - step.back);
        if (asked === undefined) return undefined;
        if (step.do === 'release') return store.release(asked.instance, [asked.ticket]);
        return store.extend(asked.instance, asked.ticket, step.ms);
      }
      case 'look':
        return store.poll(
          step.instance,
          LEASE,
          this.#asked.map(({ ticket }) => ticket),
        );
      case 'force':
        return store.force({ lock: step.lock }, { by: 'ops', reason: 'why' });
      case 'giveUp':
        return this.#world.giveUp(step.instance, step.cause);
      case 'sweep':
        return store.sweep();
      case 'pass':
        return this.#world.pass(step.ms);
    }
  }

  /** All locks with their holders and waiters. */
  all(): Promise<unknown> {
    return this.#world.store.list({}, 100);
  }
}

async function heldOf(store: LockStore, instance: string, tickets: readonly string[]): Promise<readonly string[]> {
  const { tickets: states } = await store.poll(instance, LEASE, tickets);
  return tickets.filter((_, i) => states[i]!.outcome === 'held');
}

/** Checks the invariant after every step. Avoids expect(), which is slower than the store. */
export class Rule {
  readonly #store: LockStore;
  #greatest = 0;
  readonly #seen = new Set<number>();

  constructor(store: LockStore) {
    this.#store = store;
  }

  async check(answer: unknown): Promise<void> {
    const { outcome, token } = (answer ?? {}) as Partial<Extract<LockReply, { outcome: 'held' }>>;
    const states = await this.#store.list({}, 100);
    for (const { holders, waiting } of states) {
      assert(holders.length < 2 || holders.every(({ mode }) => mode !== 'exclusive'), 'An exclusive lock is shared.');
      assert(waiting === 0 || holders.length > 0, 'Somebody waits for a lock that nobody holds.');
    }
    const tokens = states.flatMap(({ holders }) => holders.map((holder) => holder.token));
    if (outcome === 'held') tokens.push(token!);
    const fresh = [...new Set(tokens)].filter((one) => !this.#seen.has(one)).sort((a, b) => a - b);
    for (const one of fresh) {
      assert(one > this.#greatest, `Token ${one} comes after ${this.#greatest}.`);
      this.#seen.add(one);
      this.#greatest = one;
    }
  }
}

/** Runs random sequences derived from `seed`, and checks the invariant. */
export async function keepsTheRule(make: () => Promise<LockStoreWorld>, seed: number, numRuns: number): Promise<void> {
  const steps = fc.array(step, { minLength: 20, maxLength: 80 });
  const property = fc.property(steps, async (sequence) => {
    const world = await make();
    try {
      const [player, rule] = [new Player(world), new Rule(world.store)];
      for (const one of sequence) await rule.check(await player.play(one));
    } finally {
      await world.close();
    }
  });
  await fc.assert(property, { seed, numRuns });
}
