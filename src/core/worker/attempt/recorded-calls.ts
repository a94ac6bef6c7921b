// Makes the writes of `context.client` take effect once per task.
//
// A call is identified by its scope, its name, its content, and the number of equal calls before it in this attempt.
// Two records are stored with the task. The first, before the write, fixes the author and an idempotency key, so that
// any agent can repeat an interrupted write in a form that the feature's store recognizes. The second holds the result,
// so that later attempts skip the write, even when the feature's store has forgotten it. For a call that fails,
// see caught-failures.ts.

import { AsyncLocalStorage } from 'node:async_hooks';
import { untilStored } from '../../../base/async/retry-call.js';
import { inBackground } from '../../../base/async/service.js';
import type { Call, CallSpec, Calls } from '../../../base/calls.js';
import { NotSupported } from '../../../base/errors/errors.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { propertyOf } from '../../../base/errors/record.js';
import { digestOf } from '../../../base/json/digest.js';
import type { Clock } from '../../../base/time/clock.js';
import type { StepRun } from '../../data/output/segments.js';
import type { Emitter } from '../../emitter.js';
import { CallNotRepeatable, LeaseLost } from '../../queue/task/errors.js';
import type { TaskLookup } from '../../queue/task/lookup.js';
import { CALL, MAX_CALLS } from '../../queue/task/rules/reserved-keys.js';
import { isFinal, MAX_STEP } from '../../tasks/contract.js';
import type { EffectStore, OnceAnswer } from '../../tasks/effects/store.js';
import { readFailures, readList, recordOf, retryOf, wasCancelledWithTree } from './call-records.js';
import { CallSeries } from './call-series.js';
import { CaughtFailures, type Fallible, type StoredFailure } from './caught-failures.js';
import { type OrderedCall, OutcomeOrder } from './outcome-order.js';

export interface RecordedCallsDeps {
  readonly id: string;
  readonly token: number;
  readonly tasks: EffectStore & TaskLookup;
  readonly clock: Clock;
  readonly emitter: Emitter;
  /** Whether the attempt was aborted. */
  readonly isOver: () => boolean;
  /** True if the task has no records from an earlier attempt, or from the original of a fork. */
  readonly isFirst?: boolean;
  /** Unset if the code runs in an HTTP agent. */
  readonly handler?: {
    /** See AttemptGate.write. */
    readonly gated: <T>(write: () => Promise<T>) => Promise<T>;
    /** See Lifetime.overrun. */
    readonly overrun: () => Error | undefined;
    /** A workflow must repeat its calls. A plain handler reads a changing world, so its other calls are new ones. */
    readonly isWorkflow: () => boolean;
    /** Differs wherever the code is meant to make other calls than before, as after an edit of its input. */
    readonly epoch: () => unknown;
    /** Fails the attempt, without letting the code react. Returns the error. */
    readonly refuse: (error: Error) => Error;
  };
  readonly storeOutput: () => Promise<unknown> | undefined;
  /** For a workflow: the step whose end its code has received last. A fork decides by it which calls it inherits. */
  readonly reachedStep?: () => string | undefined;
}

/** One execution of the code of a scope. A retry has the same key, but is another object. */
export interface Pass {
  readonly key: string;
}

interface Scope {
  readonly owner: RecordedCalls;
  readonly key: string;
  readonly pass?: Pass;
  readonly step?: string | undefined;
  readonly run?: StepRun | undefined;
  /** Another task whose code is replayed here, and whose records also apply. */
  readonly of?: string | undefined;
  /** By call digest: the next occurrence number, and the numbers that failed calls released. */
  occurrences?: Map<string, { next: number; readonly free: number[] }>;
}

/** One call, in all attempts. */
interface Occurrence {
  readonly record: string;
  /** For a request of a plain handler: see retryOf(). */
  readonly retry?: string | undefined;
  readonly series: CallSeries | undefined;
  /** See Scope. */
  readonly of: string | undefined;
}

