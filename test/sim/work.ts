// Counts what simulations did, by kind. An idle simulation violates no guarantee, so without minimum counts a simulator
// that does nothing would pass.
import { FAULT_KINDS } from '../../src/interfaces/testing/simulation/faults.js';
import type { Entry } from '../../src/interfaces/testing/simulation/history.js';
import type { SimulationReport } from '../../src/interfaces/testing/simulation/simulate.js';
import { OPERATION_KINDS } from './operations.js';
import type { DrawnPlan } from './plan.js';

/**
 * The minimum count of each kind in a given number of seeds. Seeds are deterministic, so the counts are the same on
 * every machine.
 */
export type Floors = Readonly<Record<string, number>>;

const isFallen = (reason = ''): boolean => reason.startsWith('dependency_');
const moved = (entry: Entry): Extract<Entry, { what: 'moved' }> | undefined =>
  entry.what === 'moved' ? entry : undefined;

/** A kind occurred once for each entry that matches its predicate. */
const happened: Readonly<Record<string, (entry: Entry) => boolean>> = {
  completed: (entry) => moved(entry)?.to === 'completed',
  retried: (entry) => entry.what === 'settled' && entry.verdict === 'retry' && entry.outcome === 'settled',
  'died by itself': (entry) => moved(entry)?.to === 'dead' && !isFallen(moved(entry)?.reason),
  'fell with another': (entry) => isFallen(moved(entry)?.reason),
  'released by another': (entry) => moved(entry)?.from === 'blocked' && ['ready', 'running'].includes(moved(entry)!.to),
  suspended: (entry) => moved(entry)?.to === 'suspended',
  resumed: (entry) => moved(entry)?.from === 'suspended' && ['ready', 'running'].includes(moved(entry)!.to),
  'assigned without a queue': (entry) =>
    moved(entry)?.to === 'running' && !['claim', undefined].includes(moved(entry)?.command),
  'declined by its agent': (entry) => entry.what === 'settled' && entry.verdict === 'decline',
  approved: (entry) => moved(entry)?.command === 'approve',
  redriven: (entry) => moved(entry)?.command === 'redrive',
  cancelled: (entry) => moved(entry)?.reason === 'cancelled_by_request',
  'ended by its deadline': (entry) => moved(entry)?.reason === 'deadline',
  'ended by its timeout': (entry) => moved(entry)?.reason === 'timeout',
  'stored for later': (entry) => entry.what === 'stored' && entry.state === 'scheduled',
  'crashed in its handler': (entry) => entry.what === 'fault' && entry.text.endsWith('crashes in a handler'),
  rescued: (entry) => moved(entry)?.command === 'rescue',
  'refused as stale': (entry) => entry.what === 'settled' && entry.outcome === 'stale',
  'waited at a limit': (entry) =>
    moved(entry)?.to === 'limited' || (entry.what === 'stored' && entry.state === 'limited'),
  'admitted by a limit': (entry) => moved(entry)?.from === 'limited' && ['ready', 'running'].includes(moved(entry)!.to),
  'fired by a schedule': (entry) => entry.what === 'stored' && entry.scheduled === true,
  'tried an open breaker': (entry) => entry.what === 'probe',
  'heard the end of a task': (entry) => entry.what === 'told' && entry.task !== undefined,
  'heard the end of a run': (entry) => entry.what === 'told' && entry.run !== undefined,
  'forgotten by the store': (entry) => entry.what === 'rewound' && entry.gone.length + entry.back.length > 0,
  'taken over from its message': (entry) => entry.what === 'stored' && entry.adopted,
};

const each = (kinds: readonly string[], what: string, least: number): Floors =>
  Object.fromEntries(kinds.map((kind) => [`${what} ${kind}`, least]));

/**
 * For the first N seeds. About half the actual counts, so that a product change that shifts the random sequence does
 * not fail the test.
 */
export const SEEDS = 75;
export const FLOORS: Floors = {
  completed: 225,
  retried: 115,
  'died by itself': 45,
  'fell with another': 20,
  'released by another': 55,
  suspended: 65,
  resumed: 57,
  'assigned without a queue': 50,
  'declined by its agent': 3,
  approved: 10,
  redriven: 3,
  cancelled: 7,
  'ended by its deadline': 5,
  'ended by its timeout': 10,
  'stored for later': 6,
  'crashed in its handler': 50,
  rescued: 70,
  'refused as stale': 1,
  'waited at a limit': 7,
  'admitted by a limit': 6,
  'fired by a schedule': 15,
  'tried an open breaker': 12,
  'heard the end of a task': 240,
  'heard the end of a run': 30,
  ...each(FAULT_KINDS, 'fault', 4),
  ...each(OPERATION_KINDS, 'asked', 4),
};

export const REWIND_SEEDS = 35;
export const REWIND_FLOORS: Floors = {
  completed: 60,
  'forgotten by the store': 6,
  'taken over from its message': 6,
  'refused as stale': 2,
};

export class Work {
  readonly #counts = new Map<string, number>();

  add(plan: DrawnPlan, { history }: SimulationReport): void {
    const kindOf = new Map(plan.operations.map(({ id, kind }) => [id, kind]));
    for (const entry of history.entries) {
      for (const [kind, did] of Object.entries(happened)) if (did(entry)) this.#count(kind);
      if (entry.what === 'fault') this.#count(`fault ${entry.text.split(' ')[0]}`);
      if (entry.what === 'answered' && entry.code === undefined) this.#count(`asked ${kindOf.get(entry.operation)}`);
    }
  }

  #count(kind: string): void {
    this.#counts.set(kind, (this.#counts.get(kind) ?? 0) + 1);
  }

  /** The kinds below their minimum, as 'kind: count of floor'. */
  short(floors: Floors): string[] {
    return Object.entries(floors)
      .map(([kind, least]) => ({ kind, least, count: this.#counts.get(kind) ?? 0 }))
      .filter(({ count, least }) => count < least)
      .map(({ kind, count, least }) => `${kind}: ${count} of ${least}`);
  }
}
