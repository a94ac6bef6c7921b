// Agents with short tasks prefetch beyond their slots. Many tasks are submitted together, a few are long, and the usual
// faults occur.
import { tell } from '../../src/interfaces/testing/simulation/failure-text.js';
import type { History } from '../../src/interfaces/testing/simulation/history.js';
import { type Operation, type SimulationPlan, simulate } from '../../src/interfaces/testing/simulation/simulate.js';
import { testSeeds } from '../support/seeds.js';
import { planOf } from './plan.js';

const SEEDS = 30;
/** The largest number of slots of any agent. */
const SLOTS = 3;

const inputOf = (i: number) => ({ does: ['return'], ms: i % 15 === 9 ? 2500 : 5 });

const submission = (at: number, client: number): Operation => ({
  id: `many-${at}`,
  at,
  client,
  text: '40 tasks, of which 3 are long',
  async perform(by) {
    const inputs = Array.from({ length: 40 }, (_, i) => inputOf(i));
    return (await Promise.all(inputs.map((input) => by.submit('build', input)))).map(({ id }) => id);
  },
});

const plan = (seed: number): SimulationPlan => ({
  ...planOf(seed),
  operations: [submission(100, 1), submission(400, 2), submission(1500, 1), submission(3000, 2)],
});

/** How many tasks an agent received without a free slot: from a queue, and from the store. */
function beyondSlots({ entries }: History): { claimed: number; assigned: number } {
  const running = new Map<string, Set<string>>();
  const got = { claimed: 0, assigned: 0 };
  for (const entry of entries) {
    if (entry.what !== 'moved') continue;
    for (const tasks of running.values()) tasks.delete(entry.task);
    if (entry.to !== 'running' || entry.holder === undefined) continue;
    const tasks = running.get(entry.holder) ?? new Set();
    running.set(entry.holder, tasks.add(entry.task));
    if (tasks.size > SLOTS) got[entry.command === 'claim' ? 'claimed' : 'assigned'] += 1;
  }
  return got;
}

it('no prefetched task is lost or runs twice', async () => {
  const got = { claimed: 0, assigned: 0 };
  for (const seed of testSeeds(SEEDS)) {
    const drawn = plan(seed);
    const report = await simulate(drawn);
    if (report.violations.length > 0) throw new Error(tell(drawn, report, `seed ${seed} of short-tasks.full.test.ts`));
    const { claimed, assigned } = beyondSlots(report.history);
    got.claimed += claimed;
    got.assigned += assigned;
  }
  expect(got.claimed).toBeGreaterThan(50);
  expect(got.assigned).toBeGreaterThan(50);
}, 240_000);
