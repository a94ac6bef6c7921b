// The context of a task's handler. It opens resources on first use, and executor.ts runs the handler with it. The step
// engine and core/adapter/ get the same object, and use more of it than `Context` shows.

import { markHandled } from '../../../base/async/mark-handled.js';
import { untilAborted } from '../../../base/async/on-abort.js';
import type { RetryPolicy } from '../../../base/async/retry.js';
import { inBackground, reportFailure } from '../../../base/async/service.js';
import type { Calls, HandlerCalls } from '../../../base/calls.js';
import { clip } from '../../../base/clip.js';
import type { StoredLevel } from '../../../base/defaults.js';
import { InvalidInput, NotSupported } from '../../../base/errors/errors.js';
import { splitTaskId } from '../../../base/names.js';
import { type Priority, toPriority } from '../../../base/priority.js';
import { type HandlerLog, mutedWhile } from '../../../base/telemetry/handler-log.js';
import { currentExtras } from '../../../base/telemetry/tracing.js';
import { type Duration, plainTime } from '../../../base/time/temporal.js';
import { refuseOptions } from '../../../base/validation/surplus.js';
import type { Await } from '../../../base/waiting.js';
import type { StepRun } from '../../data/output/segments.js';
import type { Values } from '../../data/values/values.js';
import { markOfClaimed } from '../../policies/before-handler.js';
import { type BreakerOptions, underBreaker } from '../../policies/breakers/dependency-call.js';
import type { Spender } from '../../policies/costs/rules.js';
import { addLabels } from '../../policies/labels/add.js';
import type { HeldLock, LockHolder, LockOptions } from '../../policies/locks/keeper.js';
import { hasSingleAttempt } from '../../policies/single-attempt.js';
import type { Client } from '../../ports/client.js';
import type { ClaimedTask } from '../../queue/attempt/claimed.js';
import { failureOf } from '../../queue/attempt/settle.js';
import { storeWarning } from '../../queue/attempt/warnings.js';
import { LeaseLost } from '../../queue/task/errors.js';
import { inTree } from '../../queue/task/events.js';
import { originBelow } from '../../queue/task/lineage.js';
import type { Origin } from '../../queue/task/origin.js';
import { beganAtLevel02, levelOfTask } from '../../queue/task/rules/level.js';
import { WORKFLOW_TAG } from '../../queue/task/rules/of-workflow.js';
import { toolErrorLine } from '../../queue/task/rules/tool-errors.js';
import type { Grant } from '../../queue/task/store-types.js';
import { acquiredBy, isStricter, readBy, type Untrusted, untrustedFrom } from '../../queue/task/untrusted/contract.js';
import type { TaskMessage } from '../../tasks/contract.js';
import { MAX_SKIP_REASON } from '../../tasks/contract.js';
import type { EarlyEnd, Host, Stop, Suspension, WorkGuard } from '../../workflows/engine/host.js';
import { throughOutages } from '../../workflows/engine/outage.js';
import { fitted, MAX_ONCE_KEY, repeatedKey } from '../../workflows/engine/repetitions.js';
import { snapshotOf } from '../../workflows/engine/snapshot.js';
import type { OpenSteps, TaskSteps } from '../../workflows/engine/task-steps.js';
import type { Stored } from '../../workflows/engine/values.js';
import type { Flow } from '../../workflows/flow/flow.js';
import type { Offer } from '../capability.js';
import { HandlerReadings } from '../readings/input.js';
import { Directory } from '../workspace/directory.js';
import type { Workspace } from '../workspace/workspace.js';
import type { AttemptBudget } from './budget.js';
import { hasEverFailed } from './call-records.js';
import type { AttemptChunks } from './chunks.js';
import type { Context, Log } from './context.js';
import { dependenciesOf, dependencyMethod } from './dependencies.js';
import { EffectKeys } from './effect-keys.js';
import { Effects } from './effects.js';
import { AttemptGate } from './gate.js';
import { askToContinue } from './hold.js';
import type { Lifetime } from './lifetime.js';
import { limitedLock } from './limited-lock.js';
import type { AttemptHolder } from './lock-holder.js';
import type { OfferedTask } from './offered-task.js';
import type { OperationPromise } from './operation.js';
import { Operations } from './operations.js';
import type { OrderedCall } from './outcome-order.js';
import { RecordedCalls } from './recorded-calls.js';
import type { RecordedWaits } from './recorded-waits.js';
import type { Resources } from './resources.js';
import { UnhandledRejections } from './unhandled.js';
import { type AcquiringDeps, acquireMark, withLiveMark } from './untrusted.js';
import type { WaitOrder } from './wait-order.js';
import { AttemptWaits, type WaitDeps } from './waits.js';

/** The maximum timeout of a task. */
const MAX_MS = 7 * 86_400_000;

const effectKey = (key: string): string => (typeof key === 'string' ? fitted(key, MAX_ONCE_KEY) : key);

