// Runs the handler for one attempt at a task, and settles the attempt in Redis. If Redis is unavailable, settling is
// retried until the result is stored or another agent holds the task. Only then does the task runner acknowledge the
// message.

import { markHandled } from '../../base/async/mark-handled.js';
import type { RetryPolicy } from '../../base/async/retry.js';
import { untilStored } from '../../base/async/retry-call.js';
import { inBackground, reportFailure } from '../../base/async/service.js';
import type { Calls } from '../../base/calls.js';
import { InvalidInput, NotSupported, TimedOut } from '../../base/errors/errors.js';
import { errorRecord } from '../../base/errors/record.js';
import { encodeResult } from '../../base/json/encode.js';
import { splitTaskId } from '../../base/names.js';
import { type Priority, toClass, toPriority } from '../../base/priority.js';
import type { Cancel, Clock, Random } from '../../base/time/clock.js';
import type { Await } from '../../base/waiting.js';
import type { Client } from '../../client/client.js';
import { admitAttempt, markOfClaimed, needsAdmission } from '../../features/admission/before-handler.js';
import { type BreakerOptions, underBreaker } from '../../features/breakers/dependency-call.js';
import type { Spender } from '../../features/costs/rules.js';
import type { Emitter } from '../../features/emitter.js';
import type { LimitStore } from '../../features/limits/store.js';
import type { LockOptions } from '../../features/locks/client.js';
import type { HeldLock, LockHolder } from '../../features/locks/keeper.js';
import type { StepRun } from '../../features/output/segments.js';
import { announceStart, type ClaimedTask } from '../../features/tasks/attempts/claim.js';
import { type EndedAttempt, failureOf, settleAttempt } from '../../features/tasks/attempts/settle.js';
import type { Origin } from '../../features/tasks/commands.js';
import type { TaskMessage } from '../../features/tasks/contract.js';
import { LeaseLost, Suspended } from '../../features/tasks/errors.js';
import { inTree } from '../../features/tasks/events.js';
import { withInputLoaded } from '../../features/tasks/large-input.js';
import { originBelow } from '../../features/tasks/lineage.js';
import type { AttemptEnd } from '../../features/tasks/rules/verdict.js';
import type { TaskStore } from '../../features/tasks/store.js';
import type { SettleAnswer, WaitingTaskFilter } from '../../features/tasks/store-types.js';
import { type Untrusted, untrustedFrom } from '../../features/tasks/untrusted/contract.js';
import type { GuardedAttempt } from '../../features/tasks/untrusted/gate.js';
import type { Values } from '../../features/values/values.js';
import { WORKFLOW_TAG } from '../../features/workflows/rules.js';
import { type HandlerLog, mutedWhile } from '../../telemetry/handler-log.js';
import type { Offer } from '../capability.js';
import { awaitedBy, type EarlyEnd, type Host, type Stop, type WorkGuard } from '../durable/host.js';
import { throughOutages } from '../durable/outage.js';
import { snapshotOf } from '../durable/snapshot.js';
import type { OpenSteps, TaskSteps } from '../durable/task-steps.js';
import type { Stored } from '../durable/values.js';
import type { Slot } from '../intake/slots.js';
import type { Flow } from '../workflow/flow.js';
import { Directory } from '../workspace/directory.js';
import type { Workspace } from '../workspace/workspace.js';
import type { AttemptBudget } from './budget.js';
import type { AttemptChunks } from './chunks.js';
import type { Context, Log } from './context.js';
import { dependenciesOf } from './dependencies.js';
import { Effects } from './effects.js';
import { AttemptHolder } from './lock-holder.js';
import type { AttemptLogs } from './logs.js';
import { refuseWaitBehind } from './order-guard.js';
import { RecordedCalls } from './recorded-calls.js';
import { RECORD_WAIT_AFTER_MS, SlotLender } from './slot-lender.js';
import { TimeLimit } from './time-limit.js';
import { type AcquiringDeps, acquireMark, withLiveMark } from './untrusted.js';

/** How long a handler that ignores its signal keeps its slot after the attempt was aborted. */
const LINGER_MS = 5000;
/** The maximum timeout of a task. */
const MAX_MS = 7 * 86_400_000;

