// When and how an attempt ends: its handler returns, or a timeout, a suspension, a shutdown or the loss of the task
// aborts it. A handler cannot be killed, so its code may still be running after the end.

import { within } from '../../../base/async/within.js';
import { errorRecord } from '../../../base/errors/record.js';
import { toClass, toPriority } from '../../../base/priority.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import { type RunningWork, runAs } from '../../context/running-work.js';
import type { ClaimedTask } from '../../queue/attempt/claimed.js';
import { attemptTimedOut, GRACE_MS, graceMsOf } from '../../queue/attempt/grace.js';
import type { AttemptEnd } from '../../queue/attempt/rules/verdict.js';
import { LeaseLost, Suspended } from '../../queue/task/errors.js';
import { awaitedBy, type EarlyEnd } from '../../workflows/engine/host.js';
import { AttemptHolder } from './lock-holder.js';
import { TimeLimit } from './time-limit.js';

/** How long a handler that ignores its signal keeps its slot after the attempt was aborted. */
const LINGER_MS = 5000;

/** 'abandoned': nothing is settled, because the task was cancelled or another agent may hold it. */
export type Ending = AttemptEnd | 'abandoned';

export class Lifetime {
  readonly lockHolder: AttemptHolder;
  readonly timeLimit: TimeLimit;
  /** The first reason for which the attempt was aborted. */
  abortReason: Error | undefined;
  /** Can also become true while the attempt is being settled. */
  isAbandoned = false;
  hasHandlerEnded = false;
  readonly #id: string;
  readonly #clock: Clock;
  #abort: AbortController | undefined;
  #end: ((end: Ending | Promise<Ending>) => void) | undefined;
  #work: RunningWork | undefined;
  #handler: Promise<void> | undefined;
  /** The code of steps that is running. It may outlive the handler. */
  #steps: Set<Promise<unknown>> | undefined;
  #suspension: AttemptEnd | Promise<AttemptEnd> | undefined;
  /** Reject the promises of untilSuspended(). */
  #leaving: Set<(why: Error) => void> | undefined;
  #timeout: AttemptEnd | undefined;
  #cancelLinger: Cancel | undefined;
  #endListeners: (() => void)[] | undefined;

  /**
   * `onGrace` is called when the attempt has timed out, and may last this much longer, or with `isExclusive` until its
   * code returns. `hasEffects`: whether the function of a once() is running.
   */
  constructor(
    clock: Clock,
    { grant, message }: ClaimedTask,
    onGrace: (ms: number, isExclusive: boolean) => void,
    hasEffects: () => boolean,
  ) {
    const { id, token } = grant;
    this.#id = id;
    this.#clock = clock;
    this.lockHolder = new AttemptHolder(id, toClass(toPriority(message.priority)), token, message.locks);
    this.timeLimit = new TimeLimit(clock, (limitMs) => {
      const error = attemptTimedOut(id, limitMs);
      const end = { kind: 'timed_out', error: errorRecord(error) } as const;
      // Another task or another run of an effect must never start beside this code. A step may, after the grace period.
      const isExclusive = this.lockHolder.hasStoredLocks || graceMsOf(grant, message) !== undefined || hasEffects();
      const graceMs = isExclusive || this.#steps?.size ? GRACE_MS : undefined;
      if (graceMs === undefined || this.isAborted) return this.stop(error, end);
      // The end of the attempt lets the next task start, and a retry repeat a running step. So it waits for the handler.
      this.#timeout = end;
      this.timeLimit.stop();
      if (!isExclusive) this.#cancelLinger = clock.after(graceMs, () => this.stop(error, end));
      onGrace(graceMs, isExclusive);
      this.#abortWith(error);
      this.lockHolder.end(error);
    });
  }

  /** Created on first access, since many handlers never use it. */
  get signal(): AbortSignal {
    if (this.#abort === undefined) {
      this.#abort = new AbortController();
      if (this.isAborted) this.#abort.abort(this.abortReason);
    }
    return this.#abort.signal;
  }

  get isAborted(): boolean {
    return this.abortReason !== undefined;
  }

  /** True from run() until close(). */
  get isOpen(): boolean {
    return this.#end !== undefined;
  }

  /** The TIMED_OUT error during the grace period. The store still accepts the token, so it would stop no new effect. */
  get overrun(): Error | undefined {
    return this.#timeout !== undefined && this.isOpen ? this.abortReason : undefined;
  }

  get isSuspended(): boolean {
    return this.#suspension !== undefined;
  }

