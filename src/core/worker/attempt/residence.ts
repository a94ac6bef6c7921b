// A plain handler that waits stays in memory, with its variables and its locks. Its task is then resident: the store shows
// it as suspended and frees its slots, but still accepts its token, and resumes it only on this agent.
//
// Invariant: a wait never starts the handler again. The handler continues when it has its slots again, or its attempt
// ends as that of any running handler does.

import { exponentialMs } from '../../../base/async/backoff.js';
import { onAbort } from '../../../base/async/on-abort.js';
import { untilStored } from '../../../base/async/retry-call.js';
import { reportFailure } from '../../../base/async/service.js';
import { toClass } from '../../../base/priority.js';
import { sleep } from '../../../base/time/clock.js';
import { dispatchReleased } from '../../queue/attempt/settle.js';
import type { SettleAnswer } from '../../queue/task/store-types.js';
import { resumeResident } from '../../tasks/cached.js';
import type { ResidentAnswer, ResidentTask } from '../../tasks/effects/store.js';
import type { Suspension } from '../../workflows/engine/host.js';
import type { Residents } from '../intake/residents.js';
import type { Slot } from '../intake/slots.js';
import type { Attempt } from './attempt.js';
import type { Lifetime } from './lifetime.js';

/** The bounds of the growing interval at which a handler asks for the slots of its limits. */
const MIN_POLL_MS = 5;
const MAX_POLL_MS = 250;

export interface ResidenceDeps {
  readonly attempt: Attempt;
  readonly lifetime: Lifetime;
  readonly slot: Slot;
  readonly residents: Residents;
  /** The keys of the task's limits, if it has any. */
  readonly limits: readonly string[] | undefined;
  /** No other agent may run the handler again, so it stays for as long as a stopping agent lets handlers run. */
  readonly hasSingleAttempt: boolean;
  /** Stores the suspension. Never rejects. */
  readonly suspend: (end: Suspension) => Promise<SettleAnswer | 'abandoned'>;
  /** Ends the attempt if its handler must not continue. */
  readonly admit: () => Promise<void>;
  readonly onResumed: (resumed: ResidentAnswer) => void;
}

/** One wait in memory. */
class Stay {
  recalled = Promise.withResolvers<void>();
  readonly continued = Promise.withResolvers<void>();
  /** Resolves when the attempt has ended, to whether it must be settled. */
  readonly left = Promise.withResolvers<boolean>();
  hasLeft = false;
  /** Resolves to whether the task is running here again. */
  done: Promise<boolean> | undefined;
  /** What the branches of the handler wait for, and when the first of them gives up, by the monotonic clock. */
  readonly targets = new Set<string>();
  until = Number.POSITIVE_INFINITY;
  /** A branch has joined with a wait that the store does not know yet. */
  isOutdated = false;
  /** The handler must continue, whatever has joined. */
  isDue = false;
}

export class Residence {
  readonly #deps: ResidenceDeps;
  #stay: Stay | undefined;

  constructor(deps: ResidenceDeps) {
    this.#deps = deps;
  }

  /** True from the start of a suspension until the task runs here again. */
  get isWaiting(): boolean {
    return this.#stay !== undefined;
  }

  /**
   * Resolves when the task runs here again, which may be before the wait has ended. Never settles if the attempt ends
   * instead. A call during a stay joins it, and the stay then ends with either wait.
   */
  wait(end: Suspension): Promise<void> {
    this.#stay ??= new Stay();
    const stay = this.#stay;
    const known = stay.targets.size;
    const until = this.#now() + (end.afterMs ?? Number.POSITIVE_INFINITY);
    for (const target of end.for) stay.targets.add(target);
    if (stay.done !== undefined && (stay.targets.size > known || until < stay.until)) {
      stay.isOutdated = true;
      stay.recalled.resolve();
    }
    stay.until = Math.min(stay.until, until);
    stay.done ??= this.#reside(stay, { ...end, resident: true, keepsLocks: true });
    return stay.continued.promise;
  }

