// The checkpointer for one attempt of a task. It retries while the store is unavailable, and reports the end of each
// node.

import type { RunnableConfig } from '@langchain/core/runnables';
import { GraphRecursionError } from '@langchain/langgraph';
import {
  type CheckpointTuple,
  ERROR,
  INTERRUPT,
  type PendingWrite,
  RESUME,
  SCHEDULED,
} from '@langchain/langgraph-checkpoint';
import { graphStoreOf } from '../../app/integrations.js';
import { untilStored } from '../../base/async/retry-call.js';
import { NonRetryableError } from '../../base/errors/retry-errors.js';
import { type Context, isInNode, servicesOf, taskOf } from '../../core/adapter/index.js';
import { CALL } from '../../core/queue/task/rules/reserved-keys.js';
import { openGraphThread } from './graphs/graph-thread.js';
import { TurnStore } from './graphs/turn-store.js';
import type { GraphSpec } from './invoke.js';
import { type ChainStart, startedNode, taskIdOf } from './namespaces.js';
import type { RecordedAsks } from './recorded-asks.js';
import { removedNode } from './removed-nodes.js';
import { MusterSaver } from './saver.js';
import type { StepLimits } from './step-limits.js';
import { graphAt, nodesOn } from './structure.js';
import { FAILED_CALL } from './tool-calls.js';
import { markOf, type Turn } from './turn.js';
import { startingWrites } from './unfinished-turn.js';
import { keepingTypes } from './values.js';

/** The writes of a failed node that are not output. LangGraph does not export the name of the last. */
const FAILURE_CHANNELS: ReadonlySet<unknown> = new Set([ERROR, RESUME, '__error_source_node__']);
const NO_WRITES = '__no_writes__';
/** Precedes the key of a note, in place of a task id. The channel is SCHEDULED, since only special ones are replaced. */
const NOTE = '#note ';
/** In the metadata of the checkpoints of releases that replace reused tool call ids. */
const SEPARATES = 'muster_call_ids';

const namespaceOf = ({ configurable }: RunnableConfig): string => configurable?.checkpoint_ns ?? '';

function relocated({ configurable }: RunnableConfig, checkpoint_ns: string, from: string, to: string): RunnableConfig {
  return {
    configurable: { ...configurable, checkpoint_ns, ...(configurable?.thread_id === from && { thread_id: to }) },
  };
}

export class AttemptSaver extends MusterSaver {
  readonly #context: Context;
  readonly #asks: RecordedAsks;
  #graph: object = {};
  #hasProgressed = false;
  /** The namespaces whose stored answers have been discarded since discardAnswers(). */
  #discarded: Set<string> | undefined;
  /** Precedes the stored namespaces of a graph that has received its task from another, whose thread it shares. */
  #prefix = '';
  #turn: (Turn & { readonly store: TurnStore }) | undefined;
  /** The namespaces of the graph and those of its subgraphs that use this checkpointer. */
  readonly namespaces = new Set<string>();
  /** Muster's own data about the current step of the root graph. */
  readonly notes = new Map<string, unknown>();
  /** The ids of the nodes whose latest run in this attempt has failed. */
  readonly failed = new Set<string>();
  /** Those of the current invocation. */
  limits: StepLimits | undefined;
  /** False in a step that a version before 0.4 has begun: its effects may have the provider's ids in their keys. */
  separatesCallIds = true;
  #root: RunnableConfig | undefined;
  #openCalls = 0;
  /** The ids of the nodes that have begun, and whose writes have not arrived. */
  readonly #begun = new Set<string>();
  /** The ids of nodes. See onCallFailed(). */
  readonly #interrupted = new Set<string>();
  /** Add it to the callbacks of the graph. */
  readonly observer = {
    name: 'MusterSaverObserver',
    awaitHandlers: true,
    handleChainStart: (...start: ChainStart): void => {
      const namespace = startedNode(...start);
      if (namespace !== undefined) this.#begun.add(taskIdOf(namespace));
    },
  };

  constructor(context: Context, asks: RecordedAsks) {
    // The thread has the id of its task, which no other tenant shares.
    super(context.client, { token: context.token, perTenant: false });
    this.#context = context;
    this.#asks = asks;
    this.serde = keepingTypes(this.serde);
  }

  /** Takes over the thread from earlier attempts. */
  async open(spec: GraphSpec): Promise<void> {
    this.#graph = spec.graph;
    const { id, token, client } = this.#context;
    const { effects, message } = taskOf(this.#context);
    this.#prefix = await openGraphThread(graphStoreOf(client), { id, token, client, effects, message }, spec, (call) =>
      this.#untilStored(call),
    );
  }

