// The stream of a task, for an adapter that decides which of its chunks count in later attempts.
//
// A chunk belongs to the run whose code emits it with context.emit(), and counts for as long as that run does.

import type { Cancel } from '../../base/time/clock.js';
import type { StepRun } from '../data/output/segments.js';
import type { Attempt, RunWatcher } from '../worker/attempt/attempt.js';
import type { Context } from '../worker/attempt/context.js';
import { STEP } from '../workflows/engine/code-runner.js';
import { attemptOf } from './attempt-of.js';

/** Only a task has a stream. */
export const outputOf = (context: Context): Output => new Output(attemptOf(context));

/** The scope of the chunks of a step. */
export const scopeOfStep = (name: string): string => STEP + name;

/** Undefined for the scope of once(), of a node or of an adapter's own run. */
export const stepOfScope = (scope: string): string | undefined =>
  scope.startsWith(STEP) ? scope.slice(STEP.length) : undefined;

export class Output {
  readonly #attempt: Attempt;

  constructor(attempt: Attempt) {
    this.#attempt = attempt;
  }

  /** The run to which the calling code belongs. */
  get currentRun(): StepRun | undefined {
    return this.#attempt.calls.run;
  }

  /** Like context.emit(), but rejects after a suspension, so that the adapter can clean up. */
  emit(chunk: unknown): Promise<void> {
    return this.#attempt.emitChunk(chunk);
  }

  /** Runs code whose chunks belong to `run`. */
  within<T>(run: StepRun, code: () => T): T {
    return this.#attempt.calls.withRun(run, code);
  }

  /** Runs code whose chunks count only if it returns, and stores them before it resolves. */
  asRun<T>(run: StepRun, code: () => T | Promise<T>): Promise<T> {
    return this.#attempt.emitting(run, code);
  }

  /** Emits chunks that last as long as the stream, unless it has this scope. `step`: the name that readers see. */
  once(scope: string, emit: () => Promise<void>, step?: string): Promise<void> {
    return this.#attempt.openChunks().once(scope, (run) => this.within(run, emit), step);
  }

  /** Follows the runs of all steps. */
  watch(watcher: RunWatcher): Cancel {
    this.#attempt.watchers.add(watcher);
    return () => void this.#attempt.watchers.delete(watcher);
  }

  /** Whether the stream has chunks of an earlier attempt. */
  get isResumed(): boolean {
    return this.#attempt.openChunks().isResumed;
  }

  has(scope: string): boolean {
    return this.#attempt.openChunks().has(scope);
  }

  /** Ends a run that is not a step. Later attempts keep its chunks, and find `memo` with memos(). */
  keep(run: StepRun, memo: unknown): void {
    this.#attempt.openChunks().keep(run, memo);
  }

  /** By scope, for the scopes that begin with `prefix`. */
  memos(prefix: string): Map<string, unknown> {
    return this.#attempt.openChunks().memos(prefix);
  }

  /** Records that a step has output, although another run has emitted it. */
  claim(run: StepRun): void {
    this.#attempt.openChunks().claim(run);
  }

  /** The handler will suspend before it could repeat the chunks of earlier attempts. They still count. */
  keepEarlier(): void {
    this.#attempt.keepChunks();
  }

  discard(run: StepRun): void {
    this.#attempt.openChunks().discardStep(run);
  }

  /** Discards the chunks of the scopes that no longer count. */
  retain(counts: (scope: string) => boolean): void {
    this.#attempt.retainChunks(counts);
  }

  /** Discards the chunks that the calling step has emitted so far. */
  retract(): void {
    this.#attempt.retractChunks();
  }

  /** The bytes that a large value may take. */
  get roomForLarge(): number {
    return this.#attempt.openChunks().roomForLarge;
  }

  /** What `emit` emits synchronously may exceed the limit of the stream a little. */
  withReserve<T>(emit: () => T): T {
    return this.#attempt.openChunks().withReserve(emit);
  }

  /** Resolves when the chunks so far are stored. Undefined if the attempt has not used its stream. Never rejects. */
  stored(): Promise<unknown> | undefined {
    return this.#attempt.calls.storeOutput();
  }

  /** Rejects if the attempt has lost its task, and perhaps the stream with it. */
  confirm(): Promise<void> {
    return this.#attempt.openChunks().confirm();
  }
}