export interface AttemptDeps {
  readonly agentId: string;
  readonly instance: string;
  readonly tasks: TaskStore;
  readonly limitStore: LimitStore;
  readonly clock: Clock;
  readonly random: Random;
  readonly emitter: Emitter;
  readonly workspaceRoot: string;
  readonly values: Values;
  readonly log: HandlerLog;
  readonly onEnded: (attempt: Attempt, end: AttemptEnd | 'abandoned') => void;
  /** How many handlers of the agent may wait for other tasks concurrently. `waiting` returns the current number. */
  readonly maxWaiting: number;
  /** Aborts when the agent starts to shut down. Handlers continue for up to MUSTER_DRAIN_MS. */
  readonly stopping: AbortSignal;
  readonly stop: () => Stop | undefined;
  readonly waiting: () => number;
  /** Whether the store may assign the dependents of a settled task to agents with free slots. */
  readonly assigns: () => boolean;
  readonly clientFor: (origin: Origin, during: Await, holder: LockHolder, calls: Calls) => Client;
}

/**
 * One attempt at one task, and the context that its handler receives. The methods are bound, so that handlers can
 * destructure them: `({ progress }) => ...`.
 */
export class Attempt implements Context, EndedAttempt, Host {
  readonly kind = 'task';
  readonly id: string;
  readonly run: string;
  readonly key: string;
  readonly attempt: number;
  readonly token: number;
  readonly agent: string;
  readonly traceparent: string;
  readonly priority: Priority;
  readonly startedAt: number;
  readonly #deps: AttemptDeps;
  readonly #task: ClaimedTask;
  readonly #offer: Offer | undefined;
  #abort: AbortController | undefined;
  #aborted: unknown;
  #abandoned = false;
  #end: ((end: AttemptEnd | 'abandoned') => void) | undefined;
  #directory: Directory | undefined;
  #files: Workspace | undefined;
  #client: Client | undefined;
  readonly lockHolder: AttemptHolder;
  /** Set if this is the context of a workflow. */
  flow: Flow | undefined;
  /** Set if the budget of the task asks for more. */
  workGuard: WorkGuard | undefined;
  #effects: Effects | undefined;
  #budget: AttemptBudget | undefined;
  #chunks: AttemptChunks | undefined;
  #log: Log | undefined;
  #storedLog: AttemptLogs | undefined;
  #calls: RecordedCalls | undefined;
  readonly #limit: TimeLimit;
  readonly #slot: Slot;
  readonly #onLent: () => void;
  #lender: SlotLender | undefined;
  #steps: TaskSteps | undefined;
  #untrusted: Untrusted | undefined;
  /** Set if the task was marked during this attempt. */
  #marking: Promise<void> | undefined;
  #clientWaits = 0;
  #suspended: AttemptEnd | undefined;
  #isFailureCountReset = false;
  #keepsChunks = false;
  #cancelLinger: Cancel = () => undefined;
  #lastProgress: { readonly fraction: number; readonly note?: string | undefined } = { fraction: 0 };

  /** Redis has lost the claim. The message must be requeued, since Redis may have lost the task too. */
  isForgotten = false;

