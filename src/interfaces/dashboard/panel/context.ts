// What the execution tells about the selected task or step. Pure functions.
import type { Execution, ExecutionNode, Segment } from '../../../modules/views/executions/contract.js';

export interface Context {
  readonly node: ExecutionNode;
  /** From the root down. */
  readonly ancestors: readonly ExecutionNode[];
  readonly descendants: readonly ExecutionNode[];
  /** The task or step at which its failure began, if that is another one. */
  readonly cause: ExecutionNode | undefined;
  /** The finished step or checkpoint of a workflow that it is. The server decides whether a restore or fork can use it. */
  readonly point: { readonly workflow: string; readonly step: number } | undefined;
}

export function contextOf({ nodes }: Pick<Execution, 'nodes'>, node: ExecutionNode): Context {
  const byId = new Map(nodes.map((each) => [each.id, each]));
  const children = Map.groupBy(nodes, ({ parent }) => parent);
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
  const step = node.step ?? node.parent_step;
  const isPoint =
    workflow?.kind === 'workflow' && node.kind !== 'restore' && node.state === 'completed' && !node.undone;
  const point = isPoint && step !== undefined ? { workflow: workflow.id, step } : undefined;
  return { node, ancestors, descendants: reachable(node, below), cause, point };
}

/** Breadth first, without `from`. */
function reachable(from: ExecutionNode, next: (node: ExecutionNode) => readonly ExecutionNode[]): ExecutionNode[] {
  const found = new Set([from]);
  for (const node of found) for (const each of next(node)) found.add(each);
  return [...found].slice(1);
}

/** The time in segments of these kinds. */
export const timeIn = ({ segments }: ExecutionNode, ...kinds: readonly Segment['kind'][]): number =>
  segments.reduce((sum, { kind, from, to }) => (kinds.includes(kind) ? sum + to - from : sum), 0);