  /** Makes the task a turn of a named thread. Call it after open(). */
  continueThread(turn: Turn): void {
    const { id: task, client, signal } = this.#context;
    const place = { task, prefix: this.#prefix, thread: turn.storedName, signal };
    this.#turn = { ...turn, store: new TurnStore(graphStoreOf(client), place) };
    this.redirect(this.#turn.store);
  }

  /** The `thread_id` that the graph sees. */
  get thread(): string {
    return this.#turn?.name ?? this.#context.id;
  }

  /** The latest checkpoint of the root graph, without the checks and effects of getTuple(). */
  ownCheckpoint(): Promise<CheckpointTuple | undefined> {
    return super.getTuple(this.#toStored({ configurable: { thread_id: this.thread } }));
  }

  /** Whether the checkpoint ends an earlier turn, so that its graph has yet to receive this task's input. */
  isEarlier({ config, checkpoint }: CheckpointTuple): boolean {
    return this.#turn?.store.isEarlier(namespaceOf(config), checkpoint.id) === true;
  }

  /** From now on, discards the questions and answers of each namespace that is loaded for the first time. */
  discardAnswers(): void {
    this.#discarded = new Set();
  }

  get isBusy(): boolean {
    return this.#openCalls > 0;
  }

  /** Whether the parallel calls of the calling ToolNode run as tasks. */
  get recordsToolCalls(): boolean {
    // LangGraph numbers the tasks of a node, and the code of once() is not repeated with it.
    return isInNode(this.#context);
  }

  /**
   * A wait or a tool of this node has failed. If the attempt has ended, the node may turn that into a result, as a
   * ToolNode does with every error. Neither its result nor those of the nodes around it are stored then.
   */
  onCallFailed(namespace: string | undefined): void {
    if (!this.#context.signal.aborted) return;
    for (const node of namespace?.split('|') ?? []) this.#interrupted.add(taskIdOf(node));
  }

  /** Stores the value with the task, unless the key has one. Resolves to the one that counts. See call-ids.ts. */
  async firstValue<T extends string | number>(key: string, value: T): Promise<T> {
    const { id: task, token, client } = this.#context;
    const claim = () => servicesOf(client).tasks.once(task, token, CALL + key, JSON.stringify(value));
    const answer = await taskOf(this.#context).effects.retryUntilStored(claim);
    return answer.outcome === 'kept' ? JSON.parse(answer.result) : value;
  }

  async note(key: string, value: unknown): Promise<void> {
    this.notes.set(key, value);
    await this.#untilStored(() => super.putWrites(this.#root!, [[SCHEDULED, value]], NOTE + key));
  }

  override async getTuple(config: RunnableConfig): ReturnType<MusterSaver['getTuple']> {
    this.namespaces.add(namespaceOf(config));
    const found = await this.#counted(super.getTuple(this.#toStored(config)));
    const shown = found && this.#shown(found);
    // A DeltaChannel reads the ancestors of a checkpoint, which may be those of earlier turns.
    const isAncestor = this.#turn !== undefined && config.configurable?.checkpoint_id !== undefined;
    if (isAncestor && markOf(shown)?.task !== this.#context.id) return shown;
    if (shown !== undefined && this.isEarlier(shown)) return this.#startFrom(shown, config);
    const removed = found && removedNode(this.#graph, namespaceOf(config), found);
    if (removed !== undefined)
      throw new NonRetryableError(
        `Node '${removed}' has yet to run, but the graph no longer has it. The state was kept. Next: replay the task with the earlier graph. A new task would repeat its work.`,
        { code: 'GRAPH_CHANGED' },
      );
    if (this.#discarded?.has(namespaceOf(config)) === false) {
      if (found !== undefined) await this.#discardAnswersOf(found);
      this.#discarded.add(namespaceOf(config));
    }
    if (found?.metadata !== undefined) this.limits?.onLoaded(namespaceOf(config), found.metadata);
    if (found !== undefined && namespaceOf(config) === '' && this.#root === undefined) this.#enter(found);
    return shown;
  }

  #shown({ config, parentConfig, ...rest }: CheckpointTuple): CheckpointTuple {
    return {
      ...rest,
      config: this.#fromStored(config),
      ...(parentConfig && { parentConfig: this.#fromStored(parentConfig) }),
    };
  }

  /** `config`: that of the loop which loads the checkpoint. */
  async #startFrom(earlier: CheckpointTuple, config: RunnableConfig): Promise<CheckpointTuple> {
    const namespace = namespaceOf(config);
    this.#discarded?.add(namespace);
    // A subgraph whose node is resumed would resume the earlier turn, and ignore its input.
    delete config.configurable?.__pregel_resuming;
    const channels = graphAt(this.#graph, nodesOn(this.#graph, namespace))?.channels;
    return { ...earlier, pendingWrites: await startingWrites(this, earlier, channels) };
  }

  override async put(
    ...[config, checkpoint, metadata, versions]: Parameters<MusterSaver['put']>
  ): ReturnType<MusterSaver['put']> {
    // A graph that a node invokes without its config lacks the signal, and would outlive the attempt.
    if (namespaceOf(config) !== '') this.#context.signal.throwIfAborted();
    const { recursionLimit } = config;
    const counted = this.limits ? this.limits.counted(namespaceOf(config), metadata, recursionLimit) : metadata;
    const parent = this.#toStored(config);
    // An entrypoint begins before its checkpoint is stored.
    if (namespaceOf(config) === '')
      this.#enter({ config: { configurable: { ...parent.configurable, checkpoint_id: checkpoint.id } } });
    const marked = { ...(counted ?? metadata), [SEPARATES]: true, ...(this.#turn && { muster_turn: this.#turn.mark }) };
    const stored = await this.#untilStored(() => super.put(parent, checkpoint, marked, versions));
    if (counted === undefined)
      throw new GraphRecursionError(
        `Recursion limit of ${recursionLimit} reached. Next: raise recursionLimit, or replay the task to allow as many steps again.`,
        { lc_error_code: 'GRAPH_RECURSION_LIMIT' },
      );
    // The graph got further than in all earlier attempts, so their failures no longer count.
    if (metadata.source === 'loop' && this.#context.attempt > 1 && !this.#hasProgressed) {
      this.#hasProgressed = true;
      taskOf(this.#context).resetFailureCount();
    }
    return this.#fromStored(stored);
  }

  override async putWrites(...[config, given, taskId, path]: Parameters<MusterSaver['putWrites']>): Promise<void> {
    const writes = given.map((write): PendingWrite => (write[1] === FAILED_CALL ? [ERROR, 'A tool failed.'] : write));
    const has = (channel: string): boolean => writes.some(([written]) => written === channel);
    // After a failure, LangGraph reports the nodes that maxConcurrency has delayed as finished.
    if (!this.#begun.delete(taskId) && has(NO_WRITES)) return;
    const end = has(ERROR) ? 'failed' : has(INTERRUPT) ? 'interrupted' : 'completed';
    if (end === 'completed' && this.#interrupted.has(taskId)) return;
    if (end === 'failed') this.failed.add(taskId);
    else this.failed.delete(taskId);
    await this.#asks.onNodeEnd(taskId, end);
    // A node may fail or be aborted after it has written its state and before it has triggered its successors.
    // With those writes stored, LangGraph would take the node as finished and never run the successors.
    const kept = end === 'failed' ? writes.filter(([channel]) => FAILURE_CHANNELS.has(channel)) : writes;
    // LangGraph would run a node again that has read an answer and updated nothing. Only nodes have a path.
    const isSilent = end === 'completed' && Boolean(path) && writes.every(([channel]) => channel === RESUME);
    const stored: PendingWrite[] = isSilent ? [...kept, [NO_WRITES, null]] : kept;
    await this.#untilStored(() => super.putWrites(this.#toStored(config), stored, taskId, path));
  }

  #enter({ config, metadata, pendingWrites = [] }: Omit<CheckpointTuple, 'checkpoint'>): void {
    this.#root = config;
    this.separatesCallIds = metadata === undefined || SEPARATES in metadata;
    this.notes.clear();
    for (const [id, , value] of pendingWrites) if (id.startsWith(NOTE)) this.notes.set(id.slice(NOTE.length), value);
  }

  /** The questions go first: a stored question without the answers before it would pass its answer to one of those. */
  async #discardAnswersOf(found: CheckpointTuple): Promise<void> {
    for (const discarded of [INTERRUPT, RESUME]) {
      const writes = (found.pendingWrites ?? []).filter(([, channel]) => channel === discarded);
      const empty: PendingWrite[] = [[discarded, []]];
      await Promise.all(writes.map(([id]) => this.#untilStored(() => super.putWrites(found.config, empty, id))));
      for (const write of writes) write[2] = [];
    }
  }

  #toStored(config: RunnableConfig): RunnableConfig {
    return relocated(config, this.#prefix + namespaceOf(config), this.thread, this.#context.id);
  }

  #fromStored(config: RunnableConfig): RunnableConfig {
    return relocated(config, namespaceOf(config).slice(this.#prefix.length), this.#context.id, this.thread);
  }

  /** Repeats a call until the store responds or the attempt has ended. Otherwise the work of a node would be lost. */
  #untilStored<T>(call: () => Promise<T>): Promise<T> {
    const { client, signal } = this.#context;
    const { emitter, clock } = servicesOf(client);
    const options = { what: 'store the state of a graph', emitter, clock, isOver: () => signal.aborted };
    return this.#counted(untilStored(options, call));
  }

  #counted<T>(call: Promise<T>): Promise<T> {
    this.#openCalls += 1;
    return call.finally(() => (this.#openCalls -= 1));
  }
}
