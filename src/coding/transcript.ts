// Follows the updates of one turn, and emits them to the task's stream as chunks of the AI SDK's UI message stream.
import type * as acp from '@agentclientprotocol/sdk';
import { type Chunks, toolError, toolOutput } from '../ai/chunks.js';
import type { Environment } from './environment.js';
import type { ToolCall } from './options.js';

const MAX_SUMMARY = 8000;
/** A program may print or read whole files, which would fill the stream. */
const MAX_OUTPUT = 8000;

export interface Call extends ToolCall {
  /** In the stream. */
  readonly id: string;
  /** The description that the program gives in addition to `input`. */
  readonly content: readonly acp.ToolCallContent[];
  readonly paths: readonly string[];
  /** The program has asked for permission. */
  wasAsked: boolean;
  shownInput?: string;
  hasEnded?: true;
}

export class Transcript {
  /** The end of the text that follows the last tool call. */
  summary = '';
  readonly #chunks: Chunks;
  readonly #environment: Environment;
  readonly #turn: number;
  /** By the program's id. */
  readonly #calls = new Map<string, Call>();
  #open: { readonly type: 'text' | 'reasoning'; readonly id: string } | undefined;
  #parts = 0;

  constructor(chunks: Chunks, environment: Environment, turn: number) {
    this.#chunks = chunks;
    this.#environment = environment;
    this.#turn = turn;
  }

  get isEmpty(): boolean {
    return this.#parts === 0;
  }

  async text(type: 'text' | 'reasoning', content: acp.ContentBlock): Promise<void> {
    if (content.type !== 'text' || content.text === '') return;
    if (type === 'text') this.summary = (this.summary + content.text).slice(-MAX_SUMMARY);
    if (this.#open?.type !== type) {
      await this.#closeText();
      this.#open = { type, id: this.#newId() };
      await this.emit({ type: `${type}-start`, id: this.#open.id });
    }
    await this.emit({ type: `${type}-delta`, id: this.#open.id, delta: content.text });
  }

  /** Merges an update, which has only the fields that have changed. Resolves to the whole call. */
  async tool(update: acp.ToolCallUpdate): Promise<Call> {
    const { toolCallId, status } = update;
    const known = this.#calls.get(toolCallId);
    // Some programs number the calls of each response from the start.
    const isAnother = known === undefined || (known.hasEnded && (status === 'pending' || status === 'in_progress'));
    const before = isAnother ? undefined : known;
    if (isAnother) this.summary = '';
    const call: Call = {
      ...before,
      id: before?.id ?? this.#newId(),
      kind: update.kind ?? before?.kind,
      title: update.title ?? before?.title ?? '',
      input: update.rawInput ?? before?.input,
      content: update.content ?? before?.content ?? [],
      paths: update.locations?.map(({ path }) => path) ?? before?.paths ?? [],
      wasAsked: before?.wasAsked ?? false,
    };
    this.#calls.set(toolCallId, call);
    if (call.hasEnded) return call;
    await this.#closeText();
    const input = JSON.stringify(call.input ?? {});
    if (input !== call.shownInput) {
      call.shownInput = input;
      const shown = { toolName: call.kind ?? 'other', title: call.title, input: call.input ?? {}, dynamic: true };
      await this.emit({ type: 'tool-input-available', toolCallId: call.id, ...shown });
    }
    if (status === 'completed' || status === 'failed') {
      const text = this.#environment.hide(textOf(call.content) || JSON.stringify(update.rawOutput ?? ''));
      const output = text.length > MAX_OUTPUT ? `…${text.slice(-MAX_OUTPUT)}` : text;
      await this.#end(toolCallId, call, status === 'failed' ? toolError(call.id, output) : toolOutput(call.id, output));
    }
    return call;
  }

  /** Leaves no part of the message open. */
  async finish(): Promise<void> {
    await this.#closeText();
    for (const [id, call] of this.#calls)
      if (!call.hasEnded) await this.#end(id, call, toolError(call.id, 'The turn ended before this call.'));
  }

  emit(chunk: { readonly type: string } & Record<string, unknown>): Promise<void> {
    return this.#chunks.emit(this.#environment.hide(chunk));
  }

  #end(id: string, call: Call, chunk: { readonly type: string }): Promise<void> {
    this.#calls.set(id, { ...call, input: undefined, content: [], shownInput: '', hasEnded: true });
    return this.emit({ ...chunk, dynamic: true });
  }

  async #closeText(): Promise<void> {
    const open = this.#open;
    this.#open = undefined;
    if (open !== undefined) await this.emit({ type: `${open.type}-end`, id: open.id });
  }

  #newId(): string {
    return `turn${this.#turn}_${++this.#parts}`;
  }
}

export const textOf = (content: readonly acp.ToolCallContent[]): string =>
  content
    .flatMap((part) => {
      if (part.type === 'diff') return `Changed ${part.path}`;
      return part.type === 'content' && part.content.type === 'text' ? part.content.text : [];
    })
    .join('\n');
