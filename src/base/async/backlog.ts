// A first-in, first-out queue in memory, bounded by the number of its items and by their size.

export interface BacklogLimits {
  readonly maxItems: number;
  readonly maxBytes: number;
}

interface Entry<T> {
  readonly item: T;
  readonly bytes: number;
  next?: Entry<T>;
}

export class Backlog<T> {
  size = 0;
  readonly #limits: BacklogLimits;
  #bytes = 0;
  #first: Entry<T> | undefined;
  #last: Entry<T> | undefined;

  constructor(limits: BacklogLimits) {
    this.#limits = limits;
  }

  /** False if the item does not fit. An empty backlog takes an item of any size. */
  push(item: T, bytes: number): boolean {
    const { maxItems, maxBytes } = this.#limits;
    if (this.size > 0 && (this.size >= maxItems || this.#bytes + bytes > maxBytes)) return false;
    const entry: Entry<T> = { item, bytes };
    if (this.#last === undefined) this.#first = entry;
    else this.#last.next = entry;
    this.#last = entry;
    this.size += 1;
    this.#bytes += bytes;
    return true;
  }

  shift(): T | undefined {
    const entry = this.#first;
    if (entry === undefined) return undefined;
    this.#first = entry.next;
    if (this.#first === undefined) this.#last = undefined;
    this.size -= 1;
    this.#bytes -= entry.bytes;
    return entry.item;
  }

  /** Removes all items, and returns them in order. */
  clear(): T[] {
    return Array.from({ length: this.size }, () => this.shift()!);
  }
}
