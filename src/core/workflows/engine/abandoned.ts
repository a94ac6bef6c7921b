// Finds the tasks that a failed attempt may have done without, whose dead letters must not be replayed.
import { tasksBlamedBy } from '../../tasks/replay/blame.js';
import { type OrderedWork, WaitOrder } from '../../worker/attempt/wait-order.js';
import type { Entry, Numbered, StepEntry } from '../histories/history.js';
import { encodeNote } from '../histories/notes.js';
import type { Progress } from '../histories/progress/progress.js';
import type { Failures } from './failures.js';
import type { History } from './history.js';
import { beganAt } from './repeats.js';
import type { Step } from './step.js';

export interface ThrownCode {
  readonly history: History;
  readonly failures: Failures;
  readonly isWorkflow: boolean;
  /** See Host.order. */
  readonly order: WaitOrder | undefined;
  /** The steps that the code has begun in this attempt. */
  readonly asked: ReadonlyMap<string, { readonly step: Step; readonly work?: OrderedWork | undefined }>;
  readonly lastDelivered: Numbered<StepEntry> | undefined;
}

/**
 * The entries that update Repeats.abandoned. Call it before the failed steps are dropped.
 * `begun`: the steps of this attempt. `causes`: those whose errors the code has thrown.
 */
export function abandonTasks(
  error: unknown,
  begun: readonly string[],
  causes: readonly string[],
  code: ThrownCode,
): Entry[] {
  const { history, asked, isWorkflow, lastDelivered } = code;
  const { progress } = history;
  const taskOf = (name: string): string | undefined => {
    const [end, wait] = [progress.steps.get(name), progress.waits.get(name)];
    return end?.error === undefined ? (wait?.for === 'task' ? wait.target : undefined) : end.task;
  };
  const groupOf = (name: string): object | undefined => {
    const step = asked.get(name)?.step;
    return step?.kind === 'task' ? step.group : undefined;
  };
  const blamed = new Set<string | undefined>(tasksBlamedBy(error));
  const fatal = new Set([...causes, ...begun.filter((name) => blamed.has(taskOf(name)))]);
  // A workflow runs only when it receives an outcome, so an error of its own is a reaction to the last.
  if (isWorkflow && fatal.size === 0 && lastDelivered?.error !== undefined) fatal.add(lastDelivered.name);
  const groups = new Set([...fatal].flatMap((name) => groupOf(name) ?? []));
  for (const name of begun) if (groups.has(groupOf(name)!)) fatal.add(name);

  const { order, works } = code.order ? { order: code.order, works: asked } : orderOfHistory(progress, causes);
  const isLeft = (name: string): boolean => {
    const work = works.get(name)?.work;
    return (!isWorkflow && fatal.size === 0) || work === undefined || order.mayHaveLeft(work, isWorkflow);
  };
  // Outcomes may arrive in another order in a later attempt, so only blame makes a task wanted again.
  const abandoned = new Set(progress.repeats.abandoned);
  for (const name of begun) if (taskOf(name) !== undefined && isLeft(name)) abandoned.add(taskOf(name)!);
  for (const name of fatal) {
    const task = taskOf(name);
    if (task === undefined) continue;
    if (order.mayHaveReplaced(works.get(name)?.work, history.workflow.id)) abandoned.add(task);
    else abandoned.delete(task);
  }
  const isSame =
    abandoned.size === progress.repeats.abandoned.length && progress.repeats.abandoned.every((id) => abandoned.has(id));
  return isSame ? [] : [encodeNote('abandoned', [...abandoned])];
}

/** For code in an HTTP agent, whose attempt spans several executions. */
function orderOfHistory({ steps, waits }: Progress, causes: readonly string[]) {
  const order = new WaitOrder();
  const works = new Map<string, { readonly work: OrderedWork }>();
  const begins = [
    ...[...steps.values()].map((end) => ({ name: end.name, at: beganAt(end), isEnd: false })),
    ...[...waits.values()].map(({ step, at }) => ({ name: step, at, isEnd: false })),
  ];
  const lastBegin = begins.reduce((last, { at }) => Math.max(last, at), 0);
  const lastCause = causes.reduce((last, name) => Math.max(last, steps.get(name)!.number), 0);
  // Within one millisecond, a step ends before the next begins, but after its own beginning.
  const ends = [...steps.values()]
    .filter(({ number, at = 0 }) => number <= lastCause || at <= lastBegin)
    .map(({ name, at = 0, ms }) => ({ name, at: at + (ms ? -0.5 : 0.5), isEnd: true }));
  for (const { name, at, isEnd } of [...begins, ...ends].sort((a, b) => a.at - b.at))
    if (isEnd) order.receive(works.get(name)?.work);
    else works.set(name, { work: order.begin(at) });
  return { order, works };
}
