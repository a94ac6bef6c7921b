// A map that can also be sampled and scanned in constant time per name, like the hash tables of Redis.
import type { Random } from '../../../time/clock.js';
import { bytesOf } from './bytes.js';

/** Redis stores smaller collections as lists, and scans them in one page. */
const MAX_COMPACT = 128;

export class Dictionary<Value> {
  /** Read-only for callers. It excludes the contents of values that are collections. */
  bytes = 0;
  readonly #values = new Map<string, Value>();
  /** The names without gaps, and the position of each. Built on first use, since few collections need it. */
  #index: { readonly names: string[]; readonly positions: Map<string, number> } | undefined;

  get size(): number {
    return this.#values.size;
  }

  get(name: string): Value | undefined {
    return this.#values.get(name);
  }

  has(name: string): boolean {
    return this.#values.has(name);
  }

  /** In the order of insertion. */
  names(): string[] {
    return [...this.#values.keys()];
  }

  entries(): IterableIterator<[string, Value]> {
    return this.#values.entries();
  }

  /** Returns whether the name is new. */
  set(name: string, value: Value): boolean {
    const old = this.#values.get(name);
    const isNew = old === undefined;
    this.#values.set(name, value);
    this.bytes += bytesOf(name, value) - (isNew ? 0 : bytesOf(name, old));
    if (isNew) this.#index?.positions.set(name, this.#index.names.push(name) - 1);
    return isNew;
  }

  delete(name: string): boolean {
    const old = this.#values.get(name);
    if (!this.#values.delete(name)) return false;
    this.bytes -= bytesOf(name, old);
    if (this.#index === undefined) return true;
    const { names, positions } = this.#index;
    const position = positions.get(name)!;
    const last = names.pop()!;
    if (last !== name) {
      names[position] = last;
      positions.set(last, position);
    }
    positions.delete(name);
    return true;
  }

  /** Up to `count` distinct names. */
  sample(count: number, random: Random): string[] {
    if (count >= this.size) return this.names();
    const names = this.#indexed();
    // Floyd's algorithm.
    const chosen = new Set<string>();
    for (let last = names.length - count; last < names.length; last++) {
      const drawn = names[Math.floor(random() * (last + 1))]!;
      chosen.add(chosen.has(drawn) ? names[last]! : drawn);
    }
    return [...chosen];
  }

  /**
   * One page of a scan, which begins and ends with the cursor 0. A scan runs downwards, and a deletion only moves a name
   * down, so it returns every name that exists throughout. It may return a name twice.
   */
  scan(cursor: number, count: number): { readonly cursor: number; readonly names: string[] } {
    if (this.size <= MAX_COMPACT) return { cursor: 0, names: this.names() };
    const end = Math.min(cursor || this.size, this.size);
    const start = Math.max(0, end - count);
    return { cursor: start, names: this.#indexed().slice(start, end) };
  }

  #indexed(): readonly string[] {
    if (this.#index === undefined) {
      const names = this.names();
      this.#index = { names, positions: new Map(names.map((name, position) => [name, position])) };
    }
    return this.#index.names;
  }
}

export class Hash extends Dictionary<string> {
  copy(): Hash {
    const copy = new Hash();
    for (const [field, value] of this.entries()) copy.set(field, value);
    return copy;
  }
}

export class Members extends Dictionary<true> {
  copy(): Members {
    const copy = new Members();
    for (const member of this.names()) copy.set(member, true);
    return copy;
  }
}
