// The sections that a workflow runs under locks. A section begins and ends with a step in the history, so a replay
// takes no lock for a section that has ended. lock-tickets.ts holds the locks of the others.

import { AsyncLocalStorage } from 'node:async_hooks';
import { afterMicrotasks } from '../../../base/async/event-loop.js';
import type { Cancel } from '../../../base/time/clock.js';
import { plainTime } from '../../../base/time/temporal.js';
import { checkAcquireOptions } from '../../policies/locks/client.js';
import type { HeldLock, LockOptions, WorkflowLocks } from '../../policies/locks/keeper.js';
import { checkTime, lostLock } from '../../policies/locks/rules.js';
import { unlockStepOf } from '../histories/history.js';
import { shortKey } from './context-steps.js';
import type { Holding } from './held-locks.js';
import type { Acquired, LockTickets } from './lock-tickets.js';
import type { CodeStep, Engine, LockStep, Step } from './step.js';

interface Section {
  readonly ticket: string;
  /** undefined: the section has ended before, and is being replayed. */
  readonly holding: Holding | undefined;
}

/** Where in a workflow the calling code runs. */
interface Scope {
  readonly owner: LockSections;
  /** The outermost first. */
  readonly sections: readonly Section[];
  readonly isInStep: boolean;
  readonly step?: string;
}

const scopes = new AsyncLocalStorage<Scope>();

export class LockSections implements WorkflowLocks {
  readonly #engine: Engine;
  readonly #capability: string;
  readonly #tickets: LockTickets | undefined;
  readonly #outermost: Scope = { owner: this, sections: [], isInStep: false };
  /** By lock: how many sections the code has begun. */
  readonly #counts = new Map<string, number>();
  /** The tickets of sections that an error has ended, until it is clear that the workflow continues. */
  readonly #failed: string[] = [];
  /** How many sections an error is ending. */
  #failing = 0;

  /** Without `tickets` the code is only replayed, and no lock is taken. */
  constructor(engine: Engine, capability: string, tickets?: LockTickets) {
    this.#capability = capability;
    this.#engine = engine;
    this.#tickets = tickets;
  }

  section<T>(lock: string, work: (held: HeldLock) => T | Promise<T>, options?: LockOptions): Promise<T> | undefined {
    if (this.#scope.isInStep) return undefined;
    const count = (this.#counts.get(lock) ?? 0) + 1;
    this.#counts.set(lock, count);
    const name = this.#engine.progress.code.owners.stored(this.#capability, `#lock ${count}:${shortKey(String(lock))}`);
    return this.#engine.expose(this.#run(name, lock, work, options), [name, unlockStepOf(name)]);
  }

  within(): readonly string[] {
    return this.#scope.sections.map(({ ticket }) => ticket);
  }

  /** The name of the step whose code is calling. */
  get enclosingStep(): string | undefined {
    return this.#scope.step;
  }

  hold(): Cancel {
    return this.#tickets?.hold() ?? (() => undefined);
  }

  /** Ties a step to the sections around the calling code: it does not start if one of them has lost its lock. */
  scoped<T>(step: Step<T>): Step<T> {
    const { sections } = this.#scope;
    const refusal = (): unknown =>
      sections.find(({ holding }) => holding?.signal.aborted)?.holding?.signal.reason ?? step.refusal?.();
    if (step.kind !== 'step') return sections.length === 0 ? step : { ...step, refusal };
    const scope = { owner: this, sections, isInStep: true, step: step.name };
    return Object.assign({}, step, { refusal, act: (key: string) => scopes.run(scope, step.act, key) });
  }

  get #scope(): Scope {
    const scope = scopes.getStore();
    return scope?.owner === this ? scope : this.#outermost;
  }

  async #run<T>(
    name: string,
    lock: string,
    work: (held: HeldLock) => T | Promise<T>,
    options?: LockOptions,
  ): Promise<T> {
    const outer = this.#scope;
    const checked = { ...checkAcquireOptions(lock, options), within: this.within() };
    const step = { kind: 'lock', name, read: ({ output }) => output as Acquired } as LockStep<Acquired>;
    const acquire = (): Promise<Acquired | undefined> => this.#engine.begin(step);
    // A replay for compensation has no result for a section that was added to the code later.
    const { ticket = '', token = 0 } = (await (this.#tickets?.acquire(this.#engine, step, checked) ?? acquire())) ?? {};
    const holding = this.#tickets?.holding(ticket);
    const release = (): Promise<void> => unlock().catch(() => undefined);
    const held: HeldLock = {
      lock,
      token: holding?.token ?? token,
      signal: holding?.signal ?? new AbortController().signal,
      extend: this.#extender(name, lock, holding),
      release,
      [Symbol.asyncDispose]: release,
    };
    let unlocking: Promise<void> | undefined;
    const unlock = (): Promise<void> => {
      unlocking ??= scopes.run(outer, () => this.#unlock(name, ticket, () => holding?.signal.throwIfAborted()));
      return unlocking;
    };
    let result: T;
    try {
      result = await scopes.run({ ...outer, sections: [...outer.sections, { ticket, holding }] }, work, held);
    } catch (error) {
      if (unlocking === undefined) await this.#fail(name, lock, ticket, error);
      throw error;
    }
    await unlock();
    return result;
  }

  /** Outside of steps each call is a step, so that a replay does not extend the lock again. */
  #extender(section: string, lock: string, holding: Holding | undefined): HeldLock['extend'] {
    let count = 0;
    return async (given) => {
      const ms = plainTime(given, 'extend');
      checkTime('the time', ms, 1);
      const act = (): Promise<void> => holding?.extend(ms) ?? Promise.reject(lostLock(lock, 'it was released'));
      if (this.#scope.isInStep) return act();
      count += 1;
      const name = `#extend ${count} ${section}`;
      return this.#engine.expose(this.#engine.begin(codeStep(name, act)), [name]);
    };
  }

  /** The lock is released only after the end of the section is stored. Otherwise a replay would find it lost. */
  async #unlock(name: string, ticket: string, check: () => void): Promise<void> {
    try {
      await this.#engine.begin(codeStep(unlockStepOf(name), check));
    } finally {
      this.#tickets?.release(ticket);
    }
  }

  /**
   * Ends a section with a failed step. If the error ends the attempt, the next one repeats that step with the step that
   * caused the error, and so continues the section. The lock is then kept for it.
   */
  async #fail(name: string, lock: string, ticket: string, error: unknown): Promise<void> {
    const fail = (): never => {
      throw new Error(`The section under lock '${lock}' ended with an error.`);
    };
    this.#failing += 1;
    await Promise.allSettled([this.#engine.begin({ ...codeStep(unlockStepOf(name), fail), passesOn: { error } })]);
    this.#failing -= 1;
    // The next attempt has to ask for a lost lock again.
    if (this.#tickets?.holding(ticket)?.signal.aborted === true) this.#tickets.release(ticket);
    else this.#failed.push(ticket);
    const endHold = this.hold();
    afterMicrotasks(() => {
      if (this.#failing === 0) for (const each of this.#failed.splice(0)) this.#tickets?.release(each);
      endHold();
    });
  }
}

const codeStep = (name: string, act: () => unknown): CodeStep<void> => ({
  kind: 'step',
  name,
  act,
  isBookkeeping: true,
  read: () => undefined,
});
