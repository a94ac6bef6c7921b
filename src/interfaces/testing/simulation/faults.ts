// Draws the faults of a simulation from its seed before it starts, each with a time, target and duration. Faults are
// plain data, so that a failing list can be shrunk and printed. nemesis.ts injects them.
import type { Chance } from './seeded-random.js';

type Way = 'both' | 'to' | 'from';
const WAYS: readonly Way[] = ['both', 'to', 'from'];

/** The faults that the simulator can inject. */
export type FaultKind = keyof typeof draws;

export interface Fault {
  /** ms since the simulation began. */
  readonly at: number;
  /** What goes wrong. */
  readonly do: FaultKind;
  /** The process, such as 'agent-1'. Ignored if the fault concerns all processes. */
  readonly who: string;
  /** The duration. For 'kill', the time until the process restarts. For 'rewind', how far the store rolls back. */
  readonly ms?: number;
  /** The direction of a partition, seen from the process. */
  readonly way?: Way;
  /** The share of messages that are affected, 0 to 1. */
  readonly share?: number;
  /** The maximum delay of a message. */
  readonly mostMs?: number;
  /** The clock skew of the process. */
  readonly byMs?: number;
}

type Drawn = Omit<Fault, 'at' | 'do' | 'who'>;

/** Chooses the details of each kind of fault. */
const draws = {
  kill: (chance: Chance): Drawn => ({ ms: chance.from(200, 4000) }),
  vanish: (chance: Chance): Drawn => ({ ms: chance.from(500, 20_000) }),
  gone: (): Drawn => ({}),
  restart: (): Drawn => ({}),
  pause: (chance: Chance): Drawn => ({ ms: chance.hit(0.5) ? chance.from(50, 3000) : chance.from(5000, 25_000) }),
  cut_broker: (): Drawn => ({}),
  cut_store: (): Drawn => ({}),
  part_broker: (chance: Chance): Drawn => ({ way: chance.one(WAYS), ms: chance.from(300, 20_000) }),
  part_store: (chance: Chance): Drawn => ({ way: chance.one(WAYS), ms: chance.from(300, 25_000) }),
  lose_calls: lossy,
  lose_answers: lossy,
  lose_notices: (chance: Chance): Drawn => ({ share: chance.one([0.5, 1]), ms: chance.from(1000, 10_000) }),
  lose_publishes: lossy,
  lose_confirms: lossy,
  duplicate: (chance: Chance): Drawn => ({ share: chance.one([0.3, 1]), ms: chance.from(500, 5000) }),
  reorder: (chance: Chance): Drawn => ({ mostMs: chance.from(5, 300), ms: chance.from(500, 5000) }),
  slow: (chance: Chance): Drawn => ({ mostMs: chance.from(10, 600), ms: chance.from(500, 8000) }),
  skew: (chance: Chance): Drawn => ({ byMs: chance.one([-3_600_000, -5000, 5000, 3_600_000]) }),
  store_away: (chance: Chance): Drawn => ({ ms: chance.from(100, 12_000) }),
  broker_away: (chance: Chance): Drawn => ({ ms: chance.from(100, 12_000) }),
  alarm: (chance: Chance): Drawn => ({ ms: chance.from(100, 8000) }),
  rewind: (chance: Chance): Drawn => ({ ms: chance.from(50, 2000) }),
};

function lossy(chance: Chance): Drawn {
  return { share: chance.one([0.1, 0.3, 1]), ms: chance.from(200, 4000) };
}

/**
 * All fault kinds except 'rewind', which loses the store's latest data and so voids some guarantees. Select it
 * explicitly.
 */
export const FAULT_KINDS = (Object.keys(draws) as FaultKind[]).filter((kind) => kind !== 'rewind');

export interface FaultChoice {
  /** How many faults to draw. */
  readonly count: number;
  /** The latest time of a fault, ms. */
  readonly untilMs: number;
  /** The kinds to draw from. */
  readonly kinds: readonly FaultKind[];
  /** Names of processes. */
  readonly targets: readonly string[];
}

/** Draws random faults for a plan, sorted by time. */
export function drawFaults(chance: Chance, { count, untilMs, kinds, targets }: FaultChoice): Fault[] {
  const faults = Array.from({ length: count }, (): Fault => {
    const kind = chance.one(kinds);
    return { at: chance.below(untilMs), do: kind, who: chance.one(targets), ...draws[kind](chance) };
  });
  return faults.sort((a, b) => a.at - b.at);
}

const EVERYWHERE: ReadonlySet<FaultKind> = new Set(['store_away', 'broker_away', 'alarm', 'rewind']);

export function isEverywhere(fault: Fault): boolean {
  return EVERYWHERE.has(fault.do);
}

export function faultText(fault: Fault): string {
  const { at: _, do: kind, who, ...details } = fault;
  const text = Object.entries(details).map(([name, value]) => `${name} ${value}`);
  return [kind, ...(isEverywhere(fault) ? [] : [who]), ...text].join(' ');
}
