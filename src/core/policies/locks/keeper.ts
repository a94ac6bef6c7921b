// Tracks the locks that this process holds or waits for: renews its lease, follows the state of its tickets, and
// notifies a holder of a lost lock before that lock can be granted again.

import { Memoized } from '../../../base/async/memoized.js';
import { onAbort } from '../../../base/async/on-abort.js';
import { inBackground, type Loop, repeat } from '../../../base/async/service.js';
import { within } from '../../../base/async/within.js';
import { Closed } from '../../../base/errors/errors.js';
import type { PriorityClass } from '../../../base/priority.js';
import type { Cancel, Clock, Names } from '../../../base/time/clock.js';
import { type Duration, plainTime } from '../../../base/time/temporal.js';
import type { Emitter } from '../../emitter.js';
import type { LockMode } from './contract.js';
import { Deadlock } from './errors.js';
import type { LockStore } from './redis-store.js';
import { checkTime, cycleError, DEADLOCK_BACKOFF_MS, describeCycle, forcedBy, heldError, lostLock } from './rules.js';
import {
  type Cycle,
  GONE_MS,
  type Held,
  type LockNotice,
  type LockRequest,
  type NoticeConnection,
  type TicketState,
} from './store.js';

export interface LockOptions {
  /** 'exclusive' (default): a single holder. 'shared': held together with other 'shared' holders. */
  readonly mode?: LockMode;
  /** How long to wait, in ms, before rejecting with LOCK_HELD. 0: do not wait. Default: no limit. */
  readonly waitMs?: Duration;
  /** The lock expires after this many ms unless extended. Default: held until it is released or its process exits. */
  readonly ttlMs?: Duration;
  /** Aborts the wait, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

/** While a request is waiting, poll at this interval in case a notice was lost. */
const POLL_MS = 2000;
/** Without the notice connection, managers may consider this process dead unless it renews its lease this often. */
const DISCONNECTED_POLL_MS = 300;
/**
 * A disconnected process that cannot renew its lease gives up its locks after this time, before managers reassign them.
 */
const DISCONNECTED_VALID_MS = GONE_MS;

/** How long stop() waits for Redis. */
const CLOSE_MS = 1000;

/** The party on whose behalf a lock is requested. */
export interface LockHolder {
  /** The task whose handler makes the request. */
  readonly task?: string;
  readonly priority: PriorityClass;
  /** When the holder started work, in ms since 1970. */
  readonly began?: number;
  /** Tickets that the holder holds throughout. */
  readonly within?: readonly string[];
  /** Aborts when the attempt ends, which releases all of the holder's locks. */
  readonly signal?: AbortSignal;
  /** Set if the handler is still running when `signal` aborts. It keeps its locks until this resolves. */
  readonly returned?: Promise<void> | undefined;
  /** Set while the task runs as a workflow. */
  readonly workflow?: WorkflowLocks | undefined;
  /** Wraps the wait for a lock. `refuse` ends the wait with an error, as the victim of a deadlock. */
  readonly waitFor?:
    | ((lock: string, granted: Promise<HeldLock>, refuse: (why: Error) => void) => Promise<HeldLock>)
    | undefined;
}

/** The locks of a workflow, which last across its waits. */
export interface WorkflowLocks {
  /** Runs `work` under a workflow lock. Returns undefined inside a step, which acquires a process lock instead. */
  section<T>(lock: string, work: (held: HeldLock) => T | Promise<T>, options?: LockOptions): Promise<T> | undefined;
  /** The tickets of the sections that enclose the caller. */
  within(): readonly string[];
  /** Keeps the workflow from suspending, which would free the locks of its process, until the returned function is called. */
  hold(): Cancel;
}

export interface AcquireOptions {
  readonly lock: string;
  readonly mode: LockMode;
  /** Undefined: no limit. */
  readonly waitMs: number | undefined;
  readonly ttlMs: number | undefined;
  /** Aborts the wait. */
  readonly signal: AbortSignal | undefined;
  /** Tickets that the caller holds until it has released this lock. */
  readonly within: readonly string[];
}

/** A lock that is held. `await using` releases it at the end of the block. */
export interface HeldLock extends AsyncDisposable {
  /** The name of the lock. */
  readonly lock: string;
  /**
   * The fencing token, which increases with every grant. Send it with every write, and have the protected resource
   * reject a token lower than the highest it has seen.
   */
  readonly token: number;
  /** Aborts when the lock is lost, before it can be granted again. `reason` is the error. */
  readonly signal: AbortSignal;
  /** Sets the expiry to `ms` from now, if the lock was acquired with `ttlMs`. Rejects with LOCK_LOST. */
  extend(this: void, ms: Duration): Promise<void>;
  /**
   * Releases the lock. Never rejects: if Redis is unavailable, the lock is released when Redis recovers or this
   * process's lease expires.
   */
  release(this: void): Promise<void>;
}

export interface KeeperDeps {
  readonly store: LockStore;
  readonly clock: Clock;
  readonly names: Names;
  readonly emitter: Emitter;
  readonly instance: string;
  readonly leaseMs: number;
}

/** A lock that a task acquired before it was dispatched to this process. */
interface TaskLock {
  readonly lock: string;
  readonly token: number;
  readonly lost: (why: Error, isForgotten: boolean) => void;
}

type Phase = 'requesting' | 'waits' | 'held' | 'ended';

interface Claim {
  readonly request: LockRequest;
  readonly requestedAt: number;
  readonly abort: AbortController;
  phase: Phase;
  contended: boolean;
  /** A grant notice that arrived before the reply to the request. */
  early?: Held;
  token: number;
  heldAt: number;
  endsAt: number | undefined;
  /** When the recovery ends. No lock is granted until then. */
  recoversAt: number | undefined;
  /** Settles the caller's promise. */
  resolve: (lock: HeldLock) => void;
  reject: (why: unknown) => void;
  readonly offs: Cancel[];
  cancelEnd: Cancel;
  readonly endHold: Cancel | undefined;
  readonly holder: LockHolder;
}

export class LockKeeper {
  readonly #deps: KeeperDeps;
  readonly #claims = new Map<string, Claim>();
  /** By ticket. */
  readonly #watched = new Map<string, TaskLock>();
  /** Watched tickets that the last poll did not find. Their attempts may be ending. */
  #missing: ReadonlySet<string> = new Set();
  /** By task-owned ticket. */
  readonly #followers = new Map<string, () => void>();
  readonly #followersOfAll: ((ticket: string) => void)[] = [];
  /** Tickets that have ended locally, but may still exist in the store. */
  readonly #leftovers = new Set<string>();
  readonly #loop: Loop;
  readonly #listening: Memoized<Cancel>;
  /** Until this time (monotonic, ms), no other process can be granted this process's locks. */
  #validUntil = Number.NEGATIVE_INFINITY;
  #renewedAt = Number.NEGATIVE_INFINITY;
  #cancelValidity: Cancel = () => undefined;
  /** Upper bound on how far the store's clock is ahead of the monotonic clock, in ms. */
  #aheadMs = 0;
  #disconnected = false;
  #closed = false;

