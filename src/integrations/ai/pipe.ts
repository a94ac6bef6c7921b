// Takes the application's UI message chunks to the task's stream: divides them into units (shown.ts), skips those that a
// replay repeats, and gives tool calls the ids that they have in the stream.

import { crc32 } from 'node:zlib';
import { afterMicrotasks } from '../../base/async/event-loop.js';
import type { Cancel } from '../../base/time/clock.js';
import { type Output, outputOf, type RunWatcher, type Steps, servicesOf } from '../../core/adapter/index.js';
import type { StepRun } from '../../core/data/output/segments.js';
import { Chunks, shownRejection } from './chunks.js';
import { streamIdOf } from './history/tool-calls.js';
import type { Part } from './protocol.js';
import { type Segment, Shown, type Unit } from './shown.js';
import { modelStep } from './turn.js';

const TEXT = /^(text|reasoning)-(start|delta|end)$/;
const INPUT = /^tool-input-(start|delta|available|error)$/;

/** A tool call that a durable model has asked for. */
interface Call {
  readonly position: string;
  /** The provider's. Some providers use the same ids in every answer. */
  readonly id: unknown;
  readonly name: unknown;
  readonly streamId: string;
  isRejected?: boolean;
}

interface Block {
  /** Undefined if the block is skipped. */
  readonly segment: Segment | undefined;
  hasDelta?: true;
}

export class Pipe implements RunWatcher {
  /** Why a model call or step failed, until the code continues. The application's stream has only an error message. */
  failure: { readonly error: unknown } | undefined;
  /** Its streamed model calls. A transform may end the stream before their answers are recorded. */
  readonly answers: Promise<unknown>[] = [];
  readonly #steps: Steps;
  readonly #chunks: Chunks;
  /** Undefined in a step, whose chunks count as a whole, and where nothing is stored. */
  #shown: Shown | undefined;
  #unwatch: (() => void) | undefined;
  /** The steps whose code is running. */
  readonly #running = new Set<StepRun>();
  /** The scopes of those that may have written chunks, which no replay could emit again. */
  readonly #wrote = new Set<string>();
  /** By the id of a block of text: the position of its model call. */
  readonly #positions = new Map<unknown, string>();
  /** The model calls that the SDK has received since the last end of a step. */
  readonly #fed = new Set<string>();
  /** The model calls that emitted their own chunks, before the code used ai.stream(). */
  readonly #emitted = new Set<string>();
  /** The tool calls that the SDK has received, by their ids in the stream. */
  readonly #known = new Set<string>();
  /** Those that have not come out of the source. */
  #coming: Call[] = [];
  /** By the provider's id: the last that has come out. */
  readonly #calls = new Map<unknown, Call | undefined>();
  /** Those whose input has come out. */
  readonly #complete = new Set<string>();
  readonly #keptFromPage = new Map<string, boolean | Promise<boolean>>();
  /** The calls whose errors are meant for the page. */
  readonly #publicErrors = new Set<string>();
  readonly #blocks = new Map<string, Block>();
  /** Called after each chunk. */
  readonly #listeners = new Set<() => void>();
  #finishedSteps = 0;
  #emitting: Promise<void> | undefined;
  #isSettling = false;
  #isBroken = false;
  #hasEnded = false;

  constructor(steps: Steps) {
    this.#steps = steps;
    this.#chunks = new Chunks(steps.context);
  }

  /** Continues what earlier attempts have shown under this name. Call it after Steps.recorded(). */
  resume(name: string): void {
    this.#shown = new Shown(this.#steps, this.#chunks, name);
    this.#unwatch = this.#output.watch(this);
  }

  get #output(): Output {
    return outputOf(this.#steps.context);
  }

  /** Whether the calling code may get deltas before they are recorded. A replay would repeat the code of a step. */
  get isLive(): boolean {
    return this.#shown !== undefined && !this.#hasEnded && this.#steps.pass() === undefined;
  }

