// All scenarios.
import { budgets } from './budgets.js';
import { collaboration } from './collaboration.js';
import { graphs } from './graphs.js';
import { handlers } from './handlers.js';
import { locks } from './locks.js';
import { packs } from './packs.js';
import type { Scenario } from './scenario.js';
import { triggers } from './triggers.js';
import { workflowFailures } from './workflow-failures.js';
import { workflowStates } from './workflow-states.js';
import { workflowWaits } from './workflow-waits.js';

export type Store = 'redis' | 'postgres';

/** Their data is in PostgreSQL if MUSTER_POSTGRES_URL is set. */
const IN_EITHER_STORE = [...workflowWaits, ...workflowStates, ...workflowFailures, ...graphs];

export const SCENARIOS: Readonly<Record<Store, readonly Scenario[]>> = {
  redis: [...IN_EITHER_STORE, ...handlers, ...locks, ...collaboration, ...budgets, ...triggers, ...packs],
  postgres: IN_EITHER_STORE,
};

export function scenarioNamed(name: string): Scenario {
  const found = SCENARIOS.redis.find((scenario) => scenario.name === name);
  if (found === undefined) throw new Error(`The recorded scenario '${name}' is not defined.`);
  return found;
}
