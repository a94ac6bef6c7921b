// Implements context.emit() for one attempt. Chunks are buffered, and stored before their step or task counts as
// finished.

import type { z } from 'zod';
import { markHandled } from '../../../base/async/mark-handled.js';
import { untilStored } from '../../../base/async/retry-call.js';
import { InvalidInput, NotSupported } from '../../../base/errors/errors.js';
import { checkJson, stringify } from '../../../base/json/encode.js';
import { validate } from '../../../base/validation/validate.js';
import { MAX_CHUNK_BYTES } from '../../data/output/contract.js';
import { OutputTooLarge } from '../../data/output/errors.js';
import { DISCARDED_FACTOR, ITEM_OVERHEAD } from '../../data/output/rules.js';
import { Segments, type StepRun } from '../../data/output/segments.js';
import type { Author } from '../../data/output/store.js';
import { type Appender, BATCH_BYTES, type Refusal } from '../../data/output/writer.js';
import type { CoreInstance } from '../../instance.js';

const MIN_RESERVE = 1024;

export interface ChunksDeps {
  readonly instance: CoreInstance;
  readonly author: Author;
  readonly capability: string;
  readonly schema: z.ZodType | undefined;
  /** Whether the attempt was abandoned, so that nothing needs to be stored. */
  readonly isOver: () => boolean;
  /** Another attempt has taken over. Returns the error for the handler. */
  readonly lost: () => Error;
}

export class AttemptChunks {
  /** Whether the stream has chunks of an earlier attempt. */
  isResumed = false;
  readonly #deps: ChunksDeps;
  readonly #appender: Appender;
  readonly #segments: Segments;
  readonly #maxBytes: number;
  /** The bytes beyond the limit in which Muster's libraries say that the stream is full. */
  readonly #reserve: number;
  #usesReserve = false;
  /** By run of a step, or by this object for code outside steps: the first refusal that the code has not seen. */
  readonly #unseen = new WeakMap<object, unknown>();

  constructor(deps: ChunksDeps) {
    const { instance, author, capability, isOver } = deps;
    this.#deps = deps;
    this.#maxBytes = instance.config.MUSTER_STREAM_MAX_BYTES;
    this.#reserve = Math.max(MIN_RESERVE, Math.floor(this.#maxBytes / 64));
    this.#appender = instance.outputWriter.open('chunks', author, { maxBytes: this.#maxBytes + this.#reserve, isOver });
    this.#segments = new Segments(author.token, capability, (change) => this.#appender.push(change));
  }

  /** Call before the handler, if an earlier attempt has emitted. */
  async resume(isWorkflow: boolean): Promise<void> {
    const { instance, author, isOver } = this.#deps;
    const { clock, output } = instance.ports;
    const retrying = { what: 'read chunks', clock, emitter: instance.emitter, isOver };
    this.isResumed = true;
    this.#segments.resume(await untilStored(retrying, () => output.segments(author.id)), isWorkflow);
  }

