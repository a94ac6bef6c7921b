// What a reader looks for first in an execution: the cause of its failure, and where its cost went. Pure functions.
import type { Amounts } from '../../../core/policies/budgets/contract.js';
import { type Fold, folded, isFold } from './folds.js';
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
    // The handler has tolerated a failure after which it started other work. Of the rest, it saw the earliest.
    const [first] = same.filter(({ to }) => to > same.at(-1)!.from).sort((a, b) => a.to - b.to);
    item = first ?? same.at(-1) ?? dead.at(-1);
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

export interface Expense {
  /** For a fan-out: its most expensive member. */
  readonly item: Item;
  readonly fold: Fold | undefined;
  readonly amount: number;
}

/**
 * By its own cost, since a parent always costs at least as much as its child. A fan-out counts as one step,
 * unless one member accounts for half of it.
 */
export function mostExpensive({ items, roots }: Tree, unit: string): Expense | undefined {
  const own = ({ node }: Item): number => amountIn(node.cost, unit);
  let most: Expense | undefined;
  for (const siblings of [roots, ...items.map(({ children }) => children)])
    for (const entry of folded(siblings)) {
      const members = isFold(entry) ? entry.members : [entry];
      const total = members.reduce((sum, each) => sum + own(each), 0);
      const item = members.reduce((a, b) => (own(b) > own(a) ? b : a));
      const fold = isFold(entry) && own(item) < total / 2 ? entry : undefined;
      const amount = fold === undefined ? own(item) : total;
      if (amount > (most?.amount ?? 0)) most = { item, fold, amount };
    }
  return most;
}

/** One number of decimals for a whole column: enough for two digits of the smallest cost, and from 2 to 6. */
export function usdFormat({ items }: Tree): Intl.NumberFormat {
  const smallest = items.reduce((min, { node }) => Math.min(min, amountIn(node.cost, 'usd') || min), 1);
  const minimumFractionDigits = Math.min(6, Math.max(2, Math.ceil(-Math.log10(smallest)) + 1));
  return new Intl.NumberFormat('en', { style: 'currency', currency: 'USD', minimumFractionDigits });
}
