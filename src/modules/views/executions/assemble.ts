// Arranges the tasks of a tree and the steps of their handlers as one execution. Pure functions.
// Invariant: every node is listed once, after its parent, or is counted in `omitted`.

import { type Amounts, exact } from '../../../core/policies/budgets/contract.js';
import { addAmounts, addEstimate, isInSteps } from '../../../core/policies/costs/rules.js';
import type { StepCostRow, TaskCostRow } from '../../../core/policies/costs/store.js';
import type { TreeTask } from '../../../core/queue/task/lookup.js';
import { isFinal, type TaskState } from '../../../core/tasks/contract.js';
import type { Pattern } from '../../automation/patterns/contract.js';
import { arrange, membersOf } from '../tree/assemble.js';
import { OMITTED } from '../tree/names.js';
import { passesOn } from './causes.js';
import type { Execution, ExecutionNode } from './contract.js';
import { addCosts, type History, type Steps, stepNodes, type TaskCosts, type Tree, taskNode } from './nodes.js';
import { linkSteps } from './patterns.js';
import { endOf, runningMs } from './segments.js';

export const MAX_NODES = 20_000;

export interface Snapshot {
  /** At least one, each with its details. */
  readonly tasks: readonly TreeTask[];
  /** By task. */
  readonly histories: ReadonlyMap<string, History>;
  /** By task that runs one. */
  readonly patterns: ReadonlyMap<string, Pattern>;
  readonly taskCosts: readonly TaskCostRow[];
  readonly stepCosts: readonly StepCostRow[];
  readonly nowMs: number;
}

export interface Selection {
  /** A task that is listed in any case. */
  readonly wanted?: string;
  readonly limit?: number;
}

export type Assembled = Pick<Execution, 'live' | 'started_at' | 'total' | 'nodes' | 'omitted'>;

export function assemble(snapshot: Snapshot, { wanted, limit = MAX_NODES }: Selection = {}): Assembled {
  const { tasks, nowMs } = snapshot;
  const startMs = tasks.reduce((first, task) => Math.min(first, task.submittedAt), Number.POSITIVE_INFINITY);
  const endMs = tasks.reduce((last, task) => Math.max(last, endOf(task, nowMs)), startMs);
  const all = depthFirst(nodesOf(snapshot, { tasks: new Map(tasks.map((task) => [task.id, task])), startMs, nowMs }));
  markOrigins(all);
  for (const [id, pattern] of snapshot.patterns) {
    linkSteps(
      pattern,
      all.filter(({ parent }) => parent === id),
    );
    const own = all.find((node) => node.id === id)!;
    if (own.name === own.capability) own.name = pattern.pattern;
  }
  const states: Partial<Record<TaskState, number>> = {};
  for (const { status } of tasks) states[status] = (states[status] ?? 0) + 1;
  const total = {
    tasks: tasks.length,
    states,
    duration_ms: endMs - startMs,
    running_ms: runningMs(all),
    cost: costOf(all),
    ...snapshot.taskCosts.reduce(addEstimate, {}),
  };
  const about = {
    live: tasks.some(({ status }) => !isFinal(status)),
    started_at: new Date(startMs).toISOString(),
    total,
  };
  if (all.length <= limit) return { ...about, nodes: all };
  const listed = select(all, wanted, limit);
  const rest = all.filter(({ id }) => !listed.has(id));
  const nodes = all.filter(({ id }) => listed.has(id));
  for (const node of nodes) if (node.after !== undefined) node.after = node.after.filter((id) => listed.has(id));
  return { ...about, nodes, omitted: { nodes: rest.length, cost: costOf(rest) } };
}

function costOf(nodes: readonly ExecutionNode[]): Amounts {
  const sums = new Map<string, number>();
  for (const { cost = {} } of nodes)
    for (const unit in cost) sums.set(unit, exact((sums.get(unit) ?? 0) + cost[unit]!));
  return Object.fromEntries(sums);
}

function costsByTask({ taskCosts, stepCosts }: Snapshot): Map<string, TaskCosts> {
  const costs = new Map<string, TaskCosts>();
  const of = (task: string): TaskCosts => costs.get(task) ?? costs.set(task, { own: undefined, steps: [] }).get(task)!;
  for (const row of taskCosts) {
    const task = of(row.task);
    if (!isInSteps(row)) task.own = task.own === undefined ? row.used : addAmounts(task.own, row.used);
  }
  for (const { task, innerStep, dimensions, used } of stepCosts)
    of(task).steps.push({
      name: innerStep,
      model: dimensions.find(([name]) => name === 'model')?.[1] || undefined,
      used,
    });
  return costs;
}