  /** The wait has ended, or another branch of the handler has begun a step. */
  recall(): void {
    if (this.#stay === undefined) return;
    this.#stay.isDue = true;
    this.#stay.recalled.resolve();
  }

  /** Call when the attempt has ended during a stay. Resolves to whether it can be settled. Never rejects. */
  leave(isAbandoned: boolean): Promise<boolean> {
    const stay = this.#stay!;
    stay.hasLeft = true;
    stay.left.resolve(!isAbandoned);
    return stay.done!;
  }

  async #reside(stay: Stay, end: Suspension): Promise<boolean> {
    const { attempt, lifetime, slot, residents, hasSingleAttempt } = this.#deps;
    const { instance } = attempt.client;
    const forget = residents.add(attempt.capability, end.for);
    const answer = await this.#deps.suspend(end);
    slot.leave();
    // The store then says what has become of the task.
    if (answer === 'abandoned' || answer.outcome !== 'settled') stay.recalled.resolve();
    else await dispatchReleased(instance, answer).catch((error) => reportFailure(instance.emitter, 'dispatch', error));
    const offStop = hasSingleAttempt ? undefined : onAbort(attempt.stopping, () => this.#discard(stay, end));
    try {
      const isRecalled = await Promise.race([
        stay.recalled.promise.then(() => true),
        stay.left.promise.then(() => false),
      ]);
      const resumed = isRecalled ? await this.#continue(stay) : undefined;
      if (resumed?.outcome === 'resumed' && !stay.hasLeft) await this.#deps.admit();
      if (resumed?.outcome === 'resumed' && !stay.hasLeft && !lifetime.isAborted) {
        this.#stay = stay.isOutdated && !stay.isDue ? stay : undefined;
        this.#deps.onResumed(resumed);
        if (this.#stay !== undefined) return this.#reside(stay, this.#widen(stay, end));
        stay.continued.resolve();
        return true;
      }
      if (resumed?.outcome === 'ended') lifetime.lose();
      if (resumed?.outcome === 'gone') this.#discard(stay, end);
      const isSettled = await stay.left.promise;
      const last = resumed?.outcome === 'resumed' ? resumed : await this.#ask(isSettled ? 'end' : 'drop');
      if (last.outcome !== 'resumed') return false;
      this.#deps.onResumed(last);
      return true;
    } catch (error) {
      // The store resumes the task elsewhere when the lease of this agent has ended.
      reportFailure(instance.emitter, 'resume a handler', error);
      lifetime.lose();
      return false;
    } finally {
      offStop?.();
      forget();
    }
  }

  /** The suspension for all waits of the stay. Its branches do not continue in between, since they would join again. */
  #widen(stay: Stay, end: Suspension): Suspension {
    stay.isOutdated = false;
    stay.recalled = Promise.withResolvers();
    const afterMs = Number.isFinite(stay.until) ? Math.max(0, Math.ceil(stay.until - this.#now())) : undefined;
    return { ...end, for: [...stay.targets], any: true, afterMs };
  }

  #now(): number {
    return this.#deps.attempt.client.instance.ports.clock.monotonic();
  }

  /** Ends the attempt without an error, which the handler would take for the outcome of its wait. */
  #discard(stay: Stay, end: Suspension): void {
    if (stay.hasLeft) return;
    stay.hasLeft = true;
    stay.left.resolve(false);
    this.#deps.lifetime.suspend(end);
  }

  /** Takes a slot of the agent, and then those of the limits. undefined: the attempt has ended first. */
  #continue(stay: Stay): Promise<ResidentAnswer | undefined> {
    const { attempt, slot, residents, limits } = this.#deps;
    const { clock } = attempt.client.instance.ports;
    const resume = async (): Promise<ResidentAnswer | undefined> => {
      for (let ms = MIN_POLL_MS; !stay.hasLeft; ms = exponentialMs(ms, MAX_POLL_MS, 1)) {
        slot.rejoin();
        await Promise.race([slot.back(toClass(attempt.priority)), stay.left.promise]);
        const answer = stay.hasLeft ? undefined : await this.#ask('continue');
        if (answer?.outcome === 'resumed') return answer;
        // The task that fills the limit may need this slot.
        slot.leave();
        if (answer?.outcome !== 'busy') return answer;
        await sleep(clock, ms);
      }
      return undefined;
    };
    return limits === undefined ? resume() : residents.inTurn(limits, resume, stay.left.promise);
  }

  #ask(action: ResidentTask['action']): Promise<ResidentAnswer> {
    const { attempt, lifetime } = this.#deps;
    const { id, token, holder } = attempt;
    const { instance } = attempt.client;
    const isOver = (): boolean => action === 'drop' || lifetime.isAbandoned;
    const retrying = { what: 'resume a handler', clock: instance.ports.clock, emitter: instance.emitter, isOver };
    return untilStored(retrying, () => resumeResident(instance, { id, token, holder, action }));
  }
}
