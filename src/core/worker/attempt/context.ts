// The context that a handler receives: its task, an AbortSignal, a workspace, progress reporting, steps and a client.

import type { z } from 'zod';
import type { Priority } from '../../../base/priority.js';
import type { Log } from '../../../base/telemetry/handler-log.js';
import type { Duration, PointInTime } from '../../../base/time/temporal.js';
import type { Artifact, ArtifactOptions } from '../../data/artifacts/contract.js';
import type { BlobContent } from '../../data/blobs/contract.js';
import type { BreakerOptions } from '../../policies/breakers/dependency-call.js';
import type { Amounts, ReserveOptions } from '../../policies/budgets/contract.js';
import type { Reservation } from '../../policies/budgets/reservations.js';
import type { UsageOptions } from '../../policies/costs/contract.js';
import type { HeldLock, LockOptions } from '../../policies/locks/keeper.js';
import type { Client } from '../../ports/client.js';
import type { Handoff } from '../../ports/handoffs/contract.js';
import type { Vote } from '../../ports/votes/contract.js';
import type { Untrusted } from '../../queue/task/untrusted/contract.js';
import type { CapabilityContract } from '../../tasks/capability-contract.js';
import type { TaskHandle } from '../../tasks/client.js';
import type {
  ApprovalStepOptions,
  AskCallerOptions,
  Decision,
  DecisionOptions,
  HandOffOptions,
  ResultOptions,
  SubtaskOptions,
} from '../../workflows/engine/step-options.js';
import type { Stored } from '../../workflows/engine/values.js';
import type { OutcomeOptions, RecentOutcome } from '../outcomes/contract.js';

/**
 * The second argument of a handler. Its waits, such as subtask(), sleep() and approval(), suspend the task, while
 * the handler stays in memory. See docs/guides/handlers.md.
 */
