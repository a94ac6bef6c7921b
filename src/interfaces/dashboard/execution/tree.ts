// An execution as a tree, with the sums of each subtree. Pure functions.
import { addCount } from '../../../base/counts.js';
import type { Amounts } from '../../../core/policies/budgets/contract.js';
import type { ExecutionNode } from '../../../modules/views/executions/contract.js';

export interface Item {
  readonly node: ExecutionNode;
  readonly parent: Item | undefined;
  readonly children: readonly Item[];
  /** The position in depth-first order. */
  readonly index: number;
  /** When its dependencies let it begin, in ms after the start of the execution. */
  readonly from: number;
  readonly to: number;
  /** Including its descendants. */
  readonly cost: Amounts;
}

export interface Tree {
  /** In depth-first order. */
  readonly items: readonly Item[];
  readonly roots: readonly Item[];
  readonly byId: ReadonlyMap<string, Item>;
}

/** `nodes`: in depth-first order. A node whose parent is not listed becomes a root. */
export function treeOf(nodes: readonly ExecutionNode[]): Tree {
  type Growing = Item & { readonly parent: Growing | undefined; readonly children: Item[]; cost: Amounts };
  const byId = new Map<string, Growing>();
  const roots: Item[] = [];
  const items = nodes.map((node, index) => {
    const parent = node.parent === undefined ? undefined : byId.get(node.parent);
    const to = node.segments.at(-1)?.to ?? 0;
    const from = node.segments.find(({ reason }) => reason !== 'dependencies')?.from ?? to;
    const item: Growing = { node, parent, children: [], index, from, to, cost: node.cost ?? {} };
    byId.set(node.id, item);
    (parent?.children ?? roots).push(item);
    return item;
  });
  for (const item of items.toReversed())
    if (item.children.length > 0) item.cost = sum([item, ...item.children].map(({ cost }) => cost));
  return { items, roots, byId };
}

export function sum(costs: readonly Amounts[]): Amounts {
  const total = new Map<string, number>();
  for (const cost of costs) for (const unit in cost) addCount(total, unit, cost[unit]!);
  return Object.fromEntries(total);
}

/** From the root to the item itself. */
export function pathTo(item: Item): readonly Item[] {
  const path: Item[] = [];
  for (let each: Item | undefined = item; each !== undefined; each = each.parent) path.push(each);
  return path.reverse();
}

/** The items with all their ancestors. */
export function withAncestors(items: readonly Item[]): ReadonlySet<Item> {
  const found = new Set<Item>();
  for (const item of items)
    for (let each: Item | undefined = item; each !== undefined && !found.has(each); each = each.parent) found.add(each);
  return found;
}

/** Whether a failure began here, and still stands. */
export const isFailure = ({ node }: Item): boolean =>
  node.state === 'dead' && node.error?.origin !== false && node.undone === undefined;

export const isMark = ({ kind }: ExecutionNode): boolean => kind === 'checkpoint' || kind === 'restore';

/** Whether one sibling had ended when the other began. Times decide only without a history, since clocks differ. */
export function precedes(one: Item, other: Item): boolean {
  const [first, second] = [one.node.history, other.node.history];
  if (first === undefined || second === undefined) return one.index < other.index && one.to <= other.from;
  return first.ended !== undefined && first.ended <= second.began;
}

/** False for a task that never got past its dependencies. */
export const hasBegun = ({ node }: Item): boolean => node.segments.some(({ reason }) => reason !== 'dependencies');
