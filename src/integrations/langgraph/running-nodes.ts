// Invariant: a graph is not invoked again while one of its nodes is running or its result is being stored. Neither a
// failure nor a suspension ends the attempt then. The next run would repeat the node's effects.

import { BaseCallbackHandler } from '@langchain/core/callbacks/base';
import { isGraphBubbleUp } from '@langchain/langgraph';
import { nextTurn } from '../../base/async/event-loop.js';
import { sleep } from '../../base/time/clock.js';
import { type Context, outputOf, servicesOf } from '../../core/adapter/index.js';
import type { AttemptSaver } from './attempt-saver.js';
import { type ChainStart, callingNode, isWithin, startedNode } from './namespaces.js';

const POLL_MS = 10;
/** A node may hang, or wait for the retry of the node that has failed. */
const MAX_WAIT_MS = 300_000;

interface RunningNode {
  readonly namespace: string;
  /** LangChain's id of the run of its graph. A task belongs to the graph of its caller. */
  readonly graph: string | undefined;
  waits: number;
  /** Its error is held back until the other nodes of its graph have finished. */
  hasFailed: boolean;
}

export class RunningNodes extends BaseCallbackHandler {
  name = 'MusterRunningNodes';
  override awaitHandlers = true;
  readonly #context: Context;
  readonly #saver: AttemptSaver;
  readonly #isStopped: () => boolean;
  /** By LangChain's id of the run. */
  readonly #byRun = new Map<string, RunningNode>();
  readonly #byNamespace = new Map<string | undefined, RunningNode>();

  /** `isStopped`: an earlier callback rejects the start of each node, whose end LangChain then does not report. */
  constructor(context: Context, saver: AttemptSaver, isStopped: () => boolean) {
    super();
    this.#isStopped = isStopped;
    this.#context = context;
    this.#saver = saver;
  }

  get isRunning(): boolean {
    return this.#byRun.size > 0;
  }

  get isWorking(): boolean {
    return this.#hasWork(() => true) || [...this.#byRun.values()].some((node) => node.hasFailed);
  }

  /**
   * Promise.all() ends a node at the question of one subgraph, and the others continue after invoke() has returned.
   * Resolves to false if they have not ended in time.
   */
  async ended(): Promise<boolean> {
    // A subgraph may be between two steps.
    await nextTurn();
    await this.#waitWhile(() => this.#saver.isBusy || this.#byRun.size > 0);
    return this.#byRun.size === 0;
  }

  /** The calling node does not count as working until this has settled. */
  waitFor(wait: Promise<unknown>): void {
    const node = this.#byNamespace.get(callingNode());
    if (node === undefined) return;
    node.waits += 1;
    void wait.catch(() => this.#saver.onCallFailed(node.namespace)).then(() => (node.waits -= 1));
  }

  override handleToolError(): void {
    this.#saver.onCallFailed(callingNode());
  }

  override handleChainStart(...start: ChainStart): void {
    const namespace = startedNode(...start);
    if (namespace === undefined || this.#isStopped()) return;
    const [, , id, parent, , metadata] = start;
    const isTask = [metadata?.langgraph_path].flat(Number.POSITIVE_INFINITY).at(-1) === true;
    const caller = isTask ? this.#byNamespace.get(namespace.slice(0, namespace.lastIndexOf('|'))) : undefined;
    const node = { namespace, graph: caller?.graph ?? parent, waits: 0, hasFailed: false };
    this.#byRun.set(id, node);
    this.#byNamespace.set(namespace, node);
  }

  override async handleChainEnd(_output: unknown, id: string): Promise<void> {
    // Its chunks are stored before its result. GraphOutput reports their failure.
    if (this.#byRun.has(id)) await Promise.allSettled([outputOf(this.#context).stored()]);
    this.#forget(id);
  }

  override async handleChainError(error: unknown, id: string): Promise<void> {
    const failed = this.#byRun.get(id);
    // LangGraph aborts the whole step at the error of a node or of a task.
    if (failed !== undefined && !isGraphBubbleUp(error as Error)) {
      failed.hasFailed = true;
      // A node of the same step may not have reported its start yet.
      await sleep(servicesOf(this.#context.client).clock, POLL_MS);
      await this.#waitWhile(() => this.#hasWork((node) => node.graph === failed.graph));
    }
    this.#forget(id);
  }

  async #waitWhile(isBusy: () => boolean): Promise<void> {
    const { client, signal } = this.#context;
    const { clock } = servicesOf(client);
    const deadline = clock.monotonic() + MAX_WAIT_MS;
    while (isBusy() && !signal.aborted && clock.monotonic() < deadline) await sleep(clock, POLL_MS);
  }

  #hasWork(counts: (node: RunningNode) => boolean): boolean {
    return this.#saver.isBusy || [...this.#byRun.values()].some((node) => counts(node) && this.#works(node));
  }

  /** A node with running tasks or subgraphs is taken to wait for them. */
  #works({ namespace, waits, hasFailed }: RunningNode): boolean {
    const inner = [...this.#byRun.values()].filter((node) => isWithin(node.namespace, namespace));
    return inner.length === 0 ? waits === 0 && !hasFailed : inner.some((node) => this.#works(node));
  }

  #forget(id: string): void {
    const node = this.#byRun.get(id);
    this.#byRun.delete(id);
    if (this.#byNamespace.get(node?.namespace) === node) this.#byNamespace.delete(node?.namespace);
  }
}
