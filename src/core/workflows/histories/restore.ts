// Restores a workflow to an earlier step or checkpoint, and makes its code run again from there.

import { InvalidInput, NotSupported } from '../../../base/errors/errors.js';
import type { CoreInstance } from '../../instance.js';
import { requireAccess } from '../../permissions.js';
import type { StepNames } from '../../ports/modules.js';
import { handBack } from '../../queue/attempt/settle.js';
import { runIdOfKey } from '../../queue/submit/prepare.js';
import { APPROVAL, EVENT, REFUSAL } from '../../queue/task/rules/reserved-keys.js';
import type { Task } from '../../tasks/contract.js';
import { QUESTION, REQUESTED, RISK } from '../../tasks/rules/approvals.js';
import type { StateData } from './contract.js';
import { StepNotFound, WorkflowEnded } from './errors.js';
import { type Entry, isInternal, type Numbered, type StepEntry } from './history.js';
import { eventKey } from './outside.js';
import type { Progress } from './progress/progress.js';
import { readProgress } from './read-progress.js';
import { keyOfStep } from './rules.js';
import type { Change, StoredWorkflow } from './store.js';

export interface Restore {
  readonly workflow: StoredWorkflow;
  /** The name of a step or checkpoint, or a position in the timeline. */
  readonly step: string | number;
  readonly by: string;
  readonly write: (change: Change) => Promise<StoredWorkflow>;
}

export async function restore(instance: CoreInstance, { workflow, step, by, write }: Restore): Promise<StoredWorkflow> {
  const { ports, emitter, taskCommands } = instance;
  const { id, hasTask } = workflow;
  if (hasTask && instance.backup !== undefined) {
    if (workflow.ended?.as === 'completed') throw WorkflowEnded(id, 'completed');
    await instance.backup.recover(id);
  }
  const task = hasTask ? await ports.tasks.find(id) : undefined;
  requireRestorable(workflow, task);
  if (task?.status === 'dead') await requireAccess(ports, 'deadLetters', 'Restoring a dead workflow');
  const { to, state, current, progress } = await findStep(instance, workflow, step, 'The restore point');
  const dropped = progress.after(to).map(({ name }) => name);
  // Format 1 records no waits. A step stays in `doing` after its end, until another one begins.
  const unrecorded = Object.keys(hasTask ? workflow.doing : {}).filter(
    (name) => !progress.steps.has(name) && !progress.waits.has(name),
  );
  const names = [...dropped, ...progress.waits.keys(), ...unrecorded];
  const events = names.filter((name) => progress.messages.events.has(name));
  const failed = [
    ...progress.after(to).flatMap(({ name, task, error }) => (task && error ? [[name, task] as const] : [])),
    ...progress.repeats.failedTasks,
  ].flatMap(([name, task]) => (isInternal(name) ? [] : [task]));
  const retire = (tasks: readonly string[]) => Promise.all(tasks.map((each) => taskCommands.retire(each, id)));
  // First, so that a crash cannot leave a dead letter whose step runs again.
  await retire(failed);
  const entry: Entry = { kind: 'restore', name: String(step), agent: by, renews: true, to, state, events };
  const doing = current === undefined ? {} : { [current]: ports.clock.now() };
  const restored = await write({
    isFence: true,
    entries: [JSON.stringify(entry)],
    forgets: events.map(eventKey),
    set: { state, doing, ...(hasTask && { waits: {} }), status: 'running', isPaused: false, ended: null },
  });
  emitter.emit('workflow.restored', { workflow: id, workflow_type: workflow.type, step: String(step), by });
  if (!hasTask) return restored;

  // Invalidate the earlier approvals and events of these steps.
  const kinds = [`${APPROVAL}:`, `${REFUSAL}:`, `${EVENT}:`, RISK, QUESTION];
  await ports.tasks.forget(id, [REQUESTED, ...names.flatMap((name) => kinds.map((kind) => kind + name))]);
  // The waiting steps of `context` keep their tasks.
  const abandoned = [
    ...[...progress.waits.values()].flatMap((wait) =>
      wait.for === 'task' && !isInternal(wait.step) ? [wait.target!] : [],
    ),
    ...unrecorded.map((name) => runIdOfKey(keyOfStep(id, name, progress.repeats.taskNumber(name)))),
    // An operator may have replayed a task that failed.
    ...failed,
  ];
  await runAgain(instance, id, by);
  for (const [i, times] of (await ports.tasks.taskTimes(abandoned)).entries())
    if (times !== undefined && times.finishedAt === undefined) await taskCommands.cancel(abandoned[i]!, { by });
  // These may have died in the meantime.
  await retire(abandoned);
  return restored;
}

/** Throws WORKFLOW_ENDED or NOT_SUPPORTED. */
export function requireRestorable({ id, hasTask, status }: StoredWorkflow, task: Task | undefined): void {
  if (task?.status === 'completed' || task?.status === 'cancelled') throw WorkflowEnded(id, task.status);
  if (hasTask && task === undefined && status === 'failed')
    throw NotSupported(
      `Workflow '${id}' cannot be restored, since its task has expired`,
      `Run 'muster dlq replay ${id}' first, which recreates the task`,
    );
}

