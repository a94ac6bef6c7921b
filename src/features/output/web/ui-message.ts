// Translates the chunks and resets of a stream into the parts of one message in the AI SDK's UI message stream.
//
// Invariant: a client that applies the output holds the content of exactly the chunks that were not discarded. The
// protocol can only retract what follows the last step boundary (`reset-step`), so no part stays open across a boundary,
// and discard() reports the resets that reach further back.
import type { UiChunk } from './builder.js';
import { type Origin, Passages } from './passages.js';

export type { UiChunk };

export interface Emitted extends Origin {
  readonly data: unknown;
}

/** The chunk types that versions 6 and 7 both accept, each with its required string fields. */
const REQUIRED: ReadonlyMap<string, readonly string[]> = new Map([
  ['text-start', ['id']],
  ['text-delta', ['id', 'delta']],
  ['text-end', ['id']],
  ['reasoning-start', ['id']],
  ['reasoning-delta', ['id', 'delta']],
  ['reasoning-end', ['id']],
  ['tool-input-start', ['toolCallId', 'toolName']],
  ['tool-input-delta', ['toolCallId', 'inputTextDelta']],
  ['tool-input-available', ['toolCallId', 'toolName']],
  ['tool-input-error', ['toolCallId', 'toolName', 'errorText']],
  ['tool-approval-request', ['toolCallId', 'approvalId']],
  ['tool-output-available', ['toolCallId']],
  ['tool-output-error', ['toolCallId', 'errorText']],
  ['tool-output-denied', ['toolCallId']],
  ['source-url', ['sourceId', 'url']],
  ['source-document', ['sourceId', 'mediaType', 'title']],
  ['file', ['url', 'mediaType']],
  ['start-step', []],
  ['finish-step', []],
]);

/** How much of the current step is kept, in characters, to send it again after a reset. */
const MAX_KEPT = 1_048_576;
/** The approximate size of a kept chunk without its data. */
const CHUNK_OVERHEAD = 32;

export function isUiChunk(data: unknown): data is UiChunk {
  const chunk = data as UiChunk | null;
  if (typeof chunk?.type !== 'string') return false;
  if (chunk.type.startsWith('data-')) return 'data' in chunk && typeof (chunk.id ?? '') === 'string';
  return REQUIRED.get(chunk.type)?.every((field) => typeof chunk[field] === 'string') === true;
}

export class UiMessage {
  /** The chunks since the last step boundary. Undefined if they exceeded MAX_KEPT. */
  #kept: Emitted[] | undefined = [];
  #keptSize = 0;
  /** The segments with content since the last step boundary. */
  readonly #current = new Set<string>();
  /** The segments that changed the message before that boundary. */
  readonly #fixed = new Set<string>();
  /** The number of boundaries so far. */
  #steps = 0;
  /** The step of each tool call and each data part with an id, which later chunks may change. */
  readonly #parts = new Map<string, number>();
  /** The end chunk of each open text or reasoning part, by its key. */
  readonly #open = new Map<string, UiChunk>();
  /** The tool calls whose input is incomplete. */
  readonly #inputs = new Set<unknown>();
  /** The id of the open text part that holds the strings of each segment. */
  readonly #strings = new Map<string, string>();
  /** The tool calls for which the client was asked for an approval. */
  readonly #asked = new Set<unknown>();
  readonly #passages: Passages;
  #lastId = 0;

  /** `subject`: the task that is read. */
  constructor(subject: string) {
    this.#passages = new Passages(subject);
  }

