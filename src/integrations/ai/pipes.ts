// Finds the call of ai.stream() to which the calling code belongs.

import { AsyncLocalStorage } from 'node:async_hooks';
import type { Steps } from '../../core/adapter/index.js';
import { Pipe } from './pipe.js';

const enclosing = new AsyncLocalStorage<{ readonly owner: Pipes; readonly pipe: Pipe } | undefined>();

/** Runs the code of a tool. The application's stream does not have the output of its sub-agents. */
export const outsidePipes = <T>(code: () => T): T => enclosing.run(undefined, code);

export class Pipes {
  readonly #steps: Steps;
  /** The pipes outside steps that have not ended. */
  readonly #open: Pipe[] = [];
  #count = 0;

  constructor(steps: Steps) {
    this.#steps = steps;
  }

  /** A stream that the code began just before it called ai.stream() must not bypass its transforms either. */
  get current(): Pipe | undefined {
    const found = enclosing.getStore();
    if (found?.owner === this) return found.pipe;
    return this.#open.length > 0 && this.#steps.pass() === undefined ? this.#open.at(-1) : undefined;
  }

  async with<T>(use: (pipe: Pipe) => Promise<T>): Promise<T> {
    const steps = this.#steps;
    const isReplayed = steps.context.kind === 'task' && steps.pass() === undefined && !steps.isCompensating();
    const pipe = new Pipe(steps);
    if (isReplayed) this.#open.push(pipe);
    try {
      await steps.recorded();
      if (isReplayed) pipe.resume(`${steps.capability} ${++this.#count}`);
      return await enclosing.run({ owner: this, pipe }, use, pipe);
    } finally {
      if (isReplayed) this.#open.splice(this.#open.indexOf(pipe), 1);
    }
  }
}
