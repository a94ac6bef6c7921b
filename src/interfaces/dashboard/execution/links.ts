// Links between the nodes of an execution.
import type { ExecutionNode } from '../../../modules/views/executions/contract.js';
import { address, at, go } from '../router.js';
import { selectionOf } from './selection.js';

/** Keeps the filter and the tab. */
export function linkTo(node: ExecutionNode): string {
  const { task, step, name } = selectionOf(node);
  return at(['runs', task], { ...Object.fromEntries(address.value.query), step, name });
}

/** Replaces the history entry, so that the back button leaves the execution. */
export const select = (node: ExecutionNode): void => go(linkTo(node), { replace: true });
