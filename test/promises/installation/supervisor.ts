// Keeps one agent of a way running, as a process manager does.
import type { Setup } from '../ways/desk.js';
import { WAYS, type WayName } from '../ways/index.js';
import type { AgentProcess, Installation } from './installation.js';
import { startPythonAgent } from './processes.js';

export class Supervisor {
  /** The configuration of the next process. */
  setup: Setup;
  readonly #start: () => Promise<AgentProcess>;
  #current: Promise<AgentProcess> | undefined;
  #stopped: Promise<void> | undefined;

  constructor(installation: Installation, way: WayName, setup: Setup) {
    const { agent } = WAYS[way]();
    this.setup = setup;
    this.#start = () =>
      'python' in agent ? startPythonAgent(agent.python, this.setup) : installation.startAgent(way, this.setup);
  }

  get hasAgent(): boolean {
    return this.#current !== undefined;
  }

  /** Starts an agent, unless one is running or still shutting down. */
  async ensureRunning(): Promise<void> {
    this.#current ??= this.#start();
    const agent = await this.#current;
    if (this.#stopped === undefined) agent.assertRunning?.();
  }

  stop(): Promise<void> {
    return this.#stopped ?? this.#end((agent) => agent.stop());
  }

  /** An agent in this process cannot be killed, and is stopped instead. */
  kill(): Promise<void> {
    const stopped = this.#stopped;
    return this.#end((agent) => agent.kill?.() ?? stopped ?? agent.stop());
  }

  async #end(how: (agent: AgentProcess) => Promise<unknown>): Promise<void> {
    const current = this.#current;
    this.#stopped = current?.then(how).then(() => {
      if (this.#current !== current) return;
      this.#current = undefined;
      this.#stopped = undefined;
    });
    await this.#stopped;
  }
}
