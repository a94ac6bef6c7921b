// A plain handler may race once() or a request against a wait. When it starts again, both have ended, and whichever
// record is read faster would win. The handler would then take the other branch, with its effects, too.
//
// Invariant: before the code begins further work, the order in which it has received concurrent outcomes is stored, and
// later runs receive them in that order. An outcome waits only for records that are being read, and never for work that
// the code has not begun or that runs again, so a run that does something else cannot hang.

import { afterMicrotasks } from '../../../base/async/event-loop.js';
import { digestOf } from '../../../base/json/digest.js';

export interface OutcomeOrderDeps {
  /** The lists that earlier runs have stored. Unset in the first run. Never rejects. */
  readonly earlier: Promise<readonly (readonly string[])[]> | undefined;
  /** Stores a list before any later record of the task. Lists are numbered from 1. */
  readonly write: (number: number, ids: readonly string[]) => void;
}

/** An operation of the code, from its call until the code has its outcome. */
export interface OrderedCall {
  /** The operation has no recorded outcome, and runs now. */
  onRun(): void;
  /** The operation has ended. Calls `deliver` when the code may have the outcome. */
  onEnd(deliver: () => void): void;
}

interface Operation {
  readonly identity: readonly unknown[];
  /** Its position in the stored order, while its record is being read. */
  place?: number | undefined;
  isRunning?: true;
  /** It has run again, so its earlier position no longer applies. */
  hasMoved?: true;
  deliver?: () => void;
}

const idOf = ({ identity }: Operation): string => digestOf(identity).slice(0, 12);

export class OutcomeOrder {
  readonly #write: OutcomeOrderDeps['write'];
  /** By method and subject: how often the code has called it. */
  readonly #counts = new Map<string, number>();
  readonly #open = new Set<Operation>();
  /** By id. undefined until the stored lists are read. */
  #places: Map<string, number> | undefined;
  #lists = 0;
  /** The open operations that have a place, the last one first. */
  readonly #expected: Operation[] = [];
  /** The others that have ended, and wait for those. */
  readonly #held = new Set<Operation>();
  #unstored: Operation[] = [];
  /** The history alone orders the waits of a handler that has no other operations. */
  #hasEffects = false;
  #isScheduled = false;
  #isClosed = false;

  constructor({ earlier, write }: OutcomeOrderDeps) {
    this.#write = write;
    if (earlier === undefined) this.#places = new Map();
    void earlier?.then((lists) => {
      this.#lists = lists.length;
      this.#places = new Map(lists.flat().map((id, place) => [id, place]));
      for (const operation of this.#open) this.#expect(operation);
      this.#schedule();
    });
  }

  /** `subject`: its key or target. `isWait`: the history records it. */
  begin(method: string, subject: string, isWait: boolean): OrderedCall {
    this.#hasEffects ||= !isWait;
    this.#store();
    const count = (this.#counts.get(`${method} ${subject}`) ?? 0) + 1;
    this.#counts.set(`${method} ${subject}`, count);
    const operation: Operation = { identity: [method, subject, count] };
    this.#open.add(operation);
    this.#expect(operation);
    return {
      onRun: () => this.#onRun(operation),
      onEnd: (deliver) => this.#onEnd(operation, deliver),
    };
  }

  /** The code has thrown, so the work that its other branches begin is no reaction to an outcome. */
  close(): void {
    this.#isClosed = true;
  }

  #store(): void {
    if (this.#unstored.length === 0 || !this.#hasEffects || this.#isClosed) return;
    this.#write(++this.#lists, this.#unstored.map(idOf));
    this.#unstored = [];
  }

  #expect(operation: Operation): void {
    const place = this.#places?.size ? this.#places.get(idOf(operation)) : undefined;
    if (place === undefined) return;
    if (operation.isRunning) {
      operation.hasMoved = true;
      return;
    }
    operation.place = place;
    this.#held.delete(operation);
    const before = this.#expected.findIndex((other) => other.place! < place);
    this.#expected.splice(before < 0 ? this.#expected.length : before, 0, operation);
  }

  #onRun(operation: Operation): void {
    operation.isRunning = true;
    if (operation.place === undefined) return;
    operation.place = undefined;
    operation.hasMoved = true;
    this.#expected.splice(this.#expected.indexOf(operation), 1);
    this.#schedule();
  }

  #onEnd(operation: Operation, deliver: () => void): void {
    operation.deliver = deliver;
    if (this.#places?.size === 0 && this.#held.size === 0) {
      this.#deliver(operation);
      return;
    }
    if (operation.place === undefined) this.#held.add(operation);
    this.#schedule();
  }

  /** Between two outcomes the code runs until it has to wait, and so begins the operations that follow from the first. */
  #schedule(): void {
    if (this.#isScheduled || this.#places === undefined) return;
    this.#isScheduled = true;
    afterMicrotasks(() => {
      this.#isScheduled = false;
      const next = this.#expected.at(-1) ?? this.#held.values().next().value;
      if (next?.deliver === undefined) return;
      if (!this.#held.delete(next)) this.#expected.pop();
      this.#deliver(next);
      this.#schedule();
    });
  }

  #deliver(operation: Operation): void {
    this.#open.delete(operation);
    if (operation.place === undefined && (this.#open.size > 0 || operation.hasMoved)) this.#unstored.push(operation);
    operation.deliver!();
  }
}
