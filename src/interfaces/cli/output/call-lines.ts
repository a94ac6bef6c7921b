// Turns the chunks of tool calls and approvals into lines. A call is announced again whenever its input grows, so its
// line is held until the input has settled or something follows from the call.
import { clip } from '../../../base/clip.js';
import { redactPayload, redactText } from '../../../base/telemetry/redact.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { ChunkEntry } from '../../../core/data/output/contract.js';
import { errorLine } from '../../../core/tasks/rules/error-line.js';
import type { UiChunk } from '../../../integrations/ai/web/builder.js';
import { isResult } from '../../../integrations/ai/web/ui-chunk.js';
import { howToAnswer } from '../../../modules/views/why/rules/approval.js';

const SETTLE_MS = 500;
/** An empty input usually means that the model is still writing it. */
const SETTLE_EMPTY_MS = 3000;
const MAX_OPEN = 1000;
const MAX_CALL = 200;
const MAX_ERROR = 300;

type Source = Pick<ChunkEntry, 'task' | 'segment'>;

interface Call extends Source {
  readonly line: string;
  readonly hasInput: boolean;
}

export class CallLines {
  readonly #clock: Clock;
  readonly #print: (source: Source, line: string) => void;
  /** The calls without a result, by task and id. */
  readonly #open = new Map<string, Call>();
  /** Those that are not printed yet, oldest first, each with its timer. */
  readonly #held = new Map<string, Cancel>();

  constructor(clock: Clock, print: (source: Source, line: string) => void) {
    this.#clock = clock;
    this.#print = print;
  }

  /** Returns false if the chunk is about neither a call nor an approval. */
  add({ task, segment }: Source, chunk: UiChunk): boolean {
    const source = { task, segment };
    if (chunk.type === 'data-approval') return this.#approval(source, Object(chunk.data));
    if (!chunk.type.startsWith('tool-')) return false;
    const id = `${task} ${chunk.toolCallId}`;
    if (chunk.type === 'tool-input-available') this.#announce(id, { ...source, ...describe(chunk) });
    else if (isResult(chunk)) this.#end(id, source, chunk);
    return true;
  }

  /** Prints the held calls, or those up to `last`. */
  flush(last?: string): void {
    if (last !== undefined && !this.#held.has(last)) return;
    for (const [id, cancel] of this.#held) {
      const call = this.#open.get(id)!;
      if (last !== undefined && id !== last && !call.hasInput) continue;
      cancel();
      this.#held.delete(id);
      this.#print(call, call.line);
      if (id === last) return;
    }
  }

  /** The calls of these segments count as new if they are announced again. */
  discard(segments: readonly string[]): void {
    this.flush();
    for (const [id, { segment }] of this.#open) if (segments.includes(segment)) this.#open.delete(id);
  }

  #announce(id: string, call: Call): void {
    const before = this.#open.get(id);
    this.#open.set(id, call);
    // A call that was printed without any input is printed a second time, with it.
    if (before !== undefined && !this.#held.has(id) && (before.hasInput || !call.hasInput)) return;
    this.#held.get(id)?.();
    this.#held.set(
      id,
      this.#clock.after(call.hasInput ? SETTLE_MS : SETTLE_EMPTY_MS, () => this.flush(id)),
    );
    if (this.#open.size > MAX_OPEN) this.#close(this.#open.keys().next().value!);
  }

  #close(id: string): void {
    this.flush(id);
    this.#open.delete(id);
  }

  #end(id: string, source: Source, chunk: UiChunk): void {
    const line = this.#open.get(id)?.line ?? describe(chunk).line;
    this.#close(id);
    if (chunk.type === 'tool-output-available') return;
    const error = errorLine(redactText(String(chunk.errorText ?? 'the call was denied')), MAX_ERROR);
    this.#print(source, `${line} failed: ${error}`);
  }

  #approval(source: Source, data: Record<string, unknown>): boolean {
    const { task, key, state } = data;
    if (typeof task !== 'string' || typeof key !== 'string' || typeof state !== 'string') return false;
    const id = `${source.task} ${data.toolCallId}`;
    this.flush(id);
    const call = this.#open.get(id)?.line ?? describe(data).line;
    const text =
      state === 'waiting'
        ? `is waiting for an approval: ${howToAnswer({ task, key })}`
        : state === 'expired'
          ? 'was not approved in time'
          : `was ${state}`;
    this.#print(source, `${call} ${text}`.replace(/\n/g, ' '));
    return true;
  }
}

/** Such as '[tool execute] npm test'. The input is omitted if the title quotes a part of it. */
function describe({ toolName, title, input }: Readonly<Record<string, unknown>>): Pick<Call, 'line' | 'hasInput'> {
  const json = JSON.stringify(redactPayload(input)) ?? '{}';
  const hasInput = json !== '{}' && json !== 'null';
  const named = typeof title === 'string' ? title : '';
  const isQuoted = Object.values(typeof input === 'object' ? (input ?? {}) : [input]).some(
    (value) => typeof value === 'string' && value.length > 2 && named.includes(value),
  );
  const line = `[tool${toolName === undefined ? '' : ` ${toolName}`}] ${redactText(named)} ${hasInput && !isQuoted ? json : ''}`;
  return { line: clip(line.replace(/\s+/g, ' ').trim(), MAX_CALL), hasInput };
}
