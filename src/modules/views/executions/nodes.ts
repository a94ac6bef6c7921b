// Builds the nodes of one task: its own, and those of the steps of its handler. Pure functions.
// Invariant: their costs add up to the cost of the task.
import { joinTaskId, splitTaskId } from '../../../base/names.js';
import type { Amounts } from '../../../core/policies/budgets/contract.js';
import { addAmounts } from '../../../core/policies/costs/rules.js';
import type { TreeTask } from '../../../core/queue/task/lookup.js';
import { hasUndoKey } from '../../../core/queue/task/rules/of-workflow.js';
import { isFinal, isSkipped, MAX_STEP } from '../../../core/tasks/contract.js';
import type { StoredWorkflow } from '../../../core/workflows/histories/store.js';
import { readableName } from '../../../integrations/ai/history/model-steps.js';
import { ownName } from '../tree/names.js';
import { causeOf } from './causes.js';
import type { ExecutionNode, Segment } from './contract.js';
import { endOf, isCode, refine, type Span, stepSegments, taskSegments } from './segments.js';
import { stepKind, stepName } from './step-names.js';
import { type Note, newStep, type StepRecord } from './step-record.js';

export interface History {
  readonly workflow: Pick<StoredWorkflow, 'isHidden' | 'doing' | 'startedAt' | 'ended'>;
  readonly steps: ReadonlyMap<string, StepRecord>;
  readonly notes?: readonly Note[];
  /** When each approval whose step is still open was answered, by key. */
  readonly answers?: ReadonlyMap<string, number>;
}

export interface TaskCosts {
  /** The usage outside any step. */
  own: Amounts | undefined;
  readonly steps: { readonly name: string; readonly model: string | undefined; readonly used: Amounts }[];
}

export interface Tree extends Span {
  readonly tasks: ReadonlyMap<string, TreeTask>;
}

/** These tasks have ended because of another. */
const PASSED_ON = /^(dependency_|tree_cancelled)/;

export function taskNode(task: TreeTask, history: History | undefined, tree: Tree): ExecutionNode {
  const { id, capability, status, reason = '' } = task;
  const details = task.details!;
  const run = details.after.length === 0 ? '' : splitTaskId(id).run;
  const after = details.after.flatMap((key) => tree.tasks.get(joinTaskId(run, key)) ?? []);
  const unblockedAt = after.reduce((latest, one) => Math.max(latest, endOf(one, tree.nowMs)), 0);
  const isUndo = task.step === 'undo' && hasUndoKey(id);
  const node: ExecutionNode = {
    id,
    // The tasks of a fan-out may be called 'model 1', but only a tool call has a '/'.
    name: ownName(task.step?.includes('/') ? { id, capability, step: readableName(task.step) } : task),
    kind: isUndo ? 'undo' : history !== undefined && !history.workflow.isHidden ? 'workflow' : 'task',
    state: status,
    ...(isSkipped(task) && { skipped: true as const }),
    capability,
    segments: taskSegments(task, details, { unblockedAt, openedAt: history?.workflow.startedAt }, tree),
  };
  if (details.attempts > 1) node.attempts = details.attempts;
  if (after.length > 0) node.after = after.map((one) => one.id);
  if (details.error !== undefined) node.error = { ...causeOf(details.error), origin: !PASSED_ON.test(reason) };
  return node;
}

export interface Steps {
  readonly nodes: ExecutionNode[];
  /** By the name under which code reports usage and submits tasks. */
  readonly byCode: ReadonlyMap<string, ExecutionNode>;
  /** By task that a step has started: the step, and the position of its last entry about that task. */
  readonly started: ReadonlyMap<
    string,
    { readonly step: StepRecord; readonly number: number; readonly isLatest: boolean }
  >;
  /** The node of the step whose code began this one. */
  around(step: StepRecord): ExecutionNode | undefined;
}

/** Also refines the segments of `own`, the node of the task. */
export function stepNodes(task: TreeTask, own: ExecutionNode, history: History, tree: Tree): Steps {
  const end = endOf(task, tree.nowMs);
  const nodes = new Map<string, ExecutionNode>();
  const byCode = new Map<string, ExecutionNode>();
  const started = new Map<string, { step: StepRecord; number: number; isLatest: boolean }>();
  const all: Segment[] = [];
  for (const [step, since] of withProgress(task, history)) {
    const closed = since === undefined || isFinal(task.status) ? undefined : closingOf(step, history, end);
    const segments = stepSegments(step, since, end, tree, closed?.at);
    const name = stepName(step);
    let latest: string | undefined;
    for (const [id, number] of step.tasks) {
      latest = id;
      if (tree.tasks.get(id)?.parent === task.id && (name !== undefined || !started.has(id)))
        started.set(id, { step, number, isLatest: number === step.number });
    }
    if (name !== undefined || step.kind === 'task') all.push(...segments);
    if (name === undefined || (latest !== undefined && tree.tasks.has(latest))) continue;
    const node = stepNode(task, step, name, since, segments, end);
    if (closed !== undefined) node.unread = closed.how;
    nodes.set(step.name, node);
    if (!isCode(step)) continue;
    // Nodes of different subgraphs may have the same name.
    const key = name.slice(0, MAX_STEP);
    byCode.set(key, step.kind === 'node' && byCode.has(key) ? own : node);
  }
  own.segments = refine(own.segments, all);
  const around = (step: StepRecord): ExecutionNode | undefined => nodes.get(step.within ?? '');
  for (const [name, node] of nodes) {
    const step = history.steps.get(name);
    node.parent = (step && !isCircular(step, history) && around(step)?.id) || task.id;
  }
  return { nodes: [...nodes.values()], byCode, started, around };
}

