// Connects a graph to the history of its task, in which the results of ask() and the answers to interrupt() are steps.

import type { Cancel } from '../../base/time/clock.js';
import type { Attempt } from '../../core/runtime/agent/attempt/attempt.js';
import type { Execution } from '../../core/runtime/agent/durable/execution.js';
import type { Step } from '../../core/runtime/agent/durable/step.js';

/** The name prefix of the graph's own steps. Nodes may start other steps through their context. */
export const GRAPH_STEP = '#graph ';

const isGraphStep = ({ name }: Step): boolean => name.startsWith(GRAPH_STEP);

/** Suspension aborts the running nodes, so the graph's own steps suspend the task only within `whileStopped()`. */
export class GraphSteps {
  readonly #context: Attempt;
  #opened: Promise<Execution> | undefined;
  #release: Cancel = () => undefined;

  constructor(context: Attempt) {
    this.#context = context;
    // The graph resumes from its checkpoint, and never reaches the steps of finished nodes again.
    context.steps.skipReplay();
  }

  open(): Promise<Execution> {
    this.#opened ??= this.#context.steps.with(async ({ execution }) => {
      this.#release = execution.hold(isGraphStep);
      return execution;
    });
    return this.#opened;
  }

  /** Waits while no node runs. Rejects with SUSPENDED if the wait does not end soon. */
  async whileStopped(wait: Promise<unknown>): Promise<void> {
    const execution = await this.open();
    this.#release();
    try {
      await wait;
    } finally {
      this.#release = execution.hold(isGraphStep);
    }
  }
}
