// The operations that the code has begun and that have not ended. `orders.forEach(async …)` returns before its steps
// have run, and `if (flow.approval(…))` is always true.
//
// Invariant: a task completes only after the work that its code has begun, and the work that follows from it, has
// succeeded. The exception is work that may have lost a race, since the code has then decided to do without it.

import { afterMicrotasks } from '../../../base/async/event-loop.js';
import { MAX_TOOL_ERRORS } from '../../queue/task/rules/tool-errors.js';
import { OperationPromise } from './operation.js';
import type { OrderedCall } from './outcome-order.js';

/** These have no effect of their own. The code may leave a listener open on purpose. */
const LISTENERS = ['flow.event', 'inbox.receive', 'context.askCaller', 'context.result', 'context.vote'];
const WAITS = [
  ...LISTENERS,
  'context.handOff',
  ...['flow', 'context'].flatMap((owner) => [`${owner}.sleep`, `${owner}.approval`, `${owner}.decision`]),
];

/** Counts what the code has received. */
interface Moment {
  /** How often it has stopped to wait for anything. */
  readonly turns: number;
  readonly ends: number;
  /** The ends that may have decided a race: those of waits, and of the members of a race. */
  readonly wins: number;
}

interface Operation {
  /** Such as 'flow.step'. */
  readonly method: string;
  /** Its first argument. */
  readonly name: unknown;
  readonly isWait: boolean;
  readonly began: Moment;
  readonly promise: OperationPromise<unknown>;
  /** The code has awaited something else meanwhile. A race of async functions looks the same, so unhandled.ts judges its failure. */
  isDoubtful?: boolean;
  failure?: { readonly error: unknown } | undefined;
}

/** The code has returned, and the task waits for these operations. */
interface Finishing {
  readonly owed: Set<Operation>;
  readonly isDoubtful: boolean;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

export class Operations {
  readonly #open = new Set<Operation>();
  /** Waits and failures to which nothing had subscribed when they ended. The code may still await them. */
  readonly #ignored: Operation[] = [];
  #now: Moment = { turns: 0, ends: 0, wins: 0 };
  /** The turn in which the code has received the end of a wait last. */
  #waitEndTurn = -1;
  #isTurnEnding = false;
  #hasReturned = false;
  #finishing: Finishing | undefined;
  readonly #onFailure: () => void;

  /** `onFailure` is called before the code gets the error of an operation. */
  constructor(onFailure: () => void) {
    this.#onFailure = onFailure;
  }

  /** Returns the promise to give to the code. */
  watch<T>(method: string, name: unknown, source: Promise<T>, ordered?: OrderedCall): Promise<T> {
    const promise = OperationPromise.of(source, (failure) => this.#onEnd(operation, failure), ordered);
    const isDoubtful = this.#finishing?.isDoubtful === true;
    const operation: Operation = {
      method,
      name,
      isWait: WAITS.includes(method),
      began: this.#now,
      promise,
      isDoubtful,
    };
    this.#open.add(operation);
    if (!(operation.isWait && isDoubtful)) this.#finishing?.owed.add(operation);
    this.#endTurnSoon();
    return promise;
  }

  /**
   * Call when the code has returned. Rejects with the error of work whose failure no code can handle. `hold` keeps the
   * task from being suspended, for code that has awaited something else, and so may return another result next time.
   */
  async finish(hold?: () => (() => void) | undefined): Promise<void> {
    if (this.#hasReturned) return;
    this.#hasReturned = true;
    const lost = this.#ignored.find(({ promise, failure }) => failure !== undefined && !promise.isSubscribed);
    if (lost !== undefined) throw lost.failure!.error;
    const owed = [...this.#open].filter((each) => this.#isOwed(each));
    if (owed.length === 0) return;
    for (const each of owed) each.isDoubtful = each.promise.isSubscribed && each.began.turns < this.#now.turns;
    const isDoubtful = owed.some((each) => each.isDoubtful);
    const release = owed.some(({ began, promise }) => promise.isSubscribed && began.turns < this.#now.turns)
      ? hold?.()
      : undefined;
    try {
      await new Promise<void>((resolve, reject) => {
        this.#finishing = { owed: new Set(owed), isDoubtful, resolve, reject };
      });
    } finally {
      this.#finishing = undefined;
      release?.();
    }
  }

  /** Call after finish(). A task keeps no more warnings than these. */
  warnings(): string[] {
    const unawaited = [...this.#ignored, ...this.#open].filter(
      ({ isWait, promise }) => isWait && !promise.isSubscribed,
    );
    return unawaited.slice(0, MAX_TOOL_ERRORS).map(({ method, name }) => {
      const call = `${method}(${typeof name === 'string' ? `'${name}'` : ''})`;
      return `${call} was never awaited, so the code continued without its outcome. Add 'await', or '.catch()' to ignore the outcome`;
    });
  }

  #isOwed({ method, isWait, began, promise }: Operation): boolean {
    const { turns, wins } = this.#now;
    const isNew = began.turns === turns;
    if (isWait) return isNew && this.#waitEndTurn < turns && !LISTENERS.includes(method) && leadsOn(promise);
    if (!promise.isSubscribed || isNew) return true;
    return !promise.isRaced && began.wins === wins;
  }

  /** Returns whether the code gets the outcome. */
  #onEnd(operation: Operation, failure: Operation['failure']): boolean {
    const { isWait, promise } = operation;
    const { turns, ends, wins } = this.#now;
    this.#open.delete(operation);
    this.#now = { turns, ends: ends + 1, wins: wins + Number(isWait || promise.isRaced) };
    if (isWait) this.#waitEndTurn = turns;
    this.#endTurnSoon();
    operation.failure = failure;
    if (!promise.isSubscribed && (isWait || failure !== undefined)) this.#ignored.push(operation);
    const isOwed = this.#finishing?.owed.delete(operation) === true;
    if (failure === undefined) return true;
    if (!isOwed || promise.isCaught || operation.isDoubtful) {
      this.#onFailure();
      return true;
    }
    // No race can explain it. The rejection itself might come too late, after a `finally` that awaits something.
    this.#finishing!.reject(failure.error);
    return false;
  }

  #endTurnSoon(): void {
    if (this.#isTurnEnding) return;
    this.#isTurnEnding = true;
    afterMicrotasks(() => {
      this.#isTurnEnding = false;
      this.#now = { ...this.#now, turns: this.#now.turns + 1 };
      const owed = [...(this.#finishing?.owed ?? [])];
      if (owed.every(({ isWait, promise }) => isWait && !leadsOn(promise))) this.#finishing?.resolve();
    });
  }
}

/** Whether code continues after a wait, and has not raced it against anything. */
const leadsOn = (wait: OperationPromise<unknown>): boolean => wait.isSubscribed && !wait.isRaced && !wait.isCaught;