  constructor(deps: KeeperDeps) {
    this.#deps = deps;
    const { clock, emitter, store, instance } = deps;
    const options = { clock, emitter, everyMs: DISCONNECTED_POLL_MS, startsWithWait: true, reportsOnce: true };
    this.#loop = repeat('locks', () => this.#poll(), options);
    this.#listening = new Memoized(() =>
      store.onNotice(
        instance,
        (notice) => this.#onNotice(notice),
        (state) => this.#onConnection(state),
      ),
    );
  }

  /** Rejects with LOCK_HELD, DEADLOCK, LOCK_LOST, CLOSED, STORE_UNAVAILABLE, or the reason of a signal. */
  async acquire(options: AcquireOptions, holder: LockHolder): Promise<HeldLock & { readonly ticket: string }> {
    const { names, clock, instance, leaseMs, store } = this.#deps;
    const checkWanted = (): void => {
      if (this.#closed) throw Closed(`Instance '${instance}'`);
      options.signal?.throwIfAborted();
      holder.signal?.throwIfAborted();
    };
    checkWanted();
    await this.#listening.get();
    // Nothing would release a ticket that is requested after its caller has given up.
    checkWanted();
    const { lock, mode, within, ttlMs, waitMs } = options;
    const { task, priority, began } = holder;
    const ticket = names.name(16);
    const request = {
      ticket,
      lock,
      mode,
      instance,
      leaseMs,
      task,
      priority,
      began,
      within,
      ttlMs,
      waits: waitMs !== 0,
    };
    const claim = this.#begin(request, holder);
    const held = new Promise<HeldLock>((resolve, reject) => {
      claim.resolve = resolve;
      claim.reject = reject;
    });
    for (const signal of [options.signal, holder.signal])
      claim.offs.push(onAbort(signal, (reason) => this.#end(claim, reason)));
    if (waitMs !== undefined && waitMs > 0)
      claim.offs.push(clock.after(waitMs, () => void this.#refuse(claim, 'timeout', waitMs)));
    void this.#request(claim, store);
    const waited = holder.waitFor?.(lock, held, (why) => this.#refuseWith(claim, 'deadlock', why)) ?? held;
    return { ...(await waited), ticket };
  }

  /**
   * Calls `lost` if a task loses a lock that it acquired before dispatch: the lock was force-released, or Redis lost
   * the task's claim (`isForgotten`). `tickets`: one per lock. `token`: the attempt's token.
   */
  watch(tickets: readonly string[], locks: readonly string[], token: number, lost: TaskLock['lost']): Cancel {
    inBackground(this.#deps.emitter, 'watch the locks of a task', this.#listening.get());
    for (const [i, ticket] of tickets.entries()) this.#watched.set(ticket, { lock: locks[i]!, token, lost });
    this.#loop.start();
    return () => {
      for (const ticket of tickets) this.#watched.delete(ticket);
    };
  }

  /** Calls `onChange` when a task-owned ticket was granted, refused or lost. A notice can be lost, so the caller has to poll as well. */
  async follow(ticket: string, onChange: () => void): Promise<Cancel> {
    await this.#listening.get();
    this.#followers.set(ticket, onChange);
    return () => {
      if (this.#followers.get(ticket) === onChange) this.#followers.delete(ticket);
    };
  }

  /** Like follow(), for every ticket that was followed before, and for the life of the process. */
  followAll(onChange: (ticket: string) => void): void {
    this.#followersOfAll.push(onChange);
  }

  /** Whether the holder holds a lock of this process, or waits for one. */
  isUsedBy(holder: LockHolder): boolean {
    return [...this.#claims.values()].some((claim) => claim.holder === holder);
  }

  #begin(request: LockRequest, holder: LockHolder): Claim {
    const claim: Claim = {
      request,
      requestedAt: this.#deps.clock.monotonic(),
      abort: new AbortController(),
      phase: 'requesting',
      contended: false,
      token: 0,
      heldAt: 0,
      endsAt: undefined,
      recoversAt: undefined,
      resolve: () => undefined,
      reject: () => undefined,
      offs: [],
      cancelEnd: () => undefined,
      endHold: holder.workflow?.hold(),
      holder,
    };
    this.#claims.set(request.ticket, claim);
    this.#loop.start();
    return claim;
  }

  async #request(claim: Claim, store: LockStore): Promise<void> {
    const from = this.#deps.clock.monotonic();
    claim.phase = 'requesting';
    try {
      const answer = await store.acquire(claim.request);
      if (answer.outcome !== 'no_lease') this.#renewed(from, answer.now);
      if (answer.outcome === 'waits' || answer.outcome === 'busy') claim.recoversAt = answer.recoversAt;
      // The caller has given up in the meantime.
      if (claim.phase !== 'requesting') return this.#releaseTicket(claim.request.ticket);
      switch (answer.outcome) {
        case 'held':
          return this.#hold(claim, answer);
        case 'busy':
          return await this.#refuse(claim, 'held', 0);
        case 'deadlock':
          return this.#refuseCycle(claim, answer.circle);
        case 'no_lease':
          if (!claim.request.waits) return this.#end(claim, lostLock(claim.request.lock, NO_LEASE));
      }
      // Without a lease, the request is repeated after the agent has rejoined, when a poll finds no ticket.
      claim.phase = 'waits';
      claim.contended = true;
      if (claim.early !== undefined) this.#hold(claim, claim.early);
    } catch (error) {
      this.#end(claim, error);
    }
  }

  /** The lease was renewed by a call that started at `from`. */
  #renewed(from: number, storeNow: number): void {
    this.#aheadMs = storeNow - from;
    this.#renewedAt = from;
    this.#setValidUntil(from + (this.#disconnected ? DISCONNECTED_VALID_MS : this.#validMs));
  }

  /** Locks are trusted for two thirds of the lease, so that holders stop well before managers reassign them. */
  get #validMs(): number {
    return (this.#deps.leaseMs * 2) / 3;
  }

  #setValidUntil(until: number): void {
    this.#validUntil = until;
    this.#cancelValidity();
    if (this.#claims.size === 0) return;
    const { clock } = this.#deps;
    this.#cancelValidity = clock.after(Math.max(0, until - clock.monotonic()), () => this.#loseAll(UNREACHABLE));
  }

  #hold(claim: Claim, { token, endsAt }: Held): void {
    const { request, offs } = claim;
    const { clock, emitter, instance } = this.#deps;
    claim.phase = 'held';
    claim.token = token;
    claim.heldAt = clock.monotonic();
    if (endsAt !== undefined) this.#endAt(claim, endsAt);
    const { lock, mode, task } = request;
    const waited = { waited_ms: claim.heldAt - claim.requestedAt, contended: claim.contended };
    emitter.emit('lock.acquired', { lock, lock_mode: mode, holder: instance, task, token, ...waited });
    // The timeout and the caller's signal apply only to the wait. The end of the attempt still releases the lock.
    for (const off of offs.splice(0)) off();
    offs.push(onAbort(claim.holder.signal, (reason) => this.#endAfterHandler(claim, reason)));
    const release = (): Promise<void> => this.#release(claim);
    claim.resolve({
      lock,
      token,
      signal: claim.abort.signal,
      extend: async (ms) => this.#extend(claim, plainTime(ms, 'extend')),
      release,
      [Symbol.asyncDispose]: release,
    });
  }

  #endAt(claim: Claim, endsAt: number): void {
    const { clock } = this.#deps;
    claim.endsAt = endsAt;
    claim.cancelEnd();
    const inMs = endsAt - this.#aheadMs - clock.monotonic();
    claim.cancelEnd = clock.after(Math.max(0, inMs), () => this.#lose(claim, 'its TTL expired'));
  }

  async #extend(claim: Claim, ms: number): Promise<void> {
    checkTime('ms', ms, 1);
    const { store, instance } = this.#deps;
    if (claim.phase === 'held') {
      const extend = () => store.extend(instance, claim.request.ticket, ms);
      const answer = (await extend()) ?? ((await this.#regains(claim)) ? await extend() : undefined);
      if (answer?.endsAt !== undefined && claim.phase === 'held') this.#endAt(claim, answer.endsAt);
      if (answer === undefined) this.#lose(claim, 'its TTL expired');
    }
    if (claim.phase !== 'held') throw claim.abort.signal.reason ?? lostLock(claim.request.lock, 'it was released');
  }

  async #release(claim: Claim): Promise<void> {
    if (claim.phase !== 'held') return;
    const { clock, emitter, instance } = this.#deps;
    const { ticket, lock, task } = claim.request;
    this.#forget(claim);
    await this.#releaseTicket(ticket);
    emitter.emit('lock.released', { lock, holder: instance, task, held_ms: clock.monotonic() - claim.heldAt });
  }

  #forget(claim: Claim): void {
    claim.phase = 'ended';
    claim.cancelEnd();
    claim.endHold?.();
    for (const off of claim.offs.splice(0)) off();
    this.#claims.delete(claim.request.ticket);
  }

  /** Releases a ticket in the store. If that fails, the loop retries. */
  async #releaseTicket(ticket: string): Promise<void> {
    this.#leftovers.add(ticket);
    try {
      await this.#deps.store.release(this.#deps.instance, [ticket]);
      this.#leftovers.delete(ticket);
    } catch {
      // The loop reports the error if its retry also fails.
      if (!this.#closed) this.#loop.start();
    }
  }

  /** Ends a wait, or revokes a held lock, with the given reason. */
  #end(claim: Claim, why: unknown): void {
    if (claim.phase === 'ended') return;
    this.#fail(claim, why);
    void this.#releaseTicket(claim.request.ticket);
  }

  #fail(claim: Claim, why: unknown): void {
    const wasHeld = claim.phase === 'held';
    this.#forget(claim);
    if (wasHeld) claim.abort.abort(why);
    else claim.reject(why);
  }

  #endAfterHandler(claim: Claim, why: unknown): void {
    const { returned } = claim.holder;
    const end = (): void => this.#end(claim, why);
    if (returned === undefined) {
      end();
      return;
    }
    void returned.then(end);
    claim.abort.abort(why);
  }

  #lose(claim: Claim, why: string): void {
    if (claim.phase !== 'held') return;
    const { lock, task } = claim.request;
    this.#end(claim, lostLock(lock, why));
    this.#deps.emitter.emit('lock.lost', { lock, holder: this.#deps.instance, task, why });
  }

  #loseAll(why: string): void {
    for (const claim of [...this.#claims.values()]) this.#lose(claim, why);
  }

  /** Fails a request that does not wait or has timed out. */
  async #refuse(claim: Claim, cause: 'held' | 'timeout', waitMs: number): Promise<void> {
    const { store, clock } = this.#deps;
    const { lock } = claim.request;
    const state = await store.find(lock).catch(() => undefined);
    const recoveryMs = (claim.recoversAt ?? 0) - this.#aheadMs - clock.monotonic();
    this.#refuseWith(claim, cause, heldError(lock, state, waitMs, recoveryMs));
  }

  #refuseCycle(claim: Claim, circle: Cycle): void {
    const { lock } = claim.request;
    const details = { lock, circle, retry_after_ms: DEADLOCK_BACKOFF_MS };
    this.#refuseWith(claim, 'deadlock', Deadlock(lock, describeCycle(circle), { details }));
  }

  #refuseWith(claim: Claim, cause: 'held' | 'timeout' | 'deadlock', why: Error): void {
    // The request was granted or abandoned in the meantime.
    if (claim.phase === 'held' || claim.phase === 'ended') return;
    const { instance, emitter, clock } = this.#deps;
    const { lock, task } = claim.request;
    this.#end(claim, why);
    const waited_ms = clock.monotonic() - claim.requestedAt;
    emitter.emit('lock.refused', { lock, holder: instance, task, cause, waited_ms });
  }

