// The checkpointer for one attempt of a task. It retries while the store is unavailable, and reports the end of each
// node.
import { ERROR, INTERRUPT, RESUME } from '@langchain/langgraph-checkpoint';
import type { Attempt } from '../agent/attempt/attempt.js';
import { untilStored } from '../base/async/retry-call.js';
import { GraphChanged } from '../features/graphs/errors.js';
import { LeaseLost } from '../features/tasks/errors.js';
import type { RecordedAsks } from './recorded-asks.js';
import { MusterSaver } from './saver.js';

/** The writes of a failed node that are not output. LangGraph does not export the name of the last. */
const FAILURE_CHANNELS: ReadonlySet<unknown> = new Set([ERROR, RESUME, '__error_source_node__']);

export class AttemptSaver extends MusterSaver {
  readonly #context: Attempt;
  readonly #asks: RecordedAsks;
  #hasProgressed = false;
  /** The namespaces of the graph and those of its subgraphs that use this checkpointer. */
  readonly namespaces = new Set<string>();

  constructor(context: Attempt, asks: RecordedAsks) {
    super(context.client, { token: context.token });
    this.#context = context;
    this.#asks = asks;
  }

  /** Takes over the thread from earlier attempts. `graph`: its name and version. */
  async open(graph: string): Promise<void> {
    const { id, token, client } = this.#context;
    const opened = await this.#untilStored(() => client.instance.ports.graphs.open(id, graph, token));
    if (opened === 'stale') throw LeaseLost(id);
    if (opened !== 'open') throw GraphChanged(id, opened.graph, graph);
  }

  override getTuple(...[config]: Parameters<MusterSaver['getTuple']>): ReturnType<MusterSaver['getTuple']> {
    this.namespaces.add(config.configurable?.checkpoint_ns ?? '');
    return super.getTuple(config);
  }

  override async put(...args: Parameters<MusterSaver['put']>): ReturnType<MusterSaver['put']> {
    const stored = await this.#untilStored(() => super.put(...args));
    // The graph got further than in all earlier attempts, so their failures no longer count.
    if (args[2].source === 'loop' && this.#context.attempt > 1 && !this.#hasProgressed) {
      this.#hasProgressed = true;
      this.#context.resetFailureCount();
    }
    return stored;
  }

  override async putWrites(...[config, writes, taskId, path]: Parameters<MusterSaver['putWrites']>): Promise<void> {
    const has = (channel: string): boolean => writes.some(([written]) => written === channel);
    const end = has(ERROR) ? 'failed' : has(INTERRUPT) ? 'interrupted' : 'completed';
    await this.#asks.onNodeEnd(taskId, end);
    // A node may fail or be aborted after it has written its state and before it has triggered its successors.
    // With those writes stored, LangGraph would take the node as finished and never run the successors.
    const kept = end === 'failed' ? writes.filter(([channel]) => FAILURE_CHANNELS.has(channel)) : writes;
    await this.#untilStored(() => super.putWrites(config, kept, taskId, path));
  }

  /** Repeats a call until the store responds or the attempt has ended. Otherwise the work of a node would be lost. */
  #untilStored<T>(call: () => Promise<T>): Promise<T> {
    const { client, signal } = this.#context;
    const { emitter, ports } = client.instance;
    const options = { what: 'store the state of a graph', emitter, clock: ports.clock, isOver: () => signal.aborted };
    return untilStored(options, call);
  }
}
