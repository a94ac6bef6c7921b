// Locks held across attempts, on Redis. Redis and the embedded server must agree on seeded call sequences.

import { findDeadlock } from '../../../../src/core/policies/locks/deadlocks/detector.js';
import { GRACE_MS } from '../../../../src/core/queue/attempt/grace.js';
import type { Verdict } from '../../../../src/core/queue/attempt/store.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { testSeeds } from '../../../support/seeds.js';
import { Chance } from '../../../support/task-commands.js';
import { embeddedTasks } from '../../../support/task-model.js';
import { aContext, aTask, CANCEL, DIE, retry } from '../../../support/task-stage.js';
import { testKeptLocks } from './kept.suite.js';
import { type KeptWorld, keptWorld } from './kept-world.js';
import { LEASE } from './world.js';

jest.setTimeout(120_000);

const liveWorld = async () => keptWorld(await liveTasks());

testKeptLocks(liveWorld);

const TASKS = ['t0', 't1', 't2', 't3', 't4'];
const LOCKS = ['db:a', 'db:b', 'db:c'];
const SECTIONS = ['x', 'y', 'z'];

type Call = (world: KeptWorld) => Promise<unknown>;

function randomCall(chance: Chance): Call {
  const id = chance.one(TASKS);
  const lock = chance.one(LOCKS);
  const section = chance.below(SECTIONS.length);
  const ticket = `${id}#${SECTIONS[section]}`;
  const tokenOf = async ({ store }: KeptWorld) => (await store.token(id, 'ann-1')) ?? 1;
  const draw = chance.next();
  if (draw < 0.1) {
    const task = aTask(id, chance.hit(0.4) ? { locks: [...new Set([lock, chance.one(LOCKS)])] } : {});
    return async ({ store }) => [(await store.submit(task, aContext(), 'd')).outcome, await store.redrive({ id })];
  }
  if (draw < 0.3) return ({ store }) => store.claim({ id, holder: 'ann-1', redelivered: false });
  if (draw < 0.55) {
    const question = {
      ticket,
      lock,
      mode: chance.one(['exclusive', 'exclusive', 'shared'] as const),
      instance: 'ann-1',
      leaseMs: LEASE,
      task: id,
      priority: chance.one([1, 2] as const),
      within: SECTIONS.slice(0, section).map((outer) => `${id}#${outer}`),
      waits: chance.hit(0.9),
      ...(chance.hit(0.2) ? { waitMs: 1500 } : {}),
      ...(chance.hit(0.2) ? { ttlMs: 2500 } : {}),
    };
    return async (world) => {
      // A caller names only tickets that it holds.
      const held = (await Promise.all(LOCKS.map((name) => world.locks.holdersOf(name)))).flat();
      const within = question.within.filter((outer) => held.some((one) => one.ticket === outer));
      return world.locks.own({ ...question, within, attempt: await tokenOf(world) });
    };
  }
  if (draw < 0.7) {
    const targets = chance.some([...TASKS, `#lock:${ticket}`, `#lock:${ticket}`], 2);
    const suspend: Verdict = { do: 'suspend', for: targets, any: chance.hit(0.3), keepsLocks: chance.hit(0.8) };
    const verdict = chance.one<Verdict>([
      suspend,
      suspend,
      suspend,
      { ...suspend, afterMs: 900 },
      retry(400),
      { do: 'hand_back' },
      DIE,
    ]);
    return async (world) => world.store.settle({ id, token: await tokenOf(world), holder: 'ann-1', verdict });
  }
  // An inner section ends before the sections around it.
  if (draw < 0.74)
    return ({ locks }) =>
      locks.releaseOwned(
        id,
        SECTIONS.slice(section).map((name) => `${id}#${name}`),
      );
  if (draw < 0.76) return async (world) => world.locks.keep(id, await tokenOf(world));
  if (draw < 0.78)
    return async (world) => {
      const token = await tokenOf(world);
      const answer = await world.store.cancel(id, { state: 'dead', reason: 'deadline' });
      // Its agent reports that the handler has ended, and a manager frees the locks.
      return [answer, await world.store.extend(id, token, 0), await world.store.release(100)];
    };
  if (draw < 0.79) return ({ store }) => store.rescue('ann-1', 100, 10);
  if (draw < 0.81) {
    const choice = chance.one([{ lock }, { task: id }]);
    return async ({ locks }) =>
      (await locks.force(choice, { by: 'olga', reason: 'stuck' })).map((one) => one.lock).sort();
  }
  if (draw < 0.82) return (world) => world.locks.sweep().then(() => world.restart());
  if (draw < 0.84) return async ({ store }) => (await store.repair({ id })).done;
  const ms = chance.one([1, 500, 1000, 1000, LEASE]);
  return async (world) => {
    const { locks, store } = world;
    world.pass(ms);
    const answers: unknown[] = [await locks.sweep()];
    for (const contended of await locks.contended(10)) {
      const { victim, cycle = '' } = (await findDeadlock({ locks, tasks: store }, contended)) ?? {};
      answers.push(victim, cycle);
      if (victim !== undefined && 'ticket' in victim.by) answers.push(await locks.breakWait(victim.by.ticket, cycle));
    }
    return [...answers, await store.release(100)];
  };
}

async function stateOf({ locks, store }: KeptWorld) {
  return {
    locks: await Promise.all(LOCKS.map((lock) => locks.find(lock))),
    holders: await Promise.all(LOCKS.map((lock) => locks.holdersOf(lock))),
    tasks: await Promise.all(
      TASKS.map(async (id) => ({
        status: (await store.find(id))?.status,
        wait: await store.waitOf(id, 10),
        owned: await locks.ownedBy(id),
        waits: await locks.waitsOf(id),
      })),
    ),
  };
}

/**
 * The first fixed seed frees a lock without waiters before any call has detected a restart. The second force-releases
 * the locks of a task that has already lost its first one.
 */
const SEEDS = [...testSeeds(6), 541_302, 879_621];

it.each(SEEDS)('matches the embedded server, and never has conflicting holders (seed %i)', async (seed) => {
  const chance = new Chance(seed);
  const [live, memory] = [await liveWorld(), await keptWorld(await embeddedTasks())];
  try {
    for (let step = 0; step < 500; step++) {
      const call = randomCall(chance);
      const [seen, expected] = [
        [await call(live), await stateOf(live)],
        [await call(memory), await stateOf(memory)],
      ] as const;
      expect([step, ...seen]).toEqual([step, ...expected]);
      for (const holders of seen[1].holders)
        expect(holders.length <= 1 || holders.every(({ mode }) => mode === 'shared')).toBe(true);
      for (const { status, owned } of seen[1].tasks) if (status === 'dead') expect(owned).toEqual([]);
    }
    for (const id of TASKS) await live.store.cancel(id, CANCEL);
    // A cancelled task that was running keeps its locks until its handler has ended, or its grace period.
    live.pass(GRACE_MS);
    await live.store.release(100);
    expect((await live.stored()).filter((key) => /:(lock|unlocked)/.test(key))).toEqual([]);
  } finally {
    await live.close();
  }
});
