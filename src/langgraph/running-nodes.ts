// Delays the failure of a node until the nodes that run beside it have ended. LangGraph would discard their results,
// and the retry would repeat their effects.
import { BaseCallbackHandler } from '@langchain/core/callbacks/base';
import { isGraphBubbleUp } from '@langchain/langgraph';
import type { Attempt } from '../agent/attempt/attempt.js';
import { awaitSiblings } from '../agent/attempt/siblings.js';

interface RunningNode {
  /** LangChain's id of the run of its graph. */
  readonly graph: string | undefined;
  readonly ended: Promise<void>;
  end(): void;
}

/** Watches one invocation. */
export class RunningNodes extends BaseCallbackHandler {
  name = 'MusterRunningNodes';
  override awaitHandlers = true;
  readonly #context: Attempt;
  /** By LangChain's id of the run. */
  readonly #nodes = new Map<string, RunningNode>();

  constructor(context: Attempt) {
    super();
    this.#context = context;
  }

  override handleChainStart(
    _chain: unknown,
    _input: unknown,
    id: string,
    graph?: string,
    tags: string[] = [],
    metadata?: Readonly<Record<string, unknown>>,
  ): void {
    // An entrypoint awaits its tasks, and may handle their errors.
    const isFunctional = [metadata?.langgraph_path].flat(Number.POSITIVE_INFINITY).at(-1) === true;
    if (isFunctional || !tags.some((tag) => tag.startsWith('graph:step:'))) return;
    let end!: () => void;
    const ended = new Promise<void>((resolve) => (end = resolve));
    this.#nodes.set(id, { graph, ended, end });
  }

  override handleChainEnd(_output: unknown, id: string): void {
    this.#nodes.get(id)?.end();
    this.#nodes.delete(id);
  }

  override async handleChainError(error: unknown, id: string): Promise<void> {
    const node = this.#nodes.get(id);
    this.handleChainEnd(undefined, id);
    if (node === undefined || isGraphBubbleUp(error as Error)) return;
    const siblings = [...this.#nodes.values()].filter(({ graph }) => graph === node.graph);
    const { client, signal } = this.#context;
    await awaitSiblings(
      siblings.map(({ ended }) => ended),
      client.instance.ports.clock,
      signal,
    );
  }
}