export interface Context {
  /** 'task': stored, and retried on failure. 'request': not stored, and the caller waits for the response. */
  readonly kind: 'task' | 'request';
  /** The id of the task or request. Pass it as an idempotency key to services that accept one. */
  readonly id: string;
  /** The id of the task's run. A task that was submitted alone is its own run. */
  readonly run: string;
  /** The task's name within its run. */
  readonly key: string;
  /** The tenant of the task or request. Whatever the handler submits, publishes or opens belongs to it too. */
  readonly tenant?: string | undefined;
  /** The task's labels, including inherited ones. Empty for requests. */
  readonly labels: Readonly<Record<string, string>>;
  /**
   * Adds labels to the task, and to the tasks that it submits afterwards. Rejects with INVALID_INPUT if the task was
   * submitted with another value for one of them. In a request, it has no effect.
   */
  addLabels(this: void, labels: Readonly<Record<string, string>>): Promise<void>;
  /**
   * Set if the task came from outside the fleet, or has read the result of such a task. What the handler submits,
   * sends, publishes and returns then carries the mark. See docs/guides/untrusted.md.
   */
  readonly untrusted: Untrusted | undefined;
  /**
   * Marks the task as untrusted. Call it before the handler uses text from outside, such as a web page. `source` says
   * where that came from, such as 'web:example.com'. Resolves once the mark is stored. Other capabilities then ask a
   * person before they run this task's work, unless they have `untrusted: 'allow'`.
   * If the capability is itself guarded with the option `untrusted`, the task is suspended until the guard has decided.
   */
  markUntrusted(this: void, source: string): Promise<void>;
  /** P0 to P3. */
  readonly priority: Priority;
  /** The attempt number, starting at 1. */
  readonly attempt: number;
  /**
   * The fencing token of this attempt. It increases with every attempt, so that external systems can reject writes from
   * older attempts. 0 for requests.
   */
  readonly token: number;
  /** The id of the agent that runs the handler. */
  readonly agent: string;
  /** The W3C trace context of the attempt. Send it as the `traceparent` header to include a called service in the trace. */
  readonly traceparent: string;
  /** The headers `traceparent` and, if the work has them, `tracestate` and `baggage`, for a service that you call. */
  readonly traceHeaders: Record<string, string>;
  /**
   * Aborts when the task is cancelled, times out or loses its lease, or when the agent stops. `signal.reason` is the
   * corresponding error. It also aborts with SUSPENDED when a suspension abandons this run of the handler.
   */
  readonly signal: AbortSignal;
  /**
   * A private directory, created on first access and removed after the attempt. The files that a step or once() writes
   * are saved with its result, and restored in later attempts. See docs/guides/large-values.md.
   */
  readonly workspace: string;
  /**
   * The result of the dependency `key`, checked against the output of a capability, or parsed with a zod schema. Rejects
   * with NO_DEPENDENCY_RESULT if the task has no such dependency or it did not complete, and with INVALID_INPUT if the
   * result does not match. Neither error is retried.
   */
  dependency<In, Out, H, R>(this: void, key: string, capability: CapabilityContract<In, Out, H, R>): Promise<Out>;
  dependency<Out = unknown>(this: void, key: string, schema?: z.ZodType<Out>): Promise<Out>;
  /**
   * The results of this task's dependencies, by key. A dependency that did not complete (failure rule 'continue') has
   * no entry.
   */
  dependencies(this: void): Promise<Record<string, unknown>>;
  /**
   * Ends this branch of the run: `return context.skip('nothing to upgrade')`. When the handler returns, the task is
   * cancelled with the reason 'skipped', and so are its dependents, except those with the rule 'continue'. The run does not
   * fail. Throws NOT_SUPPORTED in a workflow or a request.
   */
  skip(this: void, reason: string): never;
  /**
   * Reports progress from 0 to 1. Rejects with LEASE_LOST if another attempt took over; the handler should then stop.
   */
  progress(this: void, fraction: number, note?: string): Promise<void>;
  /**
   * Appends a chunk of JSON to the task's stream, which callers read with client.stream(). Resolves once the chunk is
   * buffered; it is stored before its step or task counts as finished. Readers are told to discard the chunks of a run
   * that did not count. Rejects with OUTPUT_TOO_LARGE, with INVALID_INPUT if the chunk does not fit the capability's
   * `chunk` schema, and with the reason of `signal`. Has no effect in a request. See docs/guides/streaming.md.
   */
  emit(this: void, chunk: unknown): Promise<void>;
  /**
   * Extends the timeout to `ms` from now, if that is later than the current limit, but not past the task's deadline.
   * Has no effect on a task without a timeout. Rejects with LEASE_LOST if another attempt took over, with INVALID_INPUT
   * above 7 days, and with NOT_SUPPORTED in a request, whose caller sets the timeout.
   */
  extend(this: void, ms: Duration): Promise<void>;
  /**
   * Runs a side effect once across the attempts of a task. The first attempt runs `act` and stores its return value
   * with the task as JSON. Later attempts get that value without running `act`. Every attempt gets a copy of the stored
   * value, in which a Date is a string, a result of undefined is null, and undefined fields are omitted.
   *
   * The value is stored after the effect. If the process dies or loses its lease in between, the next attempt runs
   * `act` again, so the effect is at-least-once in that window and exactly-once otherwise. `act` receives a key that is
   * the same in every attempt: pass it as the idempotency key to services that accept one. If `act` throws, nothing is
   * stored.
   *
   * A plain handler's second call with a key that has succeeded rejects with INVALID_INPUT.
   *
   * Limits: 100,000 keys per task, and 64 KiB per value without a blob store. An oversized
   * value is rejected with NOT_SUPPORTED after its effect has run. Values are kept for the task's retention period, even
   * if the task is replayed. Rejects with LEASE_LOST if another attempt took over; the handler should then stop. In a
   * request, which has only one attempt, `act` simply runs.
   */
  once<T>(this: void, key: string, act: (idempotencyKey: string) => T | Promise<T>): Promise<Stored<T>>;
  /**
   * Submits a task, waits for it, and resolves to its result. Rejects like client.result() if the task fails. `key`
   * names the step within the calling task.
   *
   * Waiting steps (subtask, subtasks, result, sleep and approval) hold no slot: after a second the task is suspended. A
   * plain handler stays in memory, and continues when the wait completes. If its agent stops meanwhile, it starts again
   * on another one, and completed steps return their recorded results.
   */
  subtask<In, Out, H, R>(
    this: void,
    key: string,
    capability: CapabilityContract<In, Out, H, R>,
    input: In,
    options?: SubtaskOptions,
  ): Promise<Out>;
  subtask(this: void, key: string, capability: string, input?: unknown, options?: SubtaskOptions): Promise<unknown>;
  /** Submits one task per input (at most 1000), waits for all of them, and resolves to their results in input order. */
  subtasks<In, Out, H, R>(
    this: void,
    key: string,
    capability: CapabilityContract<In, Out, H, R>,
    inputs: readonly In[],
    options?: SubtaskOptions,
  ): Promise<Out[]>;
  subtasks(
    this: void,
    key: string,
    capability: string,
    inputs: readonly unknown[],
    options?: SubtaskOptions,
  ): Promise<unknown[]>;
  /**
   * Like client.result(), but as a step, which holds no slot while it waits. Rejects with WAIT_TIMEOUT after
   * `timeoutMs`.
   */
  result<Out = unknown>(this: void, task: TaskHandle<Out> | string, options?: ResultOptions): Promise<Out>;
  /** Like client.votes.result(), but as a step: waits until the vote has ended. */
  vote(this: void, vote: string | { readonly id: string }): Promise<Vote>;
  /** Waits for a number of ms or until a Date, at most 366 days. */
  sleep(this: void, key: string, time: Duration | PointInTime): Promise<void>;
  /**
   * Waits until a person approves with `muster task approve` or client.approve(). Resolves to false if the approval is
   * refused, or is not given within `expiresMs`. Rejects with NOT_SUPPORTED in a request.
   *
   * `risk` ranges from 0 (harmless) to 1. An operator can have low risks approved automatically; see
   * docs/guides/autonomy.md. `question` is shown in `muster approvals` and on the dashboard. A decision covers only the
   * question and risk that were shown: if the handler changes either under the same key, approval is requested again.
   */
  approval(this: void, key: string, options?: ApprovalStepOptions): Promise<boolean>;
  /**
   * Like approval(), but resolves to the full decision: the approver, the time, the comment and the data of `schema`.
   */
  decision<Data = unknown>(this: void, key: string, options?: DecisionOptions<Data>): Promise<Decision<Data>>;
  /**
   * Asks the A2A caller that started this task for input, and waits for the answer as a step. Resolves to undefined
   * after `expiresMs`. Rejects with NOT_SUPPORTED in any other task, including subtasks. See docs/integrations/a2a.md.
   */
  askCaller<Answer = unknown>(
    this: void,
    key: string,
    question: string,
    options?: AskCallerOptions<Answer>,
  ): Promise<Answer | undefined>;
  /**
   * Hands the task off to another capability. The task is queued for an agent that offers the capability, and keeps its
   * id and its recorded steps and effects. The promise then never settles. With `ask`, the receiver must accept the
   * handoff; if it is declined or expires, this resolves and the handler continues. Rejects with TOO_MANY_HANDOFFS
   * after MUSTER_MAX_HOPS handoffs.
   */
  handOff(
    this: void,
    to: string | { readonly name: string },
    options: HandOffOptions,
  ): Promise<{ readonly accepted: false; readonly by?: string; readonly reason?: string }>;
  /**
   * Reports this task's usage by unit, such as { tokens: 1200, usd: 0.03 }. All tasks under one root share its budget.
   * Resolves to the remaining budget by unit. Rejects with BUDGET_SPENT once the budget is exceeded; the handler should
   * then stop. A budget that asks for more suspends the task before its next step or report instead. Rejects with
   * NOT_SUPPORTED in a request.
   */
  spend(this: void, used: Amounts, options?: UsageOptions): Promise<Amounts>;
  /**
   * Sets aside the most that a call may cost, so that concurrent tasks cannot overshoot their budget. Waits while other
   * reservations are in the way. Rejects with BUDGET_SPENT if the amounts no longer fit. A budget that asks for more
   * suspends the task instead. Rejects with NOT_SUPPORTED in a request.
   */
  reserve(this: void, amounts: Amounts, options?: ReserveOptions): Promise<Reservation>;
  /**
   * Stores a file in the blob store, and resolves to a small JSON reference that can be part of a result. A stream is
   * uploaded in constant memory. The artifact replaces an earlier one of the same name, and is deleted with the tree.
   * Rejects with NO_BLOB_STORE, ARTIFACT_TOO_LARGE or LEASE_LOST, and with NOT_SUPPORTED in a request.
   */
  artifact(this: void, name: string, content: BlobContent, options?: ArtifactOptions): Promise<Artifact>;
  /** The handoffs of this task, oldest first, each with its sender, reason and context. */
  handoffs(this: void): Promise<readonly Handoff[]>;
  /**
   * The recent failures, refusals and approval comments of this capability, newest first, for describeOutcomes(). They
   * come only from tasks of the same tenant, outside caller and chat. The list is recorded, so a replay gets the same
   * one. See docs/guides/rehearsal.md.
   */
  recentOutcomes(this: void, options?: OutcomeOptions): Promise<readonly RecentOutcome[]>;
  /**
   * Calls an external service through a circuit breaker that all agents share. `name` identifies the service. While the
   * breaker is open, this rejects with CIRCUIT_OPEN without making the call. Let that error and those of an outage
   * propagate: the task then waits for the service without using up an attempt.
   */
  breaker<T>(this: void, name: string, call: () => T | Promise<T>, options?: BreakerOptions): Promise<T>;
  /**
   * Acquires a lock, runs `work`, and releases the lock; see Locks.acquire. `lock` has the form '<type>:<id>', such as
   * 'env:production'. The lock is released no later than the end of the attempt. In a workflow it is held across waits
   * and attempts.
   */
  lock<T>(this: void, lock: string, work: (held: HeldLock) => T | Promise<T>, options?: LockOptions): Promise<T>;
  /**
   * Stores lines with the task, for client.logs() and `muster task logs`, and writes them to stderr. A call never throws
   * or waits. The lines of a request go to stderr only.
   */
  readonly log: Log;
  /** Submits tasks and sends requests on behalf of this task, in the same trace and under the same root. Each write takes effect once, however often the handler runs. */
  readonly client: Client;
}

export type { Log };
