// Skips a task, or completes it with a result, for an operator. In both cases its dependents start, and its run does not
// fail because of it.

import { isDeepStrictEqual } from 'node:util';
import { InvalidInput } from '../../base/errors/errors.js';
import { isStoreOutage } from '../../base/errors/store-outage.js';
import { encodeResult } from '../../base/json/encode.js';
import { redactText } from '../../base/telemetry/redact.js';
import type { CoreInstance } from '../instance.js';
import { type Decider, recordable } from '../journal/decisions.js';
import { requireAccess } from '../permissions.js';
import { deadLetterIdOf } from '../queue/dead-letters/message.js';
import { DecisionNotSaved, OutcomeFixed, TaskNotFound } from '../queue/task/errors.js';
import { rootOfTask } from '../queue/task/lineage.js';
import { COMPLETED_BY_REQUEST } from '../queue/task/rules/states.js';
import { decisionAbout } from './approvals/decision.js';
import type { Task } from './contract.js';
import type { Resolution, ResolveAnswer } from './control/store.js';

/** Without `completion`, the task is skipped. */
export interface ResolveRequest extends Decider {
  readonly reason: string;
  readonly completion?: { readonly result: unknown } | undefined;
}

/** Resolves to false if an earlier call has done the same. Rejects with TASK_NOT_FOUND, OUTCOME_FIXED or INVALID_INPUT. */
export async function resolveTask(instance: CoreInstance, id: string, request: ResolveRequest): Promise<boolean> {
  const { ports, taskCommands, backup } = instance;
  const { completion, ...decider } = request;
  const task = (await ports.tasks.find(id)) ?? ((await backup?.recover(id)) ? await ports.tasks.find(id) : undefined);
  if (task === undefined) throw TaskNotFound(id);
  if (task.status === 'dead') await requireAccess(ports, 'deadLetters', `Resolving the dead task '${id}'`);
  const outcome = completion ? await completed(instance, task, completion.result) : skipped(request);
  const decision = await decisionAbout(ports, id, {
    ...decider,
    action: completion ? 'task.complete' : 'task.skip',
    object: id,
    details: { before: { status: task.status }, ...(completion && { result: recordable(completion.result) }) },
  });
  const resolution = { id, outcome, by: request.by, decision: { ...decision, ifStart: undefined } };
  let answer = await ports.tasks.resolve(resolution);
  while (answer.outcome === 'more') answer = await ports.tasks.resolve(resolution);
  if (answer.outcome === 'ended' && answer.reason === outcome.reason) {
    if (completion) await requireSameResult(instance, id, completion.result);
    return false;
  }
  if (answer.outcome !== 'resolved') throw refusalOf(id, answer);
  const hasEnded = answer.released.ended.some((end) => end.id === id);
  await Promise.all([
    hasEnded && saveResult(instance, task, outcome),
    taskCommands.followEnd(id, answer),
    answer.marked && taskCommands.trees.cancelBelow(answer.marked),
    task.status === 'dead' && settleLetter(instance, task),
    ports.journal.flush(),
  ]);
  if (answer.marked) await taskCommands.replacements.begin(id);
  return true;
}

/** The script has compared the result of a task that is still blocked. */
async function requireSameResult({ ports, values }: CoreInstance, id: string, given: unknown): Promise<void> {
  const task = await ports.tasks.find(id);
  if (task?.status !== 'completed') return;
  const { result } = await values.load(task);
  if (!isDeepStrictEqual(result ?? null, JSON.parse(encodeResult(given, 'The result'))))
    throw OutcomeFixed(id, 'it is completed already, with another result');
}

function skipped({ by, reason }: ResolveRequest): Resolution['outcome'] {
  const error = { code: 'SKIPPED', message: `${by} skipped it: ${redactText(reason)}` };
  return { state: 'cancelled', reason: 'skipped_by_request', error: JSON.stringify(error) };
}

async function completed(instance: CoreInstance, task: Task, result: unknown): Promise<Resolution['outcome']> {
  const { values } = instance;
  const what = `The result of task '${task.id}'`;
  const output = encodeResult(result, what);
  const problems = await problemsOf(instance, task.capability, JSON.parse(output));
  if (problems.length > 0) throw InvalidInput(what, problems.join('; '));
  const outcome = { state: 'completed', reason: COMPLETED_BY_REQUEST, output } as const;
  if (!values.isLarge(output)) return outcome;
  await values.checkSize(what, output);
  const ref = await values.offload(rootOfTask(task), output);
  return ref === undefined ? outcome : { ...outcome, output: JSON.stringify(ref), is_blob: true };
}

/** A result is valid if any registered agent could have returned it. */
async function problemsOf(instance: CoreInstance, capability: string, result: unknown): Promise<readonly string[]> {
  // Loaded on first use, since the validator is large.
  const { checkAgainst } = require('../../base/json/schema.js') as typeof import('../../base/json/schema.js');
  const offers = (await instance.agents()).byCapability(capability).flatMap(({ capabilities }) => capabilities);
  const verdicts = offers
    .filter(({ name }) => name === capability)
    .map((offer) => checkAgainst(offer.result ?? {}, result));
  return verdicts.find((problems) => problems.length === 0) ?? verdicts[0] ?? [];
}

/** A loss of Redis would otherwise resume the workflow. Rejects with STORE_UNAVAILABLE. */
async function saveResult({ backup }: CoreInstance, task: Task, { output, is_blob }: Resolution['outcome']) {
  if (output === undefined || (await backup?.types.isWorkflow(task.capability)) !== true) return;
  await backup!.saveResult(task.id, undefined, { output, isBlob: is_blob === true }).catch((cause) => {
    throw isStoreOutage(cause) ? DecisionNotSaved(task.id, { cause }) : cause;
  });
}

/** The script has invalidated the dead letter. This removes it from the index, and so from the counts. */
function settleLetter({ ports }: CoreInstance, { id, deaths = 0, finished_at }: Task): Promise<unknown> {
  const letter = { id: deadLetterIdOf(id, deaths), task: id, death: deaths, diedAt: Date.parse(finished_at!) };
  return ports.letters.settle([letter], 'redriven');
}

function refusalOf(id: string, answer: Exclude<ResolveAnswer, { outcome: 'resolved' | 'more' }>): Error {
  switch (answer.outcome) {
    case 'unknown':
      return TaskNotFound(id);
    case 'fell':
      return OutcomeFixed(id, 'one of its dependencies has not completed, so skip, complete or replay that task first');
    case 'stopping':
      return OutcomeFixed(id, 'its handler may still be running, so try again when that has returned');
    case 'deduplicated':
      return OutcomeFixed(id, `run '${answer.run}' holds the unique key of its run, so try again when that has ended`);
    case 'ended':
      if (answer.state === 'dead' && answer.reason === 'tree_cancelled')
        return OutcomeFixed(id, 'its tree or run was cancelled, so discard its dead letter, or replay it by id');
      if (answer.reason === 'replaced') return OutcomeFixed(id, 'newer work with the same unique key has replaced it');
      if (answer.reason === 'skipped') return OutcomeFixed(id, 'its branch has ended');
      if (answer.state === 'dead') return OutcomeFixed(id, 'its workflow has retried the step with another task');
      return OutcomeFixed(id, `it is ${answer.state} already${answer.reason && ` (${answer.reason})`}`);
  }
}
