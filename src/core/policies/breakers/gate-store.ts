// The part of the task store that enforces pauses and breakers.
import type { BreakerState } from './redis-store.js';

/** The paused capabilities, and the fleet-wide breakers that are not closed. */
export interface ClosedGates {
  readonly paused: readonly string[];
  readonly breakers: readonly (readonly [name: string, state: BreakerState])[];
}

/** A closed gate withholds tasks: see gates.lua. */
export interface GateStore {
  /** Replaces the pauses and breakers that this store enforces. For partitions that do not store them themselves. */
  setGates(gates: ClosedGates): Promise<void>;
}
