// Records in the history of the task when the nodes of a graph begin and end, so that its execution shows them.

import { isGraphBubbleUp, isParentCommand } from '@langchain/langgraph';
import { reportFailure } from '../../base/async/service.js';
import { errorRecord } from '../../base/errors/record.js';
import type { NodeEntry } from '../../core/adapter/history.js';
import { type Context, type GraphSteps, servicesOf } from '../../core/adapter/index.js';
import { causeOf } from '../../modules/views/executions/causes.js';

/** Later runs are not recorded, so that a long graph cannot fill its history. */
const MAX_ENTRIES = 20_000;

/** Nodes do not wait for these writes. */
export class NodeLog {
  readonly #context: Context;
  readonly #steps: GraphSteps;
  /** The namespaces of the runs whose start is recorded. */
  readonly #open = new Set<string>();
  #written: Promise<void> = Promise.resolve();

  constructor(context: Context, steps: GraphSteps) {
    this.#context = context;
    this.#steps = steps;
  }

  began(run: string): void {
    // LangGraph's own nodes, such as __start__.
    if (!/(^|\|)__\w+__:[^|]*$/.test(run)) this.#record({ run });
  }

  completed(run: string): void {
    this.#record({ run, end: 'completed' });
  }

  threw(run: string, error: unknown): void {
    if (isParentCommand(error)) this.completed(run);
    // LangGraph aborts the other nodes when one fails.
    else if (isGraphBubbleUp(error as Error) || Object(error).name === 'AbortError')
      this.#record({ run, end: 'interrupted' });
    else this.#record({ run, end: 'failed', error: causeOf(errorRecord(error)) });
  }

  /** Never rejects. */
  async flush(): Promise<void> {
    if (!this.#context.signal.aborted) await this.#written;
  }

  #record(entry: Omit<NodeEntry, 'kind' | 'at'>): void {
    const { signal, client } = this.#context;
    if (signal.aborted) return;
    const { emitter, clock } = servicesOf(client);
    const at = clock.monotonic();
    this.#written = this.#steps
      .open()
      .then((history) => {
        const { run, end } = entry;
        if (end === undefined && history.progress.length < MAX_ENTRIES) this.#open.add(run);
        else if (!this.#open.delete(run)) return;
        return history.recordNode(entry, clock.monotonic() - at);
      })
      .catch((error) => {
        if (!signal.aborted) reportFailure(emitter, 'record a node of a graph', error);
      });
  }
}
