// Arranges the members of a tree depth first, and sums their states, costs and durations. Pure functions.
// Invariant: every stored member is listed exactly once, after its parent, and is counted in each of its ancestors.

import { type Amounts, exact } from '../../../core/policies/budgets/contract.js';
import type { TreeTask } from '../../../core/queue/task/lookup.js';
import type { TaskState } from '../../../core/tasks/contract.js';
import { endOf } from '../executions/segments.js';
import type { TaskTree, TreeNode, TreeTotals } from './contract.js';
import { OMITTED, ownName } from './names.js';

interface Member {
  readonly id: string;
  readonly parent?: string | undefined;
  /** undefined: retention has deleted the task. */
  readonly task?: TreeTask | undefined;
  readonly cost?: Amounts | undefined;
}

/** The stored tasks, and the deleted ones that are known as ancestors or by their costs. */
export function membersOf(tasks: readonly TreeTask[], costs: ReadonlyMap<string, Amounts>): Member[] {
  const members = new Map<string, Member>();
  for (const task of tasks) members.set(task.id, { id: task.id, parent: task.parent, task, cost: costs.get(task.id) });
  for (const { path } of tasks) {
    for (let i = 0; i < path.length; i++) {
      const id = path[i]!;
      const known = members.get(id);
      // A long path is cut at the top, so the parent of its first task may be known only from another path.
      if (known?.task === undefined && known?.parent === undefined)
        members.set(id, { id, parent: path[i - 1], cost: costs.get(id) });
    }
  }
  for (const [id, cost] of costs) if (!members.has(id)) members.set(id, { id, cost });
  return [...members.values()];
}

/** Accumulates the totals of tasks. */
class Sum {
  tasks = 0;
  from = Number.POSITIVE_INFINITY;
  to = Number.NEGATIVE_INFINITY;
  readonly #states = new Map<TaskState, number>();
  readonly #cost = new Map<string, number>();

