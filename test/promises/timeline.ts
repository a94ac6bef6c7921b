// Runs the actions of disturbances at exact moments of one customer's work, so that a plan repeats its trial.
import type { Call, Interference } from './judges/services.js';

/** The customer whose work marks the moments. The other works concurrently, and is disturbed wherever it happens to be. */
export const TARGET = 'acme';

/**
 * In order. At `plan`, `decide`, `answer` and `track`, the provider has billed a call but not responded. At `credit` and
 * `refund`, the bank has paid but not responded.
 */
export const MOMENTS = [
  'queued',
  'plan',
  'credit',
  'decide',
  'approval',
  'approved',
  'refund',
  'answer',
  'ended',
  'asked again',
  'track',
] as const;
export type Moment = (typeof MOMENTS)[number];

/** Whether none of the ticket's code is running. */
export const isIdleAt = (moment: Moment): boolean => ['queued', 'approval', 'ended'].includes(moment);

type Action = (now: Moment) => unknown;
type Name = Call['name'];

export class Timeline implements Interference {
  /** Each is asked before a call of the target, and may return an HTTP status with which the call fails. */
  readonly failures: ((name: Name) => number | undefined | Promise<number | undefined>)[] = [];
  /** Each is asked after a call of the target, and may delay or drop the response. */
  readonly delays: ((name: Name) => Promise<'drop' | undefined>)[] = [];
  readonly #actions: { readonly index: number; readonly action: Action }[] = [];
  readonly #running = new Set<Promise<unknown>>();
  readonly #errors: unknown[] = [];

  /** If another disturbance makes the work skip this moment, the action runs at the next one. */
  at(moment: Moment, action: Action): void {
    this.#actions.push({ index: MOMENTS.indexOf(moment), action });
    this.#actions.sort((a, b) => a.index - b.index);
  }

  async reach(moment: Moment): Promise<void> {
    const due = this.#actions.splice(0, this.#actions.filter(({ index }) => index <= MOMENTS.indexOf(moment)).length);
    if (due.length === 0) return;
    const done = (async () => {
      for (const { action } of due) await action(moment);
    })();
    this.meanwhile(done);
    await done;
  }

  /** The work continues during this, but the trial does not proceed to its next phase. */
  meanwhile(activity: Promise<unknown>): void {
    this.#running.add(activity);
    void activity.catch((error) => this.#errors.push(error)).then(() => this.#running.delete(activity));
  }

  /** Throws if an action has failed. */
  isBusy(): boolean {
    if (this.#errors.length > 0) throw this.#errors[0];
    return this.#running.size > 0;
  }

  async before({ customer, name }: Call): Promise<number | undefined> {
    if (customer !== TARGET) return undefined;
    for (const failure of this.failures) {
      const status = await failure(name);
      if (status !== undefined) return status;
    }
    return undefined;
  }

  async after({ customer, name }: Call): Promise<'drop' | undefined> {
    if (customer !== TARGET) return undefined;
    if (name !== 'look_up' && name !== 'reopen') await this.reach(name === 'cheque' ? 'refund' : name);
    return (await Promise.all(this.delays.map((delay) => delay(name)))).find(Boolean);
  }
}
