// A draining agent takes no new work. It records this in the registry, so that callers and dispatchers stop choosing
// it.
import { reportFailure } from '../../base/async/service.js';
import type { CoreInstance } from '../instance.js';
import type { Intake } from './intake/intake.js';

export class Draining {
  /** The id of the agent's record, which changes when a replica takes over. */
  readonly #agent: () => string;
  readonly #deps: { readonly instance: CoreInstance; readonly intake: Intake };
  #on = false;
  /** The current state has not been stored in the registry yet. */
  #isUnstored = false;

  constructor(agent: () => string, deps: { instance: CoreInstance; intake: Intake }) {
    this.#agent = agent;
    this.#deps = deps;
  }

  get on(): boolean {
    return this.#on;
  }

  /** Stops taking tasks and requests. Resolves once the registry is updated. */
  async begin(): Promise<void> {
    const stored = this.follow(true) ? this.#store(true) : undefined;
    await this.#deps.intake.stop();
    await stored;
  }

  /** Resumes taking tasks. */
  end(): void {
    if (this.follow(false)) void this.#store(false);
  }

  /** Applies a change that was made in the registry. Returns false if the agent was already in that state. */
  follow(on: boolean): boolean {
    if (this.#on === on) return false;
    const { instance, intake } = this.#deps;
    this.#on = on;
    if (on) {
      instance.emitter.emit('agent.draining', { agent: this.#agent() });
      void intake.stop();
    } else intake.resume();
    return true;
  }

  /** Adopts the state of the registry, unless a local change has not been stored yet. That change is then stored. */
  catchUp(on: boolean): void {
    if (this.#isUnstored) void this.#store(this.#on);
    else this.follow(on);
  }

  /** Stores the state again after the agent has rejoined, since the registry has dropped it. */
  async repeat(): Promise<void> {
    if (this.#on) await this.#store(true);
  }

  async #store(on: boolean): Promise<void> {
    const { ports, emitter } = this.#deps.instance;
    this.#isUnstored = true;
    try {
      await ports.agents.setDraining(this.#agent(), on);
      this.#isUnstored = this.#on !== on;
    } catch (error) {
      reportFailure(emitter, 'mark draining', error);
    }
  }
}
