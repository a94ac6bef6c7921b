// Handles the caller's `abortSignal` and `timeout`.
//
// Invariants: a replay stops a loop where the signal has stopped it, although the replay has a new signal. And
// neither a task nor a step completes with what a streamed loop had written when it timed out, which streamText()
// returns as its result.

import { AsyncLocalStorage } from 'node:async_hooks';
import { onAbort } from '../../base/async/on-abort.js';
import { errorMessage, propertyOf } from '../../base/errors/record.js';
import { NonRetryableError } from '../../base/errors/retry-errors.js';
import { type Steps, servicesOf } from '../../core/adapter/index.js';
import type { StepRun } from '../../core/data/output/segments.js';
import { Expiry } from './expiry.js';
import { ModelTimedOut } from './models/errors.js';
import type { ModelRequest } from './protocol.js';
import { isTimeout } from './timeout.js';

const ABORTED = 'ABORTED';

/** The calls that share a signal. */
interface Loop {
  readonly signal: AbortSignal;
  readonly expiry: Expiry;
  /** Of the latest model call: it is streamed, and not optional. */
  needsAnswer: boolean;
  /** Of the latest model call: it follows tool calls, so streamText() has an earlier text that it could return. */
  hasEarlierText: boolean;
  hasTimedOut?: true;
  /** Settles when its model calls so far have ended. */
  answering?: Promise<unknown>;
  /** The steps whose code has met its timeout. Several steps may share a signal. */
  readonly stoppedRuns: WeakSet<StepRun>;
  /** Set once a step has recorded the abort, in this attempt or an earlier one. */
  stopped?: { readonly reason: unknown };
}

interface Loops {
  readonly bySignal: WeakMap<AbortSignal, Loop>;
  /** The timeouts of loops whose answers the task needs, if the code has begun no step since. */
  readonly unhandled: Map<Loop, unknown>;
}

const loops = new WeakMap<Steps, Loops>();
/** The loop whose timeout the code of a step has met, if that code has begun no step since. */
const unhandledIn = new WeakMap<StepRun, Loop>();
/** The loops whose calls enclose the calling code. */
const enclosing = new AsyncLocalStorage<readonly Loop[]>();

const inside = <T>(loop: Loop, call: () => T): T => enclosing.run([...(enclosing.getStore() ?? []), loop], call);

/** The tool calls of one answer. */
export interface Round {
  /** The caller's signal for the whole loop. */
  readonly signal: AbortSignal | undefined;
  running: number;
}

/** The error with which a step fails. Every retry in place would be aborted too. */
const abortedBy = (reason: unknown): Error =>
  new NonRetryableError('The caller aborted the call', { code: ABORTED, cause: reason });

export const isAbort = (error: unknown): boolean => propertyOf(error, 'code') === ABORTED;

const stoppedLoop = (steps: Steps, signal: AbortSignal): Loop['stopped'] =>
  loops.get(steps)?.bySignal.get(signal)?.stopped;

/** Call before a model call takes its position. `needsAnswer`: the call is streamed, and not optional. */
export function throwIfAborted(steps: Steps, signal: AbortSignal | undefined, needsAnswer: boolean): void {
  if (signal === undefined) return;
  const stopped = stoppedLoop(steps, signal);
  if (stopped !== undefined) throw signal.aborted ? signal.reason : stopped.reason;
  if (needsAnswer) failIfTimedOut(steps, signal);
  signal.throwIfAborted();
}

/** For a timeout that streamText() will not report to the code. The retry of the task continues the loop. */
function failIfTimedOut(steps: Steps, { aborted, reason }: AbortSignal): void {
  if (aborted && isTimeout(reason)) steps.abort(timedOut(reason)).catch(() => undefined);
}

const timedOut = (reason: unknown): Error => ModelTimedOut(errorMessage(reason), { cause: reason });

/** Runs the code of a model call inside its step, and makes the step fail with ABORTED if the signal stops it. */
export type Guard = <T>(act: () => Promise<T>) => Promise<T>;

/** `begin`: begins the step of a model call, which has the name `step`. */
export async function underSignal<T>(
  steps: Steps,
  step: string,
  { abortSignal: signal, prompt }: ModelRequest,
  needsAnswer: boolean,
  begin: (guard: Guard) => Promise<T>,
): Promise<T> {
  if (signal === undefined) return begin((act) => act());
  const all = loops.getOrInsertComputed(steps, () => ({ bySignal: new WeakMap(), unhandled: new Map() }));
  const known = all.bySignal.get(signal) ?? {
    signal,
    expiry: new Expiry(steps.context, signal, step),
    stoppedRuns: new WeakSet(),
  };
  const loop: Loop = Object.assign(known, { needsAnswer, hasEarlierText: prompt.at(-1)?.role === 'tool' });
  all.bySignal.set(signal, loop);
  const guard: Guard = async (act) => {
    if (signal !== steps.context.signal && (await loop.expiry.hasExpired()))
      throw abortedBy(new DOMException('The total timeout of the loop has expired', 'TimeoutError'));
    return act().catch((error) => Promise.reject(signal.aborted ? abortedBy(signal.reason) : error));
  };
  try {
    const answered = watched(steps, loop, () => begin(guard));
    loop.answering = Promise.allSettled([loop.answering, answered]).then(() => undefined);
    const result = await answered;
    if (all.unhandled.has(loop)) failIfTimedOut(steps, signal);
    return result;
  } catch (error) {
    if (isAbort(error)) onRecorded(steps, loop, step, propertyOf(error, 'cause'));
    throw error;
  }
}

