// The locks that the sections of a workflow hold, and whether they still hold them.
//
// Invariant: when verify() resolves to true, the signal of every lock that was lost before the call has aborted. A held
// lock is lost only when it expires or when the revision of the store changes, so among many locks one read shows that
// none was lost.

import { onAbort } from '../../../base/async/on-abort.js';
import { reportFailure } from '../../../base/async/service.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import { endError, lostLock, reasonOfEnd } from '../../policies/locks/rules.js';
import type { OwnedReply, OwnedRequest } from '../../policies/locks/store.js';
import { lose } from './history.js';
import type { Host } from './host.js';

/**
 * Notifications may be lost. Well below the lease duration, during which no lock is granted after the store has lost
 * writes.
 */
export const POLL_MS = 2000;
/** Up to this many tickets are read from the store every time. */
export const MAX_REREAD = 16;
/** A timer may fire this much too early. One that is longer than Node supports fires far earlier. */
const TIMER_SLACK_MS = 5;
const NEVER = Number.POSITIVE_INFINITY;

/** The lock of a section in progress. */
export interface Holding {
  readonly token: number;
  /** Aborts if the lock is lost, or the attempt ends. */
  readonly signal: AbortSignal;
  extend(ms: number): Promise<void>;
}

export interface Held {
  /** The lock step of the section. */
  readonly step: string;
  readonly request: OwnedRequest;
  readonly token: number;
  readonly abort: AbortController;
  /** By the monotonic clock. */
  readonly heldAt: number;
  /** By the clock of the store. */
  endsAt: number;
  /** Whether the last check got its answer. A check that reached the store after the release would take the lock again. */
  checked: Promise<boolean>;
}

/** What one turn of an HTTP agent can pass to the next. */
export interface KnownLocks {
  /** By ticket. */
  readonly locks: Map<string, Held>;
  /** At which all locks were checked. */
  revision: string | undefined;
  /** No lock expires earlier. */
  firstExpiry: number;
}

const nothingKnown = (): KnownLocks => ({ locks: new Map(), revision: undefined, firstExpiry: NEVER });

export class HeldLocks {
  readonly #host: Host;
  readonly #instance: CoreInstance;
  readonly #follow: (ticket: string, onChange: () => void) => Promise<Cancel>;
  readonly #subscriptions = new Map<Held, Cancel>();
  readonly #expiryTimers = new Map<Held, Cancel>();
  #known = nothingKnown();
  #cancelPoll: Cancel | undefined;
  #isStopped = false;

  constructor(host: Host, follow: (ticket: string, onChange: () => void) => Promise<Cancel>) {
    this.#host = host;
    this.#instance = host.client.instance;
    this.#follow = follow;
  }

  get(ticket: string): Held | undefined {
    return this.#known.locks.get(ticket);
  }

