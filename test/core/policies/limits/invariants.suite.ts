// Plays seeded workloads with several limits, weights, locks, pauses and order keys, and checks the store against a simple model
// that knows only capacities: no limit is exceeded, only running tasks hold slots and have spent tokens, no task waits without a reason, every
// task eventually runs, and nothing is left behind.
import type { LimitDefinition } from '../../../../src/core/policies/limits/store.js';
import { type LimitUse, writeUses } from '../../../../src/core/policies/limits/uses.js';
import { testSeeds } from '../../../support/seeds.js';
import { Chance } from '../../../support/task-commands.js';
import { CANCEL, COMPLETE, retry, Stage } from '../../../support/task-stage.js';
import { type LimitStoreWorld, limitState } from './store.suite.js';

const RATE = { tokens: 10, perMs: 1000 };
const DEFINED: Readonly<Record<string, LimitDefinition>> = {
  'customer:*': { concurrency: 1 },
  gpu: { concurrency: 2 },
  api: { concurrency: 3, rate: RATE },
};
const SLOTS: Readonly<Record<string, number>> = { 'customer:A': 1, 'customer:B': 1, gpu: 2, api: 3, free: 99 };
const KEYS = Object.keys(SLOTS);
const LOCKS = ['db:a', 'db:b'];
const STEPS = 100;

interface Needs {
  readonly uses: readonly LimitUse[];
  readonly locks: readonly string[];
  readonly orderKey: string | undefined;
}

class Workload {
  readonly #world: LimitStoreWorld;
  readonly #stage: Stage;
  readonly #chance: Chance;
  /** The unfinished tasks. */
  readonly #needs = new Map<string, Needs>();
  readonly #pausedUntil = new Map<string, number>();
  #ready: string[] = [];
  /** By running task: its token. */
  readonly #running = new Map<string, number>();
  #limited: string[] = [];
  /** A token bucket for 'api'. */
  #tokens = RATE.tokens;
  #submitted = 0;

  constructor(world: LimitStoreWorld, seed: number) {
    this.#world = world;
    this.#stage = new Stage(world);
    this.#chance = new Chance(seed);
  }

