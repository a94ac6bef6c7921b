// Gives each integration its own stores. core/adapter/ has the services that they share.

import { historiesOf } from '../core/adapter/history.js';
import { requireCreated } from '../core/policies/budgets/tasks/unknown-tenants.js';
import { submitTask } from '../core/tasks/client.js';
import type { ChatDeps } from '../integrations/chat/conversations/ports.js';
import type { Instance } from './instance.js';
import type { Stores } from './stores.js';

type Owner = { readonly instance: Instance };

export const answerCacheOf = ({ instance }: Owner): Stores['answers'] => instance.ports.answers;
export const graphStoreOf = ({ instance }: Owner): Stores['graphs'] => instance.ports.graphs;
export const lockLookupOf = ({ instance }: Owner): Pick<Stores['locks'], 'find'> => instance.ports.locks;

export const chatDepsOf = ({ instance }: Owner): ChatDeps => ({
  conversations: instance.ports.conversations,
  tasks: instance.ports.tasks,
  agents: instance.ports.agents,
  histories: historiesOf({ instance }),
  output: instance,
  clock: instance.ports.clock,
  emitter: instance.emitter,
  ending: instance.ending,
  isTrial: instance.ports.trials !== undefined,
  identity: () => instance.identity,
  submit: (spec, options) => submitTask(instance, spec, undefined, options),
  requireTenant: (tenant) => requireCreated(instance.ports, tenant),
  cancelTree: (task, by) => instance.taskCommands.cancel(task, { by }),
  recover: async (task) => (await instance.backup?.recover(task)) ?? false,
});
