// An attempt of an HTTP agent, as the step engine sees it during one request.

import type { Client } from '../../../app/client/client.js';
import { inBackground } from '../../../base/async/service.js';
import type { StoredLevel } from '../../../base/defaults.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { isHttpInstanceOf } from '../../../base/instances.js';
import { createHandlerLog } from '../../../base/telemetry/handler-log.js';
import type { Await } from '../../../base/waiting.js';
import type { BudgetPolicy } from '../../../core/policies/budgets/tasks/policy.js';
import type { AttemptEnd } from '../../../core/queue/attempt/rules/verdict.js';
import { failureOf } from '../../../core/queue/attempt/settle.js';
import { GuardAsks, LeaseLost, Suspended } from '../../../core/queue/task/errors.js';
import { isUnderBudget, originBelow, placeOf } from '../../../core/queue/task/lineage.js';
import type { Origin } from '../../../core/queue/task/origin.js';
import { acquiredBy, isStricter, type Untrusted } from '../../../core/queue/task/untrusted/contract.js';
import type { Task, TaskMessage } from '../../../core/tasks/contract.js';
import type { Log } from '../../../core/worker/attempt/context.js';
import { Effects } from '../../../core/worker/attempt/effects.js';
import { RecordedCalls } from '../../../core/worker/attempt/recorded-calls.js';
import { type AcquiringDeps, acquireMark, withLiveMark } from '../../../core/worker/attempt/untrusted.js';
import {
  awaitedBy,
  type EarlyEnd,
  type Host,
  type Stop,
  type Suspension,
  type WorkGuard,
} from '../../../core/workflows/engine/host.js';
import { isOutage, throughOutages } from '../../../core/workflows/engine/outage.js';
import { type AttemptRef, httpAgentsOf } from '../agents.js';
import { budgetPolicyFor, type HttpAttempt } from '../budget.js';
import type { Ended, Stopping } from './contract.js';

/** The request that a host serves. */
export interface HostRequest {
  readonly client: Client;
  readonly attempt: AttemptRef;
  readonly origin?: Origin | undefined;
  /** Aborts when the agent disconnects. */
  readonly signal?: AbortSignal | undefined;
}

/** 'guarded' ends only the request, which the agent repeats after the approval. */
type RequestEnd = EarlyEnd | 'lost' | 'guarded';

export class RemoteHost implements Host {
  readonly id: string;
  readonly token: number;
  readonly attempt: number;
  readonly agent: string;
  /** The instance of the agent. */
  readonly holder: string;
  readonly capability: string;
  readonly submitTraceparent: string;
  readonly root: string;
  readonly task: Task;
  /** Without the input. */
  readonly message: TaskMessage;
  /** The origin of its subtasks. */
  readonly origin: Origin;
  readonly client: Client;
  readonly effects: Effects;
  readonly calls: RecordedCalls;
  /** Set if the task has a tenant, or its tree has a budget. */
  readonly budget: BudgetPolicy | undefined;
  readonly waitsWithClient = false;
  readonly isCached = false;
  /** Whether the agent has offered to keep the code through a suspension. */
  canCache = false;
  isResident = false;
  turn: number | undefined;
  runner: Host['runner'];
  stop: Stop | undefined;
  untrusted: Untrusted | undefined;
  workGuard: WorkGuard | undefined;
  /** Receives the request of the engine to suspend the task. */
  onSuspend: ((end: EarlyEnd) => void) | undefined;
  readonly #settleAttempt: HttpAttempt['settle'];
  readonly #abort = new AbortController();
  readonly #stopping = new AbortController();
  #marking: Promise<void> | undefined;
  #end: RequestEnd | undefined;
  #cachedBytes = 0;

  /** Rejects with LEASE_LOST. */
  static async open(request: HostRequest): Promise<RemoteHost> {
    return new RemoteHost(request, await httpAgentsOf(request.client.instance).running(request.attempt));
  }

  /** For an attempt that may have ended. The caller must check that it was this agent's. Rejects with LEASE_LOST. */
  static async ofPastAttempt(request: HostRequest): Promise<RemoteHost> {
    const { task: id, agent, instance: holder, token } = request.attempt;
    const { tasks } = request.client.instance.ports;
    const [task, body] = await Promise.all([tasks.find(id), tasks.body(id)]);
    if (task === undefined || body === undefined || !isHttpInstanceOf(holder, agent)) throw LeaseLost(id);
    const settle = () => Promise.reject(LeaseLost(id));
    return new RemoteHost(request, { task, message: JSON.parse(body) as TaskMessage, holder, token, settle });
  }

  private constructor({ client, attempt, origin }: HostRequest, running: HttpAttempt) {
    const { task, message, settle } = running;
    const { id, traceparent = '', root = task.run } = task;
    const { token } = attempt;
    this.#settleAttempt = settle;
    this.id = id;
    this.token = token;
    this.attempt = task.attempt;
    this.agent = attempt.agent;
    this.holder = running.holder;
    this.capability = task.capability;
    this.submitTraceparent = traceparent;
    this.root = root;
    this.task = task;
    this.message = message;
    this.untrusted = task.untrusted;
    const below = originBelow(id, { message, traceparent, root, hops: placeOf(id, message).hops });
    this.origin = withLiveMark({ ...origin, ...below }, this);
    this.client = client.onBehalfOf(this.origin);
    this.budget = isUnderBudget(message) ? budgetPolicyFor(client.instance, running) : undefined;
    const { ports, emitter, values } = client.instance;
    const shared = { id, token, tasks: ports.tasks, clock: ports.clock, emitter, isOver: () => this.signal.aborted };
    this.calls = new RecordedCalls({ ...shared, storeOutput: () => undefined });
    this.effects = new Effects({
      ...shared,
      root,
      values,
      signal: () => this.signal,
      onLost: (why) => this.abandon(why),
    });
  }

