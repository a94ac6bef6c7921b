// A sorted set: members in the order of their scores, then of their bytes. It is a treap whose nodes know the size of
// their subtree, so changes, ranks and the start of a range take logarithmic time.
import { systemRandom } from '../../../time/clock.js';
import { Dictionary } from './dictionary.js';

export interface Entry {
  readonly member: string;
  readonly score: number;
}

interface Node extends Entry {
  /** No descendant has a higher one. */
  readonly priority: number;
  size: number;
  left: Tree;
  right: Tree;
}
type Tree = Node | undefined;

export class SortedSet {
  /** Read-only for callers. */
  readonly scores = new Dictionary<number>();
  #root: Tree;

  get size(): number {
    return this.scores.size;
  }

  /** A node of the tree takes about as much as an entry of `scores`. */
  get bytes(): number {
    return 2 * this.scores.bytes;
  }

  set(member: string, score: number): void {
    const old = this.scores.get(member);
    if (old !== undefined) this.#root = remove(this.#root!, { member, score: old });
    // The shape of the tree cannot be observed, so it need not come from a seed.
    const node = {
      member,
      score,
      priority: (systemRandom() * 2 ** 30) | 0,
      size: 1,
      left: undefined,
      right: undefined,
    };
    this.#root = insert(this.#root, node);
    this.scores.set(member, score);
  }

  delete(member: string): boolean {
    const score = this.scores.get(member);
    if (score === undefined) return false;
    this.#root = remove(this.#root!, { member, score });
    return this.scores.delete(member);
  }

  /** The number of entries that satisfy `isBefore`, which must hold for a prefix of the set. */
  countWhile(isBefore: (entry: Entry) => boolean): number {
    let count = 0;
    for (let node = this.#root; node !== undefined;) {
      if (isBefore(node)) {
        count += sizeOf(node.left) + 1;
        node = node.right;
      } else {
        node = node.left;
      }
    }
    return count;
  }

  rank(member: string): number | undefined {
    const score = this.scores.get(member);
    return score === undefined ? undefined : this.countWhile((entry) => precedes(entry, { member, score }));
  }

  /** The entries from the rank `start` up to, but excluding, `end`. */
  slice(start = 0, end = this.size): Entry[] {
    const entries: Entry[] = [];
    collect(this.#root, start, end, entries);
    return entries;
  }

  copy(): SortedSet {
    const copy = new SortedSet();
    for (const [member, score] of this.scores.entries()) copy.set(member, score);
    return copy;
  }
}

const precedes = (a: Entry, b: Entry): boolean => a.score < b.score || (a.score === b.score && a.member < b.member);

const sizeOf = (tree: Tree): number => (tree === undefined ? 0 : tree.size);

function withChildren(node: Node, left: Tree, right: Tree): Node {
  node.left = left;
  node.right = right;
  node.size = sizeOf(left) + 1 + sizeOf(right);
  return node;
}

function insert(tree: Tree, node: Node): Node {
  if (tree === undefined) return node;
  if (precedes(node, tree)) {
    const left = insert(tree.left, node);
    if (left.priority <= tree.priority) return withChildren(tree, left, tree.right);
    return withChildren(left, left.left, withChildren(tree, left.right, tree.right));
  }
  const right = insert(tree.right, node);
  if (right.priority <= tree.priority) return withChildren(tree, tree.left, right);
  return withChildren(right, withChildren(tree, tree.left, right.left), right.right);
}

/** The tree must contain the entry. */
function remove(tree: Node, entry: Entry): Tree {
  if (tree.member === entry.member) return join(tree.left, tree.right);
  if (precedes(entry, tree)) return withChildren(tree, remove(tree.left!, entry), tree.right);
  return withChildren(tree, tree.left, remove(tree.right!, entry));
}

function join(left: Tree, right: Tree): Tree {
  if (left === undefined || right === undefined) return left ?? right;
  if (left.priority > right.priority) return withChildren(left, left.left, join(left.right, right));
  return withChildren(right, join(left, right.left), right.right);
}

function collect(tree: Tree, start: number, end: number, entries: Entry[]): void {
  if (tree === undefined || end <= 0 || start >= tree.size) return;
  const rank = sizeOf(tree.left);
  collect(tree.left, start, end, entries);
  if (start <= rank && rank < end) entries.push(tree);
  collect(tree.right, start - rank - 1, end - rank - 1, entries);
}
