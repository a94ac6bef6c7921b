// Brings a task up to date with its history in PostgreSQL, after Redis has returned to an earlier state.

import type { CoreInstance } from '../../instance.js';
import type { Conclusion } from '../../ports/recovery/store.js';
import { endGraceOf } from '../../queue/attempt/grace.js';
import { cachedBy } from '../../tasks/cached.js';
import { isFinal } from '../../tasks/contract.js';
import { conclude, conclusionOf, readStepTasks, recoveryStoreOf } from './conclusions.js';
import { arrivedFor } from './missed-wakeups.js';
import { adopt } from './ownership.js';
import { completeRecovery, submissionOf } from './recovery.js';
import { isCancelledByCaller } from './rules.js';
import type { StoredWorkflow } from './store.js';

/** `intactUntil`: Redis reflects the changes of the history from before this time. Idempotent. */
export async function catchUp(instance: CoreInstance, history: StoredWorkflow, intactUntil: number): Promise<void> {
  const { ports, taskCommands } = instance;
  const { id, ended, hasTask, token, updatedAt } = history;
  const store = recoveryStoreOf(instance, id);
  const facts = hasTask && updatedAt >= intactUntil ? await store.facts(id) : undefined;
  if (facts === undefined || facts.state === 'completed') return;
  // A token is the time of its attempt in µs. A task that an earlier recovery stored has none, but reflects those before it.
  const hasRunSince = token > (facts.token || facts.submittedAt * 1000);
  if (facts.state === 'dead' && ended?.as === 'failed' && (ended.death ?? 1) <= facts.deaths) return;
  if (isFinal(facts.state) && !hasRunSince) return;
  const task = await ports.tasks.find(id);
  if (task === undefined || !(await adopt(instance, history, task))) return;

  const { progress, tasks } = await readStepTasks(instance, history);
  for (const [step, conclusion] of tasks) await concludeStep(instance, step, conclusion);
  if (facts.state === 'dead') await revive(instance, id);
  // Otherwise the task was replayed after that end.
  const isEndLost = ended?.as === 'completed' || isCancelledByCaller(history) || (ended?.death ?? 0) > facts.deaths;
  // A task that an earlier recovery stored may wait for another approval than the recorded one.
  const isApprovalLost = history.isApproved === true && (hasRunSince || history.firstOwner === undefined);
  // Cached code keeps its token from one attempt to the next.
  const mayHaveRun = hasRunSince || (facts.state === 'suspended' && (await cachedBy(ports.tasks, id)) !== undefined);
  const conclusion = isEndLost ? await conclusionOf(instance, history) : undefined;
  if (conclusion !== undefined) await conclude(instance, history, conclusion);
  else if (facts.state === 'blocked' && isApprovalLost) await ports.tasks.approve(id);
  else if (facts.state === 'suspended' && (mayHaveRun || arrivedFor(task, history, progress) !== undefined))
    taskCommands.release(await ports.tasks.wake(id));
  if (history.isSaved === true) await completeRecovery(instance, history, (await ports.tasks.find(id)) ?? task);
}

async function concludeStep(instance: CoreInstance, id: string, conclusion: Conclusion): Promise<void> {
  const store = recoveryStoreOf(instance, id);
  const facts = await store.facts(id);
  if (facts === undefined || facts.state === 'completed' || facts.state === 'cancelled') return;
  // It has died in this Redis too, and may have been replayed since.
  if (conclusion.status !== 'completed' && facts.deaths > 0) return;
  // Its own history knows more, such as the tasks of its steps.
  const own = await instance.ports.workflows.find(id);
  if (own !== undefined) await catchUp(instance, own, 0);
  if (conclusion.status === 'completed' && facts.state === 'dead') await revive(instance, id);
  if (conclusion.status === 'completed' || own?.isSaved !== true) await store.conclude(id, conclusion);
}

/** Repeats a replay that Redis has lost, with the input that it had. */
async function revive(instance: CoreInstance, id: string): Promise<void> {
  const { tasks } = instance.ports;
  const [saved, body] = await Promise.all([submissionOf(instance, id), tasks.body(id)]);
  const edit = saved?.editNeedsApproval !== undefined && saved.body !== body && { body: saved.body };
  // The replay came after the grace period, whose end Redis may have lost too.
  const task = await tasks.find(id);
  if (task?.agent !== undefined) await endGraceOf(tasks, task, task.agent);
  while ((await tasks.redrive({ id, ...edit })).outcome === 'more');
}
