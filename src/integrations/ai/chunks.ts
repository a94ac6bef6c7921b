// Emits answers and tool results to the task's stream, as chunks of the AI SDK's UI message stream.

import { errorMessage, PUBLIC_CODE, propertyOf } from '../../base/errors/record.js';
import { redactText } from '../../base/telemetry/redact.js';
import { type Context, outputOf, type Steps } from '../../core/adapter/index.js';
import { GAP, LOST, SUBTASK } from '../../core/data/output/markers.js';
import { TOOL_FAILED } from '../../core/data/output/public-errors.js';
import { enclosingCall } from './enclosing.js';
import { asJson } from './exact.js';
import { fitted, MAX_DELTA, shrunk } from './fit.js';
import { parsedInput, streamIdOf } from './history/tool-calls.js';
import { conversationOf } from './in-chat.js';
import type { Part, ToolCallPart } from './protocol.js';
import { isClosingText } from './web/closing.js';

/** Readers infer the reasons 'stop' and 'tool-calls' from the answer. */
const UNUSUAL_REASONS: readonly unknown[] = ['length', 'content-filter', 'error', 'other'];

/** The chunks of one run of a step. */
export class Chunks {
  readonly #context: Context;
  /** Set for a sub-agent. */
  readonly #under: string | undefined;
  #isRefused = false;

  constructor(context: Context) {
    this.#context = context;
    this.#under = enclosingCall(context);
  }

