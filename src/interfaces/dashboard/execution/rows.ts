// The rows of the tree that are visible, given a filter and what the user has opened. Pure functions.
import { type Fold, folded, isFold } from './folds.js';
import { isAsking } from './status.js';
import { type Item, isFailure, pathTo, type Tree, withAncestors } from './tree.js';

export interface Row {
  readonly id: string;
  readonly entry: Item | Fold;
  readonly parent: Row | undefined;
  /** From 1. */
  readonly level: number;
  /** The position among its visible siblings, from 1, and their number. */
  readonly position: number;
  readonly siblings: number;
  /** undefined if it has no children. */
  readonly isOpen: boolean | undefined;
}

export interface RowOptions {
  /** The rows that the user opened (true) or closed (false), by id. */
  readonly toggled: ReadonlyMap<string, boolean>;
  readonly selected?: Item | undefined;
  /** Shows only these items and their ancestors, without folds. */
  readonly matches?: readonly Item[] | undefined;
}

/** A closed fold shows this many of the members that need attention. */
const MAX_PINNED = 5;

export function rowsOf({ items, roots }: Tree, { toggled, selected, matches }: RowOptions): readonly Row[] {
  const kept = matches && withAncestors(matches);
  const troubled = withAncestors(items.filter((item) => isFailure(item) || isAsking(item.node)));
  const selectedPath = new Set(selected && pathTo(selected));
  const entriesOf = (siblings: readonly Item[]) =>
    kept === undefined ? folded(siblings) : siblings.filter((item) => kept.has(item));

  const rows: Row[] = [];
  // Iterative, because a chain may be deeper than the call stack.
  const stack: { readonly entries: readonly (Item | Fold)[]; readonly parent: Row | undefined; next: number }[] = [
    { entries: entriesOf(roots), parent: undefined, next: 0 },
  ];
  for (let top = stack.at(-1); top !== undefined; top = stack.at(-1)) {
    const { entries, parent } = top;
    const entry = entries[top.next++];
    if (entry === undefined) {
      stack.pop();
      continue;
    }
    const id = isFold(entry) ? entry.id : entry.node.id;
    const children = isFold(entry) ? entry.members : entriesOf(entry.children);
    const isMember = parent !== undefined && isFold(parent.entry);
    const opensByDefault = !isFold(entry) && (!isMember || troubled.has(entry));
    const isOpen = children.length === 0 ? undefined : (toggled.get(id) ?? opensByDefault);
    const level = (parent?.level ?? 0) + 1;
    const row = { id, entry, parent, level, position: top.next, siblings: entries.length, isOpen };
    rows.push(row);
    if (isOpen) stack.push({ entries: children, parent: row, next: 0 });
    else if (isFold(entry)) {
      const pinned = new Set(entry.members.filter((item) => troubled.has(item)).slice(0, MAX_PINNED));
      const shown = entry.members.filter((item) => pinned.has(item) || selectedPath.has(item));
      stack.push({ entries: shown, parent: row, next: 0 });
    }
  }
  return rows;
}

/** Opens the ancestors of an item, so that it has a row. */
export function revealing(toggled: RowOptions['toggled'], { parent }: Item): RowOptions['toggled'] {
  const ancestors = parent === undefined ? [] : pathTo(parent);
  return new Map([...toggled, ...ancestors.map(({ node }) => [node.id, true] as const)]);
}

/** Searches the name, capability, model and error. A task's id must be given in full. */
export function hasText({ node }: Item, text: string): boolean {
  const wanted = text.toLowerCase();
  const fields = [node.name, node.capability, node.model, node.error?.code, node.error?.message];
  return node.id === text || fields.some((field) => field?.toLowerCase().includes(wanted));
}
