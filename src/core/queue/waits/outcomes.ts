// The process that waits for a task or a run is rarely the one that finishes it. The store notifies the instance that
// submitted or watches the task. Notices use Redis pub/sub and may be lost, so pending outcomes are also polled.

import { InFlightMap } from '../../../base/async/in-flight-map.js';
import { onAbort } from '../../../base/async/on-abort.js';
import { inBackground, repeat, type Service } from '../../../base/async/service.js';
import { Cache, stringBytes } from '../../../base/cache.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { propertyOf } from '../../../base/errors/record.js';
import { splitTaskId } from '../../../base/names.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { Values } from '../../data/values/values.js';
import type { Emitter } from '../../emitter.js';
import { refusedId } from '../../ports/archive/refusal.js';
import type { TaskOutcome } from '../../tasks/contract.js';
import type { TaskBackup } from '../task/backup.js';
import { TaskNotFound } from '../task/errors.js';
import type { TaskLookup } from '../task/lookup.js';
import { orSurvivor } from '../task/merged.js';
import type { RunOutcome, StoreNotice, TaskWaitStore } from './store.js';

type Tasks = TaskLookup & TaskWaitStore;

const POLL_MS = 2000;
/** For outcomes that arrive before wait() is called. Others are read from the store. */
const RECENT = { maxBytes: 16 * 1024 * 1024, maxAgeMs: 30_000 };
/** For a task beyond these, wait() queries the store. */
const MAX_OWN = 20_000;

interface Waiter<Ended> {
  /** In ms on the monotonic clock. */
  readonly since: number;
  readonly resolve: (outcome: Ended) => void;
  readonly reject: (error: unknown) => void;
}
/** By id. A run and its first task may have the same id but end at different times, so they have separate waiters. */
type Waiters<Ended> = InFlightMap<string, Waiter<Ended>[]>;

export interface OutcomesDeps {
  readonly tasks: Tasks;
  readonly clock: Clock;
  readonly instance: string;
  readonly emitter: Emitter;
  /** See onAnyEnd(). */
  readonly onEnded: (id: string) => void;
  readonly values: Values;
  readonly backup?: Pick<TaskBackup, 'recover'> | undefined;
}

export class Outcomes {
  readonly #tasks: Tasks;
  readonly #clock: Clock;
  readonly #instance: string;
  readonly #emitter: Emitter;
  readonly #onEnded: Set<(id: string) => void>;
  readonly #values: Values;
  readonly #backup: OutcomesDeps['backup'];
  /**
   * Unfinished tasks submitted by this instance, with their submission times on the monotonic clock. The store notifies
   * this instance of them without watch().
   */
  readonly #own = new InFlightMap<string, number>();
  readonly #waiters: Waiters<TaskOutcome> = new InFlightMap();
  readonly #runWaiters: Waiters<RunOutcome> = new InFlightMap();
  /** As JSON, since the size of a parsed value is unknown. */
  readonly #recent: Cache<string>;
  #unsubscribe: Cancel | undefined;
  readonly #onPicks = new Set<() => void>();
  readonly #onRecall = new Set<(id: string) => void>();
  readonly #onCancel = new Set<(id: string, reason: string) => void>();
  readonly #listeners = new Map<string, Set<() => void>>();
  readonly #poll: Service;

  constructor(deps: OutcomesDeps) {
    this.#tasks = deps.tasks;
    this.#clock = deps.clock;
    this.#instance = deps.instance;
    this.#emitter = deps.emitter;
    this.#onEnded = new Set([deps.onEnded]);
    this.#backup = deps.backup;
    this.#values = deps.values;
    this.#recent = new Cache(deps.clock, RECENT);
    const poll = async (): Promise<void> => {
      this.#recent.prune();
      this.#askAgain();
    };
    this.#poll = repeat('outcomes', poll, { ...deps, everyMs: POLL_MS, startsWithWait: true });
  }

  async start(): Promise<void> {
    this.#unsubscribe = await this.#tasks.onNotice(this.#instance, (notice) => this.#handle(notice));
    await this.#poll.start();
  }

  /** Calls `listener` for every ended task that this instance is notified of. */
  onAnyEnd(listener: (id: string) => void): Cancel {
    this.#onEnded.add(listener);
    return () => this.#onEnded.delete(listener);
  }

  /** Calls `listener` when tasks without a message wait for the agent of this instance. */
  onPicks(listener: () => void): Cancel {
    this.#onPicks.add(listener);
    return () => this.#onPicks.delete(listener);
  }

  /** Calls `listener` when a task that this instance has cached can resume, or is no longer cached. */
  onRecall(listener: (id: string) => void): Cancel {
    this.#onRecall.add(listener);
    return () => this.#onRecall.delete(listener);
  }

  /** Calls `listener` when a task that runs in this instance is cancelled. */
  onCancel(listener: (id: string, reason: string) => void): Cancel {
    this.#onCancel.add(listener);
    return () => this.#onCancel.delete(listener);
  }