  #onNotice(notice: LockNotice): void {
    if (notice.kind === 'look') {
      this.#loop.runNow();
      return;
    }
    for (const onChange of this.#followersOfAll) onChange(notice.ticket);
    this.#followers.get(notice.ticket)?.();
    const claim = this.#claims.get(notice.ticket);
    if (notice.kind === 'forced' && claim === undefined)
      this.#watched.get(notice.ticket)?.lost(lostLock(notice.lock, forcedBy(notice)), false);
    if (claim === undefined) return;
    switch (notice.kind) {
      case 'held':
        this.#granted(claim, { outcome: 'held', token: notice.token, endsAt: notice.endsAt });
        break;
      case 'deadlock':
        this.#refuseCycle(claim, notice.circle);
        break;
      case 'cycle':
        this.#refuseWith(claim, 'deadlock', cycleError(claim.request.lock, notice.cycle));
        break;
      case 'forced':
        this.#lose(claim, forcedBy(notice));
    }
  }

  #granted(claim: Claim, held: Held): void {
    if (claim.phase === 'requesting') claim.early = held;
    if (claim.phase !== 'waits') return;
    // The notice may be stale, and the lease may have expired since. Ask the store.
    if (this.#deps.clock.monotonic() >= this.#validUntil) this.#loop.runNow();
    else this.#hold(claim, held);
  }

