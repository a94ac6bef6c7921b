// Failed steps run again only after a failure that the task store has counted. An attempt marks them in the history
// first and is settled afterwards, and no transaction covers both. If the attempt is lost in between, the next one
// reinstates the steps, so that the code throws the same error again and that failure is settled.
import { adviceOf } from '../../../base/errors/retry-advice.js';
import type { FailingAttempt } from '../histories/history.js';
import type { History } from './history.js';
import type { Host } from './host.js';
import { defersTask } from './run-code.js';
import type { TaskView } from './task-view.js';
import { trialOf } from './trial.js';

/** The tag for the `repeat` entry of an attempt that fails with this error. */
export async function tagOfFailure(host: Host, view: TaskView, error: unknown): Promise<{ after?: FailingAttempt }> {
  // A deferral uses up no attempt, and the task store keeps no record that distinguishes it from a hand-back.
  if (defersTask(error) || adviceOf(error, host.client.instance.ports.clock.now()).rateLimited === true) return {};
  return { after: { attempt: host.attempt, deaths: await deathsOf(host, view) } };
}

/** Call before the code runs. */
export async function reinstateLostFailure(host: Host, view: TaskView, history: History): Promise<void> {
  const failing = history.progress.failingAttempt;
  // A task that was stored again, or copied for a check, has no record of its earlier attempts and deaths.
  if (failing === undefined || history.wasDead || trialOf(host) !== undefined) return;
  // Not `failed_attempts`, which is reset when a workflow makes progress.
  const past = await view.call(() => host.client.instance.ports.tasks.history(host.id));
  if (past.some(({ attempt, error }) => attempt >= failing.attempt && error.code !== 'AGENT_LOST')) return;
  // The task has died of another cause, such as its deadline, and a replay repeats the failed steps.
  if ((await deathsOf(host, view)) > failing.deaths) return;
  await history.append([{ kind: 'reinstate' }]);
}

async function deathsOf({ client, id }: Host, view: TaskView): Promise<number> {
  return (await view.call(() => client.instance.ports.tasks.find(id)))?.deaths ?? 0;
}
