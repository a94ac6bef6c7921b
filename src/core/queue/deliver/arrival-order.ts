// Keeps published tasks in the order of their arrival where that order matters.
//
// Invariant: only the manager that reads the ingest queue stores such a task, because only it sees them all in order.
// It submits many at a time, each with a Turn, and Redis refuses one whose predecessor has not passed. An agent that
// takes the original submits it with a turn that never comes, and so only learns whether the task is known.

import { type Clock, sleep } from '../../../base/time/clock.js';
import type { TaskMessage } from '../../tasks/contract.js';
import type { Turn } from '../submit/store.js';

/** The maximum time for which a manager leaves a burst of published tasks to the agents (app/manager/head-start.ts). */
export const HEAD_START_MS = 5000;
/** An agent waits for the manager in these steps, and then defers the message. */
const WAITS_MS = [10, 20, 40, 80, 150, 300, 400];
/** While it waits, an agent asks the managers this often to end their head start. One of them may be new. */
const HURRY_MS = 100;

/** No submission has the number 0. */
export const NEVER: Turn = { number: -1, after: [0] };

/** Nothing was stored, because an earlier task must be stored first. */
export class OutOfTurn extends Error {}

/** What the order of storing decides: the positions in an order key, and which input of a unique key runs. */
export function orderedBy({ order_key, unique }: TaskMessage): string[] {
  const subjects = order_key === undefined ? [] : [`order ${order_key}`];
  return unique === undefined ? subjects : [...subjects, `unique ${unique.key}`];
}

let lastTurn = 0;

/** Gives each list of subjects a turn, after the latest earlier one of each of its subjects. */
export function turnsOf(subjectsOfEach: readonly (readonly string[])[]): Turn[] {
  const latest = new Map<string, number>();
  return subjectsOfEach.map((subjects) => {
    const turn = { number: ++lastTurn, after: subjects.flatMap((subject) => latest.get(subject) ?? []) };
    for (const subject of subjects) latest.set(subject, turn.number);
    return turn;
  });
}

export class ArrivalOrder {
  /** Whether this process has stored the latest published task that it tried to store, ahead of the manager. */
  isAheadOfManager = false;
  readonly #clock: Clock;
  readonly #hurry: () => void;
  #hurriedAt = Number.NEGATIVE_INFINITY;
  /** The latest wait was in vain. More waits would only keep slots from other tasks. */
  #isManagerLate = false;

  constructor(clock: Clock, hurry: () => void) {
    this.#clock = clock;
    this.#hurry = hurry;
  }

  /** Repeats `store` for a moment while it rejects with OutOfTurn. The manager usually has its copy at the same time. */
  async awaitManager<T>(store: () => Promise<T>): Promise<T> {
    for (let tries = 0; ; tries++) {
      try {
        const stored = await store();
        this.#isManagerLate = false;
        return stored;
      } catch (error) {
        if (!(error instanceof OutOfTurn)) throw error;
        if (tries === WAITS_MS.length) this.#isManagerLate = true;
        // The first two tries often fail although the manager is prompt.
        if (tries >= 2 || this.#isManagerLate) this.#hurryManagers();
        if (this.#isManagerLate) throw error;
        await sleep(this.#clock, WAITS_MS[tries]!);
      }
    }
  }

  #hurryManagers(): void {
    const now = this.#clock.monotonic();
    if (now - this.#hurriedAt < HURRY_MS) return;
    this.#hurriedAt = now;
    this.#hurry();
  }
}
