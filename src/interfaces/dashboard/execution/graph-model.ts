// The dependency graph of sibling tasks and steps, with fan-outs folded. Pure functions.
// Invariant: the graph has no cycle, and each sibling is in one box, or is counted in `hidden`.
import { folded, isFold, nameOfFold } from './folds.js';
import { type Item, isFailure, precedes, type Tree } from './tree.js';

export interface Box {
  readonly id: string;
  readonly name: string;
  /** Several: the folded part of a fan-out. */
  readonly members: readonly Item[];
}

export interface Graph {
  readonly boxes: readonly Box[];
  readonly edges: readonly (readonly [from: string, to: string])[];
  /** The siblings declare no dependencies, so the edges show what had ended when each began. */
  readonly isInferred: boolean;
  /** The number of siblings that did not fit. */
  readonly hidden: number;
}

export interface GraphOptions {
  readonly selected: Item | undefined;
  /** By the id of a folded box: how many more of its members have boxes of their own. */
  readonly unfolded: ReadonlyMap<string, number>;
}

/** Layout time grows faster than the number of boxes. */
const MAX_GROUPS = 120;
const MIN_MEMBERS = 7;
const MAX_FAILURES = 3;

/** The item whose children the graph shows. undefined: it shows the top level. */
export function scopeOf({ roots }: Tree, selected: Item | undefined): Item | undefined {
  return selected?.parent ?? (roots.length === 1 && roots[0]!.children.length > 0 ? roots[0] : undefined);
}

export function graphOf(siblings: readonly Item[], options: GraphOptions): Graph {
  const ids = new Set(siblings.map(({ node }) => node.id));
  const isInferred = siblings.every(({ node }) => !node.after?.some((id) => ids.has(id)));
  const all = isInferred ? folded(siblings).map((each) => (isFold(each) ? each.members : [each])) : byLevel(siblings);
  const centre = all.findIndex((members) => options.selected !== undefined && members.includes(options.selected));
  // The window moves in large steps, so that selecting a neighbour does not rearrange the graph.
  const step = MAX_GROUPS / 2;
  const first = Math.max(0, Math.min(all.length - MAX_GROUPS, Math.round(centre / step - 1) * step));
  const groups = all.slice(first, first + MAX_GROUPS).map((members) => boxesOf(members, options));
  const boxes = groups.flat();
  const hidden = siblings.length - boxes.reduce((sum, { members }) => sum + members.length, 0);
  return { boxes, edges: isInferred ? inferredEdges(groups) : declaredEdges(boxes), isInferred, hidden };
}

/** Groups the tasks of one capability whose longest chains of dependencies are equal. None can depend on another. */
function byLevel(siblings: readonly Item[]): (readonly Item[])[] {
  const levels = levelsOf(siblings);
  const sorted = siblings.toSorted((a, b) => levels.get(a.node.id)! - levels.get(b.node.id)!);
  const groups = Map.groupBy(sorted, ({ node }) => `${levels.get(node.id)} ${node.capability ?? node.id}`);
  return [...groups.values()].flatMap((members) =>
    members.length < MIN_MEMBERS ? members.map((item) => [item]) : [members],
  );
}

/** Iterative, because a chain may be deeper than the call stack. A run has no cycle. */
function levelsOf(siblings: readonly Item[]): ReadonlyMap<string, number> {
  const dependents = new Map(siblings.map(({ node }) => [node.id, [] as string[]]));
  const open = new Map<string, number>();
  for (const { node } of siblings) {
    const after = node.after?.filter((id) => dependents.has(id)) ?? [];
    for (const id of after) dependents.get(id)!.push(node.id);
    open.set(node.id, after.length);
  }
  const levels = new Map([...open].filter(([, count]) => count === 0).map(([id]) => [id, 0]));
  // Breadth first, so the last dependency of a task to be visited has the highest level.
  for (const [id, level] of levels)
    for (const dependent of dependents.get(id)!)
      if (open.set(dependent, open.get(dependent)! - 1).get(dependent) === 0) levels.set(dependent, level + 1);
  return levels;
}

const single = (item: Item): Box => ({ id: item.node.id, name: item.node.name, members: [item] });

/** The first failures and the selected member are never folded. */
function boxesOf(members: readonly Item[], { selected, unfolded }: GraphOptions): Box[] {
  if (members.length === 1) return members.map(single);
  const id = `*${members[0]!.node.id}`;
  const failures = members.filter(isFailure);
  const wanted = Math.min(MAX_FAILURES, failures.length) + (unfolded.get(id) ?? 0);
  const shown = new Set([...new Set([...failures, ...members])].slice(0, wanted));
  if (selected !== undefined) shown.add(selected);
  const rest = members.filter((item) => !shown.has(item));
  if (rest.length <= 1) return members.map(single);
  return [...members.filter((item) => shown.has(item)).map(single), { id, name: nameOfFold(members), members: rest }];
}

function declaredEdges(boxes: readonly Box[]): Graph['edges'] {
  const boxOf = new Map(boxes.flatMap(({ id, members }) => members.map(({ node }) => [node.id, id] as const)));
  return boxes.flatMap(({ id, members }) => {
    const sources = new Set(members.flatMap(({ node }) => node.after?.flatMap((each) => boxOf.get(each) ?? []) ?? []));
    return [...sources].map((source) => [source, id] as const);
  });
}

/** Connects each group to those that ended before it began, unless a third lies between the two. */
function inferredEdges(groups: readonly (readonly Box[])[]): Graph['edges'] {
  const spans = groups.map((boxes, index) => {
    const members = boxes.flatMap((box) => box.members);
    const endOf = ({ node: { history }, to }: Item): number => (history ? (history.ended ?? Number.MAX_VALUE) : to);
    const last = members.reduce((latest, item) => (endOf(item) > endOf(latest) ? item : latest));
    return { boxes, index, first: members.reduce((min, item) => (item.index < min.index ? item : min)), last };
  });
  type Span = (typeof spans)[number];
  const isBefore = (one: Span, other: Span): boolean => one.index < other.index && precedes(one.last, other.first);
  return spans.flatMap((span) => {
    const earlier = spans.filter((each) => isBefore(each, span));
    const direct = earlier.filter((each) => !earlier.some((between) => isBefore(each, between)));
    return direct.flatMap(({ boxes }) => boxes.flatMap((from) => span.boxes.map((to) => [from.id, to.id] as const)));
  });
}
