// Generates the fleet, workload and faults of a simulation in advance from a seed.

import { drawFaults, FAULT_KINDS, type Fault, type FaultKind } from '../../src/interfaces/testing/simulation/faults.js';
import { Chance } from '../../src/interfaces/testing/simulation/seeded-random.js';
import type { SimulationPlan } from '../../src/interfaces/testing/simulation/simulate.js';
import { NO_LATENCY } from '../../src/interfaces/testing/simulation/wire.js';
import { AGENTS } from './handlers.js';
import { type DrawnOperation, drawOperations } from './operations.js';

export const CLIENTS = 2;
const TARGETS = [
  'manager-1',
  'manager-2',
  'agent-1',
  'agent-2',
  'agent-3',
  'agent-1',
  'agent-2',
  'agent-3',
  'client-1',
  'client-2',
];

export interface PlanChoice {
  /** Kinds of faults to draw from; some seeds have none at all. */
  readonly kinds?: readonly FaultKind[];
  /** How many faults. */
  readonly faults?: number;
  readonly rewind?: boolean;
  /** The possible durations of attempts, in ms. */
  readonly workMs?: readonly number[];
  /** Kinds of operations to draw from. */
  readonly only?: readonly string[];
}

export interface DrawnPlan extends SimulationPlan {
  readonly operations: readonly DrawnOperation[];
}

export function planOf(seed: number, choice: PlanChoice = {}): DrawnPlan {
  const chance = Chance.of(seed, 'plan');
  // Concurrent faults mask each other, so some plans have few and some have many.
  const count = choice.faults ?? chance.one([1, 3, 3, 6, 12]);
  const untilMs = chance.one([1500, 4000, 8000]);
  const operations = drawOperations(chance, {
    count: chance.from(2, 8),
    untilMs,
    clients: CLIENTS,
    ...(choice.workMs === undefined ? {} : { workMs: choice.workMs }),
    ...(choice.only === undefined ? {} : { only: choice.only }),
  });
  const kinds = choice.kinds ?? FAULT_KINDS;
  const faults = drawFaults(chance, { count, untilMs: untilMs + 1500, kinds, targets: TARGETS }).map(
    // An agent whose tasks other agents can run.
    (fault): Fault => (fault.do === 'gone' ? { ...fault, who: 'agent-2' } : fault),
  );
  if (choice.rewind === true)
    faults.push({ at: 500 + chance.below(untilMs), do: 'rewind', who: '', ms: chance.from(50, 2000) });
  // Long tasks are not stuck. Nor are tasks in the inbox of an agent that a rewound store does not know: they leave it
  // after five minutes.
  const drainMs = choice.workMs === undefined && choice.rewind !== true ? 90_000 : 400_000;
  const latency = chance.one([NO_LATENCY, NO_LATENCY, { share: 0.3, mostMs: 5 }, { share: 0.5, mostMs: 40 }]);
  return { seed, agents: AGENTS, operations, faults, managers: 2, clients: CLIENTS, latency, drainMs };
}
