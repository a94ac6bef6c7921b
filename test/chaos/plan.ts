// Generates the load and faults of a chaos run in advance. The same seed gives the same plan.
import { Chance } from '../../src/interfaces/testing/simulation/seeded-random.js';

export const FAULT_KINDS = [
  'agent-kill',
  'agent-pause',
  'agent-restart',
  'manager-kill',
  'manager-pause',
  'broker-kill',
  'broker-pause',
  'broker-alarm',
  'broker-cut',
  'redis-kill',
  'redis-pause',
  'redis-cut',
  'redis-rewind',
] as const;
export type FaultKind = (typeof FAULT_KINDS)[number];

export interface Fault {
  readonly at: number;
  readonly kind: FaultKind;
  /** The index among the members of its kind. */
  readonly target: number;
  /** The duration in ms; for a rewind, the length of the lost interval. */
  readonly ms: number;
}

/**
 * mendable: dies, fails its dependents, and completes with them after a redrive. replay: two operators replay the dead
 * letters concurrently.
 */
export type OperationKind =
  | ('task' | 'fork' | 'retry' | 'poison' | 'mendable' | 'cancel' | 'again' | 'replay')
  /** The handler requests a lock, exclusive or shared, or the task declares its locks. */
  | ('lock' | 'share' | 'locked');
export interface Operation {
  readonly at: number;
  readonly kind: OperationKind;
  readonly priority: 'P0' | 'P1' | 'P2' | 'P3';
  /** How long each of its tasks runs. */
  readonly ms: number;
  /** For 'cancel' and 'again': how many operations earlier the target is. */
  readonly back: number;
}

export interface Plan {
  readonly seed: number;
  readonly ms: number;
  /** The mean interval between operations. */
  readonly everyMs: number;
  readonly operations: readonly Operation[];
  readonly faults: readonly Fault[];
}

/** Common faults are weighted higher than rare ones. */
const WEIGHTS: Readonly<Record<FaultKind, number>> = {
  'agent-kill': 3,
  'agent-pause': 2,
  'agent-restart': 2,
  'manager-kill': 2,
  'manager-pause': 1,
  'broker-kill': 2,
  'broker-pause': 1,
  'broker-alarm': 1,
  'broker-cut': 2,
  'redis-kill': 2,
  'redis-pause': 1,
  'redis-cut': 2,
  'redis-rewind': 1,
};
const OPERATION_WEIGHTS: readonly [OperationKind, number][] = [
  ['task', 8],
  ['fork', 5],
  ['retry', 2],
  ['poison', 1],
  ['mendable', 2],
  ['cancel', 2],
  ['again', 2],
  ['replay', 2],
];

const LOCK_WEIGHTS: readonly [OperationKind, number][] = [
  ['lock', 3],
  ['share', 2],
  ['locked', 3],
];
/** One in this many operations uses a lock. */
const PER_LOCK = 8;

export const AGENTS = 4;
export const MANAGERS = 2;

export interface PlanOptions {
  readonly everyMs?: number;
  readonly kinds?: readonly FaultKind[];
}

/** One fault every four to eight seconds, and one operation every `everyMs` on average. */
export function planOf(seed: number, ms: number, { everyMs = 60, kinds = FAULT_KINDS }: PlanOptions = {}): Plan {
  const load = Chance.of(seed, 'load');
  const operations: Operation[] = [];
  for (let at = 0; at < ms; at += Math.ceil(load.next() * 2 * everyMs)) {
    operations.push({
      at,
      kind: weighted(load, OPERATION_WEIGHTS),
      priority: load.one(['P0', 'P1', 'P2', 'P2', 'P3'] as const),
      ms: load.one([2, 5, 20, 100]),
      back: load.from(1, 20),
    });
  }
  const locks = Chance.of(seed, 'locks');
  for (let at = 0; at < ms; at += Math.ceil(locks.next() * 2 * everyMs * PER_LOCK)) {
    const kind = weighted(locks, LOCK_WEIGHTS);
    operations.push({ at, kind, priority: 'P1', ms: locks.one([50, 300, 1500]), back: locks.from(1, 20) });
  }
  operations.sort((a, b) => a.at - b.at);
  const trouble = Chance.of(seed, 'faults');
  const weights = kinds.map((kind) => [kind, WEIGHTS[kind]] as const);
  const faults: Fault[] = [];
  for (let at = 2000; at < ms - 2000; at += trouble.from(4000, 8000)) {
    const kind = weighted(trouble, weights);
    faults.push({
      at,
      kind,
      target: trouble.below(kind.startsWith('manager') ? MANAGERS : AGENTS),
      ms: kind === 'redis-rewind' ? trouble.from(200, 2000) : trouble.from(500, 6000),
    });
  }
  return { seed, ms, everyMs, operations, faults };
}

function weighted<T>(chance: Chance, weights: readonly (readonly [T, number])[]): T {
  let left = chance.below(weights.reduce((sum, [, weight]) => sum + weight, 0));
  for (const [item, weight] of weights) {
    left -= weight;
    if (left < 0) return item;
  }
  throw new Error('No weights.');
}
