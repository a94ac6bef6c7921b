// Assigns what a graph emits to the run of a node or chat model, so that readers keep only the runs that counted. A
// graph resumes after its finished nodes, so their chunks must outlast the attempt, as those of a workflow's steps do.

import { BaseCallbackHandler, type HandleLLMNewTokenCallbackFields } from '@langchain/core/callbacks/base';
import type { ChatGenerationChunk, LLMResult } from '@langchain/core/outputs';
import { AsyncLocalStorageProviderSingleton } from '@langchain/core/singletons';
import { isGraphBubbleUp } from '@langchain/langgraph';
import { type Context, outputOf } from '../../core/adapter/index.js';
import type { StepRun } from '../../core/data/output/segments.js';
import type { NodeLog } from './node-log.js';

/** LangGraph's tags for model calls whose tokens are not meant for readers. */
const SILENT_TAGS: ReadonlySet<string> = new Set(['nostream', 'langsmith:nostream']);

type Metadata = Readonly<Record<string, unknown>>;

interface Emitting {
  readonly run: StepRun;
  /** Resolves once the chunks are stored. */
  finish(): Promise<void>;
  discard(): void;
}

interface NodeRun extends Emitting {
  /** LangChain's id of the run of the node itself. */
  readonly id: string;
  readonly namespace: string;
}

interface ModelRun extends Emitting {
  readonly node: NodeRun;
  hasStreamed: boolean;
}

const modelScope = (owner: StepRun): string => `graph model ${JSON.stringify(owner.scope)} `;

export class GraphOutput extends BaseCallbackHandler {
  override name = 'MusterGraphOutput';
  // A node's chunks must be stored before its writes are, and a chunk that is refused must fail the node.
  override awaitHandlers = true;
  override raiseError = true;
  /** Makes `model.invoke()` request a stream from its provider. */
  readonly lc_prefer_streaming: boolean;
  readonly #context: Context;
  readonly #log: NodeLog;
  readonly #isCheckpointed: (namespace: string) => boolean;
  /** By the id of each run within a node. Entries outlast the node, whose code may continue after an abort. */
  readonly #nodes = new Map<string, NodeRun>();
  readonly #models = new Map<string, ModelRun>();
  /** The number of model calls of each run of a node or of once(). */
  readonly #modelCalls = new WeakMap<StepRun, number>();

  constructor(context: Context, log: NodeLog, streamsTokens: boolean, isCheckpointed: (namespace: string) => boolean) {
    super();
    this.#context = context;
    this.#log = log;
    this.lc_prefer_streaming = streamsTokens;
    this.#isCheckpointed = isCheckpointed;
  }

  /** The run of the node to which the calling code belongs. */
  get currentRun(): StepRun | undefined {
    const parent = AsyncLocalStorageProviderSingleton.getRunnableConfig()?.callbacks?.getParentRunId?.();
    return this.#nodes.get(parent)?.run;
  }

  override handleChainStart(
    _chain: unknown,
    _input: unknown,
    id: string,
    parent?: string,
    _tags?: string[],
    metadata?: Metadata,
  ): void {
    const namespace = metadata?.langgraph_checkpoint_ns;
    if (typeof namespace !== 'string' || !this.#startsNode(namespace, this.#nodes.get(parent ?? ''))) {
      this.#inherit(id, parent);
      return;
    }
    const run = { scope: `graph ${namespace}`, step: String(metadata?.langgraph_node) };
    this.#adopt(run);
    this.#nodes.set(id, { ...this.#begin(run), id, namespace });
    this.#log.began(namespace);
  }

  override handleToolStart(_tool: unknown, _input: unknown, id: string, parent?: string): void {
    this.#inherit(id, parent);
  }

  override handleRetrieverStart(_retriever: unknown, _query: unknown, id: string, parent?: string): void {
    this.#inherit(id, parent);
  }

  override async handleChainEnd(_output: unknown, id: string): Promise<void> {
    const node = this.#nodes.get(id);
    if (node?.id !== id) return;
    await node.finish();
    this.#log.completed(node.namespace);
  }

