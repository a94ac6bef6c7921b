// Gives the SDK the answer of a streamed call inside ai.stream() while it arrives, so that transforms run on live deltas.
//
// Invariant: the SDK executes no tool and ends no step before the answer is recorded, and then has the state that it has
// in a replay. It cannot take back the deltas of a try that breaks off, so it gets nothing more, and the code is replayed.
import type { Client } from '../client/client.js';
import { partsOf } from './answer.js';
import { DeltaJoiner } from './delta-joiner.js';
import type { Pipe } from './pipe.js';
import type { Answer, Part } from './protocol.js';

const BLOCK = /^(text|reasoning)-(start|delta|end)$/;
const NOT_CONTENT = /^(stream-start|response-metadata|finish|raw|ping|tool-input-.*)$/;

export class Feed {
  /** Resolves when it has its first delta, or the recorded answer. */
  readonly stream: Promise<ReadableStream<Part>>;
  readonly #pipe: Pipe;
  readonly #joiner: DeltaJoiner | undefined;
  #resolve: (stream: ReadableStream<Part>) => void = () => undefined;
  /** Set once the SDK has the stream. */
  #out: ReadableStreamDefaultController<Part> | undefined;
  #isCancelled = false;
  #isBroken = false;
  #position = '';
  /** The parts before the first delta, or from the first tool call that the SDK would execute. */
  #held: Part[] = [];
  #isHolding = false;
  /** By the kind and id that the provider gave them: the blocks of this try. */
  readonly #blocks = new Map<string, string>();
  /** The last parts of the blocks that have not ended, by their ids. */
  readonly #ends = new Map<string, Part>();
  /** The length of the answer's content so far. */
  #length = 0;

  constructor(pipe: Pipe, { instance, marks }: Client, joinsDeltas = marks.defaults.joinsDeltas) {
    this.#pipe = pipe;
    if (joinsDeltas) this.#joiner = new DeltaJoiner(instance.ports.clock, (part) => this.#add(part));
    this.stream = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  /** The call has this position. */
  place(position: string): void {
    this.#position = position;
  }

  /** `part`: of the provider's stream. */
  add(part: Part): void {
    if (this.#joiner === undefined) this.#add(part);
    else this.#joiner.add(part);
  }

  #add(part: Part): void {
    if (this.#isBroken || part.type === 'finish') return;
    const { type, delta, providerExecuted } = part;
    this.#isHolding ||= type === 'tool-approval-request' || (type === 'tool-call' && providerExecuted !== true);
    this.#held.push(...this.#renamed(part));
    const isOutput = delta === undefined ? !BLOCK.test(type) && !NOT_CONTENT.test(type) : delta !== '';
    if (this.#isHolding || (this.#out === undefined && !isOutput)) return;
    if (this.#out === undefined) this.#pipe.onLive(this.#position);
    this.#pass(this.#held.splice(0));
  }

  /** The parts so far are not those of the answer. */
  restart(): void {
    this.#joiner?.flush();
    if (this.#out !== undefined && !this.#isBroken) this.#pipe.retract(this.#position);
    this.#isBroken = this.#out !== undefined;
    this.#held = [];
    this.#isHolding = false;
    this.#length = 0;
    this.#blocks.clear();
    this.#ends.clear();
  }

  /** Whether the SDK has received parts that do not count. */
  get isBroken(): boolean {
    return this.#isBroken;
  }

  /** The answer is recorded. */
  end(answer: Answer): void {
    this.#joiner?.flush();
    const parts = partsOf(answer, (index) => this.#pipe.blockId(this.#position, index));
    this.#pass(this.#out === undefined ? parts : [...this.#held, ...this.#ends.values(), parts.at(-1)!]);
    if (!this.#isCancelled) this.#out!.close();
  }

  /** Continues with a stream that reports the failure of the call. */
  async fail(failure: ReadableStream<Part>): Promise<void> {
    this.#joiner?.flush();
    if (this.#out === undefined) return this.#resolve(failure);
    try {
      for await (const part of failure) this.#pass([part]);
    } catch (error) {
      this.#out.error(error);
    }
  }

  #pass(parts: readonly Part[]): void {
    if (this.#out === undefined)
      this.#resolve(
        new ReadableStream({
          start: (controller) => {
            this.#out = controller;
          },
          cancel: () => {
            this.#isCancelled = true;
          },
        }),
      );
    for (const part of this.#isCancelled ? [] : parts) {
      this.#pipe.onFed(this.#position, part);
      this.#out!.enqueue(part);
    }
  }

  /** A block is named after its place in the answer, as in a replay. */
  #renamed(part: Part): Part[] {
    const [, kind, phase] = BLOCK.exec(part.type) ?? [];
    if (kind === undefined) {
      if (!NOT_CONTENT.test(part.type)) this.#length += 1;
      return [part];
    }
    const key = `${kind} ${part.id}`;
    const isFirst = phase === 'start' || !this.#blocks.has(key);
    if (isFirst) this.#blocks.set(key, this.#pipe.blockId(this.#position, this.#length++));
    const id = this.#blocks.get(key)!;
    if (isFirst) this.#ends.set(id, { type: `${kind}-end`, id });
    if (phase === 'end') this.#ends.delete(id);
    return [...(isFirst && phase !== 'start' ? [{ type: `${kind}-start`, id }] : []), { ...part, id }];
  }
}
