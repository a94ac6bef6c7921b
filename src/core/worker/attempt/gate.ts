// Hides a suspension from the code of a handler, whose `catch` and `finally` blocks would take it for a failure.
//
// Invariant: once the task is suspended, no call through the gate begins or settles. The code stays where it is, and is
// garbage. Whatever Muster holds around that code is released by an error that only Muster's own frames see.

import type { Gate } from '../../../base/calls.js';
import type { StepRun } from '../../data/output/segments.js';
import type { Lifetime } from './lifetime.js';

export interface GateDeps {
  readonly lifetime: Lifetime;
  /** The run of the step whose code is calling. */
  readonly run: () => StepRun | undefined;
  /** Suspends code that is only cached, since its token is not valid meanwhile. */
  readonly leaveCache: () => void;
}

export class AttemptGate implements Gate {
  readonly #deps: GateDeps;
  readonly #stops = new WeakMap<StepRun, (why: unknown) => void>();

  constructor(deps: GateDeps) {
    this.#deps = deps;
  }

  pass<T>(call: () => Promise<T>): Promise<T> {
    return this.#deps.lifetime.isSuspended ? this.halt() : this.result(call());
  }

  /** pass() for a call that needs the token of the attempt. */
  write<T>(call: () => Promise<T>): Promise<T> {
    this.#deps.leaveCache();
    return this.pass(call);
  }

  /** For a call that is made even after a suspension. */
  result<T>(promise: Promise<T>): Promise<T> {
    const { lifetime } = this.#deps;
    return promise.then(
      (value) => (lifetime.isSuspended ? this.halt() : value),
      (error) => (lifetime.isSuspended ? this.halt() : Promise.reject(error)),
    );
  }

  section<Args extends unknown[], T>(work: (...args: Args) => T | Promise<T>): (...args: Args) => Promise<T> {
    return (...args) => this.#deps.lifetime.untilSuspended(Promise.resolve(work(...args)));
  }

  /** Settles like the code of a step, or rejects when that code is halted. Other steps may still finish. */
  step<T>(run: StepRun, code: () => T | Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#stops.set(run, reject);
      Promise.resolve(code()).then(resolve, reject);
    });
  }

  /** Stops the calling code permanently. Call it only after a suspension. */
  halt(): Promise<never> {
    const run = this.#deps.run();
    if (run !== undefined) this.#stops.get(run)?.(this.#deps.lifetime.abortReason);
    return new Promise(() => undefined);
  }
}
