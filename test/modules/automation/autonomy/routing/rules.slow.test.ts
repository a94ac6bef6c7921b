// When outcome-based routing is enabled and disabled. A fleet is simulated with a seeded random source: each attempt
// goes to a random agent, and the agent that the router would prefer is recorded with it.

import { Chance } from '../../../../../src/interfaces/testing/simulation/seeded-random.js';
import {
  costsOf,
  decide,
  EMPTY_STATS,
  learnOutcome,
  type RoutingStats,
  routingOf,
  SHARE,
} from '../../../../../src/modules/automation/autonomy/routing/rules.js';

/** Per agent: the typical attempt duration in ms, and the failure rate. */
type Fleet = Readonly<Record<string, { readonly ms: number; readonly fails?: number }>>;

function play(fleet: Fleet, attempts: number, seed: number, from: RoutingStats = EMPTY_STATS): RoutingStats {
  const chance = new Chance(seed);
  const random = () => chance.next();
  const agents = Object.keys(fleet);
  let lessons = from;
  for (let i = 0; i < attempts; i++) {
    const [best] = [...costsOf(lessons)].sort(([, a], [, b]) => a - b);
    const any = agents[Math.floor(random() * agents.length)]!;
    const agent = lessons.used && best !== undefined && random() * 100 < SHARE ? best[0] : any;
    const { ms, fails = 0 } = fleet[agent]!;
    const took = random() < fails ? {} : { ms: ms * (0.5 + random()) };
    lessons = decide(learnOutcome(lessons, { agent, ...(best && { cheapest: best[0] }), ...took, at: i }));
  }
  return lessons;
}
const seeds = Array.from({ length: 20 }, (_, i) => i + 1);

it('is enabled once an agent is clearly faster than the others', () => {
  for (const seed of seeds) expect(play({ a: { ms: 100 }, b: { ms: 300 } }, 400, seed).used).toBe(true);
});

it('is enabled once an agent fails clearly less often, even if it is slightly slower', () => {
  const fleet = { a: { ms: 120 }, b: { ms: 100, fails: 0.6 } };
  for (const seed of seeds) expect(play(fleet, 600, seed).used).toBe(true);
});

/** The share of 2,000 attempts during which learned routing sends the tasks to this agent. */
function shareOf(agent: string, fleet: Fleet, seed: number): number {
  let [lessons, times] = [EMPTY_STATS, 0];
  for (let round = 0; round < 100; round++) {
    lessons = play(fleet, 20, seed * 1000 + round, lessons);
    const [best] = [...costsOf(lessons)].sort(([, a], [, b]) => a - b);
    if (lessons.used && best?.[0] === agent) times += 1;
  }
  return times / 100;
}
const meanShareOf = (agent: string, fleet: Fleet): number =>
  seeds.reduce((sum, seed) => sum + shareOf(agent, fleet, seed), 0) / seeds.length;

it.each([
  [0, 0.1],
  [0, 0.33],
  [0.1, 0.4],
  [0.02, 0.9],
])('prefers a slow agent that fails %d of its tasks to a fast one that fails %d', (rarely, often) => {
  const fleet = { careful: { ms: 4000, fails: rarely }, hasty: { ms: 40, fails: often } };
  expect(meanShareOf('hasty', fleet)).toBeLessThan(0.05);
  expect(meanShareOf('careful', fleet)).toBeGreaterThan(0.5);
});

it.each([0, 0.02, 0.2])('prefers the faster of two agents that fail %d of their tasks', (fails) => {
  const fleet = { slow: { ms: 400, fails }, fast: { ms: 100, fails }, hasty: { ms: 10, fails: 0.6 } };
  expect(meanShareOf('fast', fleet)).toBeGreaterThan(0.7);
});

it('stops preferring a fast agent that begins to fail', () => {
  for (const seed of seeds) {
    const before = play({ a: { ms: 40 }, b: { ms: 400 } }, 400, seed);
    expect([...costsOf(play({ a: { ms: 40, fails: 0.3 }, b: { ms: 400 } }, 100, seed, before)).keys()]).toEqual(['b']);
  }
});

it('is not enabled on only a few attempts', () => {
  for (const seed of seeds) expect(play({ a: { ms: 10 }, b: { ms: 9000 } }, 90, seed).used).toBe(false);
});

it('is rarely enabled among equal agents', () => {
  const used = seeds.filter((seed) => play({ a: { ms: 100 }, b: { ms: 100 }, c: { ms: 100 } }, 400, seed).used);
  expect(used.length).toBeLessThanOrEqual(1);
});

it('returns to evaluation when the preferred agent is no longer better', () => {
  for (const seed of seeds) {
    const before = play({ a: { ms: 100 }, b: { ms: 400 } }, 400, seed);
    let now = before;
    let attempts = 0;
    // Advance in steps, because routing may be enabled again later.
    for (; now.used && attempts < 5000; attempts += 10)
      now = play({ a: { ms: 400 }, b: { ms: 400 } }, 10, seed + attempts, now);
    expect([before.used, now.used]).toEqual([true, false]);
  }
});

it('prefers another agent once the preferred agent degrades', () => {
  for (const seed of seeds) {
    const before = play({ a: { ms: 100 }, b: { ms: 400 } }, 400, seed);
    const costs = costsOf(play({ a: { ms: 5000 }, b: { ms: 400 } }, 200, seed, before));
    expect(costs.get('b')).toBeLessThan(costs.get('a')!);
  }
});

it('rates an agent only after several attempts, and never evicts busy agents', () => {
  let lessons = EMPTY_STATS;
  for (let i = 0; i < 4; i++) lessons = learnOutcome(lessons, { agent: 'a', ms: 64, at: i });
  expect(costsOf(lessons).size).toBe(0);
  for (let i = 0; i < 1000; i++) lessons = learnOutcome(lessons, { agent: `other-${i}`, ms: 64, at: i });
  for (let i = 0; i < 5; i++) lessons = learnOutcome(lessons, { agent: 'a', ms: 64, at: i });
  expect(costsOf(lessons)).toEqual(new Map([['a', 64]]));
  expect(Object.keys(lessons.agents)).toHaveLength(200);
});

it('reports the routing status for operators', () => {
  const lessons = play({ a: { ms: 100 }, b: { ms: 300 } }, 400, 1);
  expect(routingOf('build', EMPTY_STATS, undefined)).toMatchObject({ mode: 'auto', used: false, faster: null });
  expect(routingOf('build', lessons, undefined)).toMatchObject({ used: true });
  expect(routingOf('build', lessons, { mode: 'off', by: 'ann' })).toMatchObject({
    mode: 'off',
    used: false,
    set_by: 'ann',
  });
});