/** How and when an approval has stopped taking decisions. undefined: it still does, or the step is no approval. */
function closingOf({ approval }: StepRecord, { answers }: History, now: number) {
  if (approval === undefined) return undefined;
  const { key, until = Number.POSITIVE_INFINITY } = approval;
  const at = answers?.get(key);
  if (at !== undefined) return { how: 'answered', at } as const;
  return until <= now ? ({ how: 'expired', at: until } as const) : undefined;
}

/** once() may be called with its own key. */
function isCircular(step: StepRecord, { steps }: History): boolean {
  const seen = new Set([step]);
  for (let outer = steps.get(step.within ?? ''); outer !== undefined; outer = steps.get(outer.within ?? '')) {
    if (seen.has(outer)) return true;
    seen.add(outer);
  }
  return false;
}

/** The steps, each with the start of its run in progress. Running code has no entry, but the workflow names it. */
function* withProgress(task: TreeTask, { workflow, steps }: History): Generator<[StepRecord, number | undefined]> {
  const doing = new Map(task.status === 'running' ? Object.entries(workflow.doing) : []);
  for (const step of steps.values()) {
    const began = doing.get(step.name);
    // Between two steps, `doing` names the last one.
    const isAgain = began !== undefined && began > (step.runs.at(-1)?.to ?? 0);
    const isRunning = step.pause?.isInterrupted === false && task.status === 'running';
    yield [isRunning ? { ...step, pause: undefined } : step, step.since ?? (isAgain ? began : undefined)];
  }
  for (const [name, since] of doing) {
    if (steps.has(name)) continue;
    let began = 0;
    for (const { number = 0, since: open, runs } of steps.values())
      if (open === undefined && (runs.at(-1)?.to ?? 0) <= since) began = Math.max(began, number);
    yield [{ ...newStep(name, 'step'), began }, since];
  }
}

function stepNode(
  task: TreeTask,
  step: StepRecord,
  name: string,
  since: number | undefined,
  segments: Segment[],
  end: number,
): ExecutionNode {
  const state =
    since === undefined ? (step.error === undefined ? 'completed' : 'dead') : openState(task, step, since, end);
  const node: ExecutionNode = {
    id: `${task.id}#${step.name}`,
    name: ownName({
      id: task.id,
      capability: task.capability,
      step: step.kind === 'checkpoint' ? name : readableName(name, step.label),
    }),
    kind: stepKind(step),
    state,
    task: task.id,
    segments,
  };
  const attempts = segments.findLast(({ attempt }) => attempt !== undefined)?.attempt;
  if (step.number !== undefined) node.step = step.number;
  if (step.began !== undefined)
    node.history = {
      began: step.began,
      ...(since === undefined && step.number !== undefined && { ended: step.number }),
    };
  if (step.outcome !== undefined && since === undefined) node.outcome = step.outcome;
  if (attempts !== undefined) node.attempts = attempts;
  if (step.isUndone && since === undefined) node.undone = true;
  if (step.retried !== undefined) node.retried = { error: step.retried };
  if (state === 'dead') node.error = { ...step.error!, origin: true };
  return node;
}

function openState({ status }: TreeTask, step: StepRecord, since: number, end: number): ExecutionNode['state'] {
  if (isFinal(status)) return 'cancelled';
  if (!isCode(step) || (step.pause !== undefined && status !== 'retrying')) return 'suspended';
  return since > end || status !== 'running' ? 'retrying' : 'running';
}

/** Usage of a step that has no node, such as one that has not been stored yet, counts for the task. */
export function addCosts(own: ExecutionNode, steps: Steps | undefined, costs: TaskCosts): void {
  if (costs.own !== undefined) own.cost = costs.own;
  for (const { name, model, used } of costs.steps) {
    const node = steps?.byCode.get(name) ?? own;
    node.cost = addAmounts(node.cost ?? {}, used);
    if (node.kind === 'model' && model !== undefined) node.model = model;
  }
}
