// All scenarios.
import { ai } from './ai.js';
import { aiKeys } from './ai-keys.js';
import { archive } from './archive.js';
import { backlog } from './backlog.js';
import { browserTool } from './browser-tools.js';
import { budgets } from './budgets.js';
import { chats, finishedChat } from './chats.js';
import { clientCalls } from './client-calls.js';
import { collaboration } from './collaboration.js';
import { deadLetters, heldDeadLetters } from './dead-letters.js';
import { chatsAt02 } from './defaults-0.2-chats.js';
import { deploymentAt02 } from './defaults-0.2-deployment.js';
import { graphsAt02 } from './defaults-0.2-graphs.js';
import { workflowsAt02 } from './defaults-0.2-workflows.js';
import { estimates, interruptedReservation } from './estimates.js';
import { graphs } from './graphs.js';
import { handlers } from './handlers.js';
import { leastConnections } from './least-connections.js';
import { limits } from './limits.js';
import { locks } from './locks.js';
import { outbox } from './outbox.js';
import { packs } from './packs.js';
import { published } from './published.js';
import { python } from './python.js';
import { pythonAi } from './python-ai.js';
import { pythonDefaults02 } from './python-defaults-0.2.js';
import { pythonGraphs } from './python-graphs.js';
import { resumption } from './resumption.js';
import { retries } from './retries.js';
import { routes } from './routes.js';
import { runs } from './runs.js';
import type { Scenario } from './scenario.js';
import { sites } from './sites.js';
import { spareMessages } from './spare-messages.js';
import { subscriptions } from './subscriptions.js';
import { ownedNames, separateNames, tenantThreads } from './tenant-names.js';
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
export type Suite =
  'redis' | 'postgres' | 'python' | 'archive' | 'defaults-0.2' | 'python-defaults-0.2' | 'defaults-0.3' | 'delivery';

export const usesPostgres = (suite: Suite): boolean => suite !== 'redis' && suite !== 'python';
export const usesPython = (suite: Suite): boolean => suite.startsWith('python') || suite === 'defaults-0.3';
/** The level of defaults at which releases up to 0.6.0 record a suite. Later ones have only the level 0.3. */
export const levelOf = (suite: Suite): '0.2' | '0.3' =>
  suite === 'defaults-0.3' || suite === 'delivery' ? '0.3' : '0.2';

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
  ...aiKeys,
  ...estimates,
  ...deadLetters,
  tenantThreads,
];

const IN_PYTHON = [...python, ...pythonGraphs, ...pythonAi];

export const SCENARIOS: Readonly<Record<Suite, readonly Scenario[]>> = {
  redis: [
    ...IN_EITHER_STORE,
    ...handlers,
    ...clientCalls,
    ...locks,
    ...collaboration,
    ...budgets,
    ...triggers,
    ...packs,
    ...limits,
    ...trees,
    ...webhooks,
    ownedNames,
  ],
  postgres: IN_EITHER_STORE,
  python: IN_PYTHON,
  archive: [...archive, finishedChat, spendingTenant],
  'defaults-0.2': [...workflowsAt02, ...graphsAt02, ...chatsAt02, deploymentAt02],
  'python-defaults-0.2': pythonDefaults02,
  'defaults-0.3': [
    ...IN_EITHER_STORE,
    ...IN_PYTHON,
    ...handlers,
    ...clientCalls,
    ...separateNames,
    browserTool,
    interruptedReservation,
    heldDeadLetters,
    sites,
  ],
  delivery: [
    ...published,
    ...routes,
    ...subscriptions,
    ...outbox,
    ...resumption,
    ...backlog,
    ...retries,
    ...leastConnections,
    ...spareMessages,
    ...runs,
  ],
};

export function scenarioNamed(name: string): Scenario {
  const found = Object.values(SCENARIOS)
    .flat()
    .find((scenario) => scenario.name === name);
  if (found === undefined) throw new Error(`The recorded scenario '${name}' is not defined.`);
  return found;
}
