// The plain handlers that wait in an agent's memory (attempt/residence.ts). None is ever evicted, so an agent that has too
// many stops taking the tasks of their capabilities.
//
// Invariant: a capability stays open while a waiting handler needs one of its tasks, so the limit causes no deadlock.

import { reportFailure } from '../../../base/async/service.js';
import { NotSupported } from '../../../base/errors/errors.js';
import { isMemoryShort } from '../../../base/process/memory-pressure.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import { neededCapabilities } from '../../policies/locks/lock-needs.js';

const CHECK_MS = 1000;
/** How many awaited tasks one check follows. */
const SAMPLE_SIZE = 25;
/** Fewer waiting handlers than this are not the reason why memory is short. */
const MIN_FOR_MEMORY = 100;

interface Resident {
  readonly capability: string;
  readonly targets: readonly string[];
}

export class Residents {
  readonly #instance: CoreInstance;
  readonly #max: number;
  readonly #close: (capabilities: ReadonlySet<string>) => void;
  readonly #all = new Set<Resident>();
  /** By the keys of their limits: the last handler in the queue for those limits. */
  readonly #queues = new Map<string, Promise<unknown>>();
  /** The position of the next sample among the awaited tasks. */
  #cursor = 0;
  #isChecking = false;

  /** `close` receives the capabilities whose tasks the agent must not take. */
  constructor(instance: CoreInstance, max: number, close: (capabilities: ReadonlySet<string>) => void) {
    this.#instance = instance;
    this.#max = max;
    this.#close = close;
  }

  get size(): number {
    return this.#all.size;
  }

  get #isFull(): boolean {
    return this.size >= this.#max || (this.size >= MIN_FOR_MEMORY && isMemoryShort());
  }

  /** Counts a handler until the returned function is called. */
  add(capability: string, targets: readonly string[]): Cancel {
    const resident = { capability, targets };
    this.#all.add(resident);
    if (!this.#isChecking && this.#isFull) {
      this.#isChecking = true;
      this.#close(this.#capabilities());
      const why = `${this.size} handlers wait in memory, so the agent takes no further tasks of ${capability} for now`;
      reportFailure(
        this.#instance.emitter,
        'take tasks',
        NotSupported(why, 'Make it a workflow, which waits without memory'),
      );
      void this.#check();
    }
    return () => void this.#all.delete(resident);
  }

  /** Lets the handlers that need the same limits ask for them one at a time. undefined: `givenUp` has resolved first. */
  async inTurn<T>(limits: readonly string[], ask: () => Promise<T>, givenUp: Promise<unknown>): Promise<T | undefined> {
    const key = limits.join();
    const before = this.#queues.get(key);
    const own = Promise.withResolvers<void>();
    const last = Promise.all([before, own.promise]).then(() => {
      if (this.#queues.get(key) === last) this.#queues.delete(key);
    });
    this.#queues.set(key, last);
    try {
      const isNext = await Promise.race([Promise.resolve(before).then(() => true), givenUp.then(() => false)]);
      return isNext ? await ask() : undefined;
    } finally {
      own.resolve();
    }
  }

  #capabilities(): Set<string> {
    return new Set(this.#all.values().map(({ capability }) => capability));
  }

  async #check(): Promise<void> {
    const { ports, emitter } = this.#instance;
    this.#isChecking = this.#isFull;
    if (!this.#isChecking) return this.#close(new Set());
    const targets = [...this.#all].flatMap((resident) => resident.targets.filter((target) => !target.startsWith('#')));
    if (this.#cursor >= targets.length) this.#cursor = 0;
    try {
      const needed = await neededCapabilities(ports, targets.slice(this.#cursor, this.#cursor + SAMPLE_SIZE));
      const waiting = this.#capabilities();
      // The next check follows the same tasks for as long as they need a capability that would be closed.
      if (waiting.isDisjointFrom(needed)) this.#cursor += SAMPLE_SIZE;
      this.#close(waiting.difference(needed));
    } catch (error) {
      reportFailure(emitter, 'check waiting handlers', error);
    }
    ports.clock.after(this.size === 0 ? 0 : CHECK_MS, () => void this.#check(), 'poll');
  }
}
