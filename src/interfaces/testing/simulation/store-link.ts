// A simulated process's connection to the store. It may be slow, lose messages, break or be partitioned, so the store
// may execute a call whose response is lost, or whose caller has timed out.

import type { Stores } from '../../../app/stores.js';
import { nextMicrotask } from '../../../base/async/event-loop.js';
import type { Transport } from '../../../base/redis/embedded/connection.js';
import type { Reply } from '../../../base/redis/embedded/replies.js';
import type { SimulatedProcess } from './process.js';
import { type Latency, Wire } from './wire.js';
import type { SimulatedWorld } from './world.js';

/** The same as for the connection to Redis. */
const COMMAND_TIMEOUT_MS = 5000;

interface Call {
  fail(why: string): void;
  /** Starts the timeout. */
  watch(): void;
}

export class StoreLink implements Transport {
  /** Every store, as the process sees it through this connection. */
  readonly stores: Stores;
  /** The fractions of calls, responses and notifications that are lost, 0 to 1. */
  readonly loss = { calls: 0, answers: 0, notices: 0 };
  readonly #process: SimulatedProcess;
  readonly #world: SimulatedWorld;
  readonly #to: Wire;
  readonly #from: Wire;
  readonly #notices: Wire;
  readonly #calls = new Set<Call>();
  readonly #latency: Latency;

  constructor(process: SimulatedProcess, world: SimulatedWorld, latency: Latency) {
    this.#process = process;
    this.#world = world;
    this.#latency = latency;
    const wire = () => new Wire(world.time, process.chance, latency);
    this.#to = wire();
    this.#from = wire();
    this.#notices = wire();
    const { stores, close } = world.memory.connect({ transport: this, clock: process.clock });
    this.stores = stores;
    process.onDeath(() => {
      // The server cannot tell that a machine is lost, and keeps its subscriptions.
      if (!process.isVanished) void close();
    });
  }

  /** Holds messages in the given directions until heal(). 'from' covers responses and notifications. */
  partition(way: 'both' | 'to' | 'from'): void {
    if (way !== 'from') this.#to.hold();
    if (way !== 'to') {
      this.#from.hold();
      this.#notices.hold();
    }
    for (const call of this.#calls) call.watch();
  }

  heal(): void {
    for (const wire of [this.#to, this.#from, this.#notices]) wire.release();
  }

  /** Breaks the connection and restores it immediately. In-flight calls fail. */
  cut(): void {
    for (const wire of [this.#to, this.#from, this.#notices]) wire.drop();
    for (const call of [...this.#calls]) call.fail('the connection was cut');
  }

  /** Sets the latency. Without an argument: back to the initial one. */
  slow(latency = this.#latency): void {
    for (const wire of [this.#to, this.#from, this.#notices]) wire.latency = latency;
  }

  push(deliver: () => void): void {
    if (this.#process.isDead || this.#world.isStoreDown || this.#lost(this.loss.notices)) return;
    this.#notices.send(() => nextMicrotask(() => this.#process.run(deliver)));
  }

  #lost(share: number): boolean {
    return share > 0 && this.#process.chance.hit(share);
  }

  request(execute: () => Reply): Promise<Reply> {
    const { clock } = this.#process;
    return new Promise((resolve, reject) => {
      if (this.#process.isDead || this.#world.isEndless()) return;
      let cancel: (() => void) | undefined;
      const end = (how: () => void): void => {
        if (!this.#calls.delete(call)) return;
        cancel?.();
        how();
      };
      const call: Call = {
        fail: (why) => end(() => this.#process.run(() => reject(new Error(why)))),
        watch: () => {
          cancel ??= clock.after(COMMAND_TIMEOUT_MS, () => call.fail('the command timed out'));
        },
      };
      this.#calls.add(call);
      if (this.#to.isHeld || this.#from.isHeld) call.watch();
      if (this.#lost(this.loss.calls)) {
        call.watch();
        return;
      }
      const respond = (how: () => void): void => {
        if (this.#lost(this.loss.answers)) call.watch();
        else this.#from.send(() => this.#process.run(() => end(how)));
      };
      this.#to.send(() => {
        if (this.#world.isStoreDown) {
          respond(() => reject(new Error('it is down')));
          return;
        }
        try {
          const reply = this.#world.server.calledBy(String(this.#process), execute);
          respond(() => resolve(reply));
        } catch (error) {
          respond(() => reject(error));
        }
      });
    });
  }
}
