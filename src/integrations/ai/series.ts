// Numbers the conversations that share a name and a scope, and tracks which of their records the code has claimed.
import { conversationId, type PromptDigests } from './identity.js';
import type { PastConversation } from './past.js';
import type { Turn } from './turn.js';

/** A conversation inside a step that has called tools, or preceded one that has. The retry of that step resumes it. */
export interface Loop {
  readonly turn: Turn;
  readonly callsTools: boolean;
  /** The execution of the step that had it last. */
  pass: object;
}

/** The first calls that are numbered together. */
export class Series {
  readonly prefix: string;
  /** The execution of a step or node that made the last call. */
  pass: object | undefined;
  /** The recorded conversations that the code has not begun again, by number. */
  readonly unclaimed = new Map<number, PastConversation>();
  /** The recorded conversations, including those that the code has begun again. */
  readonly recorded: readonly PastConversation[];
  readonly loops = new Map<string, Loop>();
  #ordinal = 0;
  /** The highest number that has been claimed. */
  furthest = 0;
  /** By execution of the calling code, and then by digest. */
  readonly #sent = new WeakMap<object, Map<string, number>>();
  readonly #byId = new Map<string, PastConversation[]>();
  readonly #taken = new Set<number>();
  /** The numbers of capabilities that had the task before it was handed off. */
  readonly #foreign = new Set<number>();
  readonly #byMessages = new Map<string | undefined, Set<PastConversation>>();

  constructor(prefix: string, recorded: readonly PastConversation[], capability: string | undefined) {
    this.prefix = prefix;
    for (const past of recorded) {
      const { number, digests } = past;
      this.#taken.add(number);
      if ((digests?.by ?? capability) !== capability) this.#foreign.add(number);
      else {
        this.unclaimed.set(number, past);
        const id = digests && conversationId(digests);
        if (id !== undefined) this.#byId.getOrInsert(id, []).push(past);
        this.#byMessages.getOrInsert(digests?.messages, new Set()).add(past);
      }
    }
    this.recorded = [...this.unclaimed.values()];
  }

  /** The number that the next call has if the code has not changed. */
  nextOrdinal(): number {
    do this.#ordinal += 1;
    while (this.#foreign.has(this.#ordinal));
    return this.#ordinal;
  }

  /** How many calls have sent this before: in one execution of a step, or by default in the attempt. */
  count(digest: string, pass: object = this): number {
    const sent = this.#sent.getOrInsert(pass, new Map());
    const before = sent.get(digest) ?? 0;
    sent.set(digest, before + 1);
    return before;
  }

  /** The unclaimed records with this identity. There are several if the retries of a step have asked again. */
  withId(prompt: PromptDigests): PastConversation[] {
    return this.#byId.get(conversationId(prompt))?.filter(({ number }) => this.unclaimed.has(number)) ?? [];
  }

  withMessages(messages: string): PastConversation[] {
    return [...(this.#byMessages.get(messages) ?? [])];
  }

  claim(past: PastConversation): string {
    this.furthest = Math.max(this.furthest, past.number);
    this.unclaimed.delete(past.number);
    this.#byMessages.get(past.digests?.messages)!.delete(past);
    return past.name;
  }

  add(ordinal: number): string {
    let number = ordinal;
    while (this.#taken.has(number)) number += 1;
    this.#taken.add(number);
    return `${this.prefix}${number}`;
  }
}
