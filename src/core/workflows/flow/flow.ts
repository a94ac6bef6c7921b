// The `flow` object that workflow code receives. Its steps are recorded by name.
import type { z } from 'zod';
import type { RetryPolicy } from '../../../base/async/retry.js';
import type { BeginTransaction, Database, TransactionOf } from '../../../base/postgres/application.js';
import type { Duration, PointInTime } from '../../../base/time/temporal.js';
import type { Vote, VoteOptions } from '../../ports/votes/contract.js';
import type { CapabilityContract } from '../../tasks/capability-contract.js';
import type { Context } from '../../worker/attempt/context.js';
import type { ApprovalStepOptions, Decision, DecisionOptions, SubtaskOptions } from '../engine/step-options.js';
import type { Stored } from '../engine/values.js';
import type { Named } from '../engine/waits.js';
import type { StateData } from '../histories/contract.js';

/**
 * Compensates for a step. Receives the step's result and the context of the compensation task. Like a step, it runs again
 * if it is interrupted, as by a crash; `context.once` provides an idempotency key.
 */
export type Undo<T> = (result: T, context: Context) => unknown;

export interface StepOptions<T> {
  /** Called if the workflow fails or is cancelled later. The steps are undone in reverse order. */
  readonly undo?: Undo<T>;
}
export interface CodeStepOptions<T> extends StepOptions<T> {
  /**
   * Retries the code in place. The workflow sees an error only after the last attempt. Default: no retries in place.
   */
  readonly retry?: RetryPolicy;
}
export type TaskStepOptions<T> = SubtaskOptions & StepOptions<T>;

/** A task for flow.all(): its capability, input and options. */
export type TaskOfAll = readonly [capability: string | Named, input?: unknown, options?: TaskStepOptions<never>];
type ResultOf<T> = T extends readonly [{ readonly options: { readonly output?: z.ZodType<infer Out> } }, ...unknown[]]
  ? Out
  : unknown;
/** The same tasks, provided that each input matches the schema of its capability. */
type Checked<Tasks> = {
  readonly [K in keyof Tasks]: Tasks[K] extends readonly [
    { readonly options: { readonly input?: z.ZodType<unknown, infer In> } },
    ...unknown[],
  ]
    ? readonly [capability: unknown, input: In, options?: unknown]
    : unknown;
};
export type Settled<T> = { readonly value: T } | { readonly error: Error };

export interface FanOutOptions {
  /** The maximum number of submitted but unfinished tasks, from 1 to 1000. Default: 1000. */
  readonly concurrency?: number;
}

export interface EventOptions {
  /** After this time the wait resolves to undefined. Default: no limit. */
  readonly expiresMs?: Duration;
}

/**
 * The messages that callers post to a workflow under one name, in order. `for await` iterates over them indefinitely.
 */
export interface Inbox<T> extends AsyncIterable<T> {
  /** Waits for the next message. */
  receive(): Promise<T>;
  /** Resolves to undefined if no message is posted within `expiresMs`. With 0, it does not wait. */
  receive(options: EventOptions): Promise<T | undefined>;
}

/**
 * The steps of a workflow. Each step has a name, which is numbered if a loop repeats it, and completes once: when the
 * workflow is replayed, the step's result comes from the history. Code between steps must be deterministic, and may use
 * conditions, loops and Promise.all.
 */