/** The prefix of the lists of outcome-order.ts. */
const ORDER = `${CALL}order `;

const currentScope = new AsyncLocalStorage<Scope>();

/** The nodes of a graph, which are work that the engine cannot see. */
export interface GraphNodes {
  /** Whether a suspension would discard the work of a node. */
  isWorking(): boolean;
  /** Whether a node has begun and not ended, even if it only waits. */
  isRunning(): boolean;
  /** The calling node waits for this. */
  waitFor(wait: Promise<unknown>): void;
  /** Throws if the calling node must not begin this effect. */
  beforeEffect(effect: string): void;
}

export class RecordedCalls implements Calls {
  /** Set by an engine whose steps cannot be wrapped in withRun(), such as LangGraph. */
  findRun: (() => StepRun | undefined) | undefined;
  graph: GraphNodes | undefined;
  readonly #deps: RecordedCallsDeps;
  readonly #root: Scope = { owner: this, key: '' };
  readonly #nodes = new WeakMap<StepRun, Scope>();
  readonly #series = new Map<string, CallSeries>();
  readonly failures: CaughtFailures;
  /** By wait: how often the code has begun it. */
  readonly #waits = new Map<string, number>();
  #deaths: number | undefined;
  #order: OutcomeOrder | undefined;
  readonly #inProgress = new Set<Promise<unknown>>();

  constructor(deps: RecordedCallsDeps) {
    this.#deps = deps;
    const { id, tasks, clock, emitter, isOver } = deps;
    this.failures = new CaughtFailures({
      read: (record, task) => {
        const read = () => readFailures<StoredFailure>(tasks, task ?? id, record);
        return untilStored({ what: 'read failures', clock, emitter, isOver }, read);
      },
      write: (key, value, isOver) => this.#keep(key, value, isOver),
    });
  }

