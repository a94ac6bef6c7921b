// Limits under faults, on virtual time. While agents, managers and the store fail and return, a limit is never exceeded
// and never leaks a slot.

import type { Client } from '../../src/app/client/client.js';
import { capability } from '../../src/index.js';
import { violationsOf } from '../../src/interfaces/testing/simulation/check.js';
import type { Fault } from '../../src/interfaces/testing/simulation/faults.js';
import type { Self } from '../../src/interfaces/testing/simulation/fleet.js';
import type { Entry, History } from '../../src/interfaces/testing/simulation/history.js';
import { type SimulationPlan, simulate } from '../../src/interfaces/testing/simulation/simulate.js';
import { caseCount, testSeeds } from '../support/seeds.js';
import { inLua, inSubmissions } from './tampering.js';

const MOST = 3;
const work = (self: Self) => [
  capability('work').handle(async (input, { attempt }) => {
    await self.sleep(150);
    if (attempt === 1 && (input as { n: number }).n % 5 === 0) throw new Error('once');
    return null;
  }),
];
const faults: readonly Fault[] = [
  { at: 700, do: 'kill', who: 'agent-1', ms: 1500 },
  { at: 900, do: 'kill', who: 'manager-1', ms: 2000 },
  { at: 1500, do: 'store_away', who: '', ms: 800 },
  { at: 2600, do: 'kill', who: 'agent-2', ms: 1000 },
  { at: 3000, do: 'broker_away', who: '', ms: 1500 },
];

function plan(seed: number): SimulationPlan {
  const submit = (n: number) => async (client: Client) => {
    const limit = { limits: ['gpu'], tenant: n % 3 === 0 ? 'bits' : 'acme' };
    return [(await client.submit('work', { n }, limit)).id];
  };
  return {
    seed,
    agents: [
      { id: 'ann', offers: work, options: { concurrency: 8 } },
      { id: 'ben', offers: work, options: { concurrency: 8 } },
    ],
    operations: [
      {
        id: 'define',
        at: 300,
        client: 1,
        text: 'define the limit',
        perform: async (client) => {
          await client.limits.set('gpu', { concurrency: MOST });
          return [];
        },
      },
      ...Array.from({ length: 60 }, (_, n) => ({
        id: `op-${n}`,
        at: 500 + n * 40,
        client: 1,
        text: 'submit work at the limit',
        perform: submit(n),
      })),
    ],
    faults,
  };
}

/** The maximum number of running tasks, measured after all commands of an instant. */
function mostAtOnce({ entries }: History): number {
  const holding = new Set<string>();
  let most = 0;
  entries.forEach((entry, i) => {
    if (entry.what === 'stored' || entry.what === 'moved') {
      const state = entry.what === 'stored' ? entry.state : entry.to;
      if (state === 'running') holding.add(entry.task);
      else holding.delete(entry.task);
    }
    if (entries[i + 1]?.at !== entry.at) most = Math.max(most, holding.size);
  });
  return most;
}

it.each(testSeeds(caseCount(5)))('is never exceeded, and all its tasks end (seed %i)', async (seed) => {
  const { violations, history } = await simulate(plan(seed));
  expect(violations).toEqual([]);
  expect(mostAtOnce(history)).toBe(MOST);
  expect(history.entries.filter((entry) => entry.what === 'moved' && entry.to === 'limited').length).toBeGreaterThan(0);
  // The 20 tasks submitted during the store's outage are rejected.
  expect(
    history.entries.filter((entry) => entry.what === 'told' && entry.status === 'completed').length,
  ).toBeGreaterThan(35);
});

describe('[describe] the check detects', () => {
  it('a limit that admits every task', async () => {
    const tampering = inSubmissions({ limit: undefined });
    expect(mostAtOnce((await simulate(plan(1), tampering)).history)).toBeGreaterThan(MOST);
  });

  it('a leaked slot', async () => {
    const tampering = inLua('settle', [
      "return 'settled'",
      "redis.call('SADD', KEY.using('gpu'), 1, 2, 3) return 'settled'",
    ]);
    const { violations } = await simulate(plan(1), tampering);
    expect(violations.map(({ rule }) => rule)).toContain('every task ends');
  });

  it('tasks admitted after a limit was set, but not those admitted earlier in the same instant', () => {
    const about = { at: 700, by: 'client-1' };
    const stored = (task: string): Entry => ({
      ...about,
      what: 'stored',
      task,
      operation: 'op',
      after: [],
      maxAttempts: 1,
      state: 'running',
      adopted: true,
      limit: 'gpu',
    });
    const set: Entry = { ...about, what: 'limit', key: 'gpu', most: 1 };
    const rulesOf = (entries: readonly Entry[]): string[] =>
      violationsOf({ entries, residue: [], letters: [], waiting: [] }).map(({ rule }) => rule);
    expect(rulesOf([stored('a'), stored('b'), set])).not.toContain('limits hold');
    expect(rulesOf([stored('a'), set, stored('b')])).toContain('limits hold');
    expect(rulesOf([set, stored('a'), stored('b'), { ...set, most: 5 }])).toContain('limits hold');
  });
});