  get defaults(): StoredLevel | undefined {
    return this.task.defaults;
  }

  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  get stopping(): AbortSignal {
    return this.#stopping.signal;
  }

  get grantedAt(): number | undefined {
    return this.task.started_at === undefined ? undefined : Date.parse(this.task.started_at);
  }

  get timeoutMs(): number | undefined {
    const seconds = this.message.constraints?.timeout;
    return seconds === undefined ? undefined : seconds * 1000;
  }

  get log(): Log {
    const { config, ports } = this.client.instance;
    const fields = { component: 'handler', agent_id: this.agent, task_id: this.id };
    return createHandlerLog(config.MUSTER_LOG_LEVEL, fields, ports.logSink);
  }

  /** The agent manages its slots. */
  readonly lend: Await = (_, wait, signal) => wait(signal);

  // The agent stores its chunks with requests of its own.
  readonly emitting: Host['emitting'] = async (_, code) => code();
  retainChunks(): void {}
  expectChunks(): void {}
  reachChunks(): void {}

  setStopping(given: Stopping | undefined): void {
    this.stop = given && { elapsedMs: given.seconds_ago * 1000, graceMs: given.grace_seconds * 1000 };
  }

  /** The engine no longer keeps short waits in memory. */
  stopLingering(): void {
    this.#stopping.abort();
  }

  /** The suspension for a wait, after which the agent repeats its request. */
  forWait(end: Suspension): Suspension {
    return this.isResident ? { ...end, resident: true, keepsLocks: true } : end;
  }

  suspend(end: EarlyEnd): Error {
    const why = Suspended(this.id, awaitedBy(end));
    if (this.onSuspend === undefined) this.#stop(end, why);
    else this.onSuspend(end);
    return why;
  }

  mayCache(): boolean {
    return this.canCache && this.client.instance.config.MUSTER_WORKFLOW_CACHE > 0;
  }

  /** The agent keeps the code, and the engine of this turn ends. */
  async cache(_: Suspension, bytes: number): Promise<boolean> {
    this.#cachedBytes = bytes;
    return false;
  }

  /** The agent keeps the handler, and the engine of this request ends. */
  reside(end: Suspension): Promise<void> {
    this.suspend(this.forWait(end));
    return new Promise(() => undefined);
  }

  recall(): void {}

  readUntrusted(read: Untrusted): Promise<void> {
    // Also for a task that has a mark: an earlier request may have stored it, and failed before it asked the guard.
    if (this.#marking !== undefined && !isStricter(read, this.untrusted)) return this.#marking;
    const { id, token, message, agent } = this;
    const mark = acquiredBy(message.capability, read);
    if (isStricter(mark, this.untrusted)) this.untrusted = mark;
    const deps: AcquiringDeps = {
      instance: this.client.instance,
      attempt: { id, token, message, agent },
      retry: (call) => throughOutages(this.client.instance, this.signal, call),
      abandon: (why) => this.abandon(why),
      suspend: (end) => {
        const why = Suspended(id, 'a decision about untrusted work');
        this.#stop(end, why);
        return why;
      },
      waitInMemory: this.isResident ? () => this.#stopForGuard() : undefined,
    };
    this.#marking = acquireMark(deps, mark, this.#marking);
    return this.#marking;
  }

  async #stopForGuard(): Promise<never> {
    const why = GuardAsks(this.id);
    this.#stop('guarded', why);
    throw why;
  }

  abandon(why: Error): void {
    this.#stop('lost', why);
  }

  handBack(why: Error): void {
    this.#stop({ kind: 'handed_back' }, why);
  }

  #stop(end: RequestEnd, why: Error): void {
    this.#end ??= end;
    this.#abort.abort(why);
  }

  resetFailureCount(): void {
    const { ports, emitter } = this.client.instance;
    inBackground(emitter, 'reset the count of failures', ports.tasks.resetFailureCount(this.id, this.token));
  }

  /**
   * Runs the work of the request, and settles the attempt if the engine has ended it. An error of the engine fails the
   * attempt, as it does in an SDK agent. Rejects with LEASE_LOST or GUARD_ASKS, or with an outage.
   */
  async serve<T>(work: () => Promise<T>): Promise<T | Ended> {
    const [result] = await Promise.allSettled([work()]);
    const end = this.#end;
    // Stops the retries of calls that outlive the request.
    this.#abort.abort(LeaseLost(this.id));
    if (end === 'lost') throw LeaseLost(this.id);
    if (end === 'guarded') throw GuardAsks(this.id);
    if (end !== undefined) return this.#settle(end);
    if (result.status === 'fulfilled') return result.value;
    if (!(result.reason instanceof MusterError) || isOutage(result.reason)) throw result.reason;
    return this.#settle(failureOf(result.reason, this.client.instance.ports.clock.now()));
  }

  async #settle(end: AttemptEnd): Promise<Ended> {
    await this.#settleAttempt(end);
    if (end.kind === 'suspended' && end.resident) return { ended: end.kind, resident: true };
    const isCached = end.kind === 'suspended' && end.cached === true;
    return { ended: end.kind as Ended['ended'], ...(isCached && { cached_bytes: this.#cachedBytes }) };
  }
}
