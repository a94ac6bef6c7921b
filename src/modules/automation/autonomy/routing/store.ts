// The store interface for learned routing. The registry records each choice of agent when it reserves a slot.
import type { RoutingMode } from './contract.js';
import type { RoutingStats } from './rules.js';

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

/** The percentage of tasks to route by cost, and the cost of a task at each agent. */
export interface Learned {
  readonly share: number | 'off';
  readonly costs: ReadonlyMap<string, number>;
  /** Applies instead to the tasks that have this label. Those with another value are routed by load. */
  readonly byLabel?: { readonly label: string; readonly values: ReadonlyMap<string, Omit<Learned, 'byLabel'>> };
}

/** The agent selected for an attempt, and the agent with the lowest learned cost. */
export interface Choice {
  readonly task: string;
  readonly attempt: number;
  readonly agent: string;
  readonly cheapest?: string;
}
