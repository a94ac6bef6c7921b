// Lists and streams. Both grow at the end, and shrink at the start in amortized constant time per item.
import { bytesOf } from './bytes.js';

abstract class Sequence<Item> {
  /** Read-only for callers. */
  bytes = 0;
  #items: (Item | undefined)[] = [];
  /** The number of removed items that still have a place in the array. */
  #removed = 0;

  constructor(items: Item[] = []) {
    for (const item of items) this.push(item);
  }

  protected abstract bytesOf(item: Item): number;

  get size(): number {
    return this.#items.length - this.#removed;
  }

  at(index: number): Item | undefined {
    return this.#items[this.#removed + index];
  }

  slice(start = 0, end = this.size): Item[] {
    return this.#items.slice(this.#removed + start, this.#removed + end) as Item[];
  }

  push(item: Item): void {
    this.#items.push(item);
    this.bytes += this.bytesOf(item);
  }

  /** Removes the items outside the range. */
  keep(start: number, end = this.size): void {
    for (const item of [...this.slice(0, start), ...this.slice(end)]) this.bytes -= this.bytesOf(item);
    this.#items.length = this.#removed + end;
    this.#items.fill(undefined, this.#removed, this.#removed + start);
    this.#removed += start;
    if (this.#removed <= this.size) return;
    this.#items = this.slice();
    this.#removed = 0;
  }
}

export class List extends Sequence<string> {
  protected bytesOf(item: string): number {
    return bytesOf(item);
  }

  copy(): List {
    return new List(this.slice());
  }
}

export interface StreamEntry {
  /** Both 64-bit parts of the id in one number. */
  readonly id: bigint;
  readonly fields: string[];
}

export class Stream extends Sequence<StreamEntry> {
  /** Outlasts the entry that had it. */
  lastId = 0n;

  protected bytesOf({ fields }: StreamEntry): number {
    return fields.reduce((sum, field) => sum + bytesOf(field), 0);
  }

  /** The number of entries with a smaller id. */
  countBefore(id: bigint): number {
    let low = 0;
    let high = this.size;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.at(middle)!.id < id) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  copy(): Stream {
    return Object.assign(new Stream(this.slice()), { lastId: this.lastId });
  }
}