  add(chunk: Emitted): UiChunk[] {
    const { data, segment } = chunk;
    const out: UiChunk[] = [];
    for (const ended of this.#passages.next(chunk)) this.#endString(ended, out);
    if (typeof data !== 'string') this.#endString(segment, out);
    if (isUiChunk(data) && (data.type === 'start-step' || data.type === 'finish-step')) {
      this.#boundary(data, out);
      return out;
    }
    this.#keep(chunk);
    if (typeof data === 'string') this.#string(data, segment, out);
    else if (!isUiChunk(data) || !this.#pass(data, segment, out)) out.push({ type: 'data-chunk', data });
    return out;
  }

  /** The chunks that remove these segments from the message, or undefined if the protocol cannot express that. */
  discard(segments: readonly string[]): UiChunk[] | undefined {
    if (segments.some((segment) => this.#fixed.has(segment))) return undefined;
    if (!segments.some((segment) => this.#current.has(segment))) return [];
    const survivors = [...this.#current].filter((segment) => !segments.includes(segment));
    const kept = survivors.length === 0 ? [] : this.#kept?.filter(({ segment }) => !segments.includes(segment));
    if (kept === undefined) return undefined;
    for (const [part, step] of this.#parts) if (step === this.#steps) this.#parts.delete(part);
    for (const state of [this.#open, this.#inputs, this.#strings]) state.clear();
    this.#emptyStep();
    return [{ type: 'reset-step' }, ...kept.flatMap((chunk) => this.add(chunk))];
  }

  /** Ends the open parts. */
  close(): UiChunk[] {
    const out = [...this.#open.values()];
    this.#open.clear();
    this.#endStrings(out);
    return out;
  }

  #keep({ data, task, segment, step }: Emitted): void {
    this.#current.add(segment);
    if (this.#kept === undefined) return;
    this.#keptSize += CHUNK_OVERHEAD + (typeof data === 'string' ? data : JSON.stringify(data)).length;
    if (this.#keptSize > MAX_KEPT) this.#kept = undefined;
    else this.#kept.push({ data, task, segment, step });
  }

  #emptyStep(): void {
    this.#kept = [];
    this.#keptSize = 0;
    this.#current.clear();
  }

  #boundary(chunk: UiChunk, out: UiChunk[]): void {
    // A parallel call is in progress. Version 6 forgets its parts at `finish-step`.
    if (this.#open.size > 0 || this.#inputs.size > 0) return;
    this.#endStrings(out);
    if (chunk.type === 'start-step') {
      // The step is still empty, as after a reset, which leaves its boundary.
      if (this.#steps > 0 && this.#current.size === 0) return;
      for (const segment of this.#current) this.#fixed.add(segment);
      this.#steps += 1;
      this.#emptyStep();
    }
    out.push(chunk);
  }

  #string(delta: string, segment: string, out: UiChunk[]): void {
    let id = this.#strings.get(segment);
    if (id === undefined) {
      id = String(++this.#lastId);
      this.#strings.set(segment, id);
      out.push({ type: 'text-start', id });
    }
    out.push({ type: 'text-delta', id, delta });
  }

  #endString(segment: string, out: UiChunk[]): void {
    const id = this.#strings.get(segment);
    if (id === undefined) return;
    this.#strings.delete(segment);
    out.push({ type: 'text-end', id });
  }

  #endStrings(out: UiChunk[]): void {
    for (const segment of this.#strings.keys()) this.#endString(segment, out);
  }

  /** Returns false for a chunk that the client would reject, because it refers to a tool call that does not exist. */
  #pass(chunk: UiChunk, segment: string, out: UiChunk[]): boolean {
    const { type, toolCallId, id } = chunk;
    const [kind] = type.split('-', 1) as [string];
    if (kind === 'text' || kind === 'reasoning') {
      this.#passText(kind, chunk, segment, out);
      return true;
    }
    if (type === 'tool-input-delta') {
      if (!this.#inputs.has(toolCallId)) return false;
    } else if (type.startsWith('tool-input-')) {
      // A call id that an earlier step used starts a new part.
      this.#parts.set(`tool ${toolCallId}`, this.#steps);
      if (type === 'tool-input-start') this.#inputs.add(toolCallId);
      else this.#inputs.delete(toolCallId);
    } else if (kind === 'tool') {
      if (!this.#parts.has(`tool ${toolCallId}`)) return false;
      this.#change(`tool ${toolCallId}`, segment);
      if (type === 'tool-approval-request') this.#asked.add(toolCallId);
      // A denied part without the client's own refusal would make validateUIMessages() reject the next request.
      if (type === 'tool-output-denied' && !this.#asked.has(toolCallId)) {
        out.push({ type: 'tool-output-error', toolCallId, errorText: 'The call was not approved.' });
        return true;
      }
    } else if (kind === 'data' && id !== undefined) this.#change(`${type} ${id}`, segment);
    out.push(chunk);
    return true;
  }

  #change(part: string, segment: string): void {
    const step = this.#parts.get(part);
    if (step === undefined) this.#parts.set(part, this.#steps);
    else if (step < this.#steps) this.#fixed.add(segment);
  }

  /** Replaces the id, because parallel model calls use the same ids. */
  #passText(kind: string, chunk: UiChunk, segment: string, out: UiChunk[]): void {
    const key = JSON.stringify([kind, segment, chunk.id]);
    const isStart = chunk.type === `${kind}-start`;
    let end = this.#open.get(key);
    if (end !== undefined && isStart) out.push(end);
    if (end === undefined || isStart) {
      end = { type: `${kind}-end`, id: String(++this.#lastId) };
      this.#open.set(key, end);
      if (!isStart) out.push({ type: `${kind}-start`, id: end.id });
    }
    if (chunk.type === end.type) this.#open.delete(key);
    out.push({ ...chunk, id: end.id });
  }
}
