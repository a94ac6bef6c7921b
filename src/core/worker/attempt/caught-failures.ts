// Makes later runs of a handler take the same branch after a failure of once(), of a call or of a limited wait. If the
// effect ran again and succeeded, both it and its fallback would take effect.
//
// Invariant: a failure is stored when the code begins another effect or is suspended, and later runs get it again. It is
// withdrawn when an attempt fails with it, so that the retry tries the effect again.

import { markHandled } from '../../../base/async/mark-handled.js';
import { errorsIn } from '../../tasks/replay/blame.js';
import { decodeValue, ErrorClasses, encodeError } from '../../workflows/engine/values.js';
import { failureKey, withdrawalKey } from './call-records.js';

export type StoredFailure = ReturnType<typeof encodeError> & {
  /** The class of the error, if the code has begun an effect after it. */
  readonly caughtAs?: string | undefined;
};

export interface CaughtFailuresDeps {
  /** See readFailures. `task`: another task than this one. */
  readonly read: (record: string, task: string | undefined) => Promise<(StoredFailure | null)[]>;
  readonly write: (key: string, value: unknown, isOver?: () => boolean) => Promise<unknown>;
}

export interface Fallible {
  readonly record: string;
  /** Stores what belongs to a stored failure. */
  readonly onStored?: () => Promise<unknown> | undefined;
  readonly onRepeated?: () => Promise<unknown> | undefined;
  /** The Promise.all() of which it is a member. The code sees only the first failure among the members. */
  readonly group?: () => object | undefined;
}

interface Failure extends Fallible {
  readonly number: number;
  readonly error: unknown;
  isStored: boolean;
  /** This process lacks the error's class, so the code may throw an error that it has handled before. */
  isUnrecognized?: boolean;
}

/** A plain handler declares no classes, so those that this process has seen are shared. */
const classes = new ErrorClasses([], true);
const classOf = (error: unknown): string | undefined => Object(error).constructor?.name;

export class CaughtFailures {
  readonly #deps: CaughtFailuresDeps;
  /** By record: the failures of earlier runs. Those that this run has received are null. */
  readonly #earlier = new Map<string, Promise<(StoredFailure | null)[]>>();
  /** By record: the highest number in use. */
  readonly #counts = new Map<string, number>();
  readonly #received: Failure[] = [];
  /** Those of them after which the code has begun no effect. */
  #latest: Failure[] = [];
  #storing: Promise<unknown> | undefined;
  #hasThrown = false;

  constructor(deps: CaughtFailuresDeps) {
    this.#deps = deps;
  }

  /** Throws the next failure of an earlier run, if there is one. `task`: another task whose code is replayed. */
  async repeat(fallible: Fallible, task?: string): Promise<void> {
    const { record } = fallible;
    const name = `${task ?? ''}${record}`;
    const earlier = await this.#earlier.getOrInsertComputed(name, () => this.#deps.read(record, task));
    if (task === undefined && earlier.length > 0 && !this.#counts.has(record)) this.#counts.set(record, earlier.length);
    const index = earlier.findIndex((each) => each !== null);
    if (index < 0) return;
    const stored = earlier[index]!;
    earlier[index] = null;
    if (task === undefined) await fallible.onRepeated?.();
    const error = decodeValue(stored, classes);
    const isUnrecognized = stored.caughtAs !== undefined && stored.caughtAs !== classOf(error);
    if (task === undefined) this.#receive({ ...fallible, number: index + 1, error, isStored: true, isUnrecognized });
    throw error;
  }

  /** Call after repeat(), for a new failure. */
  add(fallible: Fallible, error: unknown): void {
    const number = (this.#counts.get(fallible.record) ?? 0) + 1;
    this.#counts.set(fallible.record, number);
    this.#receive({ ...fallible, number, error, isStored: false });
  }

  #receive(failure: Failure): void {
    this.#received.push(failure);
    this.#latest.push(failure);
  }

  /** The code begins an effect, which should wait for the result. Another try of `record` is no reaction to its failures. */
  onEffect(record?: string): Promise<unknown> | undefined {
    if (this.#hasThrown || this.#latest.length === 0) return this.#storing;
    const passed = this.#latest.filter((each) => each.record !== record);
    this.#latest = this.#latest.filter((each) => each.record === record);
    for (const each of passed) each.isUnrecognized = false;
    const writes = passed.map((each) => this.#store(each, classOf(each.error)));
    this.#storing = markHandled(Promise.all([this.#storing, ...writes]));
    return this.#storing;
  }

  /** Call before the task is suspended. */
  async keep(isOver: () => boolean): Promise<void> {
    await Promise.allSettled([this.#storing]);
    for (const each of this.#received) await this.#store(each, undefined, isOver);
  }

  async #store(failure: Failure, caughtAs: string | undefined, isOver?: () => boolean): Promise<void> {
    if (failure.isStored) return;
    const stored: StoredFailure = { ...encodeError(failure.error, classes), caughtAs };
    await this.#deps.write(failureKey(failure.record, failure.number), stored, isOver);
    await failure.onStored?.();
    failure.isStored = true;
  }

  /** The code has thrown, and reacts to nothing else. */
  async onThrown(thrown: unknown): Promise<void> {
    this.#hasThrown = true;
    await this.#storing;
    const errors = errorsIn(thrown);
    const causes = this.#received.filter(({ error, isUnrecognized }) => errors.has(error) && !isUnrecognized);
    const shared = new Set(causes.flatMap(({ record, group }) => [record, group?.() ?? record]));
    const withdrawn = this.#received.filter(
      ({ record, group, isStored }) => isStored && (shared.has(record) || shared.has(group?.() ?? record)),
    );
    await Promise.all(withdrawn.map(({ record, number }) => this.#deps.write(withdrawalKey(record, number), true)));
  }
}