  override async handleChainError(error: unknown, id: string): Promise<void> {
    const node = this.#nodes.get(id);
    if (node?.id !== id) return;
    this.#log.threw(node.namespace, error);
    // An interrupt or a command for the parent graph is no failure. If the node runs again, that replaces its chunks.
    if (isGraphBubbleUp(error as Error)) return node.finish();
    node.discard();
  }

  /** Each call is a run of its own, since a node may retry a failed call or fall back to another model. */
  override handleChatModelStart(
    _model: unknown,
    _messages: unknown,
    id: string,
    parent?: string,
    _extra?: unknown,
    tags: string[] = [],
  ): void {
    const node = this.#nodes.get(parent ?? '');
    if (!this.lc_prefer_streaming || node === undefined || node.run.hasEnded === true) return;
    if (tags.some((tag) => SILENT_TAGS.has(tag))) return;
    // A call within once() is not repeated with its node, so its chunks must outlast the node's.
    const current = outputOf(this.#context).currentRun;
    const owner = current !== undefined && current.hasEnded !== true ? current : node.run;
    if (!this.#modelCalls.has(owner)) this.#adopt(owner);
    const number = this.#modelCalls.get(owner)! + 1;
    this.#modelCalls.set(owner, number);
    const run = { scope: `${modelScope(owner)}${number}`, step: node.run.step };
    this.#models.set(id, { ...this.#begin(run), node, hasStreamed: false });
  }

  override async handleLLMNewToken(
    token: string,
    _index: unknown,
    id: string,
    _parent?: string,
    _tags?: string[],
    fields?: HandleLLMNewTokenCallbackFields,
  ): Promise<void> {
    const model = this.#models.get(id);
    if (model === undefined) return;
    model.hasStreamed = true;
    // Some providers also report the arguments of tool calls as tokens.
    await this.#emit(model, (fields?.chunk as ChatGenerationChunk | undefined)?.message?.text ?? token);
  }

  override async handleLLMEnd({ generations }: LLMResult, id: string): Promise<void> {
    const model = this.#models.get(id);
    if (model === undefined) return;
    this.#models.delete(id);
    if (!model.hasStreamed) {
      const [answer] = generations[0] ?? [];
      const text = (answer as ChatGenerationChunk | undefined)?.message?.text ?? '';
      // In pieces, to stay below the size limit of a chunk.
      for (const piece of text.match(/.{1,8000}/gsu) ?? []) await this.#emit(model, piece);
    }
    await model.finish();
  }

  override handleLLMError(_error: unknown, id: string): void {
    this.#models.get(id)?.discard();
    this.#models.delete(id);
  }

  async #emit({ run, node }: ModelRun, text: string): Promise<void> {
    if (text !== '' && node.run.hasEnded !== true)
      await outputOf(this.#context).within(run, () => this.#context.emit(text));
  }

  /** The nodes of a subgraph without checkpoints run again with the node that contains them, so they share its run. */
  #startsNode(namespace: string, outer: NodeRun | undefined): boolean {
    if (outer === undefined) return true;
    const graph = namespace.slice(0, Math.max(0, namespace.lastIndexOf('|')));
    return namespace !== outer.namespace && this.#isCheckpointed(graph);
  }

  #inherit(id: string, parent: string | undefined): void {
    const node = this.#nodes.get(parent ?? '');
    if (node !== undefined) this.#nodes.set(id, node);
  }

  /** Discards the model calls of earlier runs of the same code, and those of this run if it fails. */
  #adopt(owner: StepRun): void {
    const prefix = modelScope(owner);
    owner.onDiscarded = () => outputOf(this.#context).retain((scope) => !scope.startsWith(prefix));
    owner.onDiscarded();
    this.#modelCalls.set(owner, 0);
  }

  #begin(run: StepRun): Emitting {
    const end = Promise.withResolvers<void>();
    const stored = outputOf(this.#context).asRun(run, () => end.promise);
    // After discard(), LangGraph reports the failure.
    stored.catch(() => undefined);
    return {
      run,
      finish() {
        end.resolve();
        return stored;
      },
      discard: () => end.reject(),
    };
  }
}
