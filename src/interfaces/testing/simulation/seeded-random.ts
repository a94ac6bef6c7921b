// Random numbers from a seed: the same seed gives the same numbers (mulberry32).

export class Chance {
  #state: number;

  constructor(seed: number) {
    this.#state = seed >>> 0;
  }

  /** An independent generator per name, so that draws in one part of a simulation do not affect the others. */
  static of(seed: number, name: string): Chance {
    let hash = 0x811c9dc5 ^ seed;
    for (let i = 0; i < name.length; i++) hash = Math.imul(hash ^ name.charCodeAt(i), 0x01000193);
    const chance = new Chance(hash ^ Math.imul(seed, 0x9e3779b1));
    chance.next();
    return chance;
  }

  /** A number from 0 up to but not including 1. */
  next(): number {
    this.#state = (this.#state + 0x6d2b79f5) >>> 0;
    let t = Math.imul(this.#state ^ (this.#state >>> 15), this.#state | 1);
    t ^= t + Math.imul(t ^ (t >>> 7), t | 61);
    return ((t ^ (t >>> 14)) >>> 0) / 4_294_967_296;
  }

  /** A whole number from 0 up to but not including `n`. */
  below(n: number): number {
    return Math.floor(this.next() * n);
  }

  /** A whole number from `least` to `most`, both included. */
  from(least: number, most: number): number {
    return least + this.below(most - least + 1);
  }

  /** Returns true with this probability. */
  hit(probability: number): boolean {
    return this.next() < probability;
  }

  /** A random item of the list. */
  one<T>(from: readonly T[]): T {
    return from[this.below(from.length)]!;
  }
}