export interface AttemptDeps extends WaitDeps {
  readonly instance: string;
  readonly release: string | undefined;
  readonly workspaceRoot: string;
  readonly values: Values;
  readonly log: HandlerLog;
  /** Aborts when the agent starts to shut down. Handlers continue for up to MUSTER_DRAIN_MS. */
  readonly stopping: AbortSignal;
  readonly stop: () => Stop | undefined;
  readonly clientFor: (
    origin: Origin,
    during: Await,
    holder: LockHolder,
    calls: Calls,
    ofHandler: HandlerCalls,
  ) => Client;
}

type Caching = Pick<Host, 'mayCache' | 'cache' | 'isCached' | 'reside' | 'recall'>;

/** Follows the code of an attempt's steps. */
export interface RunWatcher {
  onBegun(run: StepRun): void;
  /** The code has returned or thrown. What the watcher emits until it resolves is stored before the step's end. */
  onEnding(run: StepRun, failure?: { readonly error: unknown }): Promise<void>;
}

/** The methods of `Context` are bound, so that handlers can destructure them: `({ progress }) => ...`. */
export class Attempt implements Context, Host {
  readonly kind = 'task';
  readonly id: string;
  readonly run: string;
  readonly key: string;
  /** Increases when cached code continues. */
  attempt: number;
  readonly token: number;
  readonly agent: string;
  /** Names the submission until the attempt's span begins, and without an SDK. */
  traceparent: string;
  /** An operator may change it while the handler waits. */
  priority: Priority;
  startedAt: number;
  readonly lockHolder: AttemptHolder;
  /** Set if this is the context of a workflow. */
  flow: Flow | undefined;
  /** Set if a budget of the task suspends it once it is spent. */
  workGuard: WorkGuard | undefined;
  /** Set by a library that can say more about the error with which the attempt fails. It amends the error. */
  explain: ((error: unknown) => void) | undefined;
  /** The input has matched its schema, so a later INVALID_INPUT is about something else. */
  hasCalledHandler = false;
  /** Set by skip(). Whatever the handler then returns is ignored. */
  skipReason: string | undefined;
  /** Set by a library whose handler resumes from its own records, and so waits without memory. */
  resumesFromRecords = false;
  /** Set by the executor. */
  caching: Caching | undefined;
  readonly #runBeganAt: number;
  readonly #deps: AttemptDeps;
  readonly #offered: OfferedTask;
  readonly #task: ClaimedTask;
  readonly #offer: Offer | undefined;
  readonly #lifetime: Lifetime;
  readonly #resources: Resources;
  #client: Client | undefined;
  #log: Log | undefined;
  #gate: AttemptGate | undefined;
  #effectKeys: EffectKeys | undefined;
  #watchers: Set<RunWatcher> | undefined;
  #untrusted: Untrusted | undefined;
  #isFailureCountReset = false;

  constructor(deps: AttemptDeps, offered: OfferedTask, lifetime: Lifetime, resources: Resources) {
    const { task, offer } = offered;
    this.#deps = deps;
    this.#offered = offered;
    this.#task = task;
    this.#offer = offer;
    this.#lifetime = lifetime;
    this.#resources = resources;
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
    this.#runBeganAt = this.startedAt - (grant.ageMs ?? 0);
    this.lockHolder = lifetime.lockHolder;
  }

  get submitTraceparent(): string {
    return this.#task.traceparent;
  }