  async step(): Promise<void> {
    const chance = this.#chance;
    const draw = chance.below(100);
    if (draw < 45) await this.#submit();
    else if (draw < 62 && this.#ready.length > 0) await this.#claim(chance.one(this.#ready));
    else if (draw < 75 && this.#running.size > 0)
      await this.#end(chance.one([...this.#running.keys()]), chance.hit(0.2));
    else if (draw < 80 && this.#needs.size > 0) await this.#cancel(chance.one([...this.#needs.keys()]));
    else if (draw < 83) await this.#pause(chance.one(KEYS));
    else if (draw < 95) await this.#wait(chance.one([1, 100, 700]));
    else await this.#checkNoneWaitsInVain();
    await this.#check();
  }

  async drain(): Promise<void> {
    while (this.#needs.size > 0) {
      await this.#checkNoneWaitsInVain();
      expect(this.#running.size).toBeGreaterThan(0);
      await this.#end([...this.#running.keys()][0]!, false);
      await this.#check();
    }
  }

  async #submit(): Promise<void> {
    const chance = this.#chance;
    const keys = new Set([chance.one(KEYS), ...chance.some(KEYS, 2)]);
    const uses = [...keys].map((key) => ({ key, weight: chance.one([1, 1, 4, 25]) }));
    const locks = chance.hit(0.3) ? [chance.one(LOCKS)] : [];
    for (let copies = chance.one([1, 1, 3]); copies > 0; copies--) {
      const id = `t${this.#submitted++}`;
      const orderKey = chance.hit(0.25) ? chance.one(['p', 'q']) : undefined;
      this.#needs.set(id, { uses, locks, orderKey });
      await this.#stage.submit(id, {
        limit: writeUses(uses),
        locks: locks.length === 0 ? undefined : locks,
        orderKey,
        capability: chance.one(['build', 'test']),
        tenant: chance.one(['A', 'B']),
        priority: chance.one([1, 2, 2] as const),
      });
    }
  }

  /** A claim is granted exactly if the task's limits have room at that moment. */
  async #claim(id: string): Promise<void> {
    const { uses } = this.#needs.get(id)!;
    const weight = Math.min(uses.find(({ key }) => key === 'api')?.weight ?? 0, RATE.tokens);
    const hasSlots = uses.every(({ key }) => !this.#isPaused(key) && this.#users(key).length < SLOTS[key]!);
    const holders = await Promise.all(this.#needs.get(id)!.locks.map((lock) => this.#world.locks.holdersOf(lock)));
    const claim = await this.#world.store.claim({ id, holder: 'ann-1', redelivered: false });
    // Another task has taken a lock since this one was invited.
    if (claim.outcome === 'obsolete' && holders.flat().some(({ task }) => task !== id)) return;
    expect(claim.outcome).toBe(hasSlots && weight <= this.#tokens + 1e-6 ? 'granted' : 'obsolete');
    if (claim.outcome !== 'granted') return;
    this.#running.set(id, claim.token);
    this.#tokens -= weight;
  }

  async #end(id: string, fails: boolean): Promise<void> {
    const token = this.#running.get(id)!;
    await this.#world.store.settle({ id, token, holder: 'ann-1', verdict: fails ? retry(100) : COMPLETE });
    this.#running.delete(id);
    if (!fails) this.#needs.delete(id);
  }

  async #cancel(id: string): Promise<void> {
    const { store } = this.#world;
    await store.cancel(id, CANCEL);
    const token = this.#running.get(id);
    // Its agent reports that the handler has ended, and a manager frees what it held.
    if (token !== undefined) await store.extend(id, token, 0).then(() => this.#wait(0));
    this.#needs.delete(id);
    this.#running.delete(id);
  }

  async #pause(key: string): Promise<void> {
    await this.#world.limits.pause(key, 500);
    this.#pausedUntil.set(key, this.#world.now() + 500);
  }

  #isPaused(key: string): boolean {
    return (this.#pausedUntil.get(key) ?? 0) > this.#world.now();
  }

  async #wait(ms: number): Promise<void> {
    this.#world.pass(ms);
    this.#tokens = Math.min(RATE.tokens, this.#tokens + (ms * RATE.tokens) / RATE.perMs);
    while ((await this.#world.store.release(250)).more);
  }

  #users(key: string): string[] {
    return [...this.#running.keys()].filter((id) => this.#needs.get(id)!.uses.some((use) => use.key === key));
  }

  #lockers(lock: string): string[] {
    return [...this.#running.keys()].filter((id) => this.#needs.get(id)!.locks.includes(lock));
  }

  /** The tasks that follow an unfinished task with the same order key. */
  #behind(): string[] {
    const keys = [...this.#needs.values()].map(({ orderKey }) => orderKey);
    return [...this.#needs.keys()].filter((_, n) => keys[n] !== undefined && keys.indexOf(keys[n]) < n);
  }

  async #check(): Promise<void> {
    const { store, limits } = this.#world;
    const inState = async (...states: ('ready' | 'dispatched' | 'limited' | 'blocked')[]) =>
      (await store.list({ states, limit: 1000 })).map(({ id }) => id);
    [this.#ready, this.#limited] = await Promise.all([inState('ready', 'dispatched'), inState('limited')]);
    expect((await inState('blocked')).sort()).toEqual(this.#behind().sort());
    for (const [n, state] of (await Promise.all(KEYS.map((key) => limits.find(key)))).entries()) {
      expect(state?.inUse ?? 0).toBe(this.#users(KEYS[n]!).length);
      expect(state?.inUse ?? 0).toBeLessThanOrEqual(SLOTS[KEYS[n]!]!);
    }
    for (const lock of LOCKS) expect(this.#lockers(lock).length).toBeLessThanOrEqual(1);
  }

  /** Once pauses have ended, tokens have accrued and agents are idle, a task waits only for a full limit or a lock. */
  async #checkNoneWaitsInVain(): Promise<void> {
    for (let rounds = 0; rounds < 40; rounds++) {
      await this.#wait(600_000);
      await this.#check();
      if (this.#ready.length === 0 && this.#inVain().length === 0) break;
      for (; this.#ready.length > 0; await this.#check()) await this.#claim(this.#ready[0]!);
    }
    expect(this.#inVain()).toEqual([]);
    expect(this.#running.size + this.#limited.length + this.#behind().length).toBe(this.#needs.size);
    for (const lock of LOCKS)
      expect((await this.#world.locks.holdersOf(lock)).map(({ task }) => task)).toEqual(this.#lockers(lock));
  }

  #inVain(): string[] {
    return this.#limited.filter((id) => {
      const { uses, locks } = this.#needs.get(id)!;
      const hasSlots = uses.every(({ key }) => this.#users(key).length < SLOTS[key]!);
      return hasSlots && locks.every((lock) => this.#lockers(lock).length === 0);
    });
  }
}

export function testLimitInvariants(make: () => Promise<LimitStoreWorld>, seeds: number): void {
  it.each(testSeeds(seeds))('limits keep their invariants: seed %i', async (seed) => {
    const world = await make();
    try {
      for (const [key, definition] of Object.entries(DEFINED)) await world.limits.set(key, definition);
      const workload = new Workload(world, seed);
      for (let step = 0; step < STEPS; step++) await workload.step();
      await workload.drain();
      for (const key of Object.keys(DEFINED)) await world.limits.clear(key);
      world.pass(600_000);
      await world.store.release(250);
      expect(await limitState(world)).toEqual([]);
    } finally {
      await world.close();
    }
  });
}
