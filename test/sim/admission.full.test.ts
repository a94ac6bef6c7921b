// Admission under random combinations of its features, on virtual time. MUSTER_TEST_SCENARIOS=500 runs more of them.

import type { Tampering } from '../../src/interfaces/testing/simulation/simulate.js';
import { caseCount, testSeeds } from '../support/seeds.js';
import { judge, type Rule } from './admission/judge.js';
import { type Action, drawScenario, type Job, type Scenario } from './admission/scenario.js';
import { simulated } from './admission/simulated.js';
import { inSubmissions } from './tampering.js';

it.each(testSeeds(Number(process.env.MUSTER_TEST_SCENARIOS ?? caseCount(12))))(
  'keeps every rule (seed %i)',
  async (seed) => {
    expect(judge(await simulated(drawScenario(seed)))).toEqual([]);
  },
);

it.each([
  [22, 'kept for a paused task'],
  [45, "kept from the child of a lock's holder"],
  [49, "wasted while one agent's breaker deferred a task"],
  [657860, "wasted before the store had opened an agent's breaker in place of a tenant's"],
])('uses the capacity that seed %i once %s', async (seed) => {
  expect(judge(await simulated(drawScenario(seed)))).toEqual([]);
});

it('lets no virtual time pass between the assignment of a task and its start', async () => {
  expect(judge(await simulated(drawScenario(747484)))).toEqual([]);
});

const jobs = (count: number, fields: Partial<Job> = {}): Job[] =>
  Array.from({ length: count }, (_, n) => ({
    at: 500,
    capability: 'read',
    priority: 2,
    tenant: 'acme',
    limits: { model: 1 },
    lock: undefined,
    orderKey: undefined,
    ms: 100,
    does: 'returns',
    shares: [],
    ...fields,
    name: `${fields.name ?? 'task'}${n}`,
  }));
const scenario = (actions: Action[], ...batches: Job[][]): Scenario => ({
  seed: 1,
  workers: [{ id: 'ann', capabilities: ['read'], slots: 4, fetchMode: 'pull' }],
  jobs: batches.flat(),
  actions,
});

it('lets a task pass one of another tenant that has the same order key', async () => {
  const slow = jobs(2, { orderKey: 'a', ms: 3000 });
  const other = jobs(1, { name: 'other', at: 600, tenant: 'bits', orderKey: 'a' });
  expect(judge(await simulated(scenario([], slow, other)))).toEqual([]);
});

describe('the rules detect a store that', () => {
  const oneSlot: Action = { at: 300, do: 'set', key: 'model', terms: { concurrency: 1 } };
  const slowRate: Action = { ...oneSlot, terms: { perSecond: 5, burst: 2 } };
  const pause: Action = { at: 400, do: 'pause limit', target: 'model', ms: 1000 };
  const noLimit = inSubmissions({ limit: undefined });
  const late = { name: 'late', at: 600 };

  it.each<[string, Rule, Scenario, Tampering]>([
    ['ignores a concurrency', 'concurrency', scenario([oneSlot], jobs(2)), noLimit],
    ['ignores a burst', 'rate', scenario([slowRate], jobs(3)), noLimit],
    [
      'ignores weights',
      'rate',
      scenario([slowRate], jobs(2, { limits: { model: 2 } })),
      inSubmissions({ limit: 'model' }),
    ],
    ['ignores a pause', 'stop', scenario([pause], jobs(1)), noLimit],
    ['ignores locks', 'exclusion', scenario([], jobs(2, { lock: 'db:a' })), inSubmissions({ locks: undefined })],
    [
      'ignores order keys',
      'exclusion',
      scenario([], jobs(2, { orderKey: 'a' })),
      inSubmissions({ orderKey: undefined }),
    ],
    [
      'holds tasks at a limit that they do not name',
      'idle',
      scenario([oneSlot], jobs(30, { limits: {} })),
      inSubmissions({ limit: 'model' }),
    ],
    [
      'wastes tokens',
      'idle',
      scenario([slowRate], jobs(2)),
      inSubmissions({ limit: 'model', notBefore: Date.UTC(2026, 0, 1, 0, 0, 4) }),
    ],
    [
      'ignores tenants',
      'starvation',
      scenario([oneSlot], jobs(30), jobs(1, { ...late, tenant: 'bits' })),
      inSubmissions({ tenant: undefined }),
    ],
    [
      'ignores classes',
      'starvation',
      scenario([oneSlot], jobs(30), jobs(1, { ...late, priority: 0 })),
      inSubmissions({ priority: 2 }),
    ],
    [
      'sends a task where no agent takes it',
      'unfinished',
      scenario([], jobs(1)),
      inSubmissions({ assignedTo: 'nobody' }),
    ],
  ])('%s', async (_, rule, played, tampering) => {
    expect(judge(await simulated(played))).toEqual([]);
    expect(judge(await simulated(played, tampering)).map((finding) => finding.rule)).toContain(rule);
  });
});