  /** Whether the SDK has received deltas that do not count. */
  get isBroken(): boolean {
    return this.#isBroken;
  }

  blockId(position: string, index: number): string {
    const id = `${position}:${index}`;
    this.#positions.set(id, position);
    return id;
  }

  /** The SDK receives a part of the answer at this position. */
  onFed(position: string, { type, id, toolCallId = id, toolName }: Part): void {
    this.failure = undefined;
    this.#fed.add(position);
    if (type !== 'tool-input-start' && type !== 'tool-call') return;
    const streamId = streamIdOf(this.#steps.context.id, position, String(toolCallId));
    if (!this.#known.has(streamId)) this.#coming.push({ position, id: toolCallId, name: toolName, streamId });
    this.#known.add(streamId);
  }

  /** The SDK receives the first parts of an answer that is not recorded yet. */
  onLive(position: string): void {
    this.#shown?.dependOn(modelStep(position));
  }

  /** The stream has this answer already, and gets the results of its tools from those. */
  skip(position: string): void {
    this.#emitted.add(position);
  }

  /** Discards what was shown of an answer. Nothing else can be told apart from its rest, until the code is replayed. */
  retract(position: string): void {
    this.#isBroken = true;
    this.#shown?.retract(modelStep(position));
  }

  onBegun(run: StepRun): void {
    this.#running.add(run);
    if (this.#steps.roleOf(run.step ?? '') !== 'bookkeeping') this.failure = undefined;
    // A step that had ended may be running again.
    this.#shown!.discardOutdated();
  }

  /** A replay will not run the step, so what its code has written must be stored before its result. */
  async onEnding(run: StepRun, failure?: { readonly error: unknown }): Promise<void> {
    if (failure !== undefined && this.#steps.roleOf(run.step ?? '') === 'application') this.failure = failure;
    await this.#drained();
    this.#running.delete(run);
    if (this.#wrote.delete(run.scope) && failure === undefined) this.#output.claim(run);
    this.#close((writers) => writers.length === 0 || writers.includes(run.scope));
  }

  /**
   * Resolves when a tool call is in the stream, so that it precedes what happens in it. A transform may have removed the
   * call, so it also resolves when the source has been idle for `idleMs`.
   */
  reach(streamId: string, idleMs: number): Promise<void> {
    const isDone = (): boolean => this.#complete.has(streamId) || this.#hasEnded;
    if (!this.#known.has(streamId) || isDone()) return Promise.resolve();
    const { clock } = servicesOf(this.#steps.context.client);
    const reached = new Promise<void>((resolve) => {
      let cancel: Cancel | undefined;
      const finish = (): void => {
        this.#listeners.delete(check);
        resolve();
      };
      const check = (): void => {
        cancel?.();
        if (isDone()) finish();
        else cancel = clock.after(idleMs, finish);
      };
      this.#listeners.add(check);
      check();
    });
    return this.#steps.holding(reached);
  }

  /** The page passes each call to `onToolCall`, unless it is marked as the provider's until its result arrives. */
  keepFromPage(streamId: string, isKept: boolean | Promise<boolean> = true): void {
    this.#keptFromPage.set(streamId, isKept);
  }

  showError(streamId: string): void {
    this.#publicErrors.add(streamId);
  }

  hasShown(streamId: string): boolean {
    return this.#complete.has(streamId);
  }

  /** Calls must not overlap. The types 'start metadata' and 'finish metadata' stand for the metadata of those chunks. */
  async write(chunk: Part): Promise<void> {
    this.#emitting = this.#route(chunk);
    await this.#emitting.finally(() => {
      this.#emitting = undefined;
    });
    for (const listener of this.#listeners) listener();
    if (this.#isSettling || this.#shown === undefined) return;
    this.#isSettling = true;
    void this.#drained().then(() => {
      this.#isSettling = false;
      if (!this.#shown!.isProvisional) this.#close((writers) => !this.#isRunning(writers));
    });
  }

  /** `isFinal`: a replay would not get further, so the blocks that have not ended stay as they are. */
  async end(isFinal: boolean): Promise<void> {
    this.#hasEnded = true;
    for (const listener of this.#listeners) listener();
    if (this.#shown === undefined) return;
    this.#unwatch!();
    if (isFinal) for (const key of this.#blocks.keys()) this.#endBlock(key);
    this.#close(() => true);
    await this.#output.stored();
  }

  #close(selects: (writers: readonly string[]) => boolean): void {
    if (!this.#steps.context.signal.aborted) this.#shown!.close(selects);
  }

  #isRunning(scopes: readonly string[]): boolean {
    return [...this.#running].some(({ scope }) => scopes.includes(scope));
  }

  /** Resolves when the chunks that wait for no timer have been emitted. */
  async #drained(): Promise<void> {
    do {
      await Promise.allSettled([this.#emitting]);
      await new Promise<void>(afterMicrotasks);
    } while (this.#emitting !== undefined);
  }

  async #route(given: Part): Promise<void> {
    const [, kind, phase] = TEXT.exec(given.type) ?? [];
    const input = INPUT.exec(given.type)?.[1];
    const key = kind === undefined ? `input ${given.toolCallId}` : `${kind} ${given.id}`;
    const isLast = kind === undefined ? input === 'available' || input === 'error' : phase === 'end';
    const isFirst = (phase ?? input) === 'start' || !this.#blocks.has(key);
    if (input !== undefined && isFirst) this.#identify(given);
    const call = this.#calls.get(given.toolCallId);
    if (call !== undefined && input === 'error') call.isRejected = true;
    const chunk = call === undefined ? given : await this.#ofCall(given, call);
    const position = kind === undefined ? call?.position : this.#positions.get(given.id);
    if (this.#emitted.has(position!) && input === undefined) return;
    if (kind === undefined && input === undefined) return this.#single(chunk, call);

    if (isFirst) {
      this.#endBlock(key);
      const isKnown = position !== undefined;
      const unit = isKnown
        ? { key: kind ? key : `input ${call!.streamId}` }
        : { key: kind ?? 'input', digest: crc32(key) };
      // A transform that a deployment has changed may reveal a block of a step that has ended.
      const isPast = isKnown && (this.#emitted.has(position) || this.#shown?.has(`answer ${position}`));
      const writers = isKnown ? [] : this.#writers(kind === 'text');
      this.#blocks.set(key, { segment: isPast ? undefined : this.#admit(unit, writers, true) });
    }
    const block = this.#blocks.get(key)!;
    await this.#emit(block.segment, chunk);
    if (input === 'error' && call !== undefined) await this.#invalid(chunk, call, block);
    // The writer would wait for its next round.
    if (phase === 'delta' && !block.hasDelta && this.#shown !== undefined) void this.#output.stored();
    if (phase === 'delta') block.hasDelta = true;
    if (!isLast) return;
    this.#endBlock(key);
    if (call !== undefined) this.#complete.add(call.streamId);
  }

  async #ofCall(chunk: Part, { streamId, isRejected }: Call): Promise<Part> {
    const mark = (await this.#keptFromPage.get(streamId)) && {
      providerExecuted: chunk.type === 'tool-input-available',
    };
    const error = isRejected &&
      'errorText' in chunk && { errorText: shownRejection(this.#steps.context, chunk.errorText) };
    const isPublic = 'errorText' in chunk && this.#publicErrors.has(streamId);
    return { ...chunk, toolCallId: streamId, ...mark, ...error, ...(isPublic && { isPublic }) };
  }

  /** A deployment may have made a call invalid whose input is already shown. */
  async #invalid({ errorText }: Part, call: Call, { segment }: Block): Promise<void> {
    const key = `invalid ${call.streamId}`;
    if (segment !== undefined) segment.units.push({ key });
    else if (!this.#shown?.has(key) && !this.#shown?.has(`output ${call.streamId}`))
      await this.#single({ type: 'tool-output-error', toolCallId: call.streamId, errorText }, call);
  }

  /** A transform may have removed earlier calls with the same id. */
  #identify({ toolCallId, toolName }: Part): void {
    const same = this.#coming.filter(({ id }) => id === toolCallId);
    const call = same.find(({ name }) => name === toolName) ?? same[0];
    this.#coming = this.#coming.filter((each) => each !== call);
    if (call !== undefined) this.#calls.set(toolCallId, call);
  }

  async #single(chunk: Part, call: Call | undefined): Promise<void> {
    const { type } = chunk;
    const isData = type.startsWith('data-');
    const writers = call === undefined ? this.#writers(isData) : [];
    // A replay has the result of a tool as a preliminary one too, which must not replace the final one.
    if (chunk.preliminary === true && this.#shown?.has(`output ${call?.streamId}`)) return;
    // A reader can discard only the last step of a message.
    if (type === 'start-step' && this.#shown !== undefined) this.#close((each) => each.length === 0);
    const segment = this.#admit(this.#unitOf(chunk, call), writers, false);
    await this.#emit(segment, type.endsWith(' metadata') ? { ...chunk, type: 'message-metadata' } : chunk);
    if (type !== 'finish-step' || writers.length > 0) return;
    this.#finishedSteps += 1;
    // An answer may be cut off in the input of a tool.
    if (this.#fed.size === 1) for (const key of this.#blocks.keys()) if (key.startsWith('input ')) this.#endBlock(key);
    for (const position of this.#fed) {
      if (this.#steps.ended(modelStep(position)) === undefined) continue;
      if (segment !== undefined && this.#fed.size === 1) segment.units.push({ key: `answer ${position}` });
      this.#fed.delete(position);
    }
  }

  #unitOf(chunk: Part, call: Call | undefined): Unit {
    const { type, preliminary, messageMetadata } = chunk;
    // A replay reports an error for a call whose tool has been removed.
    const isOutcome = type.startsWith('tool-output-') && preliminary !== true;
    if (call !== undefined) return { key: `${isOutcome ? 'output' : type} ${call.streamId}` };
    // Metadata may accompany each delta.
    if (type === 'message-metadata')
      return { key: `metadata ${this.#finishedSteps} ${Object.keys(Object(messageMetadata))}` };
    return { key: type, digest: type.startsWith('data-') ? crc32(JSON.stringify(chunk)) : undefined };
  }

  /** The scopes of the running steps whose code may have written a chunk. The SDK's own chunks come at most from a tool. */
  #writers(isAnyStep: boolean): string[] {
    return [...this.#running].flatMap(({ scope, step = '' }) =>
      (isAnyStep ? ['tool', 'application'] : ['tool']).includes(this.#steps.roleOf(step)) ? scope : [],
    );
  }

  /** Undefined if the unit is not shown. */
  #admit(unit: Unit, writers: readonly string[], isBlock: boolean): Segment | undefined {
    if (this.#shown === undefined) return { run: { scope: '' }, writers, units: [], open: 0 };
    if ((this.#isBroken && writers.length === 0) || this.#shown.repeats(unit, writers)) return undefined;
    for (const scope of writers) this.#wrote.add(scope);
    return this.#shown.add(unit, writers, isBlock);
  }

  async #emit(segment: Segment | undefined, chunk: Part): Promise<void> {
    if (segment === undefined || (this.#isBroken && segment.writers.length === 0)) return;
    await (this.#shown?.emit(segment, chunk) ?? this.#chunks.emit(chunk));
  }

  #endBlock(key: string): void {
    const segment = this.#blocks.get(key)?.segment;
    if (segment !== undefined) segment.open -= 1;
    this.#blocks.delete(key);
  }
}