  get traceHeaders(): Record<string, string> {
    return { traceparent: this.traceparent, ...currentExtras(this.#task.message.trace_extras) };
  }

  get capability(): string {
    return this.#task.message.capability;
  }

  get mayDecide(): boolean {
    return this.#offer?.mayDecide === true;
  }

  get agentRelease(): string | undefined {
    return this.#deps.release || undefined;
  }

  get defaults(): StoredLevel | undefined {
    return levelOfTask(this.#task.grant, this.#task.message).defaults;
  }

  /** The error to throw when a safe rule refuses what the handler does. See hold.ts. */
  refusal(error: Error): Error {
    if (!beganAtLevel02(this) || !this.#lifetime.isOpen) return error;
    if (this.#lifetime.isAborted) return this.#lifetime.abortReason!;
    const { end, asked } = askToContinue(this, error, this.#resources.steps?.workflow !== undefined);
    return this.#lifetime.suspend(end, asked);
  }

  get signal(): AbortSignal {
    return this.#lifetime.signal;
  }

  /** See Lifetime.onEnd. The context of a request has it too. */
  onEnd(listener: () => void): void {
    this.#lifetime.onEnd(listener);
  }

  get workspace(): string {
    return this.#openDirectory().path;
  }

  #openDirectory(): Directory {
    this.#resources.directory ??= new Directory(this.#deps.workspaceRoot, `${this.id}-${this.attempt}`);
    return this.#resources.directory;
  }

  get files(): Workspace {
    if (this.#resources.files !== undefined) return this.#resources.files;
    // Loaded on first use, since most handlers have no steps.
    const { Workspace } = require('../workspace/workspace.js') as typeof import('../workspace/workspace.js');
    this.#resources.files = new Workspace(this, this.#openDirectory());
    return this.#resources.files;
  }

  get client(): Client {
    this.lockHolder.waitFor ??= this.lockWait;
    this.#client ??= this.#deps.clientFor(
      this.#origin(),
      (id, wait, signal) => this.#waits.withClient(id, wait, signal),
      this.lockHolder,
      this.calls,
      this.#handlerCalls(),
    );
    return this.#client;
  }

  #origin(): Origin {
    const origin = withLiveMark({ ...originBelow(this.id, this.#task), mayDecide: this.mayDecide }, this);
    const first = origin.priority;
    const priority = () => (toPriority(first) === this.priority ? first : this.priority);
    return Object.defineProperties(origin, {
      priority: { get: priority },
      labels: { get: () => this.message.labels },
      addedLabels: { get: () => this.message.added_labels },
    });
  }

  #handlerCalls(): HandlerCalls {
    const { calls, gate, capability } = this;
    return {
      capability,
      gate,
      get step() {
        return calls.step;
      },
      once: (spec, write) => calls.once(spec, write),
      watch: (method, name, write) => this.watch(method, name, gate.write(write)),
      watchRecorded: (method, name, write) => {
        const ordered = this.#inOrder(method, name);
        return this.watch(method, name, gate.write(write), ordered);
      },
      finishing: (write) => calls.finishing(write),
      onSubmitted: (ids) => {
        for (const id of ids) this.recordedWaits.submitted.add(id);
      },
    };
  }

  get gate(): AttemptGate {
    this.#gate ??= new AttemptGate({
      lifetime: this.#lifetime,
      run: () => this.calls.run,
      leaveCache: () => this.#resources.steps?.workflow?.execution.leaveCache(),
    });
    return this.#gate;
  }

  haltIfSuspended(): Promise<never> | undefined {
    return this.#lifetime.isSuspended ? this.gate.halt() : undefined;
  }

  /** The waits of other clients. They outlast the attempt, because cleanup code and shared queues make them too. */
  get outerWait(): Await {
    return (id, wait, signal) => {
      if (this.#lifetime.isAborted) return wait(signal);
      return this.#waits.withClient(id, () => wait(signal), signal);
    };
  }

  /** The lock waits of all clients. */
  get lockWait(): LockHolder['waitFor'] {
    return (...wait) => this.#waits.forLock(...wait);
  }

  /** Deduplicates the writes of `client` across attempts. */
  get calls(): RecordedCalls {
    const { tasks, clock, emitter } = this.#deps;
    this.#resources.calls ??= new RecordedCalls({
      id: this.id,
      token: this.token,
      tasks,
      clock,
      emitter,
      isOver: () => this.#lifetime.isAborted,
      isFirst: this.#task.grant.attempt === 1 && this.message.fork_of === undefined,
      handler: {
        gated: (write) => this.gate.write(write),
        overrun: () => this.#lifetime.overrun,
        isWorkflow: () => this.#isWorkflow,
        epoch: () => [this.capability, this.message.edited_in, this.#resources.steps?.workflow?.execution.reached],
        refuse: (error) =>
          this.#lifetime.isAborted ? error : this.#lifetime.leave(error, failureOf(error, clock.now())),
      },
      reachedStep: () => this.#resources.steps?.workflow?.execution.reachedStep,
      storeOutput: () => {
        this.#resources.log?.send();
        return this.#resources.chunks?.stored();
      },
    });
    return this.#resources.calls;
  }

  get #waits(): AttemptWaits {
    this.#resources.waits ??= new AttemptWaits(this.#deps, this.#offered, this.#lifetime, this.order);
    return this.#resources.waits;
  }

  submitting(): (ids: readonly string[]) => void {
    const { clock } = this.#deps;
    const stored = this.order.submitting(clock.monotonic());
    return (ids) => stored(ids, clock.monotonic());
  }

  get order(): WaitOrder {
    return this.#resources.order;
  }

  get recordedWaits(): RecordedWaits {
    return this.#waits.recorded;
  }

  get waitsWithClient(): boolean {
    return this.#waits.waitsWithClient;
  }

  /** The ids that the handler is waiting for. */
  get awaited(): readonly string[] {
    return this.#waits.awaited;
  }

  get lend(): Await {
    return this.#waits.lend;
  }

  get spender(): Spender {
    const { capability, step, labels, tenant } = this.#task.message;
    const innerStep = this.#resources.calls?.stepOrNode;
    return { root: this.#task.root, task: this.id, capability, step, innerStep, labels, tenant };
  }

  get log(): Log {
    if (this.#log !== undefined) return this.#log;
    // Loaded on first use, since many handlers never log.
    const { AttemptLogs } = require('./logs.js') as typeof import('./logs.js');
    const { id, run, attempt, traceparent, agent } = this;
    const step = () => this.#resources.calls?.stepOrNode;
    this.#resources.log ??= new AttemptLogs({ instance: this.client.instance, author: this, agent, step });
    if (!this.#lifetime.isOpen) void this.#resources.log.end();
    const subject = { task_id: id, run_id: run, ...inTree(id, this.root, this.message.step), attempt, traceparent };
    const isReplaying = (): boolean => this.#resources.steps?.workflow?.execution.isReplaying === true;
    this.#log = mutedWhile(isReplaying, this.#deps.log.about(subject, this.#resources.log));
    return this.#log;
  }

  readonly dependencies = (): Promise<Record<string, unknown>> => this.#dependencies();

  readonly dependency = dependencyMethod((key) => this.#dependencies(key));

  #dependencies(only?: string): Promise<Record<string, unknown>> {
    const { tasks, values, instance } = this.#deps;
    const reader = { tasks, values, instance, signal: this.signal, onUntrusted: this.readUntrusted };
    return this.gate.pass(() => dependenciesOf(reader, this.id, only));
  }

  /** It does not throw, so that no catch block, breaker or middleware takes it for a failure. Its type fits any result. */
  readonly skip = (reason: string): never => {
    if (this.flow !== undefined) throw NotSupported('A workflow cannot skip its task', 'Return a result instead');
    if (typeof reason !== 'string' || reason === '') throw InvalidInput('The reason of skip()', 'it must be a string');
    this.skipReason = clip(reason, MAX_SKIP_REASON);
    return undefined as never;
  };

  readonly progress: Context['progress'] = (fraction, note) => this.gate.pass(() => this.#progress(fraction, note));

  async #progress(fraction: number, note?: string): Promise<void> {
    if (!(fraction >= 0 && fraction <= 1)) throw InvalidInput('The progress', `${fraction} is not between 0 and 1`);
    this.#waits.progress = { fraction, note };
    if (!(await this.#deps.tasks.progress(this.id, this.token, fraction, note))) throw this.#lifetime.lose();
    const { capability } = this;
    this.#deps.emitter.emit('task.progressed', {
      task: this.id,
      capability,
      fraction,
      note,
    });
  }

  readonly emit: Context['emit'] = (chunk) => this.haltIfSuspended() ?? this.emitChunk(chunk, this.gate);

  /** Without `gate`, it rejects after a suspension, so that an adapter can clean up. */
  readonly emitChunk = (chunk: unknown, gate?: AttemptGate): Promise<void> => {
    try {
      if (this.#lifetime.isAborted) throw this.#lifetime.abortReason;
      if (!this.#lifetime.isOpen)
        throw NotSupported(`The handler of '${this.id}' has ended, so it cannot emit`, 'Await the code that emits');
      // Compensation replays the code of a workflow, which has emitted its chunks already.
      if (this.calls.isReplaying) return Promise.resolve();
      const catchingUp = this.openChunks().emit(chunk, this.calls.run);
      return catchingUp === undefined ? Promise.resolve() : markHandled(gate?.result(catchingUp) ?? catchingUp);
    } catch (error) {
      // Callbacks often emit without awaiting. That must not end the process, or pass for a complete stream.
      if (!this.#lifetime.isAborted && this.#lifetime.isOpen) return this.openChunks().refuse(error, this.calls.run);
      return markHandled(Promise.reject(error));
    }
  };

  get watchers(): Set<RunWatcher> {
    this.#watchers ??= new Set();
    return this.#watchers;
  }

  async emitting<T>(run: StepRun, code: () => T | Promise<T>): Promise<T> {
    this.#resources.chunks?.discardStep(run);
    for (const watcher of this.#watchers ?? []) watcher.onBegun(run);
    try {
      const value = await this.#lifetime.track(
        this.gate.step(run, () => this.calls.withRun(run, code)),
        run.abandoned,
      );
      run.hasEnded = true;
      run.returned = { value };
      if (run.verify !== undefined) await run.verify();
      for (const watcher of this.#watchers ?? []) await watcher.onEnding(run);
      if (this.#resources.chunks !== undefined) await this.#resources.chunks.finishStep(run);
      return value;
    } catch (error) {
      run.hasEnded = true;
      // A cancelled task keeps what it has emitted. After any other interruption, the next attempt discards it.
      if (this.#lifetime.isAborted) throw error;
      this.#resources.chunks?.discardStep(run);
      run.onDiscarded?.();
      for (const watcher of this.#watchers ?? []) await watcher.onEnding(run, { error });
      if (this.#watchers?.size) await this.#resources.chunks?.stored();
      throw error;
    }
  }

  /** Discards the chunks that the calling step has emitted so far. */
  retractChunks(): void {
    const { run } = this.calls;
    if (run !== undefined && !this.#lifetime.isAborted) this.#resources.chunks?.restartStep(run);
  }

  /** The handler will suspend before it could repeat the chunks of earlier attempts. They still count. */
  keepChunks(): void {
    this.#resources.keepsChunks = true;
  }

  retainChunks(counts: (scope: string) => boolean): void {
    this.#resources.chunks?.retain(counts);
  }

  expectChunks(scopes: readonly string[]): void {
    if (scopes.length > 0) this.openChunks().expect(scopes);
  }

  reachChunks(scope: string): void {
    this.#resources.chunks?.reach(scope);
  }

  openChunks(): AttemptChunks {
    if (this.#resources.chunks !== undefined) return this.#resources.chunks;
    // Loaded on first use, since most tasks emit nothing.
    const { AttemptChunks } = require('./chunks.js') as typeof import('./chunks.js');
    this.#resources.chunks = new AttemptChunks({
      instance: this.client.instance,
      author: this,
      capability: this.capability,
      schema: this.#offer?.chunk,
      isOver: () => this.#lifetime.isAbandoned,
      lost: () => (this.#lifetime.isOpen ? this.#lifetime.lose() : LeaseLost(this.id)),
    });
    return this.#resources.chunks;
  }

  readonly extend: Context['extend'] = (ms) => this.gate.pass(() => this.#extend(ms));

  async #extend(given: Duration): Promise<void> {
    const ms = plainTime(given, 'extend');
    if (!(ms > 0 && ms <= MAX_MS)) throw InvalidInput('The extension', `${ms} ms is not between 0 and 7 days`);
    if (!(await this.#deps.tasks.extend(this.id, this.token, ms))) throw this.#lifetime.lose();
    this.#lifetime.timeLimit.extend(ms);
  }

  readonly once = <T>(
    key: string,
    act: (idempotencyKey: string) => T | Promise<T>,
    surplus?: unknown,
  ): Promise<Stored<T>> => {
    refuseOptions('context.once', surplus);
    const group = () => (promise as OperationPromise<Stored<T>>).group;
    const ordered = this.#inOrder('context.once', key);
    const run = (idempotencyKey: string) => {
      ordered?.onRun();
      return act(idempotencyKey);
    };
    const promise: Promise<Stored<T>> = this.watch(
      'context.once',
      key,
      this.#once(effectKey(key), run, group),
      ordered,
    );
    return promise;
  };

  /** See outcome-order.ts. */
  #inOrder(method: string, subject: unknown, isWait?: boolean): OrderedCall | undefined {
    return this.#isPlain && !this.#lifetime.isAborted ? this.calls.inOrder(method, subject, isWait) : undefined;
  }

  #once<T>(
    key: string,
    act: (idempotencyKey: string) => T | Promise<T>,
    group: () => object | undefined,
  ): Promise<Stored<T>> {
    const run = (key: string, idempotencyKey: string, step?: string) => {
      this.calls.graph?.beforeEffect(`once('${key}')`);
      return this.calls.within(
        `once ${key}`,
        () => this.emitting({ scope: `once ${key}`, step: key }, () => act(idempotencyKey)),
        step,
      );
    };
    const once = (key: string) => this.effects.once(key, (idempotencyKey) => run(key, idempotencyKey, key), this.files);
    const workflow = this.#resources.steps?.workflow;
    this.reachChunks(`once ${key}`);
    if (workflow !== undefined) return workflow.steps.once(key, once) as Promise<Stored<T>>;
    if (this.#lifetime.isSuspended) return this.gate.halt();
    // A library has swallowed the error that fails this attempt, and returned an incomplete result.
    if (this.#resources.steps?.aborted !== undefined)
      return markHandled(Promise.reject(this.#resources.steps.aborted.error));
    const pass = this.calls.node ?? this.calls.pass ?? this;
    this.#effectKeys ??= new EffectKeys();
    const earlier = this.#effectKeys.conflict(pass, key);
    if (earlier === undefined) return this.#effect(pass, key, group, run);
    const refusal = repeatedKey('once', key);
    if (earlier.hasRun || this.#task.grant.attempt === 1) return Promise.reject(refusal);
    // Release 0.7 gave both calls one result. A handler that it has left waiting resumes without a failure.
    return this.#deps.tasks
      .find(this.id)
      .then((task) => (hasEverFailed(task) ? Promise.reject(refusal) : this.#effect(pass, key, group, run)));
  }

  #effect<T>(
    pass: object,
    key: string,
    group: () => object | undefined,
    run: (key: string, idempotencyKey: string, step?: string) => Promise<T>,
  ): Promise<Stored<T>> {
    const guard = this.workGuard;
    const repeatable = this.calls.onEffect(key, group);
    const work = this.order.begin(this.#deps.clock.monotonic());
    const effect = this.#effectKeys!.follow(pass, key, (onRun) => {
      const guarded = async (idempotencyKey: string): Promise<T> => {
        onRun();
        if (this.marking !== undefined) await this.marking;
        if (guard !== undefined) await guard.beforeWork();
        return repeatable(() => run(key, idempotencyKey, guard === undefined ? key : undefined));
      };
      const start = () => this.effects.once(key, guarded, this.files);
      return guard === undefined ? start() : guard.around(start);
    });
    const receive = (): void => this.order.receive(work);
    effect.then(receive, receive);
    return this.gate.result(effect);
  }

  /** Lets the budget stop the handler before each step or effect. */
  guardWork(): void {
    this.workGuard = this.openBudget().guard;
  }

  openBudget(): AttemptBudget {
    if (this.#resources.budget !== undefined) return this.#resources.budget;
    // Loaded on first use, since most tasks have no budget.
    const { AttemptBudget } = require('./budget.js') as typeof import('./budget.js');
    this.#resources.budget = new AttemptBudget({
      instance: this.client.instance,
      attempt: { id: this.id, token: this.token, root: this.#task.root, tenant: this.#task.message.tenant },
      spender: () => this.spender,
      lineage: this.#task.message,
      isResumed: this.attempt > 1,
      ifInterrupted: this.attempt,
      signal: this.signal,
      isOver: () => this.#lifetime.isAborted || !this.#lifetime.isOpen,
      graph: () => this.calls.graph,
      waitInMemory: (end) => (this.isResident ? untilAborted(this.reside(end), this.signal) : undefined),
      suspend: (end) => this.suspend({ ...end, keepsLocks: this.#resources.steps?.workflow !== undefined }),
    });
    return this.#resources.budget;
  }

  get effects(): Effects {
    const { tasks, values, clock, emitter } = this.#deps;
    this.#resources.effects ??= new Effects({
      root: this.root,
      values,
      id: this.id,
      token: this.token,
      tasks,
      clock,
      emitter,
      isOver: () => this.#lifetime.isAborted,
      signal: () => this.signal,
      overrun: () => this.#lifetime.overrun,
      onLost: (why) => this.abandon(why),
    });
    return this.#resources.effects;
  }

  openReadings(): HandlerReadings {
    const once = (key: string, json?: string) => this.#deps.tasks.once(this.id, this.token, key, json);
    return new HandlerReadings(this.attempt === 1, (key, json) => this.effects.retryUntilStored(() => once(key, json)));
  }

  /** The steps that are recorded in the history of the task. */
  get steps(): TaskSteps {
    if (this.#resources.steps === undefined) {
      // Loaded on first use, since most handlers never wait.
      const { TaskSteps } =
        require('../../workflows/engine/task-steps.js') as typeof import('../../workflows/engine/task-steps.js');
      this.#resources.steps = new TaskSteps(this);
    }
    return this.#resources.steps;
  }

  #step<T>(method: string, key: unknown, use: (open: OpenSteps) => Promise<T>): Promise<T> {
    this.#resources.calls?.onStep();
    const ordered = this.#inOrder(method, key, true);
    const useInOrder = (open: OpenSteps): Promise<T> => {
      const { unrecorded } = open.execution;
      const ended = use(open);
      if (open.execution.unrecorded > unrecorded || method === 'context.handOff') ordered?.onRun();
      return ended;
    };
    const begin = () => this.steps.with(this.order.deferred(this.#deps.clock.monotonic(), useInOrder));
    return this.watch(method, key, this.haltIfSuspended() ?? begin(), ordered);
  }

  /** The code has returned `result`. Resolves to it once the work that the code has not awaited has finished. */
  readonly finishWork = <T>(result: T): T | Promise<T> => {
    const { operations, steps } = this.#resources;
    if (operations === undefined || this.#lifetime.isAborted) return result;
    return operations.finish(() => steps?.holdHandler()).then(() => result);
  };

  /** finishWork(), and then the check of unhandled.ts. The engine of a workflow has ended by now, and needs no hold. */
  readonly concludeWork = <T>(result: T): T | Promise<T> => {
    if (this.#resources.operations === undefined) return result;
    return Promise.resolve(this.finishWork(result)).then(async () => {
      const { unhandled, steps } = this.#resources;
      if (unhandled === undefined || this.#lifetime.isAborted) return result;
      const release = steps?.holdHandler();
      await unhandled.check(this.#deps.clock).finally(release);
      return result;
    });
  };

  #onOperationFailed(): void {
    const report = (error: unknown) => reportFailure(this.#deps.emitter, 'finish work that was not awaited', error);
    this.#resources.unhandled ??= new UnhandledRejections(this, report);
    if (!this.#lifetime.isOpen) this.#resources.unhandled.close();
  }

  /** Returns the promise to give to the code. See operations.ts. */
  readonly watch = <T>(method: string, name: unknown, promise: Promise<T>, ordered?: OrderedCall): Promise<T> => {
    // Compensation stops the replay at any point.
    if (this.#resources.calls?.isReplaying) return markHandled(promise);
    this.#resources.operations ??= new Operations(() => this.#onOperationFailed());
    return this.#resources.operations.watch(method, name, promise, ordered);
  };

  /** Reports a mistake in the code, which does not fail the task. */
  warn(warning: string): void {
    const { tasks, emitter } = this.#deps;
    const execution = this.#resources.steps?.workflow?.execution;
    if (execution === undefined) this.log.warn(warning);
    else execution.warn(warning);
    const stored = storeWarning(tasks, this.id, this.token, warning).catch((error) =>
      reportFailure(emitter, 'store a warning', error),
    );
    this.#resources.warnings = Promise.all([this.#resources.warnings, stored]);
  }

  // These copy their arguments first, since the handler may mutate them while the history is being opened.
  readonly subtask = ((...[key, capability, ...rest]: Parameters<OpenSteps['steps']['subtask']>) => {
    const given = snapshotOf(rest) as typeof rest;
    return this.#step('context.subtask', key, ({ steps }) => steps.subtask(key, capability, ...given));
  }) as Context['subtask'];
  readonly subtasks = ((...[key, capability, ...rest]: Parameters<OpenSteps['steps']['subtasks']>) => {
    const given = snapshotOf(rest) as typeof rest;
    return this.#step('context.subtasks', key, ({ steps }) => steps.subtasks(key, capability, ...given));
  }) as Context['subtasks'];
  readonly result = ((...args: Parameters<OpenSteps['steps']['result']>) =>
    this.#step('context.result', args[0], ({ steps }) => steps.result(...args))) as Context['result'];
  readonly vote: Context['vote'] = (vote) => this.#step('context.vote', vote, ({ steps }) => steps.vote(vote));
  readonly sleep: Context['sleep'] = (key, time, surplus?: unknown) => {
    refuseOptions('context.sleep', surplus);
    return this.#step('context.sleep', key, ({ steps }) => steps.sleep(key, time));
  };
  readonly approval: Context['approval'] = (key, options) =>
    this.#step('context.approval', key, ({ steps }) => steps.approval(key, options));
  readonly decision: Context['decision'] = (key, options) =>
    this.#step('context.decision', key, ({ steps }) => steps.decision(key, options));
  readonly askCaller: Context['askCaller'] = (...args) =>
    this.#step('context.askCaller', args[0], ({ steps }) => steps.askCaller(...args));
  readonly handOff: Context['handOff'] = (to, options) =>
    this.watch('context.handOff', to, this.gate.result(this.#handOff(to, options)));
  readonly #handOff: Context['handOff'] = async (to, options) => {
    const declined = await this.#step('context.handOff', to, ({ handOffs }) => handOffs.handOff(to, options));
    if (declined.by === undefined) await this.client.handoffs.closeExpired(this.id);
    return declined;
  };
  // The usage has occurred, so it is charged even after a suspension.
  readonly spend: Context['spend'] = (used, options) => this.gate.result(this.openBudget().spend(used, options));
  readonly reserve: Context['reserve'] = (amounts, options) =>
    this.gate.pass(() => this.openBudget().reserve(amounts, options));
  readonly handoffs: Context['handoffs'] = () => this.client.handoffs.list(this.id);

  readonly recentOutcomes: Context['recentOutcomes'] = (options) => {
    // Loaded on first use, since most handlers never read them.
    const { recentOutcomes } = require('./outcomes.js') as typeof import('./outcomes.js');
    try {
      return markHandled(recentOutcomes(this, this.#resources.steps?.workflow?.steps, options));
    } catch (error) {
      return markHandled(Promise.reject(error));
    }
  };

  readonly artifact: Context['artifact'] = (name, content, options) => {
    // Loaded on first use, since most handlers store no files.
    const { writeArtifact } =
      require('../../data/artifacts/write.js') as typeof import('../../data/artifacts/write.js');
    const { id, token, root, signal, effects } = this;
    const retry = effects.retryUntilStored.bind(effects);
    const write = () =>
      this.calls.finishing(
        writeArtifact(this.client.instance, { id, token, root, signal, retry }, name, content, options),
      );
    return this.watch('context.artifact', name, this.gate.pass(write));
  };

  readonly resetFailureCount = (): void => {
    this.#isFailureCountReset = true;
    const { tasks, emitter } = this.#deps;
    inBackground(emitter, 'reset the failure count', tasks.resetFailureCount(this.id, this.token));
  };

  /** The model receives the error and the task may complete, so nothing else would show it to an operator. */
  reportToolError(tool: string, error: unknown): void {
    const { tasks, emitter } = this.#deps;
    const line = toolErrorLine(tool, error);
    this.log.warn(line, error);
    emitter.emit('task.tool_failed', { task: this.id, capability: this.capability, tool });
    inBackground(emitter, 'store a tool error', tasks.addToolError(this.id, this.token, line));
  }

  suspend(end: EarlyEnd): Error {
    return this.#lifetime.suspend(end);
  }

  mayCache(bytes: number): boolean {
    return this.caching?.mayCache(bytes) === true;
  }

  cache(end: Suspension, bytes: number): Promise<boolean> {
    return this.caching!.cache(end, bytes);
  }

  get isCached(): boolean {
    return this.caching?.isCached === true;
  }

  get #isWorkflow(): boolean {
    return this.#offer?.record.tags.includes(WORKFLOW_TAG) === true || this.#resources.steps?.workflow !== undefined;
  }

  /** A workflow resumes from its history, and a graph from its checkpoint. */
  get #isPlain(): boolean {
    return !(this.#isWorkflow || this.resumesFromRecords || this.#resources.steps?.skipsReplay === true);
  }

  /** A checkpoint has nothing of a node that has not ended. */
  get isResident(): boolean {
    return this.caching !== undefined && (this.#isPlain || this.#resources.calls?.graph?.isRunning() === true);
  }

  reside(end: Suspension): Promise<void> {
    const continued = this.caching!.reside(end);
    this.workGuard?.onWait?.(continued);
    return continued;
  }

  recall(): void {
    this.caching?.recall();
  }

  /** The code that was in memory continues in this attempt. */
  onResumed({ attempt }: Grant): void {
    this.attempt = attempt;
    this.startedAt = this.#deps.clock.monotonic();
    this.#log = undefined;
    this.#resources.waits?.renewLoan();
    if (!this.#isWorkflow) this.#resources.steps?.onResumed();
  }

  onCaughtUp(): void {
    this.#resources.waits?.lendAgain();
  }

  readonly breaker = <T>(name: string, call: () => T | Promise<T>, options?: BreakerOptions): Promise<T> =>
    this.gate.pass(() =>
      underBreaker(this.client.instance, name, this.gate.section(call), options, () => this.#lifetime.isAborted, this),
    );

  readonly lock = <T>(lock: string, work: (held: HeldLock) => T | Promise<T>, options?: LockOptions): Promise<T> =>
    this.watch(
      'context.lock',
      lock,
      this.lockHolder.workflow?.section(lock, work, options) ?? limitedLock(this, lock, work, options),
    );

  /** Aborts when the agent starts to shut down. A handler that can resume on another agent may then call handBack(). */
  get stopping(): AbortSignal {
    return this.#deps.stopping;
  }

  get stop(): Stop | undefined {
    const stop = this.#deps.stop();
    if (stop === undefined || this.#resources.steps?.workflow !== undefined) return stop;
    // The locks of a plain handler end with its attempt, so a handover would break up the section under them.
    return this.client.instance.locks.isUsedBy(this.lockHolder) ? undefined : stop;
  }

  /** Ends the attempt because the agent is stopping. This does not count as a failed attempt. */
  handBack(why: Error): void {
    this.#lifetime.stop(why, { kind: 'handed_back' });
  }

  /** Ends the attempt without settling it, because the task was cancelled or another agent may hold it. */
  abandon(why: Error): void {
    this.#lifetime.abandon(why);
  }

  get timeoutMs(): number | undefined {
    const seconds = this.#task.message.constraints?.timeout;
    return seconds === undefined ? this.#offer?.timeoutMs : seconds * 1000;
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

  readonly markUntrusted = (source: string): Promise<void> =>
    markHandled(this.gate.pass(() => this.readUntrusted(readBy(this.capability, untrustedFrom(String(source))))));

  readonly readUntrusted = (read: Untrusted): Promise<void> => {
    if (!isStricter(read, this.#untrusted)) return this.#resources.marking ?? Promise.resolve();
    const mark = acquiredBy(this.capability, read);
    this.#untrusted = mark;
    const agent = { capabilities: this.#offer === undefined ? [] : [this.#offer.record] };
    const deps: AcquiringDeps = {
      instance: this.client.instance,
      attempt: { id: this.id, token: this.token, message: this.message, agent },
      retry: (call) => throughOutages(this.client.instance, this.signal, call),
      // Code that outlives its handler cannot abandon the attempt, which may still be settling.
      abandon: (why) => this.#lifetime.isOpen && this.abandon(why),
      suspend: (end) => this.suspend(end),
      waitInMemory: this.isResident ? (ask) => this.#awaitGuard(ask) : undefined,
    };
    this.#resources.marking = acquireMark(deps, mark, this.#resources.marking);
    return this.#resources.marking;
  };

  get marking(): Promise<void> | undefined {
    return this.#resources.marking;
  }

  async #awaitGuard(ask: () => Promise<Suspension>): Promise<void> {
    const release = this.#resources.steps?.holdHandler();
    try {
      const end = await ask();
      this.signal.throwIfAborted();
      if (!this.#lifetime.isOpen) throw LeaseLost(this.id);
      await untilAborted(this.reside(end), this.signal);
    } finally {
      release?.();
    }
  }

  /** A copy, because descendants inherit the message's labels. */
  get labels(): Context['labels'] {
    return { ...this.#task.message.labels };
  }

  get addLabels(): Context['addLabels'] {
    return (labels) =>
      this.gate.pass(async () => {
        const add = () => addLabels(this.#deps.tasks, this, labels, this.message);
        Object.assign(this.message, await throughOutages(this.client.instance, this.signal, add));
      });
  }

  get tenant(): string | undefined {
    return this.#task.message.tenant;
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

  /** Whether an earlier attempt has failed, even if that did not count. */
  get hasFailed(): boolean {
    return this.failedAttempts > 0 || (!this.#isFailureCountReset && this.#task.grant.hasMetOutage === true);
  }

  get maxAttempts(): number {
    return this.#task.grant.maxAttempts;
  }

  get isSingle(): boolean {
    return hasSingleAttempt(this.#task, this.#offer?.record);
  }

  get durationMs(): number {
    return this.#deps.clock.monotonic() - this.startedAt;
  }

  /** At least the time since the work began that this attempt continues. */
  get runMs(): number {
    return this.#deps.clock.monotonic() - this.#runBeganAt;
  }
}
