// What the execution tells about the selected task or step. Pure functions.
import type { Execution, ExecutionNode, Segment } from '../../features/executions/contract.js';

export interface Context {
  readonly node: ExecutionNode;
  /** From the root down. */
  readonly ancestors: readonly ExecutionNode[];
  readonly descendants: readonly ExecutionNode[];
  /** The task or step at which its failure began, if that is another one. */
  readonly cause: ExecutionNode | undefined;
  /** Where the workflow can be restored to, and the names of the steps that then run again. */
  readonly restore: { readonly workflow: string; readonly step: number; readonly again: readonly string[] } | undefined;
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
  return {
    node,
    ancestors,
    descendants: reachable(node, below),
    cause,
    restore:
      workflow &&
      restoreOf(
        node,
        workflow,
        reachable(workflow, (each) => (each === workflow || each.task ? below(each) : [])),
      ),
  };
}

/** Breadth first, without `from`. */
function reachable(from: ExecutionNode, next: (node: ExecutionNode) => readonly ExecutionNode[]): ExecutionNode[] {
  const found = new Set([from]);
  for (const node of found) for (const each of next(node)) found.add(each);
  return [...found].slice(1);
}

const numberOf = ({ step, parent_step }: ExecutionNode): number | undefined => step ?? parent_step;

function restoreOf(node: ExecutionNode, workflow: ExecutionNode, steps: readonly ExecutionNode[]): Context['restore'] {
  const step = numberOf(node);
  const mayRestore = workflow.kind === 'workflow' && workflow.state !== 'completed';
  if (!mayRestore || step === undefined || node.state !== 'completed' || node.undone) return undefined;
  const later = steps.filter(
    (each) => each.kind !== 'undo' && (each.state !== 'completed' || (numberOf(each) ?? 0) > step),
  );
  const again = [...new Set(later.map(({ name }) => name))].filter((name) => name !== node.name);
  return again.length === 0 ? undefined : { workflow: workflow.id, step, again };
}

/** The time in segments of these kinds. */
export const timeIn = ({ segments }: ExecutionNode, ...kinds: readonly Segment['kind'][]): number =>
  segments.reduce((sum, { kind, from, to }) => (kinds.includes(kind) ? sum + to - from : sum), 0);
