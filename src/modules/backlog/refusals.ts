// Why a repair leaves a task unchanged.
//
// Invariant: a move carries nothing to the target that was decided or recorded for another capability.

import { batched } from '../../base/async/batch.js';
import { InvalidInput } from '../../base/errors/errors.js';
import { readCapabilities } from '../../base/names.js';
import { isSpread } from '../../base/partitions.js';
import type { CoreInstance } from '../../core/instance.js';
import { rankedAs, takesNewWork } from '../../core/policies/releases/rules.js';
import { findGuard } from '../../core/policies/untrusted/guard.js';
import { CONVERSATION_LABEL } from '../../core/ports/reserved-names.js';
import { isRunByManagers } from '../../core/queue/task/rules/of-managers.js';
import { RUN_PATTERN } from '../../core/queue/task/rules/of-pattern.js';
import { undoneBy } from '../../core/queue/task/rules/of-workflow.js';
import type { Task, TaskMessage } from '../../core/tasks/contract.js';
import { FORK_LABEL } from '../../core/workflows/histories/fork-label.js';
import { schemaChecks } from '../dead-letters/schema.js';

const refusal = (code: string, why: string) => ({ code, why });
/** The number of inputs from the blob store that are in memory together. */
const MAX_LOADED = 25;
const AGAIN = 'cancel it and submit it again';

export const REFUSALS = {
  compensation: refusal('COMPENSATION', 'it undoes the steps of a workflow; to give that up, cancel it by its id'),
  descendants: refusal('SCOPE', 'it has descendants outside the scope of these credentials'),
  started: refusal('STARTED', `it has started, and its recorded work belongs to its handler; ${AGAIN}`),
  addressed: refusal('ADDRESSED', 'it is addressed to one agent; select it by that agent to let any agent run it'),
  approval: refusal('APPROVAL', `its approval is for its present capability and agent; ${AGAIN}`),
  unique: refusal('UNIQUE_KEY', `its unique key belongs to its present capability; ${AGAIN}`),
  builtIn: refusal(
    'BUILT_IN',
    'it is a notification, a delivery, a pattern or the turn of a chat, which no other handler can run',
  ),
  scope: refusal('SCOPE', 'the API key that submitted it may not use the target; submit it with another key'),
  untrusted: refusal('UNTRUSTED', 'it is untrusted work, which the target refuses'),
  spread: refusal('PARTITION', `it may be in any partition, and the target is not in MUSTER_SPREAD; ${AGAIN}`),
  changed: refusal('CHANGED', 'it changed at the same time, or its run is still being submitted; repeat this'),
};

const isBuiltIn = (capability: string): boolean => isRunByManagers(capability) || capability === RUN_PATTERN;

/** Resolves to a function that finds why a task must not move to `to`. Rejects with INVALID_INPUT. */
export async function moveCheck(instance: CoreInstance, to: string) {
  if (isBuiltIn(to)) throw InvalidInput('The target', `'${to}' is built in; name a capability of your agents`);
  const { ports, values, config } = instance;
  const [agents, releases] = await Promise.all([ports.agents.all(), ports.releases.all()]);
  const takers = agents.filter(
    ({ release }) => release === undefined || takesNewWork(rankedAs(releases, release, to), to),
  );
  const problemsOf = schemaChecks(takers);
  const guard = await findGuard(instance, to);
  const spreads = readCapabilities(config.MUSTER_SPREAD);
  const keys = await ports.apiKeys.list();
  const barred = new Set(
    keys
      .filter(({ scope }) => scope?.capabilities?.includes(to) === false)
      .map(({ id, agent }) => agent ?? `key:${id}`),
  );
  const problemOf = async (message: TaskMessage) => problemsOf(to, (await values.load(message)).parameters)[0];
  const problemOfBlob = batched(MAX_LOADED, (some: readonly TaskMessage[]) => Promise.all(some.map(problemOf)), 1);
  return async (task: Task, message: TaskMessage) => {
    if (undoneBy(message.parameters) !== undefined) return REFUSALS.compensation;
    if (await hasStarted(instance, task)) return REFUSALS.started;
    if (message.constraints?.requires_approval) return REFUSALS.approval;
    // The move then only removes the address.
    if (task.capability === to) return undefined;
    const isTurn = task.parent === undefined && task.labels?.[CONVERSATION_LABEL] !== undefined;
    if (isBuiltIn(task.capability) || isTurn) return REFUSALS.builtIn;
    if (message.unique !== undefined) return REFUSALS.unique;
    if (barred.has(message.submitted_by ?? '')) return REFUSALS.scope;
    if (task.untrusted !== undefined && guard === 'refuse') return REFUSALS.untrusted;
    if (isSpread(task.run) && !spreads(to)) return REFUSALS.spread;
    const problem = await (message.parameters_blob === undefined ? problemOf : problemOfBlob)(message);
    return problem === undefined ? undefined : refusal('INVALID_INPUT', `its input does not fit '${to}': ${problem}`);
  };
}

/** A workflow that was recovered, forked or stored again has a history, but no attempts. */
async function hasStarted({ ports }: CoreInstance, { id, attempt, labels, parent }: Task): Promise<boolean> {
  if (attempt > 0 || (parent === undefined && labels?.[FORK_LABEL] !== undefined)) return true;
  const history = await ports.workflows.find(id);
  return history !== undefined && (history.token > 0 || history.isHidden !== true);
}
