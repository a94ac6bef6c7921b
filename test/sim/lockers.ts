// Agents whose tasks all write to one resource under one lock. Some acquire it in their handler, and others declare it
// at submission.
import { capability } from '../../src/core/worker/capability.js';
import type { Self, SimulatedAgent } from '../../src/interfaces/testing/simulation/fleet.js';
import { Chance } from '../../src/interfaces/testing/simulation/seeded-random.js';
import type { Operation, SimulationPlan } from '../../src/interfaces/testing/simulation/simulate.js';
import { CAPABILITIES } from './handlers.js';
import { CLIENTS, planOf } from './plan.js';

const LOCK = 'place:one';
const STARTED_MS = 2000;

export interface Seen {
  held: number;
  refused: number;
  readonly collisions: string[];
}

interface Writer {
  readonly signal: AbortSignal;
  readonly token: number;
}

/** The resource rejects a token below the highest that it has seen. */
function lockers(seen: Seen): SimulatedAgent[] {
  const inside = new Set<{ readonly self: Self; readonly signal: AbortSignal }>();
  let highest = 0;
  const write = (token: number): void => {
    if (token < highest) seen.refused += 1;
    else highest = token;
  };
  const work = async (self: Self, { signal, token }: Writer): Promise<void> => {
    const here = { self, signal };
    for (const other of inside) {
      if (other.self.process.isRunning && !other.signal.aborted)
        seen.collisions.push(`${self.process} got the lock while ${other.self.process} was at work (${token})`);
    }
    inside.add(here);
    seen.held += 1;
    try {
      write(token);
      await self.sleep(200);
      // A paused holder writes here before it learns that it lost the lock.
      write(token);
    } finally {
      inside.delete(here);
    }
  };
  const asks = (self: Self) =>
    CAPABILITIES.map((name) => capability(name).handle((_, context) => context.lock(LOCK, (held) => work(self, held))));
  const move = (self: Self) => [capability('move').handle((_, context) => work(self, context))];
  return [
    { id: 'ann', offers: asks, options: { concurrency: 2 } },
    { id: 'ben', offers: asks, options: { concurrency: 2 } },
    { id: 'cat', offers: move, options: { concurrency: 2 } },
    { id: 'dan', offers: move, options: { concurrency: 2 } },
  ];
}

function drawMoves(seed: number): Operation[] {
  const chance = Chance.of(seed, 'moves');
  return Array.from({ length: chance.below(5) }, (_, i) => ({
    id: `move-${i + 1}`,
    at: 300 + chance.below(4000),
    client: 1 + chance.below(CLIENTS),
    text: `move under ${LOCK}`,
    perform: async (client) => [(await client.submit('move', {}, { locks: [LOCK] })).id],
  }));
}

/** `rewind`: Redis also loses its latest changes. */
export function lockPlan(seed: number, seen: Seen, rewind: boolean): SimulationPlan {
  const plan = planOf(seed, { only: ['submit', 'run'], rewind });
  // Never rewind to before a manager first checked the locks: an emptied store cannot detect that it lost any.
  const faults = plan.faults?.map((fault) =>
    fault.do === 'rewind' ? { ...fault, at: fault.at + STARTED_MS, ms: Math.min(fault.ms!, fault.at) } : fault,
  );
  return { ...plan, faults: faults ?? [], agents: lockers(seen), operations: [...plan.operations, ...drawMoves(seed)] };
}

/** The first holder is paused at work until its lease has expired, while other agents wait for the lock. */
export function pausedHolderPlan(seen: Seen): SimulationPlan {
  const write = (at: number): Operation => ({
    id: `write-${at}`,
    at,
    client: 1,
    text: `write under ${LOCK}`,
    perform: async (client) => [(await client.submit(CAPABILITIES[0]!, {})).id],
  });
  return {
    ...lockPlan(1, seen, false),
    faults: [{ at: 2100, do: 'pause', who: 'agent-1', ms: 25_000 }],
    // The last operation keeps the simulation from ending the pause early.
    operations: [2000, 2050, 30_000].map(write),
  };
}