  holding(held: Held): Holding {
    return { token: held.token, signal: held.abort.signal, extend: (ms) => this.#extend(held, ms) };
  }

  /** `answer`: the store's last answer to the request. */
  async watch(step: string, request: OwnedRequest, token: number, answer: OwnedReply): Promise<void> {
    const held = this.get(request.ticket) ?? (await this.#add(step, request, token));
    this.#apply(held, answer);
    this.#pollLater();
  }

  delete(held: Held): void {
    this.#known.locks.delete(held.request.ticket);
    for (const cancels of [this.#subscriptions, this.#expiryTimers]) {
      cancels.get(held)?.();
      cancels.delete(held);
    }
  }

  /** Takes over the locks of the previous turn. Resolves to false if they are few, or could not be verified. */
  async adopt(known: KnownLocks): Promise<boolean> {
    if (known.locks.size <= MAX_REREAD) return false;
    this.#known = known;
    if (await this.verify()) return true;
    this.#known = nothingKnown();
    return false;
  }

  /** Resolves to false if the store has not answered for every lock. Never rejects. */
  async verify(): Promise<boolean> {
    const known = this.#known;
    this.#pollLater();
    const current = known.locks.size > MAX_REREAD ? await this.#readRevision() : undefined;
    const isCurrent = current !== undefined && current.revision === known.revision;
    if (isCurrent && current.now < known.firstExpiry) return true;
    const suspects = [...known.locks.values()].filter(({ endsAt }) => !isCurrent || endsAt <= current.now);
    const isVerified = (await Promise.all(suspects.map((held) => this.#check(held)))).every(Boolean);
    if (!isVerified) return false;
    known.revision = current?.revision;
    known.firstExpiry = [...known.locks.values()].reduce((first, { endsAt }) => Math.min(first, endsAt), NEVER);
    return true;
  }

  /** Ends the watching. With `isPassedOn`, the result is for adopt(). */
  stop(isPassedOn: boolean): KnownLocks {
    const known = this.#known;
    this.#isStopped = true;
    this.#known = nothingKnown();
    this.#cancelPoll?.();
    for (const cancel of [...this.#subscriptions.values(), ...this.#expiryTimers.values()]) cancel();
    // Steps of the sections may still run.
    if (!isPassedOn)
      for (const { abort } of known.locks.values()) onAbort(this.#host.signal, (reason) => abort.abort(reason));
    return known;
  }

  async #add(step: string, request: OwnedRequest, token: number): Promise<Held> {
    const heldAt = this.#instance.ports.clock.monotonic();
    const checked = Promise.resolve(true);
    const held: Held = { step, request, token, heldAt, checked, abort: new AbortController(), endsAt: NEVER };
    if (this.#isStopped) return held;
    this.#known.locks.set(request.ticket, held);
    const unsubscribe = await this.#follow(request.ticket, () => void this.#check(held));
    if (this.get(request.ticket) === held) this.#subscriptions.set(held, unsubscribe);
    else unsubscribe();
    return held;
  }

  async #readRevision(): Promise<{ readonly now: number; readonly revision: string } | undefined> {
    const { ports, emitter } = this.#instance;
    try {
      const { now, revision } = await ports.locks.revision(this.#host.id, this.#host.token);
      return revision === undefined ? undefined : { now, revision };
    } catch (error) {
      reportFailure(emitter, 'check a lock', error);
      return undefined;
    }
  }

  /** The locks of a cached workflow are not polled: it verifies them when it resumes. */
  #pollLater(): void {
    if (this.#cancelPoll !== undefined || this.#known.locks.size === 0) return;
    this.#cancelPoll = this.#instance.ports.clock.after(POLL_MS, async () => {
      const isCached = this.#host.isCached;
      if (!isCached) await this.verify();
      this.#cancelPoll = undefined;
      if (!isCached) this.#pollLater();
    });
  }

  #isHeld(held: Held): boolean {
    return this.get(held.request.ticket) === held && !held.abort.signal.aborted;
  }

  #check(held: Held): Promise<boolean> {
    const { emitter, ports } = this.#instance;
    const check = async (): Promise<boolean> => {
      if (this.#host.isCached) return false;
      if (!this.#isHeld(held)) return !this.#isStopped;
      try {
        return this.#apply(held, await ports.locks.own(held.request));
      } catch (error) {
        reportFailure(emitter, 'check a lock', error);
        return false;
      }
    };
    held.checked = held.checked.then(check);
    return held.checked;
  }

  /** Returns false if the answer cannot be acted on, or ends the attempt. */
  #apply(held: Held, answer: OwnedReply): boolean {
    if (!this.#isHeld(held)) return !this.#isStopped;
    const { lock } = held.request;
    if (answer.outcome === 'held' && answer.token === held.token) {
      this.#expireAt(held, answer.endsAt ?? NEVER, answer.now);
      return true;
    }
    if (this.#host.isCached) return false;
    if (answer.outcome === 'ended') {
      this.#expireAt(held, NEVER, answer.now);
      held.abort.abort(endError(lock, answer.why));
      const { id: holder, emitter } = this.#instance;
      emitter.emit('lock.lost', { lock, holder, task: this.#host.id, why: reasonOfEnd(answer.why) });
      return true;
    }
    if (answer.outcome === 'stale') lose(this.#host);
    // The next attempt waits for the lock before its code runs.
    else this.#host.handBack(lostLock(lock, 'Redis lost its latest changes'));
    return false;
  }

  #expireAt(held: Held, endsAt: number, now: number): void {
    held.endsAt = endsAt;
    this.#known.firstExpiry = Math.min(this.#known.firstExpiry, endsAt);
    this.#expiryTimers.get(held)?.();
    if (endsAt === NEVER) return;
    const { clock } = this.#instance.ports;
    const dueAt = clock.monotonic() + endsAt - now;
    const onDue = async (): Promise<void> => {
      const isAnswered = await this.#check(held);
      // The store frees the lock even if this process cannot reach it.
      if (!isAnswered && held.endsAt === endsAt && clock.monotonic() + TIMER_SLACK_MS >= dueAt)
        this.#apply(held, { now: endsAt, outcome: 'ended', why: { cause: 'expired' } });
    };
    this.#expiryTimers.set(held, clock.after(endsAt - now, onDue));
  }

  async #extend(held: Held, ms: number): Promise<void> {
    const { ticket, lock } = held.request;
    const { id, ports } = this.#instance;
    const answer = this.#isHeld(held) && !this.#host.isCached ? await ports.locks.extend(id, ticket, ms) : undefined;
    if (answer?.endsAt !== undefined && this.#isHeld(held)) this.#expireAt(held, answer.endsAt, answer.now);
    await this.#check(held);
    held.abort.signal.throwIfAborted();
    if (answer === undefined) throw lostLock(lock, 'it was released');
  }
}