  /**
   * Calls `listener` when this instance is notified that the task has ended or was woken. Notices may be lost, so the
   * caller must also poll.
   */
  onNotice(id: string, listener: () => void): Cancel {
    const listeners = this.#listeners.getOrInsert(id, new Set()).add(listener);
    return () => {
      if (listeners.delete(listener) && listeners.size === 0) this.#listeners.delete(id);
    };
  }

  /** Call before submitting: the completion notice may arrive before the response to the submission. */
  expect(id: string): void {
    // An earlier task may have had this id: an idempotency key's id is reused after the retention period.
    this.#recent.take(id);
    this.#own.set(id, this.#clock.monotonic());
    if (this.#own.size > MAX_OWN) this.#own.deleteOldest();
  }

  /**
   * Undoes expect() for a duplicate submission. That task may already have finished, or its notice goes to the original
   * submitter, so wait() must query the store.
   */
  unexpect(id: string): void {
    this.#own.delete(id);
  }

  /** Makes the next wait() query the store, since a failed task may have been replayed. */
  invalidate(id: string): void {
    this.#recent.take(id);
    this.#own.delete(id);
  }

  /**
   * Resolves to the outcome of a task once it has ended. Rejects with TASK_NOT_FOUND for an unknown id, with
   * INVALID_INPUT for the id of a run, and with the signal's reason once it aborts; the waiter is then removed.
   */
  async wait(id: string, signal?: AbortSignal): Promise<TaskOutcome> {
    const recent = this.#recent.get(id);
    const outcome: TaskOutcome =
      recent === undefined
        ? await this.#orSurvivor(id, signal, (task) => this.#waitForEnd(task, signal))
        : JSON.parse(recent);
    // The cache holds only the reference, so it never retains a large result.
    if (outcome.output_blob === undefined) return outcome;
    return this.#values.throughOutages(() => this.#values.load(outcome), signal, isOutage);
  }

  #orSurvivor<T>(id: string, signal: AbortSignal | undefined, wait: (id: string) => Promise<T>): Promise<T> {
    const survivorOf = (merged: string) =>
      this.#values.throughOutages(() => this.#tasks.survivorOf(merged), signal, isOutage);
    return orSurvivor({ survivorOf }, id, wait);
  }

  #waitForEnd(id: string, signal: AbortSignal | undefined): Promise<TaskOutcome> {
    const now = this.#clock.monotonic();
    const promise = waitIn(this.#waiters, id, now, signal);
    // An older task's notice may have been lost, and the poll never covers a caller that repeats short waits.
    const expectedAt = this.#own.get(id);
    if (expectedAt === undefined || expectedAt < now - POLL_MS) this.#ask(id);
    return promise;
  }

