// The listeners of one process: its subscriptions, and its handlers of thread messages and votes.
//
// Invariant: a process does not close while one of their handlers runs, until MUSTER_DRAIN_MS has passed.
import { excusingCaller, RunningHandlers } from '../../../base/async/running-handlers.js';
import type { Clock } from '../../../base/time/clock.js';

export interface Listener {
  /** Its messages are stored, so it can stop before the tasks of its process, which may wait for the others. */
  readonly isDurable: boolean;
  /** Takes no more messages. Never rejects, and may be called twice. */
  stop(): void | Promise<void>;
  /** The wait for its handlers is over. May be called twice. */
  abandon?(): void;
}

/** A running listener. `await using` cancels it at the end of the block, and waits for its running handler. */
export interface Listening extends AsyncDisposable {
  /** Stops listening, without waiting for a running handler. */
  cancel(): void;
}

export class Listeners {
  /** Called when the first listener is added, and when the last one is removed. */
  onActive: ((isActive: boolean) => void) | undefined;
  readonly #clock: Clock;
  readonly #drainMs: number;
  readonly #whileClockRuns: (disposal: Promise<void>) => Promise<void>;
  readonly #all = new Map<Listener, RunningHandlers>();
  /** Monotonic. Set once the process is stopping. */
  #deadline: number | undefined;

  constructor(clock: Clock, drainMs: number, whileClockRuns: (disposal: Promise<void>) => Promise<void>) {
    this.#clock = clock;
    this.#drainMs = drainMs;
    this.#whileClockRuns = whileClockRuns;
  }

  get isEmpty(): boolean {
    return this.#all.size === 0;
  }

  some(test: (listener: Listener) => boolean): boolean {
    return [...this.#all.keys()].some(test);
  }

  /** The number of running handlers. */
  get running(): number {
    return [...this.#all.values()].reduce((sum, { count }) => sum + count, 0);
  }

  /** `handlers` must run every call of the listener's handler. */
  add(listener: Listener, handlers: RunningHandlers): void {
    this.#all.set(listener, handlers);
    if (this.#all.size === 1) this.onActive?.(true);
  }

  /** Starts a service that passes stored records to a handler. Its cancel() does not wait. */
  async listen<R>(
    handler: (record: R) => void | Promise<void>,
    serviceOf: (handler: (record: R) => Promise<void>) => { start(): Promise<void>; stop(): void },
  ): Promise<Listening> {
    const handlers = new RunningHandlers();
    const service = serviceOf((record) => handlers.run(() => handler(record)));
    await service.start();
    const listener = { isDurable: true, stop: () => service.stop() };
    this.add(listener, handlers);
    return {
      cancel: () => {
        listener.stop();
        this.#removeWhenEnded(listener, handlers);
      },
      [Symbol.asyncDispose]: () => this.#whileClockRuns(this.cancel(listener)),
    };
  }

  /** Stops one listener, and waits for its handlers. */
  cancel(listener: Listener): Promise<void> {
    const handlers = this.#all.get(listener);
    if (handlers === undefined) return Promise.resolve();
    const idle = handlers.idle.bind(handlers, this.#clock, this.#drainMs);
    const stopped = Promise.resolve(listener.stop()).then(idle);
    const ended = stopped.then((isIdle) => {
      if (!isIdle) listener.abandon?.();
    });
    // The handler that cancels its own listener still runs, and the process must wait for it.
    return excusingCaller(ended).then(() => this.#removeWhenEnded(listener, handlers));
  }

  #removeWhenEnded(listener: Listener, handlers: RunningHandlers): void {
    if (handlers.count === 0) this.#remove(listener);
    else handlers.onEnded = () => this.#remove(listener);
  }

  /** Begins the shutdown of the process. */
  stopDurable(): void {
    this.#deadline ??= this.#clock.monotonic() + this.#drainMs;
    for (const listener of this.#all.keys()) if (listener.isDurable) void listener.stop();
  }

  /** Waits only for handlers, so an outage of the broker does not delay it. */
  async stop(): Promise<void> {
    this.stopDurable();
    for (const listener of this.#all.keys()) void listener.stop();
    const isIdle = (): boolean => [...this.#all.values()].every((handlers) => handlers.isIdle);
    for (let left = this.#left; !isIdle() && left > 0; left = this.#left)
      await Promise.all([...this.#all.values()].map((handlers) => handlers.idle(this.#clock, left)));
  }

  get #left(): number {
    return this.#deadline! - this.#clock.monotonic();
  }

  /** Ends all listeners without waiting. */
  close(): void {
    for (const listener of this.#all.keys()) {
      void listener.stop();
      listener.abandon?.();
      this.#remove(listener);
    }
  }

  #remove(listener: Listener): void {
    if (this.#all.delete(listener) && this.isEmpty) this.onActive?.(false);
  }
}
