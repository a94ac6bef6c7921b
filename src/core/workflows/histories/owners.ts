// Which agents may change a workflow over HTTP.
import type { Owners } from '../../access/contract.js';
import type { TaskLookup } from '../../queue/task/lookup.js';
import type { TaskMessage } from '../../tasks/contract.js';
import type { WorkflowStore } from './store.js';
import { findWorkflow } from './view.js';

/** A workflow that has not started yet has only its task. undefined: there is neither. */
export async function ownersOfWorkflow(
  { workflows, tasks }: { readonly workflows: WorkflowStore; readonly tasks: TaskLookup },
  { workflow_id: id }: { readonly workflow_id: string },
): Promise<Owners | undefined> {
  const stored = await findWorkflow(workflows, id);
  const body = stored?.hasTask === false ? undefined : await tasks.body(id);
  const task = body === undefined ? undefined : (JSON.parse(body) as TaskMessage);
  const capability = stored?.type ?? task?.capability;
  if (capability === undefined) return undefined;
  return {
    agents: [...(stored?.agents ?? []), ...(task?.submitted_by === undefined ? [] : [task.submitted_by])],
    capability,
    are: `agents that started the workflow, participate in it, or have credentials for the capability '${capability}'`,
  };
}
