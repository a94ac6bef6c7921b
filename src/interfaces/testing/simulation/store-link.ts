// A simulated process's connection to the store. It may be slow, lose messages, break or be partitioned, so the store
// may execute a call whose response is lost, or whose caller has timed out.

import { isGeneratorFunction } from 'node:util/types';
import type { Stores } from '../../../app/stores.js';
import { StoreUnavailable } from '../../../base/errors/errors.js';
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

type Method = (...args: unknown[]) => unknown;

export class StoreLink {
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

  constructor(process: SimulatedProcess, world: SimulatedWorld, latency: Latency, stores: Stores) {
    this.#process = process;
    this.#world = world;
    this.#latency = latency;
    const wire = () => new Wire(world.time, process.chance, latency);
    this.#to = wire();
    this.#from = wire();
    this.#notices = wire();
    const linked = Object.entries(stores).map(([name, store]) => [name, this.#over(store)]);
    this.stores = Object.fromEntries(linked);
    const { agents } = this.stores;
    const { beat, join } = agents;
    agents.beat = (instance, ...rest) => {
      world.belongs(process, instance);
      return beat(instance, ...rest);
    };
    agents.join = (card, instance, ...rest) => {
      world.belongs(process, instance);
      return join(card, instance, ...rest);
    };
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

  #over(store: Readonly<Record<string, unknown>>): object {
    const over: Record<string, unknown> = {};
    // Wraps methods of the class, and functions in fields.
    for (const name of [...Object.getOwnPropertyNames(Object.getPrototypeOf(store)), ...Object.keys(store)]) {
      if (name === 'constructor') continue;
      const member = store[name];
      over[name] = typeof member === 'function' ? this.#wrapMethod(store, member as Method) : member;
    }
    return over;
  }

  #wrapMethod(store: object, method: Method): Method {
    const bound = method.bind(store);
    if (isGeneratorFunction(method)) return (...args) => this.#pages(bound(...args) as AsyncIterator<unknown>);
    return (...args) => {
      const sent = args.map((arg) => (typeof arg === 'function' ? this.#wrapListener(arg as Method) : arg));
      return this.#call(() => bound(...sent) as Promise<unknown>);
    };
  }

  /** Each page of a listing is a call of its own. */
  #pages(pages: AsyncIterator<unknown>): AsyncIterable<unknown> {
    return { [Symbol.asyncIterator]: () => ({ next: () => this.#call(() => pages.next()) }) };
  }

  #wrapListener(listener: Method): Method {
    return (...notice) => {
      if (this.#process.isDead || this.#world.isStoreDown || this.#lost(this.loss.notices)) return;
      this.#notices.send(() => this.#process.run(() => listener(...notice)));
    };
  }

  #lost(share: number): boolean {
    return share > 0 && this.#process.chance.hit(share);
  }

  #call<T>(perform: () => Promise<T>): Promise<T> {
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
        fail: (why) => end(() => this.#process.run(() => reject(StoreUnavailable(why)))),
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
          respond(() => reject(StoreUnavailable('it is down')));
          return;
        }
        this.#world.caller = this.#process;
        perform().then(
          (value) => respond(() => resolve(value)),
          (error) => respond(() => reject(error)),
        );
      });
    });
  }
}