  /** A stream that is full does not fail a call that is being paid for. Readers are notified of the omission. */
  async emit(given: Part): Promise<void> {
    const context = this.#context;
    const isEssential = given.type === SUBTASK || given.type === 'data-approval';
    if ((this.#isRefused && !isEssential) || context.kind !== 'task') return;
    const output = outputOf(context);
    const room = output.roomForLarge;
    const chunk = this.#under === undefined ? given : { ...given, under: this.#under };
    try {
      // Nothing may come between the pieces of a chunk.
      const emitted = fitted(chunk.type === 'tool-output-available' ? (asJson(chunk) as Part) : chunk, room).map(
        (each) => output.emit(each),
      );
      await (emitted.length === 1 ? emitted[0] : Promise.all(emitted));
    } catch (error) {
      context.signal.throwIfAborted();
      this.#isRefused = true;
      context.log.warn(`The rest of this step's output is not streamed: ${errorMessage(error)}`);
      if (propertyOf(error, 'code') !== 'OUTPUT_TOO_LARGE') return;
      const emitAnyway = (each: Part): Promise<boolean> =>
        output
          .withReserve(() => output.emit(each))
          .then(
            () => true,
            () => false,
          );
      // If the reserve is used up, it holds such a note already.
      await emitAnyway(GAP);
      // A person must be able to answer an approval, also of a subtask, or the task would wait forever.
      if (isEssential && !(await emitAnyway(fitted(chunk, 0)[0]!))) await emitAnyway(shrunk(chunk)[0]!);
    }
  }

  /** The call has taken effect, so its result must reach the history even if the attempt has ended. */
  async emitResult(chunk: Part): Promise<void> {
    await this.emit(chunk).catch((error) => {
      if (error !== this.#context.signal.reason) throw error;
    });
  }
}

/** The chunks of one answer, between the boundaries of a step of the message. */
export class AnswerChunks {
  readonly #steps: Steps;
  readonly #position: string;
  /** Undefined until there is something to emit, so that a refused request leaves nothing to discard. */
  #chunks: Chunks | undefined;

  constructor(steps: Steps, position: string) {
    this.#steps = steps;
    this.#position = position;
  }

  /** `part`: of the model's stream. */
  async add(part: Part): Promise<void> {
    if (part.type === 'finish') {
      const finishReason = propertyOf(part.finishReason, 'unified');
      if (UNUSUAL_REASONS.includes(finishReason)) await this.#emit({ type: 'finish', finishReason });
      return this.#chunks?.emit({ type: 'finish-step' });
    }
    const chunk = chunkOf(part, (id) => streamIdOf(this.#steps.context.id, this.#position, String(id)));
    if (chunk !== undefined) await (this.#chunks?.emit(chunk) ?? this.#emit(chunk));
  }

  async #emit(chunk: Part): Promise<void> {
    if (this.#chunks === undefined) {
      this.#chunks = new Chunks(this.#steps.context);
      await this.#chunks.emit({ type: 'start-step' });
    }
    await this.#chunks.emit(chunk);
  }

  /** Readers discard the chunks so far. */
  restart(): void {
    const { context } = this.#steps;
    if (this.#chunks !== undefined && context.kind === 'task') outputOf(context).retract();
    this.#chunks = undefined;
  }

  async replaceWith(parts: readonly Part[]): Promise<void> {
    this.restart();
    for (const part of parts) await this.add(part);
  }
}

export const toolOutput = (toolCallId: string, output: unknown): Part => ({
  type: 'tool-output-available',
  toolCallId,
  output: output ?? null,
});

export const toolError = (toolCallId: string, error: unknown): Part => ({
  type: 'tool-output-error',
  toolCallId,
  errorText: redactText(errorMessage(error)).slice(0, MAX_DELTA),
  ...(isPublicError(error) && { isPublic: true }),
});

/** Whether the text of a tool's error may reach a page. See withPublicToolError(). */
export const isPublicError = (error: unknown): boolean =>
  isClosingText(error) || String(propertyOf(error, 'code')).startsWith(PUBLIC_CODE);

/** What readers get for a call that the SDK has rejected. Its own text lists all tools, or quotes a schema. */
export const shownRejection = (context: Context, text: unknown): unknown =>
  conversationOf(context) === undefined ? text : TOOL_FAILED;

/** Emits the error with which the SDK has answered a tool call. A chat cannot continue while a call has no result. */
export async function reportRejected(
  steps: Steps,
  { position, streamId }: { readonly position: string; readonly streamId: string | undefined },
  { type, value }: Part,
): Promise<void> {
  if (streamId === undefined) return;
  const chunk =
    type === 'error-text'
      ? toolError(streamId, shownRejection(steps.context, value))
      : { type: 'tool-output-denied', toolCallId: streamId };
  await steps.code(`report ${position}`, () => new Chunks(steps.context).emit(chunk)).catch(steps.abort);
}

/** Notifies readers that a task performs a tool call. Call it before the task is submitted, or else with `isLate`. */
export async function linkSubtask(context: Context, toolCallId: string, task: string, isLate = false): Promise<void> {
  if (context.kind !== 'task') return;
  const output = outputOf(context);
  const emit = async (): Promise<void> => {
    const chunks = new Chunks(context);
    // Redis has lost the stream, and with it what the task had emitted.
    if (isLate && !output.isResumed) await chunks.emit(LOST);
    await chunks.emit({ type: SUBTASK, transient: true, data: { toolCallId, task } });
  };
  await output.once(`subtask ${task}`, emit);
}

/** Converts a part of a model's stream. Undefined if readers do not get it. */
function chunkOf(part: Part, streamId: (id: unknown) => string): Part | undefined {
  const { type, id, delta, toolName, providerExecuted, providerMetadata, dynamic, title, mediaType } = part;
  if (/^(text|reasoning)-(start|delta|end)$/.test(type)) return { type, id, delta, providerMetadata };
  const toolCallId = streamId(part.toolCallId ?? id);
  switch (type) {
    case 'tool-input-start':
      return { type, toolCallId, toolName, providerExecuted, dynamic };
    case 'tool-input-delta':
      return { type, toolCallId, inputTextDelta: delta };
    case 'tool-call': {
      const input = parsedInput(part as ToolCallPart);
      return { type: 'tool-input-available', toolCallId, toolName, input, providerExecuted, providerMetadata, dynamic };
    }
    case 'tool-result': {
      const { isError, result, preliminary } = part;
      const chunk = isError ? toolError(toolCallId, JSON.stringify(result)) : toolOutput(toolCallId, result);
      return { ...chunk, providerExecuted: true, preliminary, dynamic };
    }
    case 'source':
      if (part.sourceType === 'url') return { type: 'source-url', sourceId: id, url: part.url, title };
      return { type: 'source-document', sourceId: id, mediaType, title, filename: part.filename };
    case 'file':
      return { type, mediaType, url: urlOf(part.data, String(mediaType)) };
    default:
      return undefined;
  }
}

/** `data`: base64 or bytes. Version 4 of the interface wraps them in an object, which may have a URL instead. */
function urlOf(data: unknown, mediaType: string): string {
  if (typeof data === 'string') return `data:${mediaType};base64,${data}`;
  if (ArrayBuffer.isView(data)) return urlOf(Buffer.from(data as Uint8Array).toString('base64'), mediaType);
  const wrapped = data as { readonly data?: unknown; readonly url?: URL };
  return wrapped.url?.href ?? urlOf(wrapped.data, mediaType);
}
