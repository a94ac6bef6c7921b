// durable(): makes the models and tools of the AI SDK record their calls as steps.

import { InvalidInput } from '../../base/errors/errors.js';
import {
  type Context,
  type Flow,
  flowOf,
  inherit,
  isFlow,
  type Steps,
  stepsOf,
  taskOf,
} from '../../core/adapter/index.js';
import type { ChatMessage } from '../chat/conversations/contract.js';
import { WorkNotRepeatable } from '../chat/conversations/errors.js';
import { AnswerKey } from './answer-key.js';
import type { Models } from './call.js';
import { type Earlier, EarlierWork } from './earlier-work.js';
import { type DurableEmbeddingModel, durableEmbeddingModel, type EmbeddingOptions } from './embedding.js';
import { inSameCall } from './enclosing.js';
import { explain } from './explain.js';
import { type McpOptions, mcpTools } from './mcp.js';
import type { McpClient } from './mcp-connection.js';
import { type DurableModel, durableModel, type ModelOptions } from './model.js';
import type { EmbeddingModel, Model, Part, ToolCallPart } from './protocol.js';
import { toolStepRules } from './rules.js';
import { Session } from './session.js';
import { type Streamed, type StreamSource, stream } from './stream.js';
import { durableApproval } from './tool-approval.js';
import { modelOutputOf } from './tool-run.js';
import { durableTools, type ToolsOptions } from './tools.js';

/** ReturnType would give the generic tools() its widest result. */
type McpTools<Client> = Client extends { tools(options?: { schemas?: 'automatic' }): Promise<infer Tools> }
  ? Tools
  : never;

export interface Durable {
  /** Returns a model whose calls are steps. Pass it to generateText(), streamText() or an agent. */
  model<M extends Model>(this: void, models: Models<M>, options?: ModelOptions): DurableModel<M>;
  /** Returns an embedding model whose calls are steps. Pass it to embed() or embedMany(). */
  embeddingModel<M extends EmbeddingModel>(this: void, model: M, options?: EmbeddingOptions): DurableEmbeddingModel<M>;
  /** Returns tools whose calls are steps, together with a tool for each of `options.capabilities`. */
  tools<Tools extends Readonly<Record<string, object>>>(this: void, tools: Tools, options?: ToolsOptions): Tools;
  /**
   * Lists the tools of an outside MCP server in a step, and marks the task as untrusted. Pass them to tools().
   * `connect` calls createMCPClient() of `@ai-sdk/mcp`. Muster calls it when a step needs the server, and closes the client.
   */
  mcpTools<Client extends McpClient>(
    this: void,
    server: string,
    connect: () => PromiseLike<Client>,
    options?: McpOptions,
  ): Promise<McpTools<Client>>;
  /** Wraps the setting `toolApproval` of version 7 of the SDK, so that a call which needs a person waits for one. */
  toolApproval<const Policy extends object | undefined>(this: void, policy: Policy): Policy;
  /**
   * Emits the application's stream, after its transforms, to the task's stream. The models and tools that `make` calls
   * then emit nothing of their own, except approvals and sub-agents. Resolves to the text of the last step.
   */
  stream(this: void, make: () => StreamSource | PromiseLike<StreamSource>): Promise<string>;
}

const byContext = new WeakMap<Context, Session>();
const byTarget = new WeakMap<Flow | Context, Steps>();

/**
 * Makes model calls and tool calls steps of a task. `target` is the `flow` of a workflow, or the `context` of a
 * handler. In a request, calls are not recorded.
 */
export function durable(target: Flow | Context): Durable {
  if (typeof target !== 'object' || target === null || !('context' in target || 'client' in target))
    throw InvalidInput(
      'The argument of durable()',
      'it is neither the flow of a workflow nor the context of a handler',
    );
  // Only the steps of a flow follow its compensation and restores, so the context of a workflow stands for its flow.
  const owner = isFlow(target) ? target : (flowOf(target) ?? target);
  const steps = byTarget.getOrInsertComputed(owner, () => stepsOf(owner, inSameCall));
  const context = isFlow(target) ? target.context : target;
  const session = byContext.getOrInsertComputed(context, () => new Session(steps));
  steps.enforce(toolStepRules(steps, session));
  if (context.kind === 'task') taskOf(context).explainFailure(explain);
  return {
    model: (models, options = {}) => durableModel(steps, session, models, options) as never,
    embeddingModel: (model, options = {}) => durableEmbeddingModel(steps, model, options) as never,
    tools: (tools, options = {}) => durableTools(steps, session.calls, tools, options) as never,
    mcpTools: (server, connect, options = {}) => mcpTools(steps, session, server, connect, options) as never,
    toolApproval: (policy) => durableApproval(steps, session.calls, policy) as never,
    stream: async (make) => (await stream(steps, session.pipes, make)).text,
  };
}

/** What toModelOutput() made of the result of a call. null: that is not recorded. */
export interface ModelOutput {
  readonly id: string;
  readonly modelOutput: unknown;
}

const UNCONVERTED = { type: 'text', value: 'The tool has run. Its result is no longer available.' };

/** convertToModelMessages() passes on the whole results of earlier turns, unless it is given their tools. */
export function withholdResults(flow: Flow, messages: readonly ChatMessage[], outputs: readonly ModelOutput[]): void {
  const byId = new Map<unknown, unknown>(outputs.map(({ id, modelOutput }) => [id, modelOutput ?? UNCONVERTED]));
  const { corrections } = byContext.get(flow.context)!.calls;
  for (const part of messages.flatMap(({ parts }) => parts))
    if (part.state === 'output-available' && byId.has(part.toolCallId))
      corrections.addOutput(part as ToolCallPart, modelOutputOf(part.output), byId.get(part.toolCallId) as Part);
}

/** Makes the flow the turn of a chat, which repeats none of this work. Call it after durable(). */
export function continueWork(flow: Flow, earlier: Earlier): void {
  const { context } = flow;
  const { calls } = byContext.get(context)!;
  calls.earlier = new EarlierWork(earlier);
  const { steps = [], partialSteps = [], keysOf } = earlier.work ?? {};
  inherit(flow, {
    results: new Map(steps.map((step) => [step.name, step])),
    refusals: new Map(partialSteps.map((name) => [name, WorkNotRepeatable(name)])),
    keysOf,
  });
}

/** Durable.stream() for the turn of a chat. The conversation that `make` returns has a key. Call it after durable(). */
export function streamAnswer(flow: Flow, make: Parameters<Durable['stream']>[0]): Promise<Streamed> {
  const session = byContext.get(flow.context)!;
  const answerKey = new AnswerKey();
  session.answerKey = answerKey;
  return stream(byTarget.get(flow)!, session.pipes, async () => {
    const source = await make();
    answerKey.onReturned(source);
    return source;
  });
}
