// What the execution tells about the selected task or step. Pure functions.
import type { Execution, ExecutionNode, Segment } from '../../../modules/views/executions/contract.js';
import { isMark } from '../execution/tree.js';

export interface Context {
  readonly node: ExecutionNode;
  /** From the root down. */
  readonly ancestors: readonly ExecutionNode[];
  readonly descendants: readonly ExecutionNode[];
  /** The task or step at which its failure began, if that is another one. */
  readonly cause: ExecutionNode | undefined;
  /** Where the workflow can be restored to, and the names of the steps that then run again. */
  readonly restore: Point | undefined;
  /** The same for a fork, which is also possible after the workflow has ended. */
  readonly fork: Point | undefined;
}

export interface Point {
  readonly workflow: string;
  readonly step: number;
  readonly again: readonly string[];
}

export function contextOf({ nodes }: Pick<Execution, 'nodes'>, node: ExecutionNode): Context {
  const byId = new Map(nodes.map((each) => [each.id, each]));
  const children = new Map<string | undefined, ExecutionNode[]>();
  for (const each of nodes) children.get(each.parent)?.push(each) ?? children.set(each.parent, [each]);
  const ancestors: ExecutionNode[] = [];
  for (let above = byId.get(node.parent ?? ''); above !== undefined; above = byId.get(above.parent ?? ''))
    ancestors.unshift(above);
  const below = ({ id }: ExecutionNode): readonly ExecutionNode[] => children.get(id) ?? [];
  const sources = (each: ExecutionNode): readonly ExecutionNode[] =>
    [...below(each), ...(each.after ?? []).flatMap((id) => byId.get(id) ?? [])].filter(({ error }) => error);
  const origins = node.error?.origin === false ? reachable(node, sources).filter(({ error }) => error!.origin) : [];
  // A handler may have caught other failures before the one that it passed on.
  const cause = origins.findLast(({ error }) => error!.message === node.error!.message) ?? origins.at(-1);
  const workflow = ancestors.findLast(({ task }) => task === undefined);
  const ownSteps = (each: ExecutionNode) => (each === workflow || each.task ? below(each) : []);
  const point = workflow && pointOf(node, workflow, reachable(workflow, ownSteps));
  const isOver = workflow?.state === 'completed' || workflow?.state === 'cancelled';
  return {
    node,
    ancestors,
    descendants: reachable(node, below),
    cause,
    restore: isOver || (point?.again.length === 0 && node.kind !== 'checkpoint') ? undefined : point,
    fork: point,
  };
}

/** Breadth first, without `from`. */
function reachable(from: ExecutionNode, next: (node: ExecutionNode) => readonly ExecutionNode[]): ExecutionNode[] {
  const found = new Set([from]);
  for (const node of found) for (const each of next(node)) found.add(each);
  return [...found].slice(1);
}

const numberOf = ({ step, parent_step }: ExecutionNode): number | undefined => step ?? parent_step;

function pointOf(node: ExecutionNode, workflow: ExecutionNode, steps: readonly ExecutionNode[]): Point | undefined {
  const step = numberOf(node);
  const isStep = workflow.kind === 'workflow' && node.kind !== 'restore';
  if (!isStep || step === undefined || node.state !== 'completed' || node.undone) return undefined;
  const later = steps.filter(
    (each) => each.kind !== 'undo' && !isMark(each) && (each.state !== 'completed' || (numberOf(each) ?? 0) > step),
  );
  const again = [...new Set(later.map(({ name }) => name))].filter((name) => name !== node.name);
  return { workflow: workflow.id, step, again };
}

/** The time in segments of these kinds. */
export const timeIn = ({ segments }: ExecutionNode, ...kinds: readonly Segment['kind'][]): number =>
  segments.reduce((sum, { kind, from, to }) => (kinds.includes(kind) ? sum + to - from : sum), 0);
