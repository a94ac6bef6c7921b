// Ends an attempt whose code has thrown: drops the failures of the steps that run again, and decides whether the task may
// be retried.

import { errorMessage, propertyOf } from '../../../base/errors/record.js';
import { adviceOf, EXHAUSTED } from '../../../base/errors/retry-advice.js';
import { FINAL_ADVICE } from '../../queue/attempt/begun-work.js';
import { FailureIsFinal } from '../histories/errors.js';
import type { StepEntry } from '../histories/history.js';
import { abandonTasks, type ThrownCode } from './abandoned.js';
import type { Host } from './host.js';
import { tagOfFailure } from './lost-failure.js';
import { lastAnswer, recordedAnswerAdvice } from './recorded-answer.js';
import { repeatsOfHandler, repeatsOfWorkflow } from './repeats.js';
import { defersTask, withoutRetry } from './run-code.js';
import type { CodeStep } from './step.js';
import type { TaskView } from './task-view.js';

/** What an HTTP agent reports about the steps of code that has thrown. */
export interface ReportedFailures {
  /** The steps that the code has begun, or at least those that failed or are open. */
  readonly begun: readonly string[];
  /** The steps whose errors the code has thrown. */
  readonly causes: readonly string[];
  /** The causes that have a retry policy. */
  readonly retried: readonly string[];
  /** The steps whose results have caused the error. */
  readonly unusable: readonly string[];
  /** The code has begun an effect that is no step since it received its last completion. */
  readonly hasActed?: boolean;
}

export interface FailedAttempt extends ThrownCode {
  readonly host: Host;
  readonly view: TaskView;
  /** The steps whose results have caused the error, and which must therefore run again. */
  readonly unusable: () => readonly string[];
}

/** Call when no code of a step is running. Resolves to the error with which the attempt fails. */
export async function endFailedAttempt(
  error: unknown,
  reported: ReportedFailures | undefined,
  attempt: FailedAttempt,
): Promise<unknown> {
  const { host, history, view, failures, isWorkflow, asked, lastDelivered, unusable } = attempt;
  const { progress } = history;
  const hasFailed = (name: string): boolean => progress.steps.get(name)?.error !== undefined;
  // A report that is repeated finds its failures dropped.
  const causes = reported?.causes.filter(hasFailed) ?? failures.stepsIn(error);
  const wereRetried = causes.every((name) => (progress.steps.get(name)?.attempts ?? 0) > 1);
  const begun = [...(reported?.begun ?? asked.keys())];
  const failed = begun.filter(hasFailed);
  // A failure may have become final in a write that is still in progress.
  if (failed.length > 0) await history.append([]);
  const names = isWorkflow
    ? repeatsOfWorkflow(progress, failed, causes, lastDelivered)
    : repeatsOfHandler(progress, failed, causes);
  names.push(...unusable());
  const asksAgain = names.some((name) => progress.roleOf(name) === 'model');
  const mayBlameAnswer = !asksAgain && propertyOf(error, 'name') !== 'MusterError';
  const answer = mayBlameAnswer && names.length + causes.length === 0 ? lastAnswer(progress) : undefined;
  if (answer !== undefined && (await keepsFailing(answer, reported, attempt))) names.push(answer.name);
  const entries = abandonTasks(error, begun, causes, attempt);
  if (names.length > 0) {
    const tag = await tagOfFailure(host, view, error);
    entries.push({ kind: 'repeat', names, keepsKeys: true, ...(isWorkflow && { keepsPlaces: true }), ...tag });
  }
  if (entries.length > 0) await history.append(entries);

  const advice = mayBlameAnswer ? recordedAnswerAdvice(host.id, progress, isWorkflow) : undefined;
  if (advice !== undefined) Reflect.defineProperty(Object(error), FINAL_ADVICE, { value: advice, configurable: true });

  const final = causes.find((name) => !names.includes(name));
  const wasReplayed = async (): Promise<boolean> =>
    ((await view.call(() => host.client.instance.ports.tasks.find(host.id)))?.deaths ?? 0) > 0;
  if (final !== undefined && (await wasReplayed())) {
    const why = errorMessage(failures.errorOf(final) ?? progress.steps.get(final)?.error);
    return FailureIsFinal(host.id, final, why, { cause: error });
  }
  const policyOf = (name = '') => (asked.get(name)?.step as CodeStep<unknown> | undefined)?.retry;
  const retried = reported?.retried ?? causes.filter((name) => policyOf(name) !== undefined);
  // Another attempt would fail in the same way, or multiply the retries of the step.
  if (final === undefined && (retried.length === 0 || defersTask(error))) return error;
  // The steps may run again, so the task can still outlast an outage.
  if (final === undefined && wereRetried && adviceOf(error, 0).retryable)
    Reflect.defineProperty(Object(error), EXHAUSTED, { value: true });
  return withoutRetry(error, policyOf(retried[0]));
}

/** Whether an earlier attempt has failed after this answer too, and the code has done nothing with it. */
async function keepsFailing(
  { name, at = 0 }: StepEntry,
  reported: ReportedFailures | undefined,
  { host, history, view, asked, order, lastDelivered }: FailedAttempt,
): Promise<boolean> {
  const { progress } = history;
  const hasActed = reported?.hasActed ?? order?.mayHaveReplaced(asked.get(name)?.work, host.id);
  const isReached = lastDelivered !== undefined && lastDelivered.number >= progress.steps.get(name)!.number;
  if (hasActed || !isReached || progress.waits.size > 0 || progress.isFinal(name)) return false;
  const attempts = await view.call(() => host.client.instance.ports.tasks.history(host.id));
  return attempts.some(({ error, ended_at }) => error?.code !== 'AGENT_LOST' && Date.parse(ended_at) >= at);
}
