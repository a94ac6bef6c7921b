// Decides, from the order of an attempt's work and outcomes, which awaited tasks its code may have done without.
//
// Invariant: a task that the error of a failed attempt does not name stays wanted only if the code has begun no work
// since it first received an outcome while it waited for that task. The order cannot tell a race from Promise.all(), so
// it errs towards superseding: the code then fails because of that task in its next attempt, and names it. A task that
// the error names stays wanted unless the code has begun an effect, such as a fallback, since it received the failure.
import { hasUndoKey } from '../../queue/task/rules/of-workflow.js';

/** The waits of one Promise.all() begin within this time. Work that follows a timer in plain code begins later. */
const TOGETHER_MS = 250;

/** A step, a once() or a wait through a client. */
export interface OrderedWork {
  /** How many outcomes the code had received when it began. */
  readonly after: number;
  readonly beganAt: number;
  /** Set when the code has received its outcome: how many it had received then, including this one. */
  receivedAs?: number;
}

export class WaitOrder {
  #begun = 0;
  #outcomes = 0;
  /** How many outcomes the code had received when it began its last effect. */
  #lastEffectAfter = 0;
  #latest: OrderedWork | undefined;
  #called: OrderedWork | undefined;
  readonly #submitted = new Map<string, OrderedWork>();
  #isClosed = false;

  /** A step or a once(). */
  begin(nowMs: number): OrderedWork {
    const work = this.#begin(nowMs);
    this.#onEffect(work);
    return work;
  }

  #onEffect({ after }: OrderedWork): void {
    if (!this.#isClosed) this.#lastEffectAfter = Math.max(this.#lastEffectAfter, after);
  }

  #begin(nowMs: number): OrderedWork {
    this.#begun += 1;
    const work = { after: this.#outcomes, beganAt: nowMs, ...this.#called };
    if (!this.#isClosed && work.after >= (this.#latest?.after ?? 0)) this.#latest = work;
    return work;
  }

  /** For a step that the code calls now, but that begins only once the history is open. */
  deferred<Open, T>(nowMs: number, begin: (open: Open) => T): (open: Open) => T {
    const called = { after: this.#outcomes, beganAt: nowMs };
    return (open) => {
      this.#called = called;
      try {
        return begin(open);
      } finally {
        this.#called = undefined;
      }
    };
  }

  /**
   * Call when the code submits work, and the result when that is stored. Other work or a timer may win a race
   * before the wait for it begins. If either was possible, that wait counts from the submission.
   */
  submitting(nowMs: number): (ids: readonly string[], storedMs: number) => void {
    const called = { after: this.#outcomes, beganAt: nowMs };
    this.#onEffect(called);
    return (ids, storedMs) => {
      if (this.#begun <= called.after && storedMs - nowMs < TOGETHER_MS) return;
      for (const id of ids) this.#submitted.set(id, called);
    };
  }

  /** A wait through a client. */
  beginWait(id: string, nowMs: number): OrderedWork {
    const called = this.#submitted.get(id);
    this.#submitted.delete(id);
    return { ...this.#begin(nowMs), ...called };
  }

  /** Call just before the code gets the outcome. */
  receive(work: OrderedWork | undefined): void {
    if (work === undefined || this.#isClosed) return;
    this.#outcomes += 1;
    work.receivedAs ??= this.#outcomes;
  }

  /** The code has thrown, and reacts to nothing else. */
  close(): void {
    this.#isClosed = true;
  }

  /**
   * Whether the code of `task` has begun an effect since it received the outcome of this work. Compensation continues
   * with the other steps after a failure, which is no fallback.
   */
  mayHaveReplaced(work: OrderedWork | undefined, task: string): boolean {
    if (hasUndoKey(task)) return false;
    return work?.receivedAs !== undefined && this.#lastEffectAfter >= work.receivedAs;
  }

  /** The effects of a workflow are steps. A handler may also react in plain code, to a failure or to its own timer. */
  mayHaveLeft(work: OrderedWork, isWorkflow: boolean): boolean {
    const { after, beganAt } = this.#latest ?? work;
    return (
      after > work.after || (!isWorkflow && (work.receivedAs !== undefined || beganAt - work.beganAt >= TOGETHER_MS))
    );
  }
}
