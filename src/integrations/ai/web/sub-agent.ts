// The part `data-agent`: the message of a sub-agent, which the protocol can update only by sending all of it again.
//
// Invariant: the updates take at most a fixed multiple of the sub-agent's chunks, and depend on nothing but those.
import { MessageBuilder, type UiChunk } from './builder.js';
import type { Origin } from './passages.js';

export interface Emitted extends Origin {
  readonly data: unknown;
  /** The tool call in which a sub-agent has emitted it. */
  readonly under?: string | undefined;
}

/** Translates the sub-agent's chunks, as ui-message.ts does for those of the outer agent. */
interface Translator {
  add(chunk: Emitted): UiChunk[];
  flush(): UiChunk[];
  close(status: 'cancelled'): UiChunk[];
}

/** Each character of a chunk pays for this many characters of updates. */
const FACTOR = 8;
/** Deltas leave credit for this many updates, so that the chunks before a pause, such as a tool call, are shown. */
const RESERVED_UPDATES = 3;

export class SubAgent<Message extends Translator> {
  readonly message: Message;
  readonly #toolCallId: string;
  readonly #builder = new MessageBuilder();
  #credit = 0;
  /** The length of the last update, in characters. */
  #size = 0;
  #hasChanged = false;

  constructor(toolCallId: string, message: Message) {
    this.#toolCallId = toolCallId;
    this.message = message;
  }

  add(chunk: Emitted): UiChunk[] {
    this.#apply(this.message.add(chunk));
    this.#credit += FACTOR * JSON.stringify(chunk.data).length;
    const isDelta = typeof chunk.data === 'string' || String(Object(chunk.data).type).endsWith('-delta');
    return this.#credit >= this.#size * (isDelta ? 1 + RESERVED_UPDATES : 1) ? this.#update() : [];
  }

  flush(): UiChunk[] {
    this.#apply(this.message.flush());
    return this.#update();
  }

  close(): UiChunk[] {
    this.#apply(this.message.close('cancelled'));
    return this.#update();
  }

  #apply(chunks: readonly UiChunk[]): void {
    for (const chunk of chunks) this.#builder.add(chunk);
    this.#hasChanged ||= chunks.some(({ type }) => type !== 'finish-step' && type !== 'message-metadata');
  }

  #update(): UiChunk[] {
    if (!this.#hasChanged) return [];
    const data = { toolCallId: this.#toolCallId, parts: this.#builder.parts };
    this.#hasChanged = false;
    this.#size = JSON.stringify(data).length;
    this.#credit -= this.#size;
    return [{ type: 'data-agent', id: this.#toolCallId, data }];
  }
}
