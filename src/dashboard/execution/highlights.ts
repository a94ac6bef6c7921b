// What a reader looks for first in an execution: the cause of its failure, and where its cost went. Pure functions.
import type { Amounts } from '../../features/budgets/contract.js';
import { isAsking } from './status.js';
import { type Item, isFailure, type Tree } from './tree.js';

/** The failure that was passed up to the top. If none was, the first failure, which a handler may have tolerated. */
export function rootCause({ roots, items }: Tree): Item | undefined {
  const isDead = ({ node }: Item): boolean => node.state === 'dead' && node.undone === undefined;
  let item = roots.find(isFailure) ?? roots.find(isDead);
  while (item !== undefined && !isFailure(item)) {
    const message = item.node.error?.message;
    const dead = item.children.filter(isDead);
    const same = dead.filter(({ node }) => node.error?.message === message);
    // The handler has tolerated a failure after which it started other work.
    item = same.find(({ to }) => to > same.at(-1)!.from) ?? same.at(-1) ?? dead.at(-1);
  }
  return item ?? items.find(isFailure);
}

/** The innermost nodes that wait for an approval. Their ancestors wait for the same one. */
export const openApprovals = ({ items }: Tree): readonly Item[] =>
  items.filter(({ node, children }) => isAsking(node) && !children.some((child) => isAsking(child.node)));

/** The unit by which costs are compared: usd, else tokens, else the first by name. */
export function mainUnit(total: Amounts): string | undefined {
  const units = Object.keys(total).filter((unit) => total[unit]! > 0);
  return ['usd', 'tokens'].find((unit) => units.includes(unit)) ?? units.sort()[0];
}

export const amountIn = (cost: Amounts | undefined, unit: string): number =>
  cost !== undefined && Object.hasOwn(cost, unit) ? cost[unit]! : 0;

/** By its own cost, since a parent always costs at least as much as its child. */
export function mostExpensive({ items }: Tree, unit: string): Item | undefined {
  const own = (item: Item | undefined): number => amountIn(item?.node.cost, unit);
  return items.reduce<Item | undefined>((most, item) => (own(item) > own(most) ? item : most), undefined);
}