export interface RestorePoint {
  /** The position after which everything is dropped. */
  readonly to: number;
  /** The state at that time. */
  readonly state: StateData;
  /** The most recent step at that time. */
  readonly current: string | undefined;
  /** The whole history. */
  readonly progress: Progress;
  /** The steps that were ever undone. */
  readonly undone: readonly Numbered<StepEntry>[];
}

/** `what`: the subject of an error message. */
export async function findStep(
  { ports, modules }: CoreInstance,
  workflow: StoredWorkflow,
  step: string | number,
  what: string,
): Promise<RestorePoint> {
  const { id, entries, initialState = {} } = workflow;
  const states: [number, StateData][] = [[0, initialState]];
  const currents: [number, string | undefined][] = [[0, undefined]];
  const currentAt = (position: number) => currents.findLast(([number]) => number <= position)![1];
  const checkpoints = new Map<string, number>();
  /** Positions whose state includes the work of a step that a restore has dropped since. */
  const abandoned: { readonly from: number; readonly until: number }[] = [];
  const undone: Numbered<StepEntry>[] = [];
  const progress = await readProgress(ports.workflows, workflow, (entry, before) => {
    const number = before.length + 1;
    const [dropped] = entry.kind === 'restore' ? before.after(entry.to) : [];
    if (dropped !== undefined) abandoned.push({ from: dropped.number, until: number });
    if ('state' in entry && entry.state !== undefined) states.push([number, entry.state]);
    if (entry.kind === 'change' && entry.name !== undefined) currents.push([number, entry.name]);
    if (entry.kind === 'restore') currents.push([number, currentAt(entry.to)]);
    if (entry.kind === 'checkpoint') checkpoints.set(entry.name!, number);
    if (entry.kind === 'undo') undone.push(...entry.names.flatMap((name) => before.steps.get(name) ?? []));
  });
  const to =
    typeof step === 'number'
      ? step
      : (progress.steps.get(step)?.number ??
        checkpoints.get(step) ??
        numberOfReadable(modules.stepNames, progress, step, what));
  if (!Number.isInteger(to) || to < 0 || to > entries) throw StepNotFound(id, String(step));
  if (abandoned.some(({ from, until }) => from <= to && to < until) && !('kind' in progress.pointAt(to)))
    throw InvalidInput(
      `${what} '${step}'`,
      `an earlier restore dropped steps that led to it. Choose another from 'muster workflow steps ${id}'`,
    );
  // Not by `to` alone: the updates after a repeated step kept their results, so they precede it in the history.
  const [first] = progress.after(to).filter(({ number, state }) => number < to && state !== undefined);
  const until = first === undefined ? to : first.number - 1;
  const kept = [...progress.steps.values()].filter(({ name, number }) => number <= to && !isInternal(name));
  const current = workflow.hasTask ? kept.sort((a, b) => a.number - b.number).at(-1)?.name : currentAt(to);
  return { to, state: states.findLast(([number]) => number <= until)![1], current, progress, undone };
}

/** The position of the step that the CLI and the dashboard show under this name, or -1. */
function numberOfReadable({ readableName }: StepNames, { steps }: Progress, name: string, what: string): number {
  const numbers = [...steps].flatMap(([stored, { number, label }]) =>
    !isInternal(stored) && [readableName(stored), readableName(stored, label)].includes(name) ? number : [],
  );
  if (numbers.length > 1)
    throw InvalidInput(`${what} '${name}'`, `several steps have this name. Use a number: ${numbers.join(', ')}`);
  return numbers[0] ?? -1;
}

/** Makes the code of a workflow run again from the start, whatever the state of its task. */
async function runAgain(instance: CoreInstance, id: string, by: string): Promise<void> {
  const { ports, taskCommands } = instance;
  const first = await ports.tasks.find(id);
  if (first?.status === 'dead') {
    const { redriven, refused } = await instance.modules.replayDeadTask(id, by);
    if (redriven === 0)
      throw NotSupported(
        `Workflow '${id}' was restored, but is still dead: ${refused[0]?.why ?? 'its dead letter was discarded, or no manager has indexed it yet'}`,
        `Fix the cause and run 'muster dlq replay ${id}'. A new task would repeat all finished steps`,
      );
  }
  // An attempt that began before the restore may be suspended while this loop runs.
  for (let task = first; task?.attempt === first?.attempt; task = await ports.tasks.find(id)) {
    if (task?.status === 'suspended') taskCommands.release(await ports.tasks.wake(id));
    if (task?.status !== 'running') return;
    const token = await ports.tasks.token(id, task.agent!);
    if (token !== undefined) await handBack(instance, { id, token, holder: task.agent! });
  }
}
