// Harness for the AgentStore suites: a registry with a manual clock, and agent cards.

import type { BreakerStore } from '../../../src/core/policies/breakers/redis-store.js';
import type { AgentCard, AgentRecord } from '../../../src/core/registry/contract.js';
import type { AgentStore } from '../../../src/core/registry/store.js';

export const LEASE = 15_000;

export interface AgentStoreWorld {
  readonly store: AgentStore;
  /** A second process that shares the same registry. */
  another(): Promise<AgentStore>;
  /** Advances the clocks of the store and of every process. */
  pass(ms: number): void;
  /** The instance runs these tasks now. */
  hold(instance: string, tasks: readonly string[]): Promise<void>;
  /** Connects an instance's process to its channel. */
  connect(instance: string): Promise<void>;
  cut(instance: string): Promise<void>;
  /** Opens these breakers for the given duration. */
  breakers(names: readonly string[], forMs: number): Promise<void>;
  close(): Promise<void>;
}

export function aCard(agent: string, over: Partial<AgentCard> = {}): AgentCard {
  return {
    agent_id: agent,
    agent_name: `Agent ${agent}`,
    capabilities: [aCapability('code-review')],
    capacity: 2,
    tags: [],
    metadata: {},
    ...over,
  };
}

export function aCapability(name: string): AgentCard['capabilities'][number] {
  return { name, description: '', parameters: {}, tags: [] };
}

/** Creates a harness per test, with shortcuts for common operations. */
export function eachWorld(make: () => Promise<AgentStoreWorld>) {
  let world: AgentStoreWorld;
  beforeEach(async () => {
    world = await make();
  });
  afterEach(() => world.close());
  return {
    world: () => world,
    join: (agent: string, over: Partial<AgentCard> = {}, instance = `${agent}-aaaaaa`): Promise<AgentRecord> =>
      world.store.join(aCard(agent, over), instance, 'full', LEASE),
    recordOf: async (agent: string): Promise<AgentRecord | undefined> =>
      (await world.store.all()).find((record) => record.agent_id === agent),
  };
}

export async function openAll(store: BreakerStore, names: readonly string[], forMs: number): Promise<void> {
  const rules = { windowMs: 30_000, volume: 20, percent: 50, openMs: 5000, maxOpenMs: 120_000 };
  for (const name of names) await store.open(name, { by: 'test', reason: 'test', rules, forMs });
}
