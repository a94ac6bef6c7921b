// Makes the writes of `context.client` to sessions, threads, votes and handoffs take effect once per task.
//
// A call is identified by its scope, its name, its content, and the number of equal calls before it in this attempt.
// Two records are stored with the task. The first, before the write, fixes the author and an idempotency key, so that
// any agent can repeat an interrupted write in a form that the feature's store recognizes. The second holds the result,
// so that later attempts skip the write, even when the feature's store has forgotten it.

import { ContextVariable } from '../../../../base/async/context-variable.js';
import { untilStored } from '../../../../base/async/retry-call.js';
import type { Call, CallSpec, Calls } from '../../../../base/calls.js';
import { NotSupported } from '../../../../base/errors/errors.js';
import { MusterError } from '../../../../base/errors/muster-error.js';
import { digestOf } from '../../../../base/json/digest.js';
import type { Clock } from '../../../../base/time/clock.js';
import type { Emitter } from '../../../emitter.js';
import type { StepRun } from '../../../queue/output/segments.js';
import { MAX_STEP } from '../../../queue/tasks/contract.js';
import { CallNotRepeatable, LeaseLost } from '../../../queue/tasks/errors.js';
import { CALL, MAX_CALL_RECORDS } from '../../../queue/tasks/rules/reserved-keys.js';
import { isFinalState } from '../../../queue/tasks/rules/states.js';
import type { EffectStore, TaskLookup } from '../../../queue/tasks/store.js';
import type { OnceAnswer } from '../../../queue/tasks/store-types.js';

/** How many attempts may begin with a new awaited call. A handler that resumes from outside state needs a few. */
const MAX_FRESH_STARTS = 20;

export interface RecordedCallsDeps {
  readonly id: string;
  readonly token: number;
  readonly tasks: EffectStore & TaskLookup;
  readonly clock: Clock;
  readonly emitter: Emitter;
  /** Whether the attempt was aborted. */
  readonly isOver: () => boolean;
  /** The SUSPENDED error, once the task is being suspended, or TIMED_OUT during the grace period. */
  readonly suspension: () => unknown;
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

const currentScope = new ContextVariable<Scope>();

/** The nodes of a graph, which are work that the engine cannot see. */
export interface GraphNodes {
  /** Whether a suspension would discard the work of a node. */
  isWorking(): boolean;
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
  /** The names of the awaited calls that this attempt has made outside any scope. */
  readonly #awaited = new Set<string>();

  constructor(deps: RecordedCallsDeps) {
    this.#deps = deps;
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

  async once<T>(spec: CallSpec, write: (call: Call) => Promise<T>): Promise<T> {
    // The handler caught SUSPENDED. A write now would react to a failure that did not happen.
    const suspension = this.#deps.suspension();
    if (suspension !== undefined) throw suspension;
    const scope = this.#scope;
    const digest = digestOf([scope.key, spec.name, spec.content]);
    scope.occurrences ??= new Map();
    const seen = scope.occurrences.get(digest) ?? { next: 1, free: [] };
    scope.occurrences.set(digest, seen);
    const occurrence = seen.free.shift() ?? seen.next++;
    const isFirstAwaited =
      spec.isAwaited === true &&
      scope.key === this.#root.key &&
      scope.of === undefined &&
      !this.#awaited.has(spec.name);
    if (isFirstAwaited) this.#awaited.add(spec.name);
    try {
      return await this.#perform(`${CALL}${digest}:${occurrence}`, spec, write, { isFirstAwaited, of: scope.of });
    } catch (error) {
      // A retry by the handler counts as the same call, since the next attempt may succeed on the first try.
      seen.free.push(occurrence);
      seen.free.sort((a, b) => a - b);
      throw error;
    }
  }

  async reach(point: string): Promise<void> {
    await this.#record(CALL + digestOf(point), this.#deps.token);
  }

  async reachedEarlier(point: string): Promise<boolean> {
    const found = await this.#record(CALL + digestOf(point));
    return found.outcome === 'kept' && JSON.parse(found.result) !== this.#deps.token;
  }

  async #perform<T>(
    record: string,
    spec: CallSpec,
    write: (call: Call) => Promise<T>,
    { isFirstAwaited, of }: { readonly isFirstAwaited: boolean; readonly of: string | undefined },
  ): Promise<T> {
    const { id, token, tasks, clock, emitter, isOver } = this.#deps;
    const resultRecord = `${record}:result`;
    const after = this.#deps.reachedStep?.();
    const original = of === undefined ? undefined : await tasks.observe({ id: of, keys: [record, resultRecord] });
    const [originalIntent, originalResult] = original?.outcome === 'seen' ? original.values : [];
    if (originalResult !== undefined) return resultOf<T>(originalResult);
    if (isFirstAwaited && (await this.#record(record)).outcome === 'none') await this.#countFreshStart(spec.name);
    // The key starts with the task id, so that a run created from it is in the same partition. The token distinguishes
    // it from the keys of an expired task that had the same id.
    const intent: Call =
      originalIntent === undefined
        ? { by: spec.by, key: `${id}/${digestOf([record, token])}` }
        : JSON.parse(originalIntent);
    const begun = await this.#record(record, { ...intent, after });
    if (begun.outcome === 'stale') return this.#afterAttempt(spec, write);
    if (begun.outcome === 'full')
      throw NotSupported(
        `Task '${id}' has reached its limit of ${MAX_CALL_RECORDS / 2} recorded calls, so ${spec.name}() was refused`,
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
    await untilStored({ what: 'record a call', clock, emitter, isOver }, () => this.#record(resultRecord, { value }));
    return value;
  }

  /** Code that outlives its task, such as cleanup after a cancellation, may write: no other attempt repeats it. */
  async #afterAttempt<T>({ by }: CallSpec, write: (call: Call) => Promise<T>): Promise<T> {
    const { id, tasks } = this.#deps;
    const task = await tasks.find(id);
    if (task !== undefined && !isFinalState(task.status)) throw LeaseLost(id);
    return write({ by });
  }

  /** Stops a handler whose arguments differ in every attempt, since it would start a new wait each time. */
  async #countFreshStart(name: string): Promise<void> {
    for (let count = 1; count <= MAX_FRESH_STARTS; count++)
      if ((await this.#record(`${CALL}fresh:${name}:${count}`, true)).outcome !== 'kept') return;
    throw CallNotRepeatable(this.#deps.id, name, MAX_FRESH_STARTS);
  }

  #record(key: string, value?: unknown): Promise<OnceAnswer> {
    const { id, token, tasks } = this.#deps;
    return tasks.once(id, token, key, value === undefined ? undefined : JSON.stringify(value));
  }
}

const resultOf = <T>(result: string): T => (JSON.parse(result) as { value: T }).value;
