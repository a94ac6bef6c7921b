// Order keys and debounce under faults, on virtual time. While agents, managers, the broker and the store fail and
// return, no task starts before the earlier tasks of its key have ended.

import type { Client } from '../../src/app/client/client.js';
import { capability } from '../../src/index.js';
import type { Fault } from '../../src/interfaces/testing/simulation/faults.js';
import type { Self } from '../../src/interfaces/testing/simulation/fleet.js';
import type { History } from '../../src/interfaces/testing/simulation/history.js';
import { type SimulationPlan, simulate } from '../../src/interfaces/testing/simulation/simulate.js';
import { caseCount, testSeeds } from '../support/seeds.js';
import { inSubmissions } from './tampering.js';

const KEYS = 4;
const work = (self: Self) =>
  ['read', 'write'].map((name) =>
    capability(name).handle(async (input, context) => {
      const { n } = input as { n: number };
      if (n % 7 === 0) await context.sleep('pause', 2000);
      await self.sleep(100);
      if (n % 11 === 0 || (context.attempt === 1 && n % 5 === 0)) throw new Error('failed');
      return null;
    }),
  );
const faults: readonly Fault[] = [
  { at: 700, do: 'kill', who: 'agent-1', ms: 1500 },
  { at: 900, do: 'kill', who: 'manager-1', ms: 2000 },
  { at: 1500, do: 'store_away', who: '', ms: 400 },
  { at: 2600, do: 'kill', who: 'agent-2', ms: 1000 },
  { at: 3000, do: 'broker_away', who: '', ms: 1500 },
];

function plan(seed: number): SimulationPlan {
  const submit = (n: number) => async (client: Client) => {
    const options = {
      orderKey: `key-${n % KEYS}`,
      priority: (['P3', 'P0', 'P2'] as const)[n % 3]!,
      retry: { base_ms: 200 },
      ...(n % 6 === 0 && { locks: ['db:x'] }),
    };
    return [(await client.submit(n % 9 < 4 ? 'read' : 'write', { n }, options)).id];
  };
  return {
    seed,
    agents: ['ann', 'ben'].map((id) => ({ id, offers: work, options: { concurrency: 8 } })),
    operations: Array.from({ length: 60 }, (_, n) => ({
      id: `op-${n}`,
      at: 400 + n * 40,
      client: 1,
      text: 'submit a task with an order key',
      perform: submit(n),
    })),
    faults,
    drainMs: 120_000,
  };
}

/** The tasks that started while an earlier task of their key was unfinished. */
function overtakers({ entries }: History): string[] {
  const queues: string[][] = Array.from({ length: KEYS }, () => []);
  const found: string[] = [];
  for (const [i, entry] of entries.entries()) {
    if (entry.what === 'stored') queues[Number(entry.operation.slice(3)) % KEYS]!.push(entry.task);
    if (entry.what !== 'moved' || entry.to !== 'running') continue;
    // One command can end a task and start its successor. Its changes are recorded in any order.
    const hasEnded = (task: string): boolean =>
      entries.some(
        (other, j) =>
          other.what === 'moved' &&
          other.task === task &&
          ['completed', 'dead'].includes(other.to) &&
          (j < i || other.at === entry.at),
      );
    const queue = queues.find((tasks) => tasks.includes(entry.task))!;
    if (!queue.slice(0, queue.indexOf(entry.task)).every(hasEnded)) found.push(entry.task);
  }
  return found;
}

it.each(testSeeds(caseCount(5)))('no task overtakes another of its key, and all end (seed %i)', async (seed) => {
  const { violations, history } = await simulate(plan(seed));
  expect(violations).toEqual([]);
  expect(overtakers(history)).toEqual([]);
  const moves = history.entries.flatMap((entry) => (entry.what === 'moved' ? [entry.to] : []));
  expect(moves).toEqual(expect.arrayContaining(['retrying', 'suspended', 'dead']));
  expect(moves.filter((to) => to === 'completed').length).toBeGreaterThan(35);
});

it('the check detects a store that ignores order keys', async () => {
  const tampering = inSubmissions({ orderKey: undefined });
  expect(overtakers((await simulate(plan(1), tampering)).history)).not.toEqual([]);
});

it.each(testSeeds(caseCount(3)))('bursts are merged, and the last accepted input runs (seed %i)', async (seed) => {
  const accepted: number[] = [];
  const ran: number[] = [];
  const index = () => [capability('index').handle((n) => void ran.push(n as number))];
  const options = { orderKey: 'index', unique: { key: 'index', debounceMs: 200, maxWaitMs: 600 } };
  const { violations } = await simulate({
    seed,
    agents: ['ann', 'ben'].map((id) => ({ id, offers: index })),
    operations: Array.from({ length: 60 }, (_, n) => ({
      id: `op-${n}`,
      at: 400 + n * 40,
      client: 1,
      text: 'submit a debounced task',
      perform: async (client: Client) => {
        const { id, deduplicated } = await client.submit('index', n, options);
        accepted.push(n);
        return deduplicated ? [] : [id];
      },
    })),
    faults,
  });
  expect(violations).toEqual([]);
  expect(ran).toEqual([...ran].sort((a, b) => a - b));
  expect(ran.at(-1)).toBe(accepted.at(-1));
  expect(new Set(ran).size).toBeLessThan(8);
});
