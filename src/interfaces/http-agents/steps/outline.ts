// Lists the steps of a history without their results. A library that names steps itself, such as muster.pydantic_ai,
// needs them before the replay arrives there, to find the record that belongs to a call.
import { propertyOf } from '../../../base/errors/record.js';
import type { Json } from '../../../base/json/value.js';
import { policyOf } from '../../../core/queue/attempt/rules/verdict.js';
import { undoneBy } from '../../../core/queue/task/rules/of-workflow.js';
import { History } from '../../../core/workflows/engine/history.js';
import type { Progress } from '../../../core/workflows/histories/progress/progress.js';
import type { Outline } from './contract.js';
import { type HostRequest, RemoteHost } from './host.js';
import { StepNames } from './names.js';

/** For a task that compensates, it is the history of the workflow. Rejects with LEASE_LOST. */
export async function outline(from: HostRequest): Promise<Outline> {
  const host = await RemoteHost.open(from);
  const { task, message, agent, capability } = host;
  const workflow = undoneBy(message.parameters) ?? host.id;
  const history = await History.of(host, workflow);
  const offered = (await host.client.instance.agents()).offered(agent, capability)?.retry;
  return {
    workflow,
    steps: history === undefined ? [] : new StepNames(history.progress, capability).givenIn(stepsIn(history.progress)),
    retry: { max_attempts: task.max_attempts, ...policyOf({ message, offered }) },
    has_failed: task.failed_attempts + task.lost_attempts > 0 || task.outage !== undefined,
    ...(task.deaths ? { is_replayed: true } : {}),
  };
}

function stepsIn(progress: Progress): Outline['steps'] {
  const { steps, waits } = progress;
  return [...steps, ...waits]
    .filter(([, entry]) => propertyOf(entry, 'within') === undefined)
    .sort(([, a], [, b]) => a.number - b.number)
    .map(([name]) => ({
      name,
      has_ended: steps.has(name),
      role: progress.roleOf(name),
      follows_undone: progress.compensation.mayBeOutdated.has(name) || undefined,
      prompt:
        progress.roleOf(name) !== 'application'
          ? (propertyOf(steps.get(name)?.output, 'prompt') as Json | undefined)
          : undefined,
    }));
}