  /** `onLent`: called when the handler waits for other tasks, and `slot` is lent to them. */
  constructor(deps: AttemptDeps, task: ClaimedTask, offer: Offer | undefined, slot: Slot, onLent: () => void) {
    this.#slot = slot;
    this.#onLent = onLent;
    this.#deps = deps;
    this.#task = task;
    this.#offer = offer;
    const { grant } = task;
    this.#untrusted = markOfClaimed(task);
    this.id = grant.id;
    const { run, key } = splitTaskId(grant.id);
    this.run = run;
    this.key = key;
    this.attempt = grant.attempt;
    this.token = grant.token;
    this.agent = deps.agentId;
    this.traceparent = task.traceparent;
    this.priority = toPriority(task.message.priority);
    this.startedAt = deps.clock.monotonic();
    this.lockHolder = new AttemptHolder(this.id, toClass(this.priority), this.token, task.message.locks);
    this.#limit = new TimeLimit(deps.clock, (limitMs) => {
      const error = TimedOut(`Task '${this.id}'`, limitMs);
      this.#stop(error, { kind: 'timed_out', error: errorRecord(error) });
    });
  }

  get capability(): string {
    return this.#task.message.capability;
  }

  get signal(): AbortSignal {
    if (this.#abort === undefined) {
      this.#abort = new AbortController();
      if (this.#aborted !== undefined) this.#abort.abort(this.#aborted);
    }
    return this.#abort.signal;
  }

  get workspace(): string {
    return this.#openDirectory().path;
  }

  #openDirectory(): Directory {
    this.#directory ??= new Directory(this.#deps.workspaceRoot, `${this.id}-${this.attempt}`);
    return this.#directory;
  }

  get files(): Workspace {
    if (this.#files !== undefined) return this.#files;
    // Loaded on first use, since most handlers have no steps.
    const { Workspace } = require('../workspace/workspace.js') as typeof import('../workspace/workspace.js');
    this.#files = new Workspace(this, this.#openDirectory());
    return this.#files;
  }

  get client(): Client {
    this.#client ??= this.#deps.clientFor(
      withLiveMark(originBelow(this.id, this.#task), this),
      (id, wait, signal) => this.#waitWithClient(id, this.#unlessBehind(id, wait), signal),
      this.lockHolder,
      this.calls,
    );
    return this.#client;
  }

  /** Deduplicates the writes of `client` across attempts. */
  get calls(): RecordedCalls {
    const { tasks, clock, emitter } = this.#deps;
    this.#calls ??= new RecordedCalls({
      id: this.id,
      token: this.token,
      tasks,
      clock,
      emitter,
      isOver: () => this.#aborted !== undefined,
      suspension: () => (this.#suspended === undefined ? undefined : this.#aborted),
      storeOutput: () => {
        this.#storedLog?.send();
        return this.#chunks?.stored();
      },
    });
    return this.#calls;
  }

  async #waitWithClient<T>(id: string, wait: (signal?: AbortSignal) => Promise<T>, signal?: AbortSignal): Promise<T> {
    this.#clientWaits += 1;
    try {
      return await this.lend(id, wait, signal);
    } finally {
      this.#clientWaits -= 1;
    }
  }

  #unlessBehind<T>(target: string, wait: (signal: AbortSignal | undefined) => Promise<T>): typeof wait {
    const orderKey = this.#task.message.order_key;
    if (orderKey === undefined) return wait;
    const { tasks, clock, emitter } = this.#deps;
    return async (signal) => {
      const retrying = { what: 'check a wait', clock, emitter, isOver: () => signal?.aborted === true };
      await untilStored(retrying, () => refuseWaitBehind(tasks, this.id, orderKey, target));
      return wait(signal);
    };
  }

  get waitsWithClient(): boolean {
    return this.#clientWaits > 0;
  }

  get lend(): Await {
    return (this.#lender ?? this.#createLender()).during;
  }

  #createLender(): SlotLender {
    const { agentId, clock, maxWaiting, waiting } = this.#deps;
    this.#lender = new SlotLender({
      agent: agentId,
      priority: this.priority,
      clock,
      slot: this.#slot,
      signal: this.signal,
      maxWaiting,
      waiting,
      onLent: this.#onLent,
      recordWait: (what) => this.#recordWait(what),
    });
    // The handler has returned, but code that it started is still running.
    if (this.#end === undefined) this.#lender.stop();
    return this.#lender;
  }

  /** Stores what the task is waiting for as its progress note. undefined restores the handler's last note. */
  #recordWait(what: string | undefined): void {
    const { tasks, emitter } = this.#deps;
    const { fraction, note } = this.#lastProgress;
    inBackground(emitter, 'note a wait', tasks.progress(this.id, this.token, fraction, what ?? note));
  }

  get spender(): Spender {
    const { capability, step, labels } = this.#task.message;
    const innerStep = this.#calls?.stepOrNode;
    return { root: this.#task.root, task: this.id, capability, step, innerStep, labels };
  }

  get log(): Log {
    if (this.#log !== undefined) return this.#log;
    // Loaded on first use, since many handlers never log.
    const { AttemptLogs } = require('./logs.js') as typeof import('./logs.js');
    const { id, run, attempt, traceparent, agent } = this;
    const step = () => this.#calls?.stepOrNode;
    const mayResume = attempt > 1 && this.failedAttempts === 0 && !this.#offer?.record.tags.includes(WORKFLOW_TAG);
    this.#storedLog = new AttemptLogs({ instance: this.client.instance, author: this, agent, step, mayResume });
    if (this.#end === undefined) void this.#storedLog.end();
    const subject = { task_id: id, run_id: run, ...inTree(id, this.root, this.message.step), attempt, traceparent };
    const isReplaying = (): boolean => this.#steps?.workflow?.execution.isReplaying === true;
    this.#log = mutedWhile(isReplaying, this.#deps.log.about(subject, this.#storedLog));
    return this.#log;
  }

  readonly dependencies = (): Promise<Record<string, unknown>> =>
    dependenciesOf(this.#deps, this.id, this.signal, this.readUntrusted);

  readonly progress = async (fraction: number, note?: string): Promise<void> => {
    if (!(fraction >= 0 && fraction <= 1)) throw InvalidInput('The progress', `${fraction} is not between 0 and 1`);
    this.#lastProgress = { fraction, note };
    if (!(await this.#deps.tasks.progress(this.id, this.token, fraction, note))) throw this.#lost();
    const { capability } = this;
    this.#deps.emitter.emit('task.progressed', {
      task: this.id,
      capability,
      fraction,
      note,
    });
  };

  readonly emit = (chunk: unknown): Promise<void> => {
    try {
      if (this.#aborted !== undefined) throw this.#aborted;
      if (this.#end === undefined)
        throw NotSupported(`The handler of '${this.id}' has ended, so it cannot emit`, 'Await the code that emits');
      // Compensation replays the code of a workflow, which has emitted its chunks already.
      if (this.calls.isReplaying) return Promise.resolve();
      const catchingUp = this.#openChunks().emit(chunk, this.calls.run);
      return catchingUp === undefined ? Promise.resolve() : markHandled(catchingUp);
    } catch (error) {
      // Callbacks often emit without awaiting. That must not end the process, or pass for a complete stream.
      if (this.#aborted === undefined && this.#end !== undefined)
        return this.#openChunks().refuse(error, this.calls.run);
      return markHandled(Promise.reject(error));
    }
  };

  async emitting<T>(run: StepRun, code: () => T | Promise<T>): Promise<T> {
    this.#chunks?.discardStep(run);
    try {
      const value = await this.calls.withRun(run, code);
      run.hasEnded = true;
      run.returned = { value };
      if (run.verify !== undefined) await run.verify();
      if (this.#chunks !== undefined) await this.#chunks.finishStep(run);
      return value;
    } catch (error) {
      run.hasEnded = true;
      // A cancelled task keeps what it has emitted. After any other interruption, the next attempt discards it.
      if (this.#aborted !== undefined) throw error;
      this.#chunks?.discardStep(run);
      run.onDiscarded?.();
      throw error;
    }
  }

  /** Discards the chunks that the calling step has emitted so far. */
  retractChunks(): void {
    const { run } = this.calls;
    if (run !== undefined && this.#aborted === undefined) this.#chunks?.restartStep(run);
  }

  /** The handler will suspend before it could repeat the chunks of earlier attempts. They still count. */
  keepChunks(): void {
    this.#keepsChunks = true;
  }

  retainChunks(counts: (scope: string) => boolean): void {
    this.#chunks?.retain(counts);
  }

  expectChunks(scopes: readonly string[]): void {
    if (scopes.length > 0) this.#openChunks().expect(scopes);
  }

  reachChunks(scope: string): void {
    this.#chunks?.reach(scope);
  }

  #openChunks(): AttemptChunks {
    if (this.#chunks !== undefined) return this.#chunks;
    // Loaded on first use, since most tasks emit nothing.
    const { AttemptChunks } = require('./chunks.js') as typeof import('./chunks.js');
    this.#chunks = new AttemptChunks({
      instance: this.client.instance,
      author: this,
      capability: this.capability,
      schema: this.#offer?.chunk,
      isOver: () => this.#abandoned,
      lost: () => (this.#end === undefined ? LeaseLost(this.id) : this.#lost()),
    });
    return this.#chunks;
  }

  readonly extend = async (ms: number): Promise<void> => {
    if (!(ms > 0 && ms <= MAX_MS)) throw InvalidInput('The extension', `${ms} ms is not between 0 and 7 days`);
    if (!(await this.#deps.tasks.extend(this.id, this.token, ms))) throw this.#lost();
    this.#limit.extend(ms);
  };

  readonly once = <T>(key: string, act: (idempotencyKey: string) => T | Promise<T>): Promise<Stored<T>> => {
    const run = (key: string, idempotencyKey: string, step?: string) =>
      this.calls.within(
        `once ${key}`,
        () => this.emitting({ scope: `once ${key}`, step: key }, () => act(idempotencyKey)),
        step,
      );
    const once = (key: string) => this.effects.once(key, (idempotencyKey) => run(key, idempotencyKey, key), this.files);
    const workflow = this.#steps?.workflow;
    this.reachChunks(`once ${key}`);
    if (workflow !== undefined) return workflow.steps.once(key, once) as Promise<Stored<T>>;
    // The handler caught SUSPENDED, or code that it started is still running. An effect now would react to a failure
    // that did not happen.
    if (this.#suspended !== undefined) return markHandled(Promise.reject(this.#aborted));
    // Likewise if a library has swallowed the error that fails this attempt, and returned an incomplete result.
    if (this.#steps?.aborted !== undefined) return markHandled(Promise.reject(this.#steps.aborted.error));
    const guard = this.workGuard;
    if (guard === undefined) return once(key);
    const guarded = async (idempotencyKey: string): Promise<T> => {
      await guard.beforeWork();
      return run(key, idempotencyKey);
    };
    return guard.around(() => this.effects.once(key, guarded, this.files));
  };

  #openBudget(): AttemptBudget {
    if (this.#budget !== undefined) return this.#budget;
    // Loaded on first use, since most tasks have no budget.
    const { AttemptBudget } = require('./budget.js') as typeof import('./budget.js');
    this.#budget = new AttemptBudget({
      instance: this.client.instance,
      attempt: { id: this.id, token: this.token, root: this.#task.root },
      spender: () => this.spender,
      lineage: this.#task.message,
      signal: this.signal,
      isOver: () => this.#aborted !== undefined || this.#end === undefined,
      suspend: (end) => this.suspend({ ...end, keepsLocks: this.#steps?.workflow !== undefined }),
    });
    return this.#budget;
  }

  get effects(): Effects {
    const { tasks, values, clock, emitter } = this.#deps;
    this.#effects ??= new Effects({
      root: this.root,
      values,
      id: this.id,
      token: this.token,
      tasks,
      clock,
      emitter,
      isOver: () => this.#aborted !== undefined,
      signal: () => this.signal,
      onLost: (why) => this.abandon(why),
    });
    return this.#effects;
  }

  /** The steps that are recorded in the history of the task. */
  get steps(): TaskSteps {
    if (this.#steps === undefined) {
      // Loaded on first use, since most handlers never wait.
      const { TaskSteps } = require('../durable/task-steps.js') as typeof import('../durable/task-steps.js');
      this.#steps = new TaskSteps(this);
    }
    return this.#steps;
  }

  #step<T>(use: (open: OpenSteps) => Promise<T>): Promise<T> {
    return markHandled(this.steps.with(use));
  }

  // These copy their arguments first, since the handler may mutate them while the history is being opened.
  readonly subtask = ((...[key, capability, ...rest]: Parameters<OpenSteps['steps']['subtask']>) => {
    const given = snapshotOf(rest) as typeof rest;
    return this.#step(({ steps }) => steps.subtask(key, capability, ...given));
  }) as Context['subtask'];
  readonly subtasks = ((...[key, capability, ...rest]: Parameters<OpenSteps['steps']['subtasks']>) => {
    const given = snapshotOf(rest) as typeof rest;
    return this.#step(({ steps }) => steps.subtasks(key, capability, ...given));
  }) as Context['subtasks'];
  readonly result = ((...args: Parameters<OpenSteps['steps']['result']>) =>
    this.#step(({ steps }) => steps.result(...args))) as Context['result'];
  readonly vote: Context['vote'] = (vote) => this.#step(({ steps }) => steps.vote(vote));
  readonly sleep: Context['sleep'] = (key, time) => this.#step(({ steps }) => steps.sleep(key, time));
  readonly approval: Context['approval'] = (key, options) => this.#step(({ steps }) => steps.approval(key, options));
  readonly decision: Context['decision'] = (key, options) => this.#step(({ steps }) => steps.decision(key, options));
  readonly askCaller: Context['askCaller'] = (...args) => this.#step(({ steps }) => steps.askCaller(...args));
  readonly handOff: Context['handOff'] = async (to, options) => {
    const declined = await this.#step(({ handOffs }) => handOffs.handOff(to, options));
    if (declined.by === undefined) await this.client.handoffs.closeExpired(this.id);
    return declined;
  };
  readonly spend: Context['spend'] = (used, options) => this.#openBudget().spend(used, options);
  readonly reserve: Context['reserve'] = (amounts, options) => this.#openBudget().reserve(amounts, options);
  readonly reserveUpTo: AttemptBudget['reserveUpTo'] = (...given) => this.#openBudget().reserveUpTo(...given);
  readonly handoffs: Context['handoffs'] = () => this.client.handoffs.list(this.id);

  readonly artifact: Context['artifact'] = (name, content, options) => {
    // Loaded on first use, since most handlers store no files.
    const { writeArtifact } =
      require('../../features/artifacts/write.js') as typeof import('../../features/artifacts/write.js');
    const { id, token, root, signal, effects } = this;
    const retry = effects.retryUntilStored.bind(effects);
    return markHandled(writeArtifact(this.client.instance, { id, token, root, signal, retry }, name, content, options));
  };

  readonly resetFailureCount = (): void => {
    this.#isFailureCountReset = true;
    const { tasks, emitter } = this.#deps;
    inBackground(emitter, 'count attempts anew', tasks.resetFailureCount(this.id, this.token));
  };

  /** The attempt ends only when its handler has returned, so that the next attempt does not overlap with it. */
  suspend(end: EarlyEnd): Error {
    const why = Suspended(this.id, awaitedBy(end));
    this.#suspended = end;
    this.#aborted ??= why;
    this.#abort?.abort(why);
    const endNow = this.#end;
    // undefined: the handler has returned without awaiting a step.
    if (endNow !== undefined) this.#cancelLinger = this.#deps.clock.after(LINGER_MS, () => endNow(end));
    return why;
  }

  #lost(): Error {
    const why = LeaseLost(this.id);
    this.abandon(why);
    return why;
  }

  readonly breaker = <T>(name: string, call: () => T | Promise<T>, options?: BreakerOptions): Promise<T> =>
    underBreaker(this.client.instance, name, call, options, () => this.#aborted !== undefined);

  readonly lock = <T>(lock: string, work: (held: HeldLock) => T | Promise<T>, options?: LockOptions): Promise<T> => {
    const section = this.lockHolder.workflow?.section(lock, work, options);
    if (section !== undefined) return section;
    let isRecorded = false;
    const cancel = this.#deps.clock.after(RECORD_WAIT_AFTER_MS, () => {
      isRecorded = true;
      this.#recordWait(`waits for lock ${lock}`);
    });
    const waited = (): void => {
      cancel();
      if (isRecorded) this.#recordWait(undefined);
      isRecorded = false;
    };
    const begin = (held: HeldLock): T | Promise<T> => {
      waited();
      return work(held);
    };
    return this.client.locks.acquire(lock, begin, options).finally(waited);
  };

  /** Aborts when the agent starts to shut down. A handler that can resume on another agent may then call handBack(). */
  get stopping(): AbortSignal {
    return this.#deps.stopping;
  }

  get stop(): Stop | undefined {
    const stop = this.#deps.stop();
    if (stop === undefined || this.#steps?.workflow !== undefined) return stop;
    // The locks of a plain handler end with its attempt, so a handover would break up the section under them.
    return this.client.instance.locks.isUsedBy(this.lockHolder) ? undefined : stop;
  }

  /** Ends the attempt because the agent is stopping. This does not count as a failed attempt. */
  handBack(why: Error): void {
    this.#stop(why, { kind: 'handed_back' });
  }

  /** Ends the attempt without settling it, because the task was cancelled or another agent may hold it. */
  abandon(why: Error): void {
    this.#abandoned = true;
    this.#stop(why, 'abandoned');
  }

  #stop(why: Error, end: AttemptEnd | 'abandoned'): void {
    this.#aborted ??= why;
    this.#abort?.abort(why);
    this.lockHolder.end(why);
    this.#end?.(end);
  }

  /**
   * Runs the handler until it returns or the attempt is aborted. `slotFree` resolves when the handler has returned and
   * its workspace is removed; it is undefined if both have happened already.
   */
  async perform(): Promise<{ answer: SettleAnswer | 'abandoned'; slotFree: Promise<void> | undefined }> {
    announceStart(this.#deps.emitter, this.#task.grant, this.#task.message, this.agent, this.root);
    const { timeoutMs } = this;
    if (timeoutMs !== undefined) this.#limit.start(timeoutMs);
    const { within } = this.lockHolder;
    const { locks = [] } = this.#task.message;
    const offLocks =
      within.length === 0
        ? undefined
        : this.client.instance.locks.watch(within, locks, this.token, (why, isForgotten) => {
            this.isForgotten = isForgotten;
            this.#stop(why, isForgotten ? 'abandoned' : failureOf(why, this.#deps.clock.now()));
          });
    let handler: Promise<void> = Promise.resolve();
    const end = await new Promise<AttemptEnd | 'abandoned'>((resolve) => {
      this.#end = resolve;
      // The handler may have caught SUSPENDED, and then returned or thrown a different error.
      handler = this.#callHandler().then((returned) => resolve(this.#suspended ?? returned));
    });
    this.#limit.stop();
    this.#cancelLinger();
    this.#lender?.stop();
    this.lockHolder.end();
    offLocks?.();
    this.#end = undefined;
    this.#deps.onEnded(this, end);
    const cleanUp = () =>
      this.#directory?.isMade ? (this.#files ?? this.#directory).remove(this.#deps.emitter) : undefined;
    // A handler that was aborted may still settle its reservations, so they are released only after it has returned.
    const release = () => this.#budget?.releaseAll();
    const storeLog = () => this.#storedLog?.end();
    const slotFree =
      this.#aborted === undefined ? cleanUp() : this.#linger(handler).then(release).then(storeLog).then(cleanUp);
    if (this.#budget !== undefined && this.#aborted === undefined) await release();
    if (this.#storedLog !== undefined) await storeLog();
    try {
      if (end === 'abandoned') return { answer: 'abandoned', slotFree };
      if (this.#chunks !== undefined) await this.#chunks.close(end.kind === 'suspended' && !this.#keepsChunks);
      return { answer: await settleAttempt(this.#deps, this, end), slotFree };
    } catch (error) {
      reportFailure(this.#deps.emitter, 'settle', error);
      return { answer: 'abandoned', slotFree };
    } finally {
      if (end === 'abandoned' || end.kind === 'failed' || end.kind === 'timed_out') this.#steps?.afterFailure();
    }
  }

  get timeoutMs(): number | undefined {
    const seconds = this.#task.message.constraints?.timeout;
    return seconds === undefined ? this.#offer?.timeoutMs : seconds * 1000;
  }

  async #callHandler(): Promise<AttemptEnd> {
    try {
      if (this.#offer === undefined) {
        throw InvalidInput('The task', `agent '${this.agent}' does not offer '${this.capability}'`);
      }
      if (needsAdmission(this.#task)) {
        const { instance } = this.client;
        const admit = () => admitAttempt(instance, this.#task, this.#guarded.agent);
        const admission = await throughOutages(instance, this.signal, admit);
        if ('end' in admission) {
          if (admission.end === 'cancelled') throw this.#lost();
          return admission.end;
        }
        if (admission.budget?.onSpent === 'ask') this.workGuard = this.#openBudget().guard;
        this.signal.throwIfAborted();
      }
      if (this.#task.grant.emitted) {
        await this.#openChunks().resume(this.#offer.record.tags.includes(WORKFLOW_TAG));
        this.signal.throwIfAborted();
      }
      const { values } = this.#deps;
      let { message } = this.#task;
      if (message.parameters_blob !== undefined) {
        message = await withInputLoaded(values, this.id, message);
        this.signal.throwIfAborted();
      }
      const returned = await this.#offer.invoke(message.parameters ?? {}, this);
      this.#files?.check();
      // The handler may not have awaited markUntrusted().
      if (this.#marking !== undefined) await this.#marking;
      const output = encodeResult(returned, `The result of task '${this.id}'`);
      if (values.isLarge(output))
        await values.throughOutages(() => values.checkSize(`The result of task '${this.id}'`, output), this.signal);
      if (this.#chunks !== undefined && this.#aborted === undefined) await this.#chunks.completed();
      if (this.#steps !== undefined) await this.#steps.completed();
      return { kind: 'returned', output };
    } catch (thrown) {
      const error = this.#files?.explain(thrown) ?? thrown;
      if (this.#marking !== undefined) await Promise.allSettled([this.#marking]);
      return failureOf(this.#steps === undefined ? error : await this.#steps.threw(error), this.#deps.clock.now());
    }
  }

  /** A handler that outlives its attempt keeps its slot for up to LINGER_MS, so that the machine is not overloaded. */
  #linger(handler: Promise<void>): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#deps.clock.after(LINGER_MS, resolve);
      void handler.then(() => {
        cancel();
        resolve();
      });
    });
  }

  // The rest of EndedAttempt, for settleAttempt().

  /** The capabilities of dependents that this agent may run next, if the slot is still free. */
  mayTakeNext: (() => readonly string[] | undefined) | undefined;
  /** Selects a successor for the slot among the tasks that are waiting for the least loaded agent. */
  waitingWanted: (() => WaitingTaskFilter | undefined) | undefined;

  get takeNext(): readonly string[] | undefined {
    return this.#slot.isSpare() ? this.mayTakeNext?.() : undefined;
  }

  get takeWaiting(): WaitingTaskFilter | undefined {
    return this.waitingWanted !== undefined && this.#slot.isSpare() ? this.waitingWanted() : undefined;
  }

  get assigns(): boolean {
    return this.#deps.assigns();
  }

  get holder(): string {
    return this.#deps.instance;
  }

  get root(): string {
    return this.#task.root;
  }

  get untrusted(): Untrusted | undefined {
    return this.#untrusted;
  }

  readonly markUntrusted = (source: string): Promise<void> => this.readUntrusted(untrustedFrom(String(source)));

  readonly readUntrusted = (mark: Untrusted): Promise<void> => {
    if (this.#untrusted !== undefined) return this.#marking ?? Promise.resolve();
    this.#untrusted = mark;
    const deps: AcquiringDeps = {
      instance: this.client.instance,
      attempt: this.#guarded,
      retry: (call) => throughOutages(this.client.instance, this.signal, call),
      // Code that outlives its handler cannot abandon the attempt, which may still be settling.
      abandon: (why) => this.#end && this.abandon(why),
      suspend: (end) => this.suspend(end),
    };
    this.#marking = acquireMark(deps, mark);
    return this.#marking;
  };

  get #guarded(): GuardedAttempt {
    const agent = { capabilities: this.#offer === undefined ? [] : [this.#offer.record] };
    return { id: this.id, token: this.token, message: this.#task.message, agent };
  }

  /** A copy, because descendants inherit the message's labels. */
  get labels(): Context['labels'] {
    return { ...this.#task.message.labels };
  }

  get message(): TaskMessage {
    return this.#task.message;
  }

  get offered(): RetryPolicy | undefined {
    return this.#offer?.record.retry;
  }

  get failedAttempts(): number {
    return this.#isFailureCountReset ? 0 : this.#task.grant.failedAttempts;
  }

  get maxAttempts(): number {
    return this.#task.grant.maxAttempts;
  }

  get durationMs(): number {
    return this.#deps.clock.monotonic() - this.startedAt;
  }

  /** Settling is retried until the result is stored or the attempt is abandoned. */
  shouldRetry(): boolean {
    return !this.#abandoned;
  }
}
