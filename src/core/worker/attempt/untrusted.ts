// The mark of one attempt's task, which its handler may acquire by reading untrusted work.

import { markHandled } from '../../../base/async/mark-handled.js';
import type { Await } from '../../../base/waiting.js';
import type { RunningWork } from '../../context/running-work.js';
import type { CoreInstance } from '../../instance.js';
import type { LockHolder } from '../../policies/locks/keeper.js';
import { askGuard, type GuardedAttempt, interruptUntrusted } from '../../policies/untrusted/gate.js';
import { LeaseLost } from '../../queue/task/errors.js';
import type { Origin } from '../../queue/task/origin.js';
import { passedOn, strictest, type Untrusted } from '../../queue/task/untrusted/contract.js';
import type { Host, Suspension } from '../../workflows/engine/host.js';
import type { Lifetime } from './lifetime.js';

export interface AcquiringDeps {
  readonly instance: CoreInstance;
  readonly attempt: GuardedAttempt;
  /** Repeats a call during an outage. */
  readonly retry: <T>(call: () => Promise<T>) => Promise<T>;
  /** Each ends the attempt, and suspend() returns the error for its handler. */
  readonly abandon: (why: Error) => void;
  readonly suspend: (end: Suspension) => Error | Promise<Error>;
  /** Set if the handler can wait for an approval in memory. `ask` requests it. It may resolve before the wait has ended. */
  readonly waitInMemory?: ((ask: () => Promise<Suspension>) => Promise<void>) | undefined;
}

/**
 * Stores the mark of a running task. The handler must get the untrusted data only after this resolves. Rejects with
 * SUSPENDED if a guard ends the attempt, or with LEASE_LOST. `earlier`: the acquisition of the mark that it replaces.
 */
export function acquireMark(
  { instance, attempt, retry, abandon, suspend, waitInMemory }: AcquiringDeps,
  mark: Untrusted,
  earlier?: Promise<void>,
): Promise<void> {
  const { id, token } = attempt;
  const acquire = async (): Promise<void> => {
    if (earlier !== undefined) await earlier;
    if (!(await retry(() => instance.ports.tasks.markUntrusted(id, token, mark)))) {
      const lost = LeaseLost(id);
      abandon(lost);
      throw lost;
    }
    for (;;) {
      const stop = await retry(() => interruptUntrusted(instance, attempt, mark));
      if (stop === undefined) return;
      if (!stop.needsApproval || waitInMemory === undefined) throw await suspend(stop.end);
      await waitInMemory(() => retry(() => askGuard(instance, attempt, mark)));
    }
  };
  return markHandled(acquire());
}

/** The origin of a handler's calls. It passes on the mark that the task has at the time of each call. */
export function withLiveMark(
  origin: Origin,
  host: Pick<Host, 'id' | 'defaults' | 'untrusted' | 'readUntrusted'>,
): Origin {
  return {
    ...origin,
    defaults: host.defaults,
    get untrusted() {
      return host.untrusted && passedOn(host.id, host.untrusted);
    },
    onUntrusted: (mark) => host.readUntrusted(mark),
  };
}

type WorkHost = Pick<Host, 'id' | 'untrusted' | 'readUntrusted'> & {
  refusal(error: Error): Error;
  readonly message: Pick<Origin, 'tenant' | 'budgeted'>;
  readonly mayDecide: boolean;
  readonly outerWait: Await;
  submitting(): (ids: readonly string[]) => void;
  readonly lockWait: LockHolder['waitFor'];
};

/** An attempt, for the clients that its handler uses besides `context.client`. */
export class AttemptWork implements RunningWork {
  readonly #host: WorkHost;
  readonly #lifetime: Lifetime;
  /** What code has read after the attempt ended. It can no longer reach the result of the task. */
  #late: Untrusted | undefined;

  constructor(host: WorkHost, lifetime: Lifetime) {
    this.#host = host;
    this.#lifetime = lifetime;
  }

  get untrusted(): Untrusted | undefined {
    const { id, untrusted } = this.#host;
    return strictest([untrusted && passedOn(id, untrusted), this.#late]);
  }

  get context(): object {
    return this.#host;
  }

  get tasks(): readonly string[] {
    return [this.#host.id];
  }

  get tenant(): string | undefined {
    return this.#host.message.tenant;
  }

  get isBudgeted(): boolean {
    return this.#host.message.budgeted === true;
  }

  get mayDecide(): boolean {
    return this.#host.mayDecide;
  }

  get during(): Await {
    return this.#host.outerWait;
  }

  submitting(): (ids: readonly string[]) => void {
    return this.#host.submitting();
  }

  get lockUser(): Pick<LockHolder, 'task' | 'waitFor'> {
    return { task: this.#host.id, waitFor: this.#host.lockWait };
  }

  refusal(error: Error): Error {
    return this.#host.refusal(error);
  }

  get hasReturned(): boolean {
    return this.isOver && this.#lifetime.hasHandlerEnded;
  }

  get isOver(): boolean {
    return !this.#lifetime.isOpen;
  }

  async onUntrusted(mark: Untrusted): Promise<void> {
    if (this.isOver && !this.#lifetime.isSuspended) this.#late = strictest([this.#late, mark]);
    else await this.#host.readUntrusted(mark);
  }
}