  /** Resolves when `handler` does, or when the attempt is stopped. `handler` must not reject. */
  run(work: RunningWork, handler: () => Promise<AttemptEnd>): Promise<Ending> {
    this.#work = work;
    return new Promise((resolve) => {
      this.#end = resolve;
      this.#handler = runAs(work, handler).then((returned) => {
        this.hasHandlerEnded = true;
        const end = this.#timeout ?? this.#suspension ?? returned;
        if (this.#timeout !== undefined && this.#steps?.size) void this.returned.then(() => resolve(end));
        else resolve(end);
      });
    });
  }

  /** Call when run() has resolved. Stops the timers, and releases the locks. */
  close(): void {
    this.timeLimit.stop();
    this.#cancelLinger?.();
    this.lockHolder.end();
    this.#end = undefined;
    for (const listener of this.#endListeners?.splice(0) ?? []) listener();
  }

  /** Calls `listener` when the attempt ends in any way, or immediately if it has ended. `listener` must not throw. */
  onEnd(listener: () => void): void {
    this.#endListeners ??= [];
    if (this.isOpen) this.#endListeners.push(listener);
    else listener();
  }

  /** Ends the attempt once `prepared` has resolved. The handler does not notice: see gate.ts. */
  suspend(end: EarlyEnd, prepared: AttemptEnd | Promise<AttemptEnd> = end): Error {
    return this.leave(Suspended(this.#id, awaitedBy(end)), prepared);
  }

  /** Like suspend(), for any end that the handler must not react to. */
  leave(why: Error, end: AttemptEnd | Promise<AttemptEnd>): Error {
    if (this.#timeout !== undefined) return this.abortReason!;
    this.#suspension = end;
    this.#abortWith(why);
    for (const reject of this.#leaving ?? []) reject(why);
    const endNow = this.#end;
    // The application's middleware may still be running. undefined: the attempt has ended already.
    if (endNow !== undefined) this.#cancelLinger = this.#clock.after(LINGER_MS, () => endNow(end));
    return why;
  }

  /** Settles like the code, or rejects when the task is suspended, after which the code may never continue. */
  untilSuspended<T>(code: Promise<T>): Promise<T> {
    this.#leaving ??= new Set();
    const leaving = this.#leaving;
    return new Promise((resolve, reject) => {
      if (this.isSuspended) reject(this.abortReason);
      leaving.add(reject);
      code.then(
        (value) => {
          leaving.delete(reject);
          resolve(value);
        },
        (error) => {
          leaving.delete(reject);
          reject(error);
        },
      );
    });
  }

  /** Ends the attempt immediately. */
  stop(why: Error, end: Ending): void {
    this.#abortWith(why);
    this.lockHolder.end(why);
    this.#end?.(end === 'abandoned' ? end : (this.#timeout ?? end));
  }

  abandon(why: Error): void {
    this.isAbandoned = true;
    this.stop(why, 'abandoned');
  }

  /** Abandons the attempt because the store has rejected its token. Returns LEASE_LOST. */
  lose(): Error {
    const why = LeaseLost(this.#id);
    this.abandon(why);
    return why;
  }

  /** Counts the code of a step as part of the handler, for the grace period. */
  track<T>(step: T | Promise<T>, abandoned?: Promise<void>): T | Promise<T> {
    if (!(step instanceof Promise)) return step;
    this.#steps ??= new Set();
    const steps = this.#steps;
    const running = abandoned === undefined ? step : Promise.race([step, abandoned]);
    const forget = (): boolean => steps.delete(running);
    steps.add(running);
    running.then(forget, forget);
    return step;
  }

  /** Resolves when the handler and its steps have returned, which may be long after the end of the attempt. */
  get returned(): Promise<void> {
    return this.#handler!.then(async () => void (await Promise.allSettled(this.#steps ?? [])));
  }

  /** A handler that outlives its attempt keeps its slot for up to LINGER_MS, so that the machine is not overloaded. */
  linger(): Promise<void> {
    return within(this.#clock, LINGER_MS, this.#handler!);
  }

  #abortWith(why: Error): void {
    this.abortReason ??= why;
    if (this.#handler !== undefined && !this.hasHandlerEnded) this.lockHolder.returned = this.returned;
    const abort = (): void => this.#abort?.abort(why);
    // The listeners of the signal are code of this handler, whoever aborts it.
    if (this.#work === undefined) abort();
    else runAs(this.#work, abort);
  }
}
