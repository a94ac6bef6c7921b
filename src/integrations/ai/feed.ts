// Gives the SDK the answer of a streamed call inside ai.stream() while it arrives, so that transforms run on live deltas.
//
// Invariant: the SDK executes no tool and ends no step before the answer is recorded, and then has the state that it has
// in a replay. It cannot take back the deltas of a try that breaks off, so it gets nothing more, and the code is replayed.
import type { Clock } from '../../base/time/clock.js';
import { partsOf } from './answer.js';
import { DeltaJoiner } from './delta-joiner.js';
import type { Pipe } from './pipe.js';
import type { Answer, Part } from './protocol.js';

const BLOCK = /^(text|reasoning)-(start|delta|end)$/;
const NOT_CONTENT = /^(stream-start|response-metadata|finish|raw|ping|tool-input-.*)$/;

/** By the id of a block of text: the lengths of its deltas, such as '3,5,4'. */
export type DeltaLengths = Readonly<Record<string, string>>;

export class Feed {
  readonly #given = Promise.withResolvers<ReadableStream<Part>>();
  /** Resolves when it has its first delta, or the recorded answer. */
  readonly stream = this.#given.promise;
  readonly #pipe: Pipe;
  readonly #joiner: DeltaJoiner | undefined;
  /** Set once the SDK has the stream. */
  #out: ReadableStreamDefaultController<Part> | undefined;
  #isCancelled = false;
  #isBroken = false;
  #position = '';
  /** The parts before the first delta, or from the first tool call that the SDK would execute. */
  #held: Part[] = [];
  #isHolding = false;
  #isLive = false;
  readonly #deltas = new Map<string, number[]>();
  /** By the kind and id that the provider gave them: the blocks of this try. */
  readonly #blocks = new Map<string, string>();
  /** The last parts of the blocks that have not ended, by their ids. */
  readonly #ends = new Map<string, Part>();
  /** The length of the answer's content so far. */
  #length = 0;

  constructor(pipe: Pipe, clock: Clock, joinsDeltas = false) {
    this.#pipe = pipe;
    if (joinsDeltas) this.#joiner = new DeltaJoiner(clock, (part) => this.#add(part));
  }

  /** The call has this position. */
  place(position: string): void {
    this.#position = position;
    this.#isLive = this.#pipe.isLive;
  }

  /** A transform may depend on where deltas end, so a replay divides the text in the same places. */
  deltaLengths(): DeltaLengths | undefined {
    const divided = [...this.#deltas].filter(([, lengths]) => lengths.length > 1);
    return divided.length > 0 ? Object.fromEntries(divided.map(([id, lengths]) => [id, lengths.join()])) : undefined;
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
    if (!this.#isLive || this.#isHolding || (this.#out === undefined && !isOutput)) return;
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
    this.#deltas.clear();
  }

  /** Whether the SDK has received parts that do not count. */
  get isBroken(): boolean {
    return this.#isBroken;
  }

  /** The answer is recorded. */
  end(answer: Answer, lengths: DeltaLengths = {}): void {
    this.#joiner?.flush();
    const parts = partsOf(answer, (index) => this.#pipe.blockId(this.#position, index));
    if (this.#out === undefined) this.#pass(parts.flatMap((part) => asDeltas(part, lengths)));
    else this.#pass([...this.#held, ...this.#ends.values(), parts.at(-1)!]);
    if (!this.#isCancelled) this.#out!.close();
  }

  /** Continues with a stream that reports the failure of the call. */
  async fail(failure: ReadableStream<Part>): Promise<void> {
    this.#joiner?.flush();
    if (this.#out === undefined) return this.#given.resolve(failure);
    try {
      for await (const part of failure) this.#pass([part]);
    } catch (error) {
      this.#out.error(error);
    }
  }

  #pass(parts: readonly Part[]): void {
    if (this.#out === undefined)
      this.#given.resolve(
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
    if (isFirst) this.#deltas.set(id, []);
    if (phase === 'delta') this.#deltas.get(id)!.push(String(part.delta ?? '').length);
    if (phase === 'end') this.#ends.delete(id);
    return [...(isFirst && phase !== 'start' ? [{ type: `${kind}-start`, id }] : []), { ...part, id }];
  }
}

function asDeltas(part: Part, lengths: DeltaLengths): Part[] {
  const { type, id, delta } = part;
  const recorded = BLOCK.test(type) ? lengths[String(id)] : undefined;
  if (recorded === undefined || typeof delta !== 'string') return [part];
  let end = 0;
  return recorded.split(',').map((length, index, all) => {
    const start = end;
    // The text of a record may have been edited for a fork.
    end = index === all.length - 1 ? delta.length : start + Number(length);
    return { ...part, delta: delta.slice(start, end) };
  });
}