  /**
   * Resolves to the outcome of a run once it has ended. A standalone task is also a run. Rejects with TASK_NOT_FOUND
   * for an unknown id, and with the signal's reason once it aborts.
   */
  waitForRun(id: string, signal?: AbortSignal): Promise<RunOutcome> {
    return this.#orSurvivor(id, signal, (found) => {
      const run = found === id ? id : splitTaskId(found).run;
      const promise = waitIn(this.#runWaiters, run, this.#clock.monotonic(), signal);
      this.#askOfRun(run);
      return promise;
    });
  }

  /** If the store is unavailable, the next poll retries. */
  #ask(id: string): void {
    const ask = async (): Promise<void> => {
      let answer = await this.#tasks.watch(id, this.#instance);
      if (answer === 'unknown' && (await this.#backup?.recover(id)))
        answer = await this.#tasks.watch(id, this.#instance);
      if (answer === 'unknown') fail(this.#waiters, id, TaskNotFound(id));
      else if (answer === 'pending') return;
      else if ('run' in answer) fail(this.#waiters, id, NotATask(id));
      else this.#settle(id, answer);
    };
    this.#inBackground(ask(), (error) => fail(this.#waiters, id, error));
  }

  /** No later poll would find a task that this process cannot read. */
  #inBackground(asking: Promise<void>, refuse: (error: Error) => void): void {
    const unlessRefused = (error: Error): void => {
      if (refusedId(error) === undefined) throw error;
      refuse(error);
    };
    inBackground(this.#emitter, 'outcomes', asking.catch(unlessRefused));
  }

  #askOfRun(run: string): void {
    const ask = async (): Promise<void> => {
      let answer = await this.#tasks.watch(run, this.#instance);
      if (answer === 'unknown' && (await this.#backup?.recover(run)))
        answer = await this.#tasks.watch(run, this.#instance);
      if (answer === 'unknown') fail(this.#runWaiters, run, TaskNotFound(run));
      else if (answer === 'pending') return;
      else if ('run' in answer) settle(this.#runWaiters, run, answer as RunOutcome);
      else {
        // The run's first task has the same id, and only that task is known to have finished. The run may have others.
        const status = (await this.#tasks.findRun(run))?.status;
        if (status === 'completed' || status === 'failed') settle(this.#runWaiters, run, { run, status });
      }
    };
    this.#inBackground(ask(), (error) => fail(this.#runWaiters, run, error));
  }

  #handle(notice: StoreNotice): void {
    if (notice.kind === 'ended') for (const listener of this.#onEnded) listener(notice.id);
    if (notice.kind === 'ended' || notice.kind === 'wake')
      for (const listener of this.#listeners.get(notice.id) ?? []) listener();
    if (notice.kind === 'wake') return;
    if (notice.kind === 'picks') {
      for (const listener of this.#onPicks) listener();
    } else if (notice.kind === 'recall') {
      for (const listener of this.#onRecall) listener(notice.id);
    } else if (notice.kind === 'cancel') {
      for (const listener of this.#onCancel) listener(notice.id, notice.reason);
    } else if (notice.kind === 'run_ended') {
      const { run, status } = notice;
      settle(this.#runWaiters, run, { run, status });
    } else if (notice.fetch === true) {
      if (this.#waiters.has(notice.id)) this.#ask(notice.id);
      if (this.#runWaiters.has(notice.id)) this.#askOfRun(notice.id);
      this.#own.delete(notice.id);
    } else {
      const { kind: _kind, ...outcome } = notice;
      this.#settle(notice.id, outcome);
      if (this.#runWaiters.has(notice.id)) this.#askOfRun(notice.id);
    }
  }

  #settle(id: string, outcome: TaskOutcome): void {
    const own = this.#own.delete(id) !== undefined;
    // Only completed outcomes are cached: a failed task may be redriven, so its state is read from the store each time.
    if (settle(this.#waiters, id, outcome) || !own || outcome.status !== 'completed') return;
    const json = JSON.stringify(outcome);
    this.#recent.set(id, json, stringBytes(json));
  }

  /** Pub/sub may lose a notice during a reconnect, so older waits are polled, up to 500 at a time in rotation. */
  #askAgain(): void {
    const until = this.#clock.monotonic() - POLL_MS;
    for (const id of inRotation(this.#waiters, until)) this.#ask(id);
    for (const run of inRotation(this.#runWaiters, until)) this.#askOfRun(run);
  }

  /** Rejects all pending waits with `error`. */
  stop(error: unknown): void {
    void this.#poll.stop();
    this.#unsubscribe?.();
    for (const waiters of [this.#waiters, this.#runWaiters]) {
      for (const id of [...waiters.keys()]) fail(waiters as Waiters<unknown>, id, error);
    }
  }
}

function waitIn<Ended>(waiters: Waiters<Ended>, id: string, since: number, signal?: AbortSignal): Promise<Ended> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted === true) return reject(signal.reason);
    // A signal may be shared by many waits, so each wait removes its listener when it ends.
    const ended =
      <T>(callback: (value: T) => void) =>
      (value: T): void => {
        off();
        callback(value);
      };
    const waiter = { since, resolve: ended(resolve), reject: ended(reject) };
    const list = waiters.get(id);
    if (list === undefined) waiters.set(id, [waiter]);
    else list.push(waiter);
    const off = onAbort(signal, (reason) => leave(waiters, id, waiter, reason));
  });
}

function leave<Ended>(waiters: Waiters<Ended>, id: string, waiter: Waiter<Ended>, reason: unknown): void {
  const left = (waiters.get(id) ?? []).filter((other) => other !== waiter);
  if (left.length > 0) waiters.set(id, left);
  else waiters.delete(id);
  waiter.reject(reason);
}

/** Returns false if there was no waiter. */
function settle<Ended>(waiters: Waiters<Ended>, id: string, outcome: Ended): boolean {
  const waiting = waiters.delete(id);
  for (const waiter of waiting ?? []) waiter.resolve(outcome);
  return waiting !== undefined;
}

function fail<Ended>(waiters: Waiters<Ended>, id: string, error: unknown): void {
  for (const waiter of waiters.delete(id) ?? []) waiter.reject(error);
}

/**
 * Up to 500 ids with waiters from before `until`. They are moved to the end of the map, so that the next call returns
 * others.
 */
function inRotation<Ended>(waiters: Waiters<Ended>, until: number): string[] {
  const asked = [...waiters].filter(([, list]) => list[0]!.since <= until).slice(0, 500);
  for (const [id, list] of asked) {
    waiters.delete(id);
    waiters.set(id, list);
  }
  return asked.map(([id]) => id);
}

/** A caller that sees the wrong blob store is told so, instead of waiting. */
const isOutage = (error: unknown): boolean => propertyOf(error, 'code') === 'STORE_UNAVAILABLE';

export const NotATask = (id: string) =>
  InvalidInput(
    `'${id}'`,
    'it is a run of several tasks; wait for it with runOutcome(), or GET /api/v1/runs/{id}/result',
  );