  #onConnection(state: NoticeConnection): void {
    this.#disconnected = state === 'cut';
    if (state === 'cut')
      this.#setValidUntil(Math.min(this.#validUntil, this.#deps.clock.monotonic() + DISCONNECTED_VALID_MS));
    // Managers are disconnected too, so they declare no process dead. After Redis recovers, these locks are not
    // reassigned before the lease expires.
    if (state === 'down') this.#setValidUntil(this.#renewedAt + Math.max(this.#validMs, this.#deps.leaseMs - GONE_MS));
    this.#loop.runNow();
  }

  /** Renews the lease and polls the state of each ticket. Resolves to the delay until the next iteration, in ms. */
  async #poll(): Promise<number> {
    const { store, instance, leaseMs, clock } = this.#deps;
    if (this.#leftovers.size > 0) {
      const tickets = [...this.#leftovers];
      await store.release(instance, tickets);
      for (const ticket of tickets) this.#leftovers.delete(ticket);
    }
    // A process that was paused must not regain locks that may have been reassigned.
    if (clock.monotonic() >= this.#validUntil) this.#loseAll(UNREACHABLE);
    const claims = [...this.#claims.values()].filter(({ phase }) => phase === 'held' || phase === 'waits');
    const watched = [...this.#watched.keys()];
    if (claims.length > 0 || watched.length > 0) {
      const from = clock.monotonic();
      const tickets = [...claims.map(({ request }) => request.ticket), ...watched];
      const poll = await store.poll(instance, leaseMs, tickets);
      if (poll.alive) this.#renewed(from, poll.now);
      else this.#loseAll(NO_LEASE);
      await Promise.all(claims.map((claim, i) => this.#applyState(claim, poll.tickets[i]!, poll.alive)));
      this.#check(watched, poll.tickets.slice(claims.length));
    }
    if (this.#claims.size === 0 && this.#leftovers.size === 0 && this.#watched.size === 0) {
      this.#cancelValidity();
      void this.#loop.stop();
    }
    if (this.#disconnected || this.#missing.size > 0) return DISCONNECTED_POLL_MS;
    const waiting = [...this.#claims.values()].some(({ phase }) => phase !== 'held');
    return waiting ? Math.min(POLL_MS, leaseMs / 3) : leaseMs / 3;
  }

  async #applyState(claim: Claim, state: TicketState, alive: boolean): Promise<void> {
    if (claim.phase === 'held') {
      if (state.outcome !== 'held' && !(await this.#regains(claim))) this.#lose(claim, GONE);
    } else if (state.outcome === 'held') this.#granted(claim, state);
    // The ticket lost its position: managers declared this process dead, or Redis lost recent writes.
    else if (state.outcome === 'gone' && claim.phase === 'waits' && alive) void this.#request(claim, this.#deps.store);
  }

  /** Tries to reclaim a lock that the store has lost. */
  #regains({ request, token, endsAt }: Claim): Promise<boolean> {
    return this.#deps.store.regain(request, { token, ...(endsAt === undefined ? {} : { endsAt }) });
  }

  /**
   * Notifies running tasks whose locks are missing in two consecutive polls: Redis has lost their claims, and may
   * reassign the locks.
   */
  #check(tickets: readonly string[], states: readonly TicketState[]): void {
    const missing = tickets.filter((ticket, i) => {
      const state = states[i]!;
      return state.outcome !== 'held' || state.token !== this.#watched.get(ticket)?.token;
    });
    const again = missing.filter((ticket) => this.#missing.has(ticket));
    this.#missing = new Set(missing.filter((ticket) => this.#watched.has(ticket) && !again.includes(ticket)));
    for (const ticket of again) {
      const task = this.#watched.get(ticket);
      task?.lost(lostLock(task.lock, FORGOTTEN), true);
    }
  }

  /** Releases all locks and ends all waits. */
  async stop(why: Error): Promise<void> {
    this.#closed = true;
    const tickets = [...this.#claims.keys()];
    for (const claim of [...this.#claims.values()]) this.#fail(claim, why);
    this.#cancelValidity();
    void this.#loop.stop();
    tickets.push(...this.#leftovers);
    const { store, instance, clock } = this.#deps;
    // If the release fails or times out, the lease expires anyway.
    if (tickets.length > 0) await within(clock, CLOSE_MS, store.release(instance, tickets));
    const off = await this.#listening.made?.catch(() => undefined);
    off?.();
  }
}

const UNREACHABLE = 'Redis was unreachable for too long';
const GONE = 'the lease of this process expired, or Redis lost recent writes';
const FORGOTTEN = 'Redis lost recent writes, including the claim of this task';
const NO_LEASE = 'this agent lost its lease and is rejoining';
