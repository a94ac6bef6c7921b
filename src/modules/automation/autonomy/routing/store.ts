// The store interface for learned routing. The registry records each choice of agent when it reserves a slot.
import type { Choice, Learned } from '../../../../core/queue/registry/memory-world.js';
import type { RoutingMode } from './contract.js';
import type { RoutingStats } from './rules.js';

export type { Choice, Learned };

export interface SetMode {
  readonly mode: RoutingMode;
  readonly by: string;
}

/** Methods reject with STORE_UNAVAILABLE, and are safe to retry. */
export interface RoutingStore {
  /** The capabilities that have recorded attempts. */
  capabilities(): Promise<readonly string[]>;
  /** The recorded attempts whose outcome has not been processed yet. */
  chosen(capability: string): Promise<readonly Choice[]>;
  forget(capability: string, choices: readonly Choice[]): Promise<void>;
  /** By capability. */
  stats(): Promise<ReadonlyMap<string, RoutingStats>>;
  /** Stores the statistics, and the costs that the registry routes by for the next minute. */
  saveStats(capability: string, stats: RoutingStats, learned: Learned): Promise<void>;
  /** Deletes all data of a capability except its mode. */
  remove(capability: string): Promise<void>;
  /** The modes that operators have set, by capability. */
  modes(): Promise<ReadonlyMap<string, SetMode>>;
  /** undefined restores the default mode. */
  setMode(capability: string, mode: SetMode | undefined): Promise<void>;
}
