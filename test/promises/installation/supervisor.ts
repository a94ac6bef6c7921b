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
  /** Runs a later release beside this one. It is stopped and killed with it. */
  beside: Supervisor | undefined;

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
    await this.beside?.ensureRunning();
  }

  async untilStarted(): Promise<void> {
    await this.ensureRunning();
    await (await this.#current)?.started;
  }

  async stop(): Promise<void> {
    await Promise.all([this.#stopped ?? this.#end((agent) => agent.stop()), this.beside?.stop()]);
  }

  /** An agent in this process cannot be killed, and is stopped instead. */
  async kill(): Promise<void> {
    const stopped = this.#stopped;
    await Promise.all([this.#end((agent) => agent.kill?.() ?? stopped ?? agent.stop()), this.beside?.kill()]);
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
