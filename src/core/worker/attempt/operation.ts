// The promise that the code gets for a step, a wait or a write. It notices how the code subscribes to it.
//
// By the language's specification, `await` only reads `constructor`, and a combinator such as Promise.race() reads it
// and then calls `then`. Promise.all() differs from the others in giving its members one function for errors, and
// different ones for values.

import { WatchedPromise } from '../../../base/async/watched-promise.js';
import type { OrderedCall } from './outcome-order.js';

interface Combination {
  readonly onFulfilled: unknown;
  needsAll: boolean;
  /** The member that was fulfilled first. */
  winner?: object;
}

/** By the function for errors. */
const combinations = new WeakMap<object, Combination>();
const ignore = (): void => undefined;

export class OperationPromise<T> extends Promise<T> {
  isSubscribed = false;
  /** The code has called catch(). */
  isCaught = false;
  #source: Promise<T> | undefined;
  #combination: Combination | undefined;
  #wasResolved = false;
  /** Some code has received its value, or will. */
  #isRead = false;
  #isInThen = false;

  static {
    Object.defineProperty(OperationPromise.prototype, 'constructor', {
      get(this: OperationPromise<unknown>) {
        if (#source in this && this.#source !== undefined) this.#onSubscribed();
        return Promise;
      },
    });
  }

  /** Settles after `source`, in the order of outcome-order.ts. `onEnd` is called first, and returns whether the code may see the outcome. */
  static of<T>(
    source: Promise<T>,
    onEnd: (failure?: { readonly error: unknown }) => boolean,
    ordered?: OrderedCall,
  ): OperationPromise<T> {
    const whenDue = (deliver: () => unknown) => (ordered === undefined ? deliver() : ordered.onEnd(deliver));
    const promise = new OperationPromise<T>((resolve, reject) => {
      const onValue = (value: T) => whenDue(() => onEnd() && resolve(value));
      const onError = (error: unknown) => whenDue(() => onEnd({ error }) && reject(error));
      // Not its own `then`, which would count as awaiting it.
      Promise.prototype.then.call(source, onValue as () => void, onError);
    });
    Promise.prototype.then.call(promise, undefined, ignore);
    promise.#source = source;
    return promise;
  }

  /** Whether it is a member of a combinator that may settle without it. */
  get isRaced(): boolean {
    return this.#combination?.needsAll === false;
  }

  /** Whether its value reaches no code, because that has only passed it to races which other members have won. */
  get hasLost(): boolean {
    return this.isRaced && !this.#isRead && !this.#wasResolved;
  }

  /** Stands for the Promise.all() of which it is a member. */
  get group(): object | undefined {
    return this.#combination?.needsAll ? this.#combination : undefined;
  }

  // biome-ignore lint/suspicious/noThenProperty: it is a promise.
  override then<A = T, B = never>(
    onFulfilled?: ((value: T) => A | PromiseLike<A>) | null,
    onRejected?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    const isMember = Boolean(this.#wasResolved && onFulfilled && onRejected);
    if (isMember) {
      const combination = combinations.getOrInsert(onRejected!, { onFulfilled, needsAll: false });
      combination.needsAll ||= combination.onFulfilled !== onFulfilled;
      this.#combination = combination;
    }
    this.isCaught ||= !onFulfilled && Boolean(onRejected);
    this.#isRead ||= !isMember;
    this.#isInThen = true;
    const combination = this.#combination;
    if (isMember) super.then(() => this.#onFulfilledIn(combination!), ignore);
    const derived = super.then(onFulfilled, onRejected);
    this.#isInThen = false;
    this.#wasResolved = false;
    return derived;
  }

  #onFulfilledIn(combination: Combination): void {
    combination.winner ??= this;
    this.#isRead ||= combination.winner === this || combination.needsAll;
  }

  #onSubscribed(): void {
    // An earlier read of `constructor` that no `then` has followed was an `await`.
    this.#isRead ||= this.#wasResolved && !this.#isInThen;
    this.#wasResolved = true;
    // The engine must know which failures the code has awaited.
    if (!this.isSubscribed && this.#source instanceof WatchedPromise) this.#source.then(ignore, ignore);
    this.isSubscribed = true;
  }
}
