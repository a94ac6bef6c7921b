// Opens the channels that read queues, and never exceeds the channel_max of a connection. Channels beyond the limit of
// the main connection go to extra connections.
//
// An extra connection has no state of its own: it declares nothing, publishes nothing and does not reconnect. Its loss
// is the loss of its channels, whose users ask for new ones.
import type { Channel } from 'amqplib';
import type { Cancel, Clock } from '../time/clock.js';
import type { Connection } from './connection.js';

/**
 * The channels of the main connection that are kept for work that no other connection can do. The declarer and the
 * readers of exclusive queues have one each, and open its replacement while the old one is still closing.
 */
const RESERVED = 4;
/** While extra connections exist, idle channels and then empty connections are closed at this interval. */
const SWEEP_MS = 10_000;
const CLOSE_MS = 1000;

export interface ChannelSupplyDeps {
  readonly main: Connection;
  /** Returns an unopened connection to the node of the main one. `number` counts from 2. */
  readonly createExtra: (number: number) => Connection;
  /** Must close the channels that are kept only for reuse. */
  readonly closeIdle: () => void;
  readonly clock: Clock;
}

export class ChannelSupply {
  readonly main: Connection;
  readonly #deps: ChannelSupplyDeps;
  /** Oldest first, including the one that is opening. Filling them in this order lets the last ones become empty. */
  readonly #extras = new Set<Connection>();
  /** The opening of an extra connection, which all callers share. */
  #opening: Promise<void> | undefined;
  #created = 1;
  #sweepTimer: Cancel | undefined;
  #isClosed = false;

  constructor(deps: ChannelSupplyDeps) {
    this.main = deps.main;
    this.#deps = deps;
  }

  /** Whether open() would use the main connection. */
  get hasRoomOnMain(): boolean {
    return this.main.freeChannels > RESERVED;
  }

  /** Opens a channel on any connection. Rejects with BROKER_UNAVAILABLE if the broker refuses one more. */
  async open(): Promise<Channel> {
    for (;;) {
      if (this.main.model === undefined || this.hasRoomOnMain) return this.main.openChannel('plain');
      const extra = [...this.#extras].find(({ freeChannels }) => freeChannels > 0);
      if (extra !== undefined) return extra.openChannel('plain').catch((error) => Promise.reject(extra.errorOf(error)));
      if (this.#isClosed) return this.main.openChannel('plain');
      this.#opening ??= this.#addExtra().finally(() => {
        this.#opening = undefined;
      });
      await this.#opening;
    }
  }

  /** Closes the extra connections. */
  async close(graceMs: number): Promise<void> {
    this.#isClosed = true;
    this.#sweepTimer?.();
    await Promise.all([...this.#extras].map((extra) => extra.close(graceMs)));
  }

  async #addExtra(): Promise<void> {
    this.#created += 1;
    const extra = this.#deps.createExtra(this.#created);
    this.#extras.add(extra);
    try {
      await extra.open();
    } catch (error) {
      this.#extras.delete(extra);
      // The next caller may then find room.
      this.#deps.closeIdle();
      throw error;
    }
    this.#scheduleSweep();
  }

  #scheduleSweep(): void {
    if (this.#isClosed) return;
    this.#sweepTimer ??= this.#deps.clock.after(SWEEP_MS, () => this.#sweep());
  }

  #sweep(): void {
    this.#sweepTimer = undefined;
    // The connection that is opening has no channels yet.
    const settled = this.#opening === undefined ? [...this.#extras] : [...this.#extras].slice(0, -1);
    for (const extra of settled) {
      if (extra.usedChannels > 0) continue;
      this.#extras.delete(extra);
      void extra.close(CLOSE_MS);
    }
    if (this.#extras.size === 0) return;
    // Also those of the main connection, so that the next channels open there.
    this.#deps.closeIdle();
    this.#scheduleSweep();
  }
}
