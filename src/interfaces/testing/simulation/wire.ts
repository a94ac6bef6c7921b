// One direction of a simulated TCP connection. Messages arrive in the order in which they were sent, perhaps late.
// During a partition they wait, and arrive when it ends, unless the connection was closed before.
import type { Chance } from './seeded-random.js';
import type { VirtualTime } from './virtual-time.js';

/** How long messages take. If most take no time, a simulation is fast. */
export interface Latency {
  /** The fraction of messages that are delayed, 0 to 1. */
  readonly share: number;
  /** Their maximum delay, in ms. One in twenty takes up to ten times as long. */
  readonly mostMs: number;
}

export const NO_LATENCY: Latency = { share: 0, mostMs: 0 };

export class Wire {
  latency: Latency;
  /** Whether messages may overtake each other, as if they were sent over several connections. */
  isUnordered = false;
  readonly #time: VirtualTime;
  readonly #chance: Chance;
  #arrivesAt = 0;
  #travelling = 0;
  #held: (() => void)[] | undefined;
  /** Counts the connections. Messages of an earlier connection do not arrive. */
  #epoch = 0;

  constructor(time: VirtualTime, chance: Chance, latency: Latency) {
    this.#time = time;
    this.#chance = chance;
    this.latency = latency;
  }

  get isHeld(): boolean {
    return this.#held !== undefined;
  }

  send(arrive: () => void): void {
    if (this.#held !== undefined) {
      this.#held.push(arrive);
      return;
    }
    const now = this.#time.monotonic();
    const drawn = now + this.#delayMs();
    const at = this.isUnordered ? drawn : Math.max(drawn, this.#arrivesAt);
    if (at === now && (this.#travelling === 0 || this.isUnordered)) {
      arrive();
      return;
    }
    this.#arrivesAt = Math.max(this.#arrivesAt, at);
    this.#travelling += 1;
    const epoch = this.#epoch;
    this.#time.after(at - now, () => {
      this.#travelling -= 1;
      if (epoch !== this.#epoch) return;
      if (this.#held === undefined) arrive();
      else this.#held.push(arrive);
    });
  }

  #delayMs(): number {
    const { share, mostMs } = this.latency;
    if (share === 0 || !this.#chance.hit(share)) return 0;
    return Math.ceil(this.#chance.next() * mostMs * (this.#chance.hit(0.05) ? 10 : 1));
  }

  /** Begins a partition. */
  hold(): void {
    this.#held ??= [];
  }

  /** Ends the partition. Waiting messages arrive now. */
  release(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const arrive of held) this.send(arrive);
  }

  /** Closes the connection, dropping messages in transit. A partition stays in effect. */
  drop(): void {
    this.#epoch += 1;
    if (this.#held !== undefined) this.#held = [];
  }
}
