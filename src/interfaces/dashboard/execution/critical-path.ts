// The critical path: the tasks and steps that determined how long an execution took. Pure functions.
import { hasBegun, type Item, isMark, precedes, type Tree } from './tree.js';

/** Within each node of the path, this is the child that ended last, and the chain of siblings that it waited for. */
export function criticalPath({ roots, byId }: Tree): ReadonlySet<Item> {
  const path = new Set<Item>();
  const pending = [roots];
  for (let siblings = pending.pop(); siblings !== undefined; siblings = pending.pop()) {
    const byEnd = siblings.filter((each) => hasBegun(each) && !isMark(each.node)).sort((a, b) => a.to - b.to);
    let item = byEnd.pop();
    while (item !== undefined && !path.has(item)) {
      path.add(item);
      pending.push(item.children);
      item = lastDependency(item, byId) ?? popPredecessor(item, byEnd);
    }
  }
  return path;
}

/** Only among siblings: the task that undoes a workflow depends on its own parent. */
const lastDependency = ({ node, parent }: Item, byId: Tree['byId']): Item | undefined =>
  (node.after ?? [])
    .flatMap((id) => byId.get(id) ?? [])
    .filter((each) => each.parent === parent && hasBegun(each))
    .sort((a, b) => a.to - b.to)
    .at(-1);

/** Steps declare no dependencies, so a step is taken to follow the last sibling that ended before it began. */
function popPredecessor(item: Item, byEnd: Item[]): Item | undefined {
  let last = byEnd.pop();
  while (last !== undefined && !precedes(last, item)) last = byEnd.pop();
  return last;
}