/** Version 7 of the SDK returns to the code as soon as the signal aborts, before the call has ended. */
function watched<T>(steps: Steps, loop: Loop, call: () => Promise<T>): Promise<T> {
  const run = steps.run();
  const off = onAbort(loop.signal, (reason) => onStopped(steps, loop, run, reason));
  return inside(loop, () => loop.expiry.during(call)).finally(off);
}

function onStopped(steps: Steps, loop: Loop, run: StepRun | undefined, reason: unknown): void {
  if (!isTimeout(reason)) return;
  if (run !== undefined && loop.needsAnswer && !loop.stoppedRuns.has(run)) failOnReturn(run, loop, reason);
  if (loop.hasTimedOut) return;
  loop.hasTimedOut = true;
  if (loop.needsAnswer) loops.get(steps)!.unhandled.set(loop, reason);
}

function failOnReturn(run: StepRun, loop: Loop, reason: unknown): void {
  loop.stoppedRuns.add(run);
  unhandledIn.set(run, loop);
  run.verify = async () => {
    if (!unhandledIn.has(run)) return;
    // A retry of the step repeats the model call only if the failure of that call has been recorded.
    await loop.answering;
    throw timedOut(reason);
  };
}

function onRecorded(steps: Steps, loop: Loop, step: string, reason: unknown): void {
  onStopped(steps, loop, steps.run(), reason);
  if (isTimeout(reason) && steps.isUnhandled(step)) loop.expiry.note('failed');
}

/** Runs a tool call. The last call of a round records an abort in the step with this name. */
export async function inRound<T>(
  steps: Steps,
  round: Round | undefined,
  step: string,
  call: () => Promise<T>,
): Promise<T> {
  const loop = round?.signal && loops.get(steps)?.bySignal.get(round.signal);
  if (round?.signal === undefined || loop === undefined) return call();
  const { signal } = round;
  round.running += 1;
  try {
    return await watched(steps, loop, call);
  } finally {
    round.running -= 1;
    if (steps.hasBegun(step) || (signal.aborted && round.running === 0)) await recordAbort(steps, loop, step);
  }
}

/**
 * Returns the signal of a tool call, with its timeout extended by the duration of `wait`. The SDK starts the timer of
 * `toolMs` before the approval, and a signal does not reveal its duration. The loop's own signal still stops the tool.
 */
export async function afterWait(
  { context }: Steps,
  round: Round | undefined,
  signal: AbortSignal | undefined,
  wait: () => Promise<void>,
): Promise<AbortSignal | undefined> {
  const { clock } = servicesOf(context.client);
  const beganAt = clock.monotonic();
  let abortedAt: number | undefined;
  await wait().finally(onAbort(signal, () => (abortedAt = clock.monotonic())));
  if (signal === undefined || round === undefined || signal === round.signal) return signal;
  const lostMs = Math.ceil((abortedAt ?? clock.monotonic()) - beganAt);
  const own = new AbortController();
  onAbort(signal, (reason) => {
    // Like the SDK's timer, this one does not keep the process running.
    if (isTimeout(reason)) onAbort(AbortSignal.timeout(lostMs), () => own.abort(reason));
    else own.abort(reason);
  });
  return AbortSignal.any([own.signal, round.signal ?? []].flat());
}

/** The step fails. If the code does not catch the abort, the retry of the task therefore continues the loop. */
async function recordAbort(steps: Steps, loop: Loop, step: string): Promise<void> {
  const { signal } = loop;
  try {
    await inside(loop, () => steps.code(step, () => Promise.reject(abortedBy(signal.reason))));
  } catch (error) {
    if (!isAbort(error)) return steps.abort(error);
    const reason = propertyOf(error, 'cause');
    loop.stopped = { reason };
    onRecorded(steps, loop, step, reason);
    if (loop.hasEarlierText && loops.get(steps)!.unhandled.has(loop)) failIfTimedOut(steps, signal);
  }
}

/** A step that begins outside a loop is the code's reaction to its timeout. */
export function onStepBegun(steps: Steps): void {
  const isOutside = (loop: Loop | undefined): boolean => loop !== undefined && !enclosing.getStore()?.includes(loop);
  const [unhandled, run] = [loops.get(steps)?.unhandled, steps.run()];
  for (const loop of unhandled?.keys() ?? []) if (isOutside(loop)) unhandled!.delete(loop);
  if (run !== undefined && isOutside(unhandledIn.get(run))) unhandledIn.delete(run);
}

/** The error with which the attempt fails if the code returns now. */
export function unhandledTimeout(steps: Steps): Error | undefined {
  const [reason] = loops.get(steps)?.unhandled.values() ?? [];
  return reason === undefined ? undefined : timedOut(reason);
}

/** Not an Error: streamText() ends normally after an Error of this name, but passes on any other value. */
class StreamTimeout {
  readonly name = 'TimeoutError';
  readonly message: string;
  readonly cause: unknown;

  constructor(reason: unknown) {
    this.message = errorMessage(reason);
    this.cause = reason;
  }

  toString(): string {
    return `${this.name}: ${this.message}`;
  }
}

/** The error of a model's stream for a call that has rejected with this one. */
export const streamErrorOf = (error: unknown): unknown => (isTimeout(error) ? new StreamTimeout(error) : error);
