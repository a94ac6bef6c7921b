// Waits for the outcome of a task or run.
import type { WaitOptions } from '../../base/waiting.js';
import { markOfResult } from '../../core/queue/task/untrusted/contract.js';
import type { RunOutcome } from '../../core/queue/waits/store.js';
import type { TaskHandle } from '../../core/tasks/client.js';
import type { TaskOutcome } from '../../core/tasks/contract.js';
import { outcomeOf } from '../../core/tasks/read-result.js';
import { refusalBehind, refusedOutcome } from '../../core/tasks/refusals.js';
import type { Scope } from './scope.js';
import { waitWith } from './wait-options.js';

type Options = WaitOptions | AbortSignal | undefined;

export async function awaitTask(scope: Scope, task: TaskHandle | string, options: Options): Promise<TaskOutcome> {
  const id = String(task);
  const { outcomes, ports } = scope.instance;
  const outcome = await waitFor(scope, id, options, (until) => outcomes.wait(id, until)).catch(async (error) =>
    refusedOutcome(id, await refusalBehind(ports.letters, id, error)),
  );
  if (outcome.untrusted !== undefined) await scope.caller.read(markOfResult(outcome));
  return outcomeOf(task, outcome);
}

export function awaitRun(scope: Scope, id: string, options: Options): Promise<RunOutcome> {
  const { outcomes, ports } = scope.instance;
  return waitFor(scope, id, options, (until) => outcomes.waitForRun(id, until)).catch(async (error) => {
    await refusalBehind(ports.letters, id, error);
    return { run: id, status: 'failed' };
  });
}

function waitFor<T>(scope: Scope, id: string, options: Options, wait: (until?: AbortSignal) => Promise<T>): Promise<T> {
  scope.checkOpen();
  const { instance, calls, during } = scope;
  const relayed = (until?: AbortSignal) => instance.pendingTasks.onceRelayed(id, () => wait(until), until);
  return waitWith(instance, calls, id, options, (signal) => during(id, relayed, signal));
}