  addTask({ task, cost = {} }: Member, nowMs: number): void {
    for (const [unit, amount] of Object.entries(cost)) increase(this.#cost, unit, amount);
    if (task === undefined) return;
    this.tasks += 1;
    increase(this.#states, task.status, 1);
    this.from = Math.min(this.from, task.submittedAt);
    this.to = Math.max(this.to, endOf(task, nowMs));
  }

  add(other: Sum): void {
    this.tasks += other.tasks;
    for (const [state, tasks] of other.#states) increase(this.#states, state, tasks);
    for (const [unit, amount] of other.#cost) increase(this.#cost, unit, amount);
    this.from = Math.min(this.from, other.from);
    this.to = Math.max(this.to, other.to);
  }

  totals(): TreeTotals {
    return {
      tasks: this.tasks,
      states: Object.fromEntries(this.#states),
      cost: Object.fromEntries(this.#cost),
      duration_ms: Math.max(0, this.to - this.from),
    };
  }
}

function increase<Key>(sums: Map<Key, number>, key: Key, amount: number): void {
  const before = sums.get(key);
  const sum = amount + (before ?? 0);
  sums.set(key, before === undefined || Number.isInteger(sum) ? sum : exact(sum));
}

interface Placed {
  readonly member: Member;
  readonly parent: Member | undefined;
}

export interface Branch {
  readonly member: Member;
  readonly parent: Branch | undefined;
  readonly depth: number;
  readonly children: Branch[];
  readonly sum: Sum;
}

/** Selects the branches to list. It must select the parent of each. */
export type Selection = (depthFirst: readonly Branch[]) => ReadonlySet<Branch>;

export interface TreeSnapshot {
  readonly root: string;
  readonly tasks: readonly TreeTask[];
  /** By task, including deleted tasks. */
  readonly costs: ReadonlyMap<string, Amounts>;
  readonly nowMs: number;
}

export function assemble({ root, tasks, costs, nowMs }: TreeSnapshot, select?: Selection): TaskTree {
  const all = branchesOf(arrange(membersOf(tasks, costs)));
  for (const { sum, member, parent } of all.toReversed()) {
    sum.addTask(member, nowMs);
    parent?.sum.add(sum);
  }
  // An expired task is listed only to connect its stored descendants.
  const stored = all.filter(({ sum }) => sum.tasks > 0);
  const selected = select?.(stored);
  const isListed = (branch: Branch): boolean => selected?.has(branch) ?? true;
  const foldedOf = (siblings: readonly Branch[]): Pick<TreeNode, 'folded'> => {
    const hidden = siblings.filter((branch) => branch.sum.tasks > 0 && !isListed(branch));
    return hidden.length === 0 ? {} : { folded: totalsOf(hidden) };
  };
  const top = all.filter(({ parent }) => parent === undefined);
  return {
    root,
    total: totalsOf(top),
    nodes: stored.filter(isListed).map((branch) => ({ ...toNode(branch, nowMs), ...foldedOf(branch.children) })),
    ...foldedOf(top),
  };
}

function totalsOf(siblings: readonly Branch[]): TreeTotals {
  const sum = new Sum();
  for (const branch of siblings) sum.add(branch.sum);
  return sum.totals();
}

function branchesOf(depthFirst: readonly Placed[]): Branch[] {
  const branches = new Map<Member | undefined, Branch>();
  for (const { member, parent: above } of depthFirst) {
    const parent = branches.get(above);
    const branch = { member, parent, depth: (parent?.depth ?? -1) + 1, children: [], sum: new Sum() };
    branches.set(member, branch);
    parent?.children.push(branch);
  }
  return [...branches.values()];
}

/** Links the members, and returns them depth first. Iterative, because a chain may be deeper than the call stack. */
export function arrange(members: readonly Member[]): Placed[] {
  const ordered = members.toSorted(bySubmission);
  const childrenOf: ReadonlyMap<string | undefined, Member[]> = Map.groupBy(ordered, ({ parent }) => parent);
  const found = new Map<Member, Placed>();
  // Ids can be reused after retention, so parents may form a cycle. Its oldest member then becomes a top-level task.
  for (const top of (childrenOf.get(undefined) ?? []).concat(ordered)) {
    if (found.has(top)) continue;
    const stack: Placed[] = [{ member: top, parent: undefined }];
    for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
      const { member } = next;
      if (found.has(member)) continue;
      found.set(member, next);
      const children = childrenOf.get(member.id);
      if (children !== undefined)
        for (const child of children.toReversed()) stack.push({ member: child, parent: member });
    }
  }
  return [...found.values()];
}

const numeric = new Intl.Collator('en', { numeric: true });

/** A fan-out is submitted within a few ms, so equal times are ordered by step: 'page 2' before 'page 10'. */
function bySubmission({ task: one }: Member, { task: other }: Member): number {
  return (one?.submittedAt ?? 0) - (other?.submittedAt ?? 0) || numeric.compare(one?.step ?? '', other?.step ?? '');
}

function toNode({ member: { id, task, cost }, parent, depth, sum }: Branch, nowMs: number): TreeNode {
  const place = { id, ...(parent && { parent: parent.member.id }), depth };
  const sums = { cost: { ...cost }, subtree: sum.totals() };
  if (task === undefined) return { ...place, name: OMITTED, status: 'expired', ...sums };
  const { capability, status, reason, detached, suspensions, submittedAt, startedAt } = task;
  const since = (time: number): number => Math.max(0, endOf(task, nowMs) - time);
  // A cancelled task may have been waiting for a retry, and the end of its last attempt is not known.
  const hasRun = status === 'running' || status === 'completed' || status === 'dead';
  return {
    ...place,
    name: ownName(task),
    capability,
    status,
    ...(reason !== undefined && { reason }),
    ...(detached === true && { detached }),
    submitted_at: new Date(submittedAt).toISOString(),
    duration_ms: since(submittedAt),
    ...(hasRun && startedAt !== undefined && !suspensions && { running_ms: since(startedAt) }),
    ...sums,
  };
}
