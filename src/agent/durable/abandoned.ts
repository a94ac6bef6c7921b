// Finds the tasks that a failed attempt may have done without, whose dead letters must not be replayed.
import { isBeside, tasksBlamedBy, type Wait } from '../../features/tasks/replay/blame.js';
import type { Entry, Numbered, StepEntry } from '../../features/workflows/history.js';
import type { Failures } from './failures.js';
import type { History } from './history.js';
import { beganAt, isOutrun } from './repeats.js';
import type { Step } from './step.js';

export interface ThrownCode {
  readonly history: History;
  readonly failures: Failures;
  readonly isWorkflow: boolean;
  /** The steps that the code has begun in this attempt. */
  readonly asked: ReadonlyMap<string, { readonly step: Step }>;
  readonly lastDelivered: Numbered<StepEntry> | undefined;
}

/**
 * The entries that update Progress.abandoned. Call it before the failed steps are dropped.
 * `begun`: the steps of this attempt. `causes`: those whose errors the code has thrown.
 */
export function abandonTasks(
  error: unknown,
  begun: readonly string[],
  causes: readonly string[],
  { history: { progress }, failures, asked, isWorkflow, lastDelivered }: ThrownCode,
): Entry[] {
  const { steps, waits } = progress;
  const taskOf = (name: string): string | undefined => {
    const [end, wait] = [steps.get(name), waits.get(name)];
    return end?.error === undefined ? (wait?.for === 'task' ? wait.target : undefined) : end.task;
  };
  const waitOf = (name: string): Wait => {
    const [end, step] = [steps.get(name), asked.get(name)?.step];
    return {
      beganAt: end === undefined ? waits.get(name)!.at : beganAt(end),
      ended: end?.number ?? Infinity,
      capability: step?.kind === 'task' ? step.submits?.capability : undefined,
      isUnseen: failures.errorOf(name) === undefined,
    };
  };
  const blamed = new Set<string | undefined>(tasksBlamedBy(error));
  const fatal = new Set([...causes, ...begun.filter((name) => blamed.has(taskOf(name)))]);
  const fatalWaits = [...fatal].map(waitOf);
  const last = causes.length > 0 || !steps.has(lastDelivered?.name ?? '') ? causes : [lastDelivered!.name];
  // The effects of a workflow are steps, so its history shows whether it has handled a failure.
  const isAbandoned = (name: string): boolean =>
    isWorkflow
      ? waits.has(name) && isOutrun(progress, waits.get(name)!, last)
      : !fatalWaits.some((cause) => isBeside(waitOf(name), cause));

  const abandoned = new Set(progress.abandoned);
  const unanswered = begun.filter((name) => taskOf(name) !== undefined);
  for (const name of unanswered) abandoned.delete(taskOf(name)!);
  for (const name of unanswered) if (!fatal.has(name) && isAbandoned(name)) abandoned.add(taskOf(name)!);
  for (const name of fatal) abandoned.delete(taskOf(name) ?? '');
  const isSame = abandoned.size === progress.abandoned.length && progress.abandoned.every((id) => abandoned.has(id));
  return isSame ? [] : [{ kind: 'final', steps: [], abandoned: [...abandoned] }];
}
