// How a URL names a node: /ui/runs/{task}, with ?step={number} or ?name={name} for one of its steps. Pure functions.
import type { ExecutionNode } from '../../../modules/views/executions/contract.js';
import { openApprovals, rootCause } from './highlights.js';
import { hasEnded } from './status.js';
import type { Item, Tree } from './tree.js';

export interface Selection {
  readonly task: string;
  readonly step?: string | undefined;
  readonly name?: string | undefined;
}

/** A step gets its final number when it ends. Until then it is selected by name, so that the selection survives. */
export function selectionOf(node: ExecutionNode): Selection {
  if (node.task === undefined) return { task: node.id };
  return node.step !== undefined && hasEnded(node)
    ? { task: node.task, step: String(node.step) }
    : { task: node.task, name: node.id.slice(node.task.length + 1) };
}

export function selectedItem(tree: Tree, { task, step, name }: Selection): Item | undefined {
  const { items, byId } = tree;
  const number = Number(step);
  const ofStep =
    name !== undefined
      ? byId.get(`${task}#${name}`)
      : step === undefined
        ? undefined
        : (items.find(({ node }) => node.task === task && node.step === number) ??
          items.find(({ node, parent }) => node.parent_step === number && (parent?.node.task ?? node.parent) === task));
  return ofStep ?? byId.get(task);
}

/** For a run, which has no node of its own: the task that needs attention. */
export const defaultItem = (tree: Tree): Item | undefined => rootCause(tree) ?? openApprovals(tree)[0] ?? tree.roots[0];