  /** Throws if the chunk is refused. Returns a promise only if the handler must wait for the store to catch up. */
  emit(chunk: unknown, run: StepRun | undefined): Promise<void> | undefined {
    const { author, schema } = this.#deps;
    this.#check(this.#appender.refusal);
    if (run?.hasEnded === true)
      throw NotSupported(
        `Step '${run.step ?? run.scope}' has ended, so its code cannot emit`,
        'Await that code in the step',
      );
    const what = `A chunk of task '${author.id}'`;
    const value = schema === undefined ? chunk : validate(schema, chunk, what);
    if (typeof value !== 'string') checkJson(value, what);
    const json = stringify(value, what) as string | undefined;
    if (json === undefined) throw InvalidInput(what, `JSON cannot represent a value of type ${typeof value}`);
    const bytes = Buffer.byteLength(json);
    if (bytes > MAX_CHUNK_BYTES) throw OutputTooLarge(what, MAX_CHUNK_BYTES, 'Emit it in several parts');
    const excess =
      this.#segments.bytes + bytes + ITEM_OVERHEAD - this.#maxBytes - (this.#usesReserve ? this.#reserve : 0);
    if (excess > 0 && excess > this.#segments.expectedBytes) throw this.#tooLarge('', this.#maxBytes);
    this.#segments.add(json, run);
    return this.#appender.pendingBytes > 2 * BATCH_BYTES ? this.#flush() : undefined;
  }

  /** The bytes that a large value may take. It must leave a quarter of the stream for the rest of an answer. */
  get roomForLarge(): number {
    return this.#maxBytes * 0.75 - this.#segments.bytes;
  }

  /** What `emit` emits synchronously may exceed the limit of the stream a little. */
  withReserve<T>(emit: () => T): T {
    this.#usesReserve = true;
    try {
      return emit();
    } finally {
      this.#usesReserve = false;
    }
  }

  /** Emits chunks that belong to no step, and that last as long as the stream, unless an earlier call has done so. */
  async once(scope: string, emit: (run: StepRun) => Promise<void>, step?: string): Promise<void> {
    if (this.has(scope)) return;
    const run = { scope, step };
    this.discardStep(run);
    await emit(run);
    this.#segments.finishStep(run);
  }

  has(scope: string): boolean {
    return this.#segments.has(scope);
  }

  claim(run: StepRun): void {
    this.#segments.claim(run);
  }

  retain(counts: (scope: string) => boolean): void {
    this.#segments.retain(counts);
  }

  expect(scopes: readonly string[]): void {
    this.#segments.expect(scopes);
  }

  reach(scope: string): void {
    this.#segments.reach(scope);
  }

  discardStep(run: StepRun): void {
    this.#segments.discardStep(run);
  }

  restartStep(run: StepRun): void {
    this.#segments.restartStep(run);
  }

  finishStep(run: StepRun): Promise<void> {
    this.#checkSeen(run);
    this.#segments.finishStep(run);
    return this.#flush();
  }

  /** Ends a run that is not a step. Later attempts keep its chunks, and find `memo` with memos(). */
  keep(run: StepRun, memo: unknown): void {
    this.#segments.finishStep(run, memo);
  }

  memos(prefix: string): Map<string, unknown> {
    return this.#segments.memos(prefix);
  }

  /** Resolves in the order of the calls. Never rejects: the next chunk or the end of the handler reports a refusal. */
  stored(): Promise<unknown> {
    return this.#appender.flush();
  }

  /** The handler has returned. Rejects if its stream is incomplete. */
  async completed(): Promise<void> {
    this.#checkSeen(this);
    this.#segments.end(false);
    await this.confirm();
  }

  /** Rejects if the attempt has lost its task, and perhaps the stream with it. */
  async confirm(): Promise<void> {
    // Only a write finds out that Redis has lost the previous one.
    if (this.#appender.pendingBytes === 0) this.#appender.push({ discard: [] });
    await this.#flush();
  }

  /** Call before the attempt is settled. Never rejects: settling finds out whether the attempt still counts. */
  async close(isSuspended: boolean): Promise<void> {
    if (isSuspended) this.#segments.end(true);
    await this.#appender.flush();
  }

  /**
   * The promise for a chunk that was refused. If the code never looks at it, as a callback may not, its step or task
   * fails with the error instead of ending with a gap in its stream.
   */
  refuse(error: unknown, run: StepRun | undefined): Promise<never> {
    const rejected = markHandled(Promise.reject(error));
    const owner = run ?? this;
    if (this.#unseen.has(owner)) return rejected;
    this.#unseen.set(owner, error);
    return Object.defineProperty(rejected, 'constructor', {
      // `await`, then() and catch() all read this property.
      get: () => {
        if (this.#unseen.get(owner) === error) this.#unseen.delete(owner);
        return Promise;
      },
    });
  }

  #checkSeen(owner: object): void {
    if (this.#unseen.has(owner)) throw this.#unseen.get(owner);
  }

  async #flush(): Promise<void> {
    this.#check(await this.#appender.flush());
  }

  #check(refusal: Refusal | undefined): void {
    if (refusal === undefined) return;
    if (refusal === 'stale') throw this.#deps.lost();
    if (refusal === 'full') throw this.#tooLarge(', with its discarded chunks,', this.#maxBytes * DISCARDED_FACTOR);
    throw refusal.error;
  }

  #tooLarge(including: string, limit: number): Error {
    const what = `The stream of task '${this.#deps.author.id}'${including}`;
    return OutputTooLarge(what, limit, 'Emit less, divide the work among tasks, or raise MUSTER_STREAM_MAX_BYTES');
  }
}