export interface Flow {
  /** The id of the workflow, which is also the id of its task. */
  readonly id: string;
  /** The context of the attempt: signal, log, client, lock and more. */
  readonly context: Context;
  /**
   * Runs a function and records its return value. If the function throws and the error fails the workflow, the next
   * attempt runs it again. If the workflow catches the error and begins another step, the failure is final. The
   * function receives an idempotency key that is the same in every attempt.
   */
  step<T>(
    name: string,
    act: (idempotencyKey: string) => T | Promise<T>,
    options?: CodeStepOptions<Stored<T>>,
  ): Promise<Stored<T>>;
  /**
   * A step that writes to the application's PostgreSQL database exactly once: `work` runs in a transaction, which also
   * stores its result. See docs/guides/database.md.
   */
  transaction<Db extends Database, T>(
    name: string,
    database: Db,
    work: (transaction: TransactionOf<Db>) => T | PromiseLike<T>,
    options?: CodeStepOptions<Stored<T>>,
  ): Promise<Stored<T>>;
  transaction<Tx, T>(
    name: string,
    begin: BeginTransaction<Tx>,
    work: (transaction: Tx) => T | PromiseLike<T>,
    options?: CodeStepOptions<Stored<T>>,
  ): Promise<Stored<T>>;
  /**
   * Submits a task, waits for it, and resolves to its result. Rejects with STEP_FAILED if the task is dead or
   * cancelled.
   */
  task<In, Out, H, R>(
    name: string,
    capability: CapabilityContract<In, Out, H, R>,
    input: In,
    options?: TaskStepOptions<Out>,
  ): Promise<Out>;
  task(name: string, capability: string, input?: unknown, options?: TaskStepOptions<unknown>): Promise<unknown>;
  /**
   * Submits several tasks concurrently, each as a named step, and waits until all have ended. Resolves to their results
   * by name, or rejects with STEP_FAILED if any task failed.
   */
  all<T extends Readonly<Record<string, TaskOfAll>>>(
    tasks: T & Checked<T>,
    options?: FanOutOptions,
  ): Promise<{ readonly [K in keyof T]: ResultOf<T[K]> }>;
  /**
   * The same for an array of tasks, whose steps are named '<name> 1', '<name> 2' and so on. Resolves to the results in
   * order.
   */
  all<In, Out, H, R>(
    name: string,
    tasks: readonly (readonly [CapabilityContract<In, Out, H, R>, NoInfer<In>, TaskStepOptions<NoInfer<Out>>?])[],
    options?: FanOutOptions,
  ): Promise<Out[]>;
  all(
    name: string,
    tasks: readonly (readonly [string, unknown?, TaskStepOptions<unknown>?])[],
    options?: FanOutOptions,
  ): Promise<unknown[]>;
  /** Like all(), but does not reject if a task fails. Each result is { value } or { error }. */
  allSettled<T extends Readonly<Record<string, TaskOfAll>>>(
    tasks: T & Checked<T>,
    options?: FanOutOptions,
  ): Promise<{ readonly [K in keyof T]: Settled<ResultOf<T[K]>> }>;
  allSettled<In, Out, H, R>(
    name: string,
    tasks: readonly (readonly [CapabilityContract<In, Out, H, R>, NoInfer<In>, TaskStepOptions<NoInfer<Out>>?])[],
    options?: FanOutOptions,
  ): Promise<Settled<Out>[]>;
  allSettled(
    name: string,
    tasks: readonly (readonly [string, unknown?, TaskStepOptions<unknown>?])[],
    options?: FanOutOptions,
  ): Promise<Settled<unknown>[]>;
  /**
   * Waits until a person approves. Resolves to false if the approval is refused, or is not given within `expiresMs`.
   * `question` is shown to the approver.
   */
  approval(name: string, options?: ApprovalStepOptions): Promise<boolean>;
  /**
   * Like approval(), but resolves to the full decision: the approver, the time, the comment and the data of `schema`.
   */
  decision<Data = unknown>(name: string, options?: DecisionOptions<Data>): Promise<Decision<Data>>;
  /** Waits for a number of ms or until a Date, at most 366 days. */
  sleep(name: string, time: Duration | PointInTime): Promise<void>;
  /**
   * Waits for client.workflows.send() with this name, and resolves to the event's data, or to undefined if no event
   * arrives within `expiresMs`.
   */
  event<T = unknown>(name: string, options?: EventOptions): Promise<T | undefined>;
  /**
   * The messages that client.workflows.post() appends under this name. Each receive is a step named '<name> #<number>'.
   */
  inbox<T = unknown>(name: string): Inbox<T>;
  /** Opens a vote, waits until it has ended, and resolves to its decision and ballots. */
  vote(name: string, question: string, options: VoteOptions): Promise<Vote>;
  /**
   * Updates the workflow's state, which other clients can read, and resolves to the new state. `change` receives the
   * current state.
   */
  update<S extends StateData = StateData>(name: string, change: (state: S) => StateData): Promise<StateData>;
  /**
   * Marks a change of the code that applies only from now on. Returns false wherever this workflow had already passed
   * the call before the change was deployed, and true everywhere else, including later rounds of a loop.
   */
  patched(name: string): boolean;
}
