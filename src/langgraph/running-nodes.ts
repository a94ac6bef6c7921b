// Invariant: neither a failure nor a suspension ends an attempt while a node is working or its result is being stored.
// LangGraph would discard that result, and the next attempt would repeat the node's effects.
import { BaseCallbackHandler } from '@langchain/core/callbacks/base';
import { isGraphBubbleUp } from '@langchain/langgraph';
import type { Attempt } from '../agent/attempt/attempt.js';
import { sleep } from '../base/time/clock.js';
import type { AttemptSaver } from './attempt-saver.js';
import { type ChainStart, callingNode, isWithin, startedNode } from './namespaces.js';

const POLL_MS = 10;
/** A node may hang, or wait for the retry of the node that has failed. */
const MAX_WAIT_MS = 300_000;

interface RunningNode {
  readonly namespace: string;
  /** LangChain's id of the run of its graph. Undefined for a task, whose caller may handle its error. */
  readonly graph: string | undefined;
  waits: number;
}

export class RunningNodes extends BaseCallbackHandler {
  name = 'MusterRunningNodes';
  override awaitHandlers = true;
  readonly #context: Attempt;
  readonly #saver: AttemptSaver;
  /** By LangChain's id of the run. */
  readonly #byRun = new Map<string, RunningNode>();
  readonly #byNamespace = new Map<string | undefined, RunningNode>();

  constructor(context: Attempt, saver: AttemptSaver) {
    super();
    this.#context = context;
    this.#saver = saver;
  }

  get isWorking(): boolean {
    if (this.#byRun.size === 0) return false;
    return this.#saver.isWriting || [...this.#byRun.values()].some((node) => this.#works(node));
  }

  /** The calling node does not count as working until this has settled. */
  waitFor(wait: Promise<unknown>): void {
    const node = this.#byNamespace.get(callingNode());
    if (node === undefined) return;
    node.waits += 1;
    void Promise.allSettled([wait]).then(() => (node.waits -= 1));
  }

  override handleChainStart(...start: ChainStart): void {
    const namespace = startedNode(...start);
    if (namespace === undefined) return;
    const [, , id, parent, , metadata] = start;
    const isTask = [metadata?.langgraph_path].flat(Number.POSITIVE_INFINITY).at(-1) === true;
    const node = { namespace, graph: isTask ? undefined : parent, waits: 0 };
    this.#byRun.set(id, node);
    this.#byNamespace.set(namespace, node);
  }

  override async handleChainEnd(_output: unknown, id: string): Promise<void> {
    // Its chunks are stored before its result. GraphOutput reports their failure.
    if (this.#byRun.has(id)) await Promise.allSettled([this.#context.calls.storeOutput()]);
    this.#forget(id);
  }

  override async handleChainError(error: unknown, id: string): Promise<void> {
    const graph = this.#byRun.get(id)?.graph;
    this.#forget(id);
    if (graph === undefined || isGraphBubbleUp(error as Error)) return;
    const { client, signal } = this.#context;
    const { clock } = client.instance.ports;
    const deadline = clock.monotonic() + MAX_WAIT_MS;
    const hasSibling = () => [...this.#byRun.values()].some((node) => node.graph === graph && this.#works(node));
    // A node of the same step may not have reported its start yet.
    do await sleep(clock, POLL_MS);
    while (hasSibling() && !signal.aborted && clock.monotonic() < deadline);
  }

  /** A node with running tasks or subgraphs is taken to wait for them. */
  #works({ namespace, waits }: RunningNode): boolean {
    const inner = [...this.#byRun.values()].filter((node) => isWithin(node.namespace, namespace));
    return inner.length === 0 ? waits === 0 : inner.some((node) => this.#works(node));
  }

  #forget(id: string): void {
    const node = this.#byRun.get(id);
    this.#byRun.delete(id);
    if (this.#byNamespace.get(node?.namespace) === node) this.#byNamespace.delete(node?.namespace);
  }
}
