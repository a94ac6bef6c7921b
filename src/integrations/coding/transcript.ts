// Follows the updates of one turn, and emits them to the task's stream as chunks of the AI SDK's UI message stream.
import type * as acp from '@agentclientprotocol/sdk';
import { type Chunks, toolError, toolOutput } from '../ai/chunks.js';
import { type Call, Calls, type Source } from './calls.js';
import type { Environment } from './environment.js';

const MAX_SUMMARY = 8000;
/** A program may print or read whole files, which would fill the stream. */
const MAX_OUTPUT = 8000;

export class Transcript {
  /** The end of the text that follows the last tool call. */
  summary = '';
  readonly calls = new Calls(() => this.#beginCall());
  readonly #chunks: Chunks;
  readonly #environment: Environment;
  readonly #turn: number;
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

  /** Resolves to the whole call, or to undefined if it had already ended. */
  async tool(session: string, update: acp.ToolCallUpdate, source: Source): Promise<Call | undefined> {
    const call = this.calls.describe(session, update, source);
    if (call === undefined) return undefined;
    const { state, kind = 'other', title, input = {} } = call;
    await this.#closeText();
    if (JSON.stringify(input) !== state.shownInput) {
      state.shownInput = JSON.stringify(input);
      await this.emit({
        type: 'tool-input-available',
        toolCallId: state.id,
        toolName: kind,
        title,
        input,
        dynamic: true,
      });
    }
    if (source !== 'request' && (update.status === 'completed' || update.status === 'failed')) {
      const text = this.#environment.hide(textOf(call.content) || JSON.stringify(update.rawOutput ?? ''));
      const output = text.length > MAX_OUTPUT ? `…${text.slice(-MAX_OUTPUT)}` : text;
      await this.#end(call, update.status === 'failed' ? toolError(state.id, output) : toolOutput(state.id, output));
    }
    return call;
  }

  /** Leaves no part of the message open. */
  async finish(): Promise<void> {
    await this.#closeText();
    for (const call of this.calls.open)
      await this.#end(call, toolError(call.state.id, 'The turn ended without a result of this call.'));
    await this.emit({ type: 'finish-step' });
  }

  emit(chunk: { readonly type: string } & Record<string, unknown>): Promise<void> {
    return this.#chunks.emit(this.#environment.hide(chunk));
  }

  #beginCall(): string {
    this.summary = '';
    return this.#newId();
  }

  #end({ state }: Call, chunk: { readonly type: string }): Promise<void> {
    state.hasEnded = true;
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

const textOf = (content: readonly acp.ToolCallContent[]): string =>
  content
    .flatMap((part) => {
      if (part.type === 'diff') return `Changed ${part.path}`;
      return part.type === 'content' && part.content.type === 'text' ? part.content.text : [];
    })
    .join('\n');