  /**
   * Runs code that later attempts may skip, such as the body of a step. Its calls are numbered separately, starting at
   * 1 each time the code runs. `key` must be unique within the task, and the same in every attempt. `step` names the
   * tasks that the code submits.
   */
  within<T>(key: string, code: () => T, step?: string): T {
    return currentScope.run({ owner: this, key, pass: { key }, step, run: this.#scope.run }, code);
  }

  /** Runs code whose chunks belong to `run`. Its calls remain in the scope of the caller. */
  withRun<T>(run: StepRun, code: () => T): T {
    const scope = this.#scope;
    scope.occurrences ??= new Map();
    return currentScope.run({ ...scope, run }, code);
  }

  get #scope(): Scope {
    // A step of another task can be the asynchronous origin of this attempt, if both run in one process.
    const inherited = currentScope.getStore();
    return inherited?.owner === this ? inherited : this.#root;
  }

  /** The run of a step to which the calling code belongs. */
  get run(): StepRun | undefined {
    return this.#scope.run ?? this.findRun?.();
  }

  /** The run of the graph's node whose code is calling, unless that code is in a step or in once(). */
  get node(): StepRun | undefined {
    return this.#scope.run === undefined ? this.findRun?.() : undefined;
  }

  /** The name of the step or node to which the usage and the log lines of the calling code belong. */
  get stepOrNode(): string | undefined {
    return this.step ?? this.run?.step?.slice(0, MAX_STEP);
  }

  storeOutput(): Promise<unknown> | undefined {
    return this.#deps.storeOutput();
  }

  get isReplaying(): boolean {
    return this.#scope.of !== undefined;
  }

  get step(): string | undefined {
    const scope = currentScope.getStore();
    return (scope?.owner === this && scope.step?.slice(0, MAX_STEP)) || undefined;
  }

  /** Of the innermost within() around the calling code. */
  get pass(): Pass | undefined {
    return this.#scope.pass;
  }

  /** The key of the innermost within() around the calling code. */
  get scopeKey(): string | undefined {
    const scope = currentScope.getStore();
    return scope?.owner === this ? scope.key : undefined;
  }

  /**
   * Replays the code of another task without repeating the calls that it made in that task. `key`: its scope in that
   * task, if any.
   */
  replaying<T>(task: string, key: string | undefined, code: () => T): T {
    return currentScope.run({ owner: this, key: key ?? this.#root.key, of: task }, code);
  }

  get inProgress(): readonly Promise<unknown>[] {
    return [...this.#inProgress];
  }

  /** See HandlerCalls.finishing. */
  finishing<T>(write: Promise<T>): Promise<T> {
    const forget = (): boolean => this.#inProgress.delete(write);
    this.#inProgress.add(write);
    write.then(forget, forget);
    return write;
  }

  once<T>(spec: CallSpec, write: (call: Call) => Promise<T>): Promise<T> {
    const call = (): Promise<T> => (spec.isWait ? this.#once(spec, write) : this.finishing(this.#once(spec, write)));
    return this.#deps.handler?.gated(call) ?? call();
  }

  async #once<T>(spec: CallSpec, write: (call: Call) => Promise<T>): Promise<T> {
    const overrun = this.#deps.handler?.overrun();
    if (overrun !== undefined) throw overrun;
    const scope = this.#scopeOfNode() ?? this.#scope;
    const digest = digestOf([scope.key, spec.name, spec.content]);
    scope.occurrences ??= new Map();
    const seen = scope.occurrences.getOrInsert(digest, { next: 1, free: [] });
    const number = seen.free.shift() ?? seen.next++;
    const record = `${CALL}${digest}:${number}`;
    const isSentAgain = spec.isRequest === true && this.#deps.handler?.isWorkflow() === false;
    // The code of a step is the declaration of one effect, and may run again as a whole.
    const isCompared = scope.key === this.#root.key && scope.of === undefined && !spec.mayVary;
    const series = isCompared ? this.#seriesOf(spec) : undefined;
    const fallible = { record, onStored: () => series?.add(record), onRepeated: () => series?.admits(record) };
    const mayBeCancelled = spec.startsWork === true && !this.#deps.isFirst && scope.of === undefined;
    const perform = async () => {
      let own: Pick<Occurrence, 'record' | 'retry'> = { record };
      if (isSentAgain) own = await this.#ofRetry(record);
      if (mayBeCancelled) own = { record: await this.#ofReplay(record) };
      return this.#perform({ ...own, series, of: scope.of }, spec, write);
    };
    try {
      if (scope.pass !== undefined) return await perform();
      return await this.#repeatable(fallible, this.failures.onEffect(record), perform, scope.of);
    } catch (error) {
      // A retry by the handler counts as the same call, since the next attempt may succeed on the first try.
      seen.free.push(number);
      seen.free.sort((a, b) => a - b);
      throw error;
    }
  }

  /** The reply to a request may be the reason why an attempt has failed, so each retry has a record of its own. */
  async #ofRetry(first: string): Promise<Pick<Occurrence, 'record' | 'retry'>> {
    const { id, tasks, isFirst } = this.#deps;
    const retry = retryOf(isFirst ? undefined : await tasks.find(id));
    const intent = isFirst ? undefined : await this.#record(first);
    const sentIn = intent?.outcome === 'kept' ? (JSON.parse(intent.result) as Pick<Occurrence, 'retry'>).retry : retry;
    return { record: (sentIn ?? retry) === retry ? first : `${first}:${retry}`, retry };
  }

  /** A deadline cancels what its task has submitted. The replay submits that again, under a record of its own. */
  async #ofReplay(first: string): Promise<string> {
    const { id, tasks } = this.#deps;
    this.#deaths ??= (await tasks.find(id))?.deaths ?? 0;
    let record = first;
    for (let replay = 1; replay <= this.#deaths; replay++) {
      const done = await this.#record(`${record}:result`);
      if (done.outcome !== 'kept' || !(await wasCancelledWithTree(tasks, resultOf(done.result)))) break;
      record = `${first}:replay ${replay}`;
    }
    return record;
  }

  /** Whether every run reaches the calling code. A step, a once() or a node may be skipped. */
  get #isAtTop(): boolean {
    return this.#scope.pass === undefined && this.node === undefined;
  }

  /** A plain handler calls once(), a write or a wait. undefined: later runs may not reach this call. */
  inOrder(method: string, subject: unknown, isWait = false): OrderedCall | undefined {
    if (!this.#isAtTop) return undefined;
    this.#order ??= this.#openOrder();
    const name = propertyOf(subject, 'id') ?? subject;
    return this.#order.begin(method, typeof name === 'string' ? name : '', isWait);
  }

  #openOrder(): OutcomeOrder {
    const { id, tasks, clock, emitter, isOver, isFirst, handler } = this.#deps;
    const read = () => readList<string[]>(tasks, id, ORDER);
    const onUnread = (error: Error): never[] => {
      handler!.refuse(error);
      return [];
    };
    const retrying = { what: 'read the order of outcomes', clock, emitter, isOver };
    return new OutcomeOrder({
      earlier: isFirst ? undefined : untilStored(retrying, read).catch(onUnread),
      write: (number, ids) => inBackground(emitter, 'record the order of outcomes', this.#keep(ORDER + number, ids)),
    });
  }

  /** See CaughtFailures.onThrown. */
  onThrown(thrown: unknown): Promise<void> {
    this.#order?.close();
    return this.failures.onThrown(thrown);
  }

  /** The code begins a step. Its records follow those of the failures on the same connection. */
  onStep(): void {
    if (this.#isAtTop) void this.failures.onEffect();
  }

  /** The code calls once(). Returns the function through which the effect must run. */
  onEffect(key: string, group: () => object | undefined): <T>(act: () => Promise<T>) => Promise<T> {
    if (!this.#isAtTop) return (act) => act();
    const record = recordOf('once', String(key));
    const storing = this.failures.onEffect(record);
    return (act) => this.#repeatable({ record, group }, storing, act);
  }

  /** Runs a wait whose timeout the code may catch. `wait` gets a name that is the same in every run. */
  limitedWait<T>(
    what: string,
    wait: (name?: string) => Promise<T>,
    isTimeout: (error: unknown) => boolean,
  ): Promise<T> {
    if (!this.#isAtTop) return wait();
    const number = (this.#waits.get(what) ?? 0) + 1;
    this.#waits.set(what, number);
    const record = recordOf('wait', what, number);
    return this.#repeatable({ record }, undefined, () => wait(record), this.#scope.of, isTimeout);
  }

  limitedResult<T>(id: string, wait: () => Promise<T>): Promise<T> {
    return this.limitedWait(
      `result ${id}`,
      () => wait(),
      (error) => propertyOf(error, 'code') === 'WAIT_TIMEOUT',
    );
  }

  async #repeatable<T>(
    fallible: Fallible,
    storing: Promise<unknown> | undefined,
    act: () => Promise<T>,
    of?: string,
    counts: (error: unknown) => boolean = () => true,
  ): Promise<T> {
    if (storing !== undefined) await storing;
    if (of !== undefined) await this.failures.repeat(fallible, of);
    if (!this.#deps.isFirst) await this.failures.repeat(fallible);
    try {
      return await act();
    } catch (error) {
      if (!this.#deps.isOver() && counts(error)) this.failures.add(fallible, error);
      throw error;
    }
  }

  /** A node that runs again repeats its calls, whereas the graph around it continues. */
  #scopeOfNode(): Scope | undefined {
    const { node } = this;
    if (node === undefined) return undefined;
    return this.#nodes.getOrInsertComputed(node, () => ({ owner: this, key: node.scope, pass: { key: node.scope } }));
  }

  #seriesOf({ name, target }: CallSpec): CallSeries | undefined {
    const { id, tasks, clock, handler } = this.#deps;
    if (!handler?.isWorkflow()) return undefined;
    const prefix = `${CALL}${digestOf([name, target, handler.epoch()])} `;
    const read = () => readList<string>(tasks, id, prefix);
    const write = (position: number, call: string) => this.#keep(prefix + position, call);
    return this.#series.getOrInsertComputed(prefix, () => new CallSeries({ read, write }, clock));
  }

  async reach(point: string): Promise<void> {
    await this.#record(CALL + digestOf(point), this.#deps.token);
  }

  async reachedEarlier(point: string): Promise<boolean> {
    const found = await this.#record(CALL + digestOf(point));
    return found.outcome === 'kept' && JSON.parse(found.result) !== this.#deps.token;
  }

  async #perform<T>(
    { record, retry, series, of }: Occurrence,
    spec: CallSpec,
    write: (call: Call) => Promise<T>,
  ): Promise<T> {
    const { id, token, tasks, handler } = this.#deps;
    const resultRecord = `${record}:result`;
    const after = this.#deps.reachedStep?.();
    const original = of === undefined ? undefined : await tasks.observe({ id: of, keys: [record, resultRecord] });
    const [originalIntent, originalResult] = original?.outcome === 'seen' ? original.values : [];
    if (originalResult !== undefined) return resultOf<T>(originalResult);
    if (series !== undefined && !(await series.admits(record))) throw handler!.refuse(CallNotRepeatable(id, spec.name));
    // The key starts with the task id, so that a run created from it is in the same partition. The token distinguishes
    // it from the keys of an expired task that had the same id.
    const intent: Call =
      originalIntent === undefined
        ? { by: spec.by, key: `${id}/${digestOf([record, token])}` }
        : JSON.parse(originalIntent);
    const begun = await this.#record(record, { ...intent, after, retry });
    if (begun.outcome === 'stale') return this.#afterAttempt(spec, write);
    if (begun.outcome === 'full')
      throw NotSupported(
        `Task '${id}' has reached its limit of ${MAX_CALLS} recorded calls, so ${spec.name}() was refused`,
        'Divide the work among several tasks',
      );
    if (begun.outcome === 'kept') {
      const done = await this.#record(resultRecord);
      if (done.outcome === 'kept') return resultOf<T>(done.result);
      if (done.outcome === 'stale') throw LeaseLost(id);
    }
    const call = begun.outcome === 'kept' ? (JSON.parse(begun.result) as Call) : intent;
    const value = await write(call).catch((error) => {
      // The earlier agent's write was rejected, so it never took effect. This agent may be allowed to make it.
      const isRefusal = error instanceof MusterError && !error.retryable;
      if (isRefusal && call.by !== spec.by) return write({ ...call, by: spec.by });
      throw error;
    });
    // If the attempt has ended meanwhile, nothing is recorded, and the next one repeats the write with the same key.
    await Promise.all([
      series?.add(record),
      this.#keep(resultRecord, { value, startsWork: spec.startsWork || undefined }),
    ]);
    return value;
  }

  /** Code that outlives its task, such as cleanup after a cancellation, may write: no other attempt repeats it. */
  async #afterAttempt<T>({ by }: CallSpec, write: (call: Call) => Promise<T>): Promise<T> {
    const { id, tasks } = this.#deps;
    const task = await tasks.find(id);
    if (task !== undefined && !isFinal(task.status)) throw LeaseLost(id);
    return write({ by });
  }

  #keep(key: string, value: unknown, isOver = this.#deps.isOver): Promise<OnceAnswer> {
    const { clock, emitter } = this.#deps;
    return untilStored({ what: 'record a call', clock, emitter, isOver }, () => this.#record(key, value));
  }

  #record(key: string, value?: unknown): Promise<OnceAnswer> {
    const { id, token, tasks } = this.#deps;
    return tasks.once(id, token, key, value === undefined ? undefined : JSON.stringify(value));
  }
}

const resultOf = <T>(result: string): T => (JSON.parse(result) as { value: T }).value;
