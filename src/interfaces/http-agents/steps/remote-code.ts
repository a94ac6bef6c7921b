// Stands in for the code of steps, which runs in an HTTP agent. The engine calls a step's code in every turn: the call
// returns the outcome that the agent reports, or else stays pending for the rest of the turn.
import type { Execution } from '../../../core/workflows/engine/execution.js';
import type { WorkGuard } from '../../../core/workflows/engine/host.js';
import type { CodeStep } from '../../../core/workflows/engine/step.js';
import { resultOf } from './completions.js';
import type { Command, TurnResponse } from './contract.js';

export class RemoteCode implements WorkGuard {
  /** The steps whose code the agent must start. */
  readonly toRun: NonNullable<TurnResponse['run']> = [];
  /** How many steps the agent is running, or is about to. */
  running = 0;
  /** If set, steps fail with this error instead of starting. */
  refusal: Error | undefined;
  readonly #execution: Pick<Execution, 'progress' | 'now'>;
  readonly #onChange: () => void;
  readonly #turnBeganAt: number;
  #calls = 0;

  constructor(execution: Pick<Execution, 'progress' | 'now'>, onChange: () => void) {
    this.#execution = execution;
    this.#onChange = onChange;
    this.#turnBeganAt = execution.now();
  }

  /** Whether the engine is still storing an outcome. */
  get isBusy(): boolean {
    return this.#calls > this.running;
  }

  /** Whether the agent has started the current run of a step. After a failure, the engine may have planned another. */
  hasStarted({ name, ticket }: Extract<Command, { kind: 'step' }>): boolean {
    return ticket?.endsWith(`:${this.#failuresOf(name)}`) === true;
  }

  /** Whether the current run of a step has ended in the agent. The request may omit how. */
  hasEnded(command: Extract<Command, { kind: 'step' }>): boolean {
    return (command.outcome !== undefined || command.deferred === true) && this.hasStarted(command);
  }

  of(command: Extract<Command, { kind: 'step' }>): Pick<CodeStep<unknown>, 'act' | 'beganAt' | 'endedAt'> {
    const { name, ticket, outcome } = command;
    const act = (key: string): unknown => {
      if (!this.hasStarted(command)) {
        if (this.refusal !== undefined) throw this.refusal;
        // The ticket holds the state of the run that this process cannot keep.
        this.toRun.push({ name, ticket: `${this.#execution.now()}:${this.#failuresOf(name)}`, idempotency_key: key });
      } else if (outcome !== undefined) return resultOf(outcome);
      this.running += 1;
      this.#onChange();
      return new Promise(() => undefined);
    };
    if (!this.hasStarted(command)) return { act };
    const now = this.#turnBeganAt;
    return { act, beganAt: Math.min(Number.parseInt(ticket!, 10), now), endedAt: outcome && now };
  }

  #failuresOf(name: string): number {
    const { attempts = 0, rateLimited = 0 } = this.#execution.progress.retries.get(name) ?? {};
    return attempts + rateLimited;
  }

  async around<T>(work: () => Promise<T>): Promise<T> {
    this.#calls += 1;
    try {
      return await work();
    } finally {
      this.#calls -= 1;
      this.#onChange();
    }
  }

  /** The turn checks the budget before it begins a step. */
  async beforeWork(): Promise<void> {}
}
