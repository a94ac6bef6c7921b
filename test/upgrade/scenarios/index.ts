// All scenarios.
import { ai } from './ai.js';
import { archive } from './archive.js';
import { budgets } from './budgets.js';
import { chats, finishedChat } from './chats.js';
import { collaboration } from './collaboration.js';
import { graphs } from './graphs.js';
import { handlers } from './handlers.js';
import { limits } from './limits.js';
import { locks } from './locks.js';
import { packs } from './packs.js';
import { python } from './python.js';
import { pythonAi } from './python-ai.js';
import { pythonGraphs } from './python-graphs.js';
import type { Scenario } from './scenario.js';
import { spendingTenant, tenants } from './tenants.js';
import { trees } from './trees.js';
import { triggers } from './triggers.js';
import { webhooks } from './webhooks.js';
import { workflowChanges } from './workflow-changes.js';
import { workflowData } from './workflow-data.js';
import { workflowFailures } from './workflow-failures.js';
import { workflowStates } from './workflow-states.js';
import { workflowWaits } from './workflow-waits.js';
import { workspaces } from './workspaces.js';

/** The scenarios of one recording. */
export type Suite = 'redis' | 'postgres' | 'python' | 'archive';

export const usesPostgres = (suite: Suite): boolean => suite === 'postgres' || suite === 'archive';

/** Their data is in PostgreSQL if MUSTER_POSTGRES_URL is set. */
const IN_EITHER_STORE = [
  ...workflowWaits,
  ...workflowStates,
  ...workflowFailures,
  ...graphs,
  ...workflowData,
  ...ai,
  ...chats,
  ...tenants,
  ...workflowChanges,
  ...workspaces,
];

export const SCENARIOS: Readonly<Record<Suite, readonly Scenario[]>> = {
  redis: [
    ...IN_EITHER_STORE,
    ...handlers,
    ...locks,
    ...collaboration,
    ...budgets,
    ...triggers,
    ...packs,
    ...limits,
    ...trees,
    ...webhooks,
  ],
  postgres: IN_EITHER_STORE,
  python: [...python, ...pythonGraphs, ...pythonAi],
  archive: [...archive, finishedChat, spendingTenant],
};

export function scenarioNamed(name: string): Scenario {
  const found = Object.values(SCENARIOS)
    .flat()
    .find((scenario) => scenario.name === name);
  if (found === undefined) throw new Error(`The recorded scenario '${name}' is not defined.`);
  return found;
}