/** Each node follows the task that it belongs to or descends from. */
function nodesOf(snapshot: Snapshot, tree: Tree): ExecutionNode[] {
  const costs = costsByTask(snapshot);
  const nodes: ExecutionNode[] = [];
  const stepsOf = new Map<string, Steps>();
  // Only the cost of a deleted task adds a member.
  const expired = new Map<string, Amounts>();
  for (const id of costs.keys()) if (!tree.tasks.has(id)) expired.set(id, {});
  for (const { member, parent } of arrange(membersOf(snapshot.tasks, expired))) {
    const { id, task } = member;
    const history = snapshot.histories.get(id);
    const node: ExecutionNode =
      task === undefined
        ? { id, name: OMITTED, kind: 'task', state: 'expired', segments: [] }
        : taskNode(task, history, tree);
    const steps = task && history && stepNodes(task, node, history, tree);
    if (parent !== undefined) attach(node, task, parent.id, stepsOf.get(parent.id));
    if (costs.has(id)) addCosts(node, steps, costs.get(id)!);
    nodes.push(node);
    if (steps === undefined) continue;
    stepsOf.set(id, steps);
    for (const step of steps.nodes) nodes.push(step);
  }
  return nodes;
}

/** Places a task below the step whose code submitted it, or else below its parent. */
function attach(node: ExecutionNode, task: TreeTask | undefined, parent: string, steps: Steps | undefined): void {
  const start = steps?.started.get(node.id);
  node.parent = (start === undefined ? steps?.byCode.get(task?.step ?? '') : steps!.around(start.step))?.id ?? parent;
  if (start === undefined) return;
  node.parent_step = start.number;
  const { began = 0, taskBegan, since } = start.step;
  const hasEnded = since === undefined || !start.isLatest;
  node.history = { began: taskBegan?.[node.id] ?? began, ...(hasEnded && { ended: start.number }) };
  if (start.step.isUndone || !start.isLatest) node.undone = true;
}

/** The times of tasks and of steps come from different clocks. Siblings that no history lists keep their places. */
function inOrderOfHistory(siblings: readonly ExecutionNode[]): ExecutionNode[] {
  const isListed = ({ history, kind }: ExecutionNode): boolean => history !== undefined && kind !== 'undo';
  const listed = siblings.filter(isListed).sort((a, b) => a.history!.began - b.history!.began);
  let next = 0;
  return siblings.map((node) => (isListed(node) ? listed[next++]! : node));
}

/** Iterative, because a chain may be deeper than the call stack. */
function depthFirst(nodes: readonly ExecutionNode[]): ExecutionNode[] {
  const children = Map.groupBy(nodes, ({ parent }) => parent);
  // An undo task is submitted early, and runs last.
  const startOf = ({ kind, segments }: ExecutionNode): number =>
    kind === 'undo' ? Number.MAX_SAFE_INTEGER : (segments[0]?.from ?? 0);
  const below = (id: string | undefined): ExecutionNode[] =>
    inOrderOfHistory((children.get(id) ?? []).sort((a, b) => startOf(a) - startOf(b))).reverse();
  const ordered: ExecutionNode[] = [];
  const stack = below(undefined);
  for (let node = stack.pop(); node !== undefined; node = stack.pop()) {
    ordered.push(node);
    if (children.has(node.id)) for (const child of below(node.id)) stack.push(child);
  }
  return ordered;
}

function markOrigins(nodes: readonly ExecutionNode[]): void {
  const failed = new Map(nodes.filter(({ error }) => error !== undefined).map(({ id, error }) => [id, error]));
  // A task that was cancelled from above has the error of its parent, and is not its cause.
  const causes = nodes.filter(({ error, state }) => error !== undefined && (error.origin || state === 'dead'));
  for (const { parent = '', error } of causes) {
    const outer = failed.get(parent);
    if (outer !== undefined && passesOn(outer, error!)) outer.origin = false;
  }
}

/** The ids of `limit` nodes with their ancestors: the wanted task, then failures, then what is unfinished. */
function select(nodes: readonly ExecutionNode[], wanted: string | undefined, limit: number): Set<string> {
  const parents = new Map(nodes.map(({ id, parent }) => [id, parent]));
  const rank = ({ id, error, state }: ExecutionNode): number => {
    if (id === wanted) return 0;
    if (state === 'dead' || state === 'retrying') return error?.origin === true ? 1 : 2;
    return state === 'running' || state === 'suspended' ? 3 : 4;
  };
  const listed = new Set<string>();
  for (const node of nodes.toSorted((a, b) => rank(a) - rank(b))) {
    if (listed.size >= limit) break;
    for (let id: string | undefined = node.id; id !== undefined && !listed.has(id); id = parents.get(id))
      listed.add(id);
  }
  return listed;
}
