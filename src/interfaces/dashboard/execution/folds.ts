// Folds a fan-out, which is many similar siblings, into one summary. Pure functions.
import type { Amounts } from '../../../core/policies/budgets/contract.js';
import { type Item, sum } from './tree.js';

export interface Fold {
  /** Differs from the id of every node. */
  readonly id: string;
  readonly name: string;
  readonly members: readonly Item[];
  readonly from: number;
  readonly to: number;
  readonly cost: Amounts;
}

export const isFold = (entry: Item | Fold): entry is Fold => 'members' in entry;

export const titleOfFold = ({ name, members }: Fold): string => `${name} × ${members.length.toLocaleString('en')}`;

const MIN_MEMBERS = 10;
/** Not a key such as a digest, which may end in digits by chance. */
const NUMBERED = /^\D{3,}\d+[\])]?$|[\s#:._/[(-]\d+[\])]?$/;

/** 'resize 12' -> 'resize' */
const stemOf = ({ node }: Item): string => node.name.replace(/[\s#:._/[(-]*\d+[\])]?$/, '');

export function nameOfFold(members: readonly Item[]): string {
  const first = members[0]!;
  const stem = stemOf(first);
  const isShared = stem.length > 2 && members.every((each) => stemOf(each) === stem);
  return isShared ? stem : (first.node.capability ?? (stem || first.node.kind));
}

/**
 * Similar siblings are folded if they are adjacent or overlap in time. Alternating steps, such as those of an agent's
 * loop, keep their order. A fold takes the place of its first member.
 */
export function folded(siblings: readonly Item[]): readonly (Item | Fold)[] {
  if (siblings.length < MIN_MEMBERS) return siblings;
  return cache.get(siblings) ?? cache.set(siblings, fold(siblings)).get(siblings)!;
}

const cache = new WeakMap<readonly Item[], readonly (Item | Fold)[]>();

/** Tasks of one capability are similar, but a numbered series such as 'page 1' to 'page 300' stands apart. */
function keysOf(siblings: readonly Item[]): readonly string[] {
  const series = siblings.map((item) => `${item.node.kind} ${item.node.capability} ${stemOf(item)}`);
  const bySeries = Map.groupBy(series, (key) => key);
  return siblings.map(({ node: { kind, name, capability, task } }, i) =>
    task === undefined && (bySeries.get(series[i]!)!.length < MIN_MEMBERS || !NUMBERED.test(name))
      ? `${kind} ${capability}`
      : series[i]!,
  );
}

function fold(siblings: readonly Item[]): readonly (Item | Fold)[] {
  const keys = keysOf(siblings);
  const latest = new Map<string, { readonly members: Item[]; to: number }>();
  const groups = siblings.map((item, i) => {
    const key = keys[i]!;
    let group = latest.get(key);
    const start = item.node.segments[0]?.from ?? 0;
    if (group === undefined || (group.members.at(-1) !== siblings[i - 1] && start >= group.to)) {
      group = { members: [], to: 0 };
      latest.set(key, group);
    }
    group.members.push(item);
    group.to = Math.max(group.to, item.to);
    return group;
  });
  return siblings.flatMap((item, i): (Item | Fold)[] => {
    const { members, to } = groups[i]!;
    if (members.length < MIN_MEMBERS) return [item];
    if (members[0] !== item) return [];
    const name = nameOfFold(members);
    const from = members.reduce((min, each) => Math.min(min, each.from), to);
    return [{ id: `*${item.node.id}`, name, members, from, to, cost: sum(members.map(({ cost }) => cost)) }];
  });
}
