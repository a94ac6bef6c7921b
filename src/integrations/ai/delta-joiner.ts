// Joins adjacent deltas of one block. A delta costs the AI SDK hundreds of promises, whatever its length.
import type { Cancel, Clock } from '../../base/time/clock.js';
import type { Part } from './protocol.js';

/** As often as a task's stream is written. */
const JOIN_MS = 60;
/** The beginning of an answer is never delayed. */
const IMMEDIATE_DELTAS = 8;

export class DeltaJoiner {
  readonly #clock: Clock;
  readonly #pass: (part: Part) => void;
  #deltas = 0;
  #pending: { readonly first: Part; delta: string; readonly cancel: Cancel } | undefined;

  /** `pass` receives all parts in their order. */
  constructor(clock: Clock, pass: (part: Part) => void) {
    this.#clock = clock;
    this.#pass = pass;
  }

  add(part: Part): void {
    const { type, id, delta, providerMetadata } = part;
    // Metadata, such as the signature of reasoning, belongs to one delta.
    const isPlain = typeof delta === 'string' && delta !== '' && providerMetadata === undefined;
    if (isPlain) this.#deltas += 1;
    if (!isPlain || this.#deltas <= IMMEDIATE_DELTAS) {
      this.flush();
      this.#pass(part);
      return;
    }
    if (this.#pending?.first.type !== type || this.#pending.first.id !== id) this.flush();
    this.#pending ??= { first: part, delta: '', cancel: this.#flushLater() };
    this.#pending.delta += delta;
  }

  flush(): void {
    if (this.#pending === undefined) return;
    const { first, delta, cancel } = this.#pending;
    this.#pending = undefined;
    cancel();
    this.#pass({ ...first, delta });
  }

  /** All streams of a process flush at the same moments, and so share their writes. */
  #flushLater(): Cancel {
    return this.#clock.after(JOIN_MS - (this.#clock.now() % JOIN_MS), () => this.flush());
  }
}
