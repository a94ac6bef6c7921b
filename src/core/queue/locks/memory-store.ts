// The in-memory LockStore: a TypeScript equivalent of the Lua scripts in this folder, which passes the same conformance
// tests. Stores that share a MemoryLockWorld behave like processes that share a Redis.

import { notifyLater } from '../../../base/async/notify-later.js';
import { StoreUnavailable } from '../../../base/errors/errors.js';
import { agentOf, OVER_HTTP } from '../../../base/instances.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { MemoryRegistryWorld } from '../registry/memory-world.js';
import { victimOf } from './rules.js';
import {
  CHECK_MS,
  type Cycle,
  EXPIRED_MS,
  FORCED_MS,
  type FreedLock,
  GONE_MS,
  type Held,
  type HeldTicket,
  type HoldingTicket,
  type LockNotice,
  type LockParty,
  type LockPoll,
  type LockReply,
  type LockRequest,
  type LockState,
  type LockStore,
  type OwnedReply,
  type OwnedRequest,
  type OwnTicket,
  type TicketEnd,
  type TicketState,
  type WaitingTicket,
} from './store.js';
import type { LockNeeds, LockOwners, LockPlace, TaskLocks } from './task-locks.js';

interface Ticket extends Omit<LockRequest, 'began' | 'instance' | 'priority'> {
  priority: LockRequest['priority'];
  /** '' while no instance runs the ticket's task. */
  instance: string;
  readonly began: number;
  readonly askedAt: number;
  /** Position in the wait queue. */
  place: number;
  /** The next six fields are described in keys.ts. */
  route?: string;
  invitedAt?: number;
  refusals?: number;
  overtaken?: number;
  reservedAt?: number;
  reservations?: number;
  held?: { readonly token: number; readonly since: number };
  endsAt?: number;
  forced?: boolean;
  /** All tickets of the task. Their locks are granted atomically. */
  readonly together?: readonly string[];
  /** The number of the last recovery when the instance requested or confirmed the lock. */
  recovery: number;
  /** The ticket outlasts its task's attempts. Without `together`, the task owns it. */
  kept?: boolean;
  waitEndsAt?: number;
}

/** What Redis keeps in lock-recovery, see locks.lua. */
interface Recovery {
  /**
   * Identifies the store that granted the last locks; a change means possible data loss. Undefined before the first
   * grant.
   */
  history?: number;
  number: number;
  /** No new lock is granted before this time. Set until sweep() has finished the recovery. */
  endsAt?: number;
  leaseMs: number;
  /** When locks were last accessed, to the second. */
  seenAt: number;
}

interface Entry {
  /** Ordered by token. */
  readonly holders: Set<string>;
  /** Ordered by place. */
  line: Set<string>;
}

const SHOWN = 100;
/** The window of writes that a crash may lose. As in locks.lua. */
const LOST_MS = 3000;
/** The default lease, used if no holder's lease is known. As in locks.lua. */
const LEASE_MS = 15_000;
/** Tokens jump by this many µs when a recovery starts. As in locks.lua. */
const BEHIND_US = 60_000_000;
/** The rules of invitations and classes. As in locks.lua. */
const INVITATION_MS = 1000;
const MAX_REFUSALS = 6;
const RESERVATION_MS = 1000;
const MAX_RESERVATION_GROWTH = 8;
const CLASS_US = 1e15;
const MAX_OVERTAKEN = 16;

/** The data that Redis would hold, shared by all stores of one test or simulation. */
export class MemoryLockWorld implements TaskLocks {
  readonly #notify = notifyLater();
  readonly registry: MemoryRegistryWorld;
  readonly tickets = new Map<string, Ticket>();
  readonly locks = new Map<string, Entry>();
  /** By ticket: when its lock can be granted again. */
  readonly ends = new Map<string, number>();
  /** By task: the tickets that it owns, each with the reason if it was refused or lost. */
  readonly owned = new Map<string, Map<string, TicketEnd | undefined>>();
  /** By owned ticket: when it was refused or lost. */
  readonly #endedAt = new Map<string, number>();
  /** By lock with a wait queue: when a manager checks it. */
  readonly checks = new Map<string, number>();
  owners: LockOwners = { isStale: () => false, wake: () => undefined };
  /** By instance: when its process was found to be gone. */
  readonly goneSince = new Map<string, number>();
  readonly listeners = new Map<string, Set<(notice: LockNotice) => void>>();
  /** Set by tests: every call rejects with this cause. */
  outage: string | undefined;
  /** Tasks waiting to be made ready, and when they acquired their locks. */
  readonly #unlocked = new Map<string, number>();
  hasUnlocked = false;
  /** Tasks waiting for their locks, and when they started waiting. */
  readonly #tasks = new Map<string, number>();
  /** The highest token or queue position issued. */
  lastNumber = 0;
  /** Increases whenever a task-owned ticket is force-released. */
  revoked = 0;
  #recovery: Recovery = { number: 0, leaseMs: 0, seenAt: 0 };
  /** Changes whenever the store is rolled back, like the Redis replication id. */
  #history = 0;

  constructor(registry: MemoryRegistryWorld) {
    this.registry = registry;
  }

  get now(): number {
    return this.registry.clock.now();
  }

  #nextNumber(): number {
    this.lastNumber = Math.max(this.lastNumber + 1, this.now * 1000);
    return this.lastNumber;
  }

  /** Returns a function that restores the current state, to simulate Redis losing recent writes. */
  remember(): () => void {
    const { tickets, locks, ends, goneSince, owned, checks } = this;
    const maps: Map<unknown, unknown>[] = [tickets, locks, ends, goneSince, owned, checks, this.#unlocked, this.#tasks];
    const past = structuredClone({ maps, number: this.lastNumber, recovery: this.#recovery });
    return () => {
      for (const [i, map] of maps.entries()) {
        map.clear();
        for (const [key, value] of structuredClone(past.maps[i]!)) map.set(key, value);
      }
      this.lastNumber = past.number;
      this.#recovery = { ...past.recovery };
      this.#history += 1;
    };
  }

  /** Starts a recovery if the store was rolled back since the last call. */
  recovery(leaseMs = 0): Recovery {
    const { history, seenAt } = this.#recovery;
    if (this.now - seenAt >= 1000) this.#recovery.seenAt = this.now;
    if (history === undefined) this.#recovery.history = this.#history;
    else if (history !== this.#history) this.recover(Math.min(this.now, seenAt + LOST_MS), leaseMs);
    return this.#recovery;
  }

  /** `since`: when the store may have lost writes. */
  recover(since: number, leaseMs: number): void {
    const { number, endsAt = 0, leaseMs: longest, seenAt } = this.#recovery;
    const until = Math.max(endsAt, since + (Math.max(leaseMs, longest) || LEASE_MS));
    this.#recovery = { history: this.#history, number: number + 1, endsAt: until, leaseMs: 0, seenAt };
    this.lastNumber = Math.max(this.lastNumber, this.now * 1000) + BEHIND_US;
  }

  recordLease(leaseMs: number): void {
    const recovery = this.recovery(leaseMs);
    recovery.leaseMs = Math.max(recovery.leaseMs, leaseMs);
  }

  /** The end of the recovery in progress, if any. No new lock is granted until then. */
  get recoversAt(): number | undefined {
    const { endsAt } = this.recovery();
    return endsAt !== undefined && endsAt > this.now ? endsAt : undefined;
  }

  /** Whether a ticket predates the last recovery and its instance has not confirmed it. */
  isUnconfirmed(ticket: Ticket): boolean {
    return isLeased(ticket) && ticket.recovery < this.recovery().number;
  }

  /** Drops unconfirmed tickets, and grants the free locks to their waiters. */
  endRecovery(): void {
    for (const lock of [...this.locks.keys()].sort()) {
      const { holders } = this.entry(lock);
      if (holders.size === 0) continue;
      for (const name of [...holders]) {
        const ticket = this.tickets.get(name)!;
        if (this.isUnconfirmed(ticket)) this.forget(ticket);
      }
      this.admit(lock);
    }
    for (const id of this.waiting()) {
      const first = this.tickets.get(`${id}#1`);
      if (first !== undefined && first.held === undefined) this.admit(first.lock);
      // The task kept its locks and was waiting only for the recovery. If it lost one, the claim detects that.
      else if (!this.#unlocked.has(id)) this.#unlocked.set(id, this.now);
    }
    delete this.#recovery.endsAt;
  }

  /** Restores a grant that the store had lost. */
  restore(ticket: Ticket): void {
    this.tickets.set(ticket.ticket, ticket);
    const { holders } = this.entry(ticket.lock);
    this.#leaveWaitQueue(ticket);
    holders.add(ticket.ticket);
    const inOrder = [...holders].sort((a, b) => this.#tokenOf(a) - this.#tokenOf(b));
    holders.clear();
    for (const name of inOrder) holders.add(name);
    if (ticket.endsAt !== undefined) this.endAt(ticket, ticket.endsAt);
  }

  #tokenOf(ticket: string): number {
    return this.tickets.get(ticket)!.held!.token;
  }

  /** Returns false if the instance is an agent that was declared dead. */
  renew(instance: string, leaseMs: number): boolean {
    const { leases, owners } = this.registry;
    const lease = leases.get(instance);
    const isAgent = owners.has(instance) || instance.startsWith(OVER_HTTP);
    if (isAgent && (lease === undefined || lease.condemned !== undefined)) return false;
    leases.set(instance, { endsAt: this.now + leaseMs });
    return true;
  }

  notifyInstance(instance: string, notice: LockNotice): void {
    for (const listener of this.listeners.get(instance) ?? []) this.#notify(() => listener(structuredClone(notice)));
  }

  entry(lock: string): Entry {
    const entry = this.locks.get(lock) ?? { holders: new Set(), line: new Set() };
    this.locks.set(lock, entry);
    return entry;
  }

  isCompatible({ lock, mode }: LockParty): boolean {
    for (const name of this.locks.get(lock)?.holders ?? []) {
      const holder = this.tickets.get(name)!;
      if (!this.isUnconfirmed(holder)) return mode === 'shared' && holder.mode === 'shared';
      this.forget(holder);
    }
    return true;
  }

  grant(ticket: Ticket): void {
    const { holders } = this.entry(ticket.lock);
    this.#leaveWaitQueue(ticket);
    ticket.held = { token: this.#nextNumber(), since: this.now };
    holders.add(ticket.ticket);
    if (ticket.ttlMs !== undefined) this.endAt(ticket, this.now + ticket.ttlMs);
  }

  endAt(ticket: Ticket, at: number): void {
    ticket.endsAt = at;
    this.ends.set(ticket.ticket, at + EXPIRED_MS);
  }

  grantWaiting(ticket: Ticket): void {
    this.grant(ticket);
    const { outcome: _, ...held } = heldAs(ticket);
    this.#notifyOwner(ticket, { kind: 'held', ticket: ticket.ticket, ...held });
  }

  #notifyOwner(ticket: Ticket, notice: LockNotice, at = this.now): void {
    this.notifyInstance(ticket.instance, notice);
    if (isOwned(ticket)) this.owners.wake(ticket.task!, ticket.ticket, at, this.now);
  }

  scheduleCheck(lock: string): void {
    if (!this.checks.has(lock)) this.checks.set(lock, this.now + CHECK_MS);
  }

  #leaveWaitQueue({ ticket, lock, waitEndsAt }: Ticket): void {
    const { line } = this.entry(lock);
    line.delete(ticket);
    if (line.size === 0) this.checks.delete(lock);
    if (waitEndsAt !== undefined) this.ends.delete(ticket);
  }

  /** Records that a task owns a ticket, and why the ticket has ended if it has. */
  setOwned({ task, ticket }: Ticket, why?: TicketEnd): void {
    this.owned.set(task!, (this.owned.get(task!) ?? new Map()).set(ticket, why));
  }

  #disown(task: string, ticket: string): boolean {
    const owned = this.owned.get(task);
    this.#endedAt.delete(ticket);
    const wasOwned = owned?.delete(ticket) === true;
    if (owned?.size === 0) this.owned.delete(task);
    return wasOwned;
  }

  /** Revokes a ticket's lock or queue position. An owning task can read the reason until it releases the ticket. */
  end(ticket: Ticket, why: TicketEnd): void {
    const earlier = this.owned.get(ticket.task ?? '')?.get(ticket.ticket);
    this.forget(ticket);
    if (!isOwned(ticket)) return;
    if (ticket.forced) this.revoked += 1;
    this.setOwned(ticket, earlier ?? why);
    const at = this.hasWaitedTooLong(ticket) ? ticket.waitEndsAt! : this.now;
    this.#endedAt.set(ticket.ticket, at);
    this.#notifyOwner(ticket, { kind: 'ended', ticket: ticket.ticket }, at);
  }

  hasWaitedTooLong({ held, waitEndsAt }: Ticket): boolean {
    return held === undefined && waitEndsAt !== undefined && waitEndsAt <= this.now;
  }

  releaseOwned(task: string, names: readonly string[]): void {
    const tickets = names.filter((name) => this.#disown(task, name)).flatMap((name) => this.tickets.get(name) ?? []);
    for (const ticket of tickets) this.forget(ticket);
    for (const { lock } of tickets) this.admit(lock);
  }

  ownedBy(task: string): string[] {
    return [...(this.owned.get(task)?.keys() ?? [])].sort();
  }

  /** Whether the caller of a new ticket already holds the lock. */
  isReentrant({ lock, within }: LockRequest): boolean {
    return within.some((outer) => this.locks.get(lock)?.holders.has(outer));
  }

  /** Whether a new ticket can be granted immediately. If so, the caller must grant it. */
  isFreeFor(request: LockRequest): boolean {
    const isFree =
      this.admit(request.lock, undefined, request.within.length > 0) &&
      this.recoversAt === undefined &&
      this.#isAvailable(request);
    if (isFree) this.#revokeInvitation(request.lock);
    return isFree;
  }

  newTicket(request: LockRequest): Ticket {
    const began = this.tickets.get(request.within[0] ?? '')?.began ?? request.began ?? this.now;
    return { ...structuredClone(request), began, askedAt: this.now, place: 0, recovery: this.recovery().number };
  }

  /** Appends a new ticket to its lock's wait queue. Returns the cycle if the ticket is a deadlock victim. */
  enqueue(ticket: Ticket): Cycle | undefined {
    this.#queue(ticket, this.#nextNumber());
    if (ticket.waitEndsAt !== undefined) this.ends.set(ticket.ticket, ticket.waitEndsAt);
    this.scheduleCheck(ticket.lock);
    return ticket.within.length > 0 && this.recoversAt === undefined ? this.resolveCycles(ticket) : undefined;
  }

  /** The nested requests for which a ticket's holder is waiting, ordered by name. */
  innerOf(holder: string): Ticket[] {
    return byName(
      [...this.tickets.values()].filter(({ held, within }) => held === undefined && within.includes(holder)),
    );
  }

  #queue(ticket: Ticket, place: number): void {
    const entry = this.entry(ticket.lock);
    const placeOf = (name: string): number => this.tickets.get(name)!.place;
    ticket.place = place;
    entry.line.delete(ticket.ticket);
    const line = [...entry.line];
    // Like a sorted set of Redis, which orders equal scores by name.
    const isAhead = (name: string): boolean =>
      placeOf(name) < place || (placeOf(name) === place && name < ticket.ticket);
    const at = line.findLastIndex(isAhead) + 1;
    if (at === line.length) entry.line.add(ticket.ticket);
    else entry.line = new Set(line.toSpliced(at, 0, ticket.ticket));
  }

  forget(ticket: Ticket): void {
    const entry = this.entry(ticket.lock);
    entry.holders.delete(ticket.ticket);
    this.#leaveWaitQueue(ticket);
    if (isOwned(ticket)) this.#disown(ticket.task!, ticket.ticket);
    if (entry.holders.size === 0 && entry.line.size === 0) this.locks.delete(ticket.lock);
    this.tickets.delete(ticket.ticket);
    this.ends.delete(ticket.ticket);
    if (this.of(ticket.instance).length === 0) this.goneSince.delete(ticket.instance);
  }

  /**
   * Grants a lock to the next waiters, unless a recovery is in progress. Drops waiters whose lease has expired. A task
   * that is also waiting for another lock or for its agents does not block the queue, unless it has reserved the lock.
   * The search ends if `ownRoute` is passed over. Returns true if no waiter has precedence over a new request, which
   * `isNested` describes.
   */
  admit(lock: string, ownRoute?: string, isNested = false): boolean {
    const awaited = new Set<string>();
    let isReserved = false;
    const absent = new Set<string>();
    for (const name of [...(this.locks.get(lock)?.line ?? [])]) {
      // Only if there is a waiter, as in locks.lua, because this check may start a recovery.
      if (this.recoversAt !== undefined) return false;
      const ticket = this.tickets.get(name)!;
      const { route, together } = ticket;
      const holder = this.#invitedHolder(lock);
      const lapsed = holder && this.#hasLapsed(holder) ? holder.route : undefined;
      const isTaken = (): boolean => lapsed === undefined && !this.isCompatible({ ...ticket, mode: 'shared' });
      if (route !== undefined && (ticket.invitedAt !== undefined || absent.has(route) || route === lapsed)) {
        if (route === ownRoute || isTaken()) return false;
        absent.add(route);
      } else if (isReserved && ticket.within.length === 0) continue;
      else if (together !== undefined) {
        if (this.#grantTogether(ticket.task!, together, lock)) this.#countOvertaking(ticket);
        else if (together.length === 1 || isTaken()) return false;
        else {
          const lacking = together.map((own) => this.tickets.get(own)!).find((own) => !this.#isAvailable(own));
          isReserved = awaited.has(lacking?.lock ?? '') ? this.#isReserving(ticket) : this.#reserve(ticket, awaited);
        }
      } else if (this.hasWaitedTooLong(ticket)) this.end(ticket, { cause: 'timeout' });
      else if (isLeased(ticket) && (!this.registry.alive(ticket.instance) || this.isUnconfirmed(ticket)))
        this.forget(ticket);
      else if (this.#isAvailable(ticket)) {
        this.#revokeInvitation(lock);
        this.grantWaiting(ticket);
        this.#countOvertaking(ticket);
      } else return false;
    }
    return isNested || !isReserved;
  }

  #isReserving({ reservedAt, reservations = 0, invitedAt }: Ticket): boolean {
    if (reservedAt === undefined || invitedAt !== undefined) return false;
    return this.now < reservedAt + RESERVATION_MS * 4 ** Math.min(reservations - 1, MAX_RESERVATION_GROWTH);
  }

  /** The model of `reserve` in locks.lua. */
  #reserve(ticket: Ticket, awaited: Set<string>): boolean {
    const tickets = ticket.together!.map((name) => this.tickets.get(name)!);
    const lacking = tickets.filter((own) => !this.#isAvailable(own)).map(({ lock }) => lock);
    const hasChangedHands = (lock: string): boolean => {
      const [holder] = this.entry(lock).holders;
      return this.tickets.get(holder!)!.held!.since > (ticket.reservedAt ?? ticket.askedAt);
    };
    const mayBegin = lacking.length > 0 && lacking.every((lock) => !awaited.has(lock) && hasChangedHands(lock));
    for (const lock of lacking) awaited.add(lock);
    if (this.#isReserving(ticket)) return true;
    if (!mayBegin) return false;
    for (const own of tickets) Object.assign(own, { reservedAt: this.now, reservations: (own.reservations ?? 0) + 1 });
    return true;
  }

  /** The model of must_yield in locks.lua. */
  #mustYield({ ticket, lock, askedAt }: Ticket): boolean {
    const holder = this.#invitedHolder(lock);
    const absent = new Set(holder && this.#hasLapsed(holder) ? [holder.route] : []);
    const awaited = new Set<string>();
    for (const name of this.entry(lock).line) {
      if (name === ticket) break;
      const other = this.tickets.get(name)!;
      const { route, together = [] } = other;
      if (route !== undefined && (other.invitedAt !== undefined || absent.has(route))) absent.add(route);
      else if (together.length < 2 || this.#reserve(other, awaited)) return true;
      else if (other.askedAt < askedAt && together.every((own) => this.#isAvailable(this.tickets.get(own)!)))
        return true;
    }
    return false;
  }

  /** `lock`: where the task has its turn. */
  #grantTogether(task: string, together: readonly string[], lock: string): boolean {
    const tickets = together.map((name) => this.tickets.get(name)!);
    if (!tickets.every((ticket) => this.#isAvailable(ticket))) return false;
    if (tickets.some((ticket) => ticket.lock !== lock && this.#mustYield(ticket))) return false;
    for (const ticket of tickets) {
      this.#revokeInvitation(ticket.lock);
      this.grant(ticket);
    }
    this.#unlocked.set(task, this.now);
    this.hasUnlocked = true;
    return true;
  }

  #invitedHolder(lock: string): Ticket | undefined {
    const [name = ''] = this.locks.get(lock)?.holders ?? [];
    const ticket = this.tickets.get(name);
    const isInvited = ticket?.invitedAt !== undefined && ticket.instance === '' && !ticket.kept && !ticket.forced;
    return isInvited ? ticket : undefined;
  }

  #hasLapsed({ invitedAt, refusals = 0 }: Ticket): boolean {
    return invitedAt! + INVITATION_MS * 4 ** Math.min(refusals, MAX_REFUSALS) <= this.now;
  }

  /** Whether a request can have its lock, if need be from an invited task. */
  #isAvailable(request: LockParty & Partial<Pick<Ticket, 'route' | 'place'>>): boolean {
    if (this.isCompatible(request)) return true;
    const holder = this.#invitedHolder(request.lock);
    if (holder === undefined) return false;
    const precedes = request.route !== undefined && request.place! < holder.place;
    return precedes || (request.route !== holder.route && this.#hasLapsed(holder));
  }

  #revokeInvitation(lock: string): void {
    for (const ticket of this.#invitedHolder(lock)?.together?.flatMap((name) => this.tickets.get(name) ?? []) ?? []) {
      delete ticket.held;
      this.entry(ticket.lock).holders.delete(ticket.ticket);
      this.#queue(ticket, ticket.place);
      this.scheduleCheck(ticket.lock);
    }
  }

  /** Counts a grant against the first waiter of each less urgent class. */
  #countOvertaking(granted: Ticket): void {
    const nowUs = this.now * 1000;
    const classOf = ({ place }: Ticket): number => 2 + Math.round((place - nowUs) / CLASS_US);
    const waiting = Array.from(this.entry(granted.lock).line, (name) => this.tickets.get(name)!);
    for (let lower = Math.max(1, classOf(granted) + 1); lower <= 3; lower++) {
      const first = waiting.find((ticket) => classOf(ticket) === lower);
      if (first === undefined) continue;
      first.overtaken = (first.overtaken ?? 0) + 1;
      if (first.overtaken >= lower * MAX_OVERTAKEN) this.#queue(first, first.place - (lower + 1) * CLASS_US);
    }
  }

  /** The tickets covered by an instance's lease, which excludes task tickets. */
  of(instance: string): Ticket[] {
    return [...this.tickets.values()].filter((one) => one.instance === instance && isLeased(one));
  }

  serve(owners: LockOwners): void {
    this.owners = owners;
  }

  /** The existing tickets for the locks with which a task was submitted. */
  #ticketsFor(id: string, locks: readonly string[]): Ticket[] {
    return locks.flatMap((_, i) => this.tickets.get(`${id}#${i + 1}`) ?? []);
  }

  keep(id: string): void {
    for (const name of this.tickets.get(`${id}#1`)?.together ?? []) {
      const ticket = this.tickets.get(name);
      if (ticket?.held !== undefined) ticket.kept = true;
    }
  }

  /** Whether a task keeps its locks across attempts and still has all of them. If so, its tickets are detached from their instance. */
  #retains(id: string, locks: readonly string[]): boolean {
    const kept = this.#ticketsFor(id, locks).filter(({ kept, forced }) => kept === true && forced !== true);
    if (kept.length < locks.length) return false;
    for (const ticket of kept) ticket.instance = '';
    return true;
  }

  endAttempt(id: string, locks: readonly string[], keeps: boolean, keepsAddress = false): void {
    if (keeps) this.keep(id);
    if (!this.#retains(id, locks)) this.#leave(id, locks);
    if (keepsAddress) return;
    for (const ticket of this.ownedBy(id).flatMap((name) => this.tickets.get(name) ?? [])) ticket.instance = '';
  }

  leaveAll(id: string, locks: readonly string[]): void {
    if (this.owned.has(id)) this.releaseOwned(id, this.ownedBy(id));
    if (locks.length > 0) this.#leave(id, locks);
  }

  leaveRemaining(id: string): void {
    this.leaveAll(id, this.tickets.get(`${id}#1`)?.together ?? []);
  }

  isWaiting(name: string): boolean {
    const ticket = this.tickets.get(name);
    return ticket !== undefined && ticket.held === undefined;
  }

  waitEnd(name: string): number | 'pending' | 'unknown' {
    const ticket = this.tickets.get(name);
    return ticket === undefined ? (this.#endedAt.get(name) ?? 'unknown') : (ticket.held?.since ?? 'pending');
  }

  invite(id: string, locks: readonly string[]): void {
    for (const ticket of this.#ticketsFor(id, locks)) if (ticket.held !== undefined) ticket.invitedAt = this.now;
  }

  changeClass({ id, locks, priority, route }: LockNeeds): void {
    for (const ticket of this.#ticketsFor(id, locks)) {
      const place = ticket.place + (priority - ticket.priority) * CLASS_US;
      Object.assign(ticket, { priority, route, place });
      if (ticket.held === undefined) this.#queue(ticket, place);
    }
  }

  take(needs: LockNeeds): boolean {
    const { id, locks, route } = needs;
    if (this.#retains(id, locks)) {
      // The store may have lost a later holder, which has until the end of the recovery to confirm its lock.
      if (this.recoversAt !== undefined) {
        this.#tasks.set(id, this.now);
        return false;
      }
      this.#tasks.delete(id);
      this.#unlocked.delete(id);
      return true;
    }
    if (!this.#renew(id, locks)) this.#request(needs);
    this.#tasks.set(id, this.now);
    const others = this.#ticketsFor(id, locks).slice(1);
    if (others.every((ticket) => this.#isAvailable(ticket))) this.admit(locks[0]!, route);
    if (!this.#unlocked.delete(id)) {
      for (const lock of locks) this.scheduleCheck(lock);
      return false;
    }
    this.#tasks.delete(id);
    return true;
  }

  /** Lets the tickets of a task that lost its invitation compete again. Returns whether it has such tickets. */
  #renew(id: string, locks: readonly string[]): boolean {
    const tickets = this.#ticketsFor(id, locks).filter(({ held, invitedAt }) => !held && invitedAt !== undefined);
    if (tickets.length < locks.length) return false;
    for (const ticket of tickets) {
      if (this.#hasLapsed(ticket)) ticket.refusals = (ticket.refusals ?? 0) + 1;
      delete ticket.invitedAt;
    }
    return true;
  }

  #request({ id, locks, priority, route, refusals, since }: LockNeeds): void {
    this.#leave(id, locks);
    const together = locks.map((_, i) => `${id}#${i + 1}`);
    const { now } = this;
    for (const [i, lock] of locks.entries()) {
      const ticket: Ticket = {
        ticket: together[i]!,
        lock,
        mode: 'exclusive',
        instance: '',
        task: id,
        priority,
        began: now,
        askedAt: now,
        within: [],
        waits: true,
        leaseMs: 0,
        place: 0,
        route,
        refusals,
        together,
        recovery: 0,
      };
      this.tickets.set(ticket.ticket, ticket);
      this.#queue(ticket, (since === undefined ? this.#nextNumber() : since * 1000) + (priority - 2) * CLASS_US);
    }
  }

  #leave(id: string, locks: readonly string[]): void {
    const own = this.#ticketsFor(id, locks);
    for (const ticket of own) this.forget(ticket);
    this.#tasks.delete(id);
    this.#unlocked.delete(id);
    for (const { lock } of own) this.admit(lock);
  }

  hasAll(id: string): boolean {
    const own = [...this.tickets.values()].filter((ticket) => ticket.task === id && ticket.together !== undefined);
    const isWhole = own.length > 0 && own.length === own[0]!.together!.length;
    return this.recoversAt === undefined && isWhole && own.every(({ held }) => held !== undefined);
  }

  placeOf(id: string, locks: readonly string[]): LockPlace {
    const own = this.#ticketsFor(id, locks);
    if (own.length === 0) return this.owned.has(id) ? 'kept' : 'none';
    const isKept = own.every(({ kept }) => kept === true);
    const awaitsRecovery = own.length === locks.length && isKept && this.#recovery.endsAt !== undefined;
    const isWaiting = own.length === locks.length && own.every(({ held }) => held === undefined);
    const isNext = own.length === locks.length && own.every(({ held }) => held !== undefined) && this.#unlocked.has(id);
    if (this.#tasks.has(id) && (isWaiting || isNext || awaitsRecovery)) return 'waits';
    return isKept ? 'kept' : 'part';
  }

  holdsUnder(id: string, token: number): boolean {
    const own = [...this.tickets.values()].filter(({ task, together }) => task === id && together !== undefined);
    return own.length > 0 && own.every(({ held }) => held?.token === token);
  }

  hold(id: string, holder: string, least: number, isSame = false): number {
    const token = isSame ? least : Math.max(least, this.#nextNumber());
    if (!isSame) this.lastNumber = token;
    for (const ticket of this.tickets.values()) {
      if (ticket.task !== id || ticket.together === undefined || ticket.held === undefined) continue;
      this.tickets.set(ticket.ticket, { ...ticket, instance: holder, held: { ...ticket.held, token } });
    }
    return token;
  }

  begin(): void {
    this.hasUnlocked = false;
  }

  get left(): number {
    return this.#unlocked.size;
  }

  unlocked(limit: number): readonly string[] {
    this.hasUnlocked = false;
    const some = inOrder(this.#unlocked).slice(0, limit);
    for (const id of some) {
      this.#unlocked.delete(id);
      this.#tasks.delete(id);
    }
    return some;
  }

  waiting(): readonly string[] {
    return inOrder(this.#tasks);
  }

  /** Resolves the cycles that a new waiter closes. Returns the cycle if that waiter is the victim. */
  resolveCycles(ticket: Ticket): Cycle | undefined {
    while (ticket.held === undefined) {
      const cycle = this.#findCycle(ticket);
      if (cycle === undefined) return undefined;
      const passing = cycle.find((wait) => this.isCompatible(wait));
      if (passing !== undefined) {
        this.grantWaiting(passing);
        continue;
      }
      const victim = victimOf(cycle);
      const parties = cycle.map(partyOf);
      this.end(victim, { cause: 'deadlock', circle: parties });
      this.admit(victim.lock);
      if (victim === ticket) return parties;
      if (isLeased(victim))
        this.notifyInstance(victim.instance, { kind: 'deadlock', ticket: victim.ticket, circle: parties });
    }
    return undefined;
  }

  /** Waiting tickets, each for a lock that the next one's caller holds. See deadlocks.lua. */
  #findCycle(ticket: Ticket): readonly Ticket[] | undefined {
    const waits: { readonly wait: Ticket; readonly from?: number }[] = [{ wait: ticket }];
    const seen = new Set<string>();
    for (let i = 0; i < waits.length; i++) {
      const { wait } = waits[i]!;
      if (seen.has(wait.lock)) continue;
      seen.add(wait.lock);
      for (const holder of this.locks.get(wait.lock)!.holders) {
        if (ticket.within.includes(holder)) return pathTo(waits, i);
        for (const next of this.innerOf(holder)) waits.push({ wait: next, from: i });
      }
    }
    return undefined;
  }
}

const isOwned = ({ kept, together }: Ticket): boolean => kept === true && together === undefined;
/** Whether the ticket depends on its instance's lease. */
const isLeased = ({ kept, together }: Ticket): boolean => kept !== true && together === undefined;

const byName = (tickets: Ticket[]): Ticket[] => tickets.sort((a, b) => (a.ticket < b.ticket ? -1 : 1));

/** Orders like a Redis sorted set. */
const inOrder = (times: ReadonlyMap<string, number>): string[] =>
  [...times].sort(([a, x], [b, y]) => x - y || (a < b ? -1 : 1)).map(([name]) => name);

function pathTo(waits: readonly { readonly wait: Ticket; readonly from?: number }[], last: number): Ticket[] {
  const way: Ticket[] = [];
  for (let i: number | undefined = last; i !== undefined; i = waits[i]!.from) way.unshift(waits[i]!.wait);
  return way;
}

const partyOf = ({ lock, mode, instance, task }: LockParty): LockParty => ({
  lock,
  mode,
  instance,
  ...(task === undefined ? {} : { task }),
});

const heldAs = ({ held, endsAt }: Ticket): Held => ({
  outcome: 'held',
  token: held!.token,
  ...(endsAt === undefined ? {} : { endsAt }),
});

const heldTicket = (ticket: Ticket): HeldTicket => ({
  ...partyOf(ticket),
  token: ticket.held!.token,
  since: ticket.held!.since,
  ...(ticket.endsAt === undefined ? {} : { endsAt: ticket.endsAt }),
});

const waitingTicket = (ticket: Ticket): WaitingTicket => ({
  ticket: ticket.ticket,
  ...partyOf(ticket),
  priority: ticket.priority,
  began: ticket.began,
});

export class MemoryLockStore implements LockStore {
  readonly #world: MemoryLockWorld;

  constructor(world: MemoryLockWorld) {
    this.#world = world;
  }

  #check(): number {
    if (this.#world.outage !== undefined) throw StoreUnavailable(this.#world.outage);
    return this.#world.now;
  }

  async acquire(request: LockRequest): Promise<LockReply> {
    const now = this.#check();
    const world = this.#world;
    const { instance, within } = request;
    if (!world.renew(instance, request.leaseMs)) return { now, outcome: 'no_lease' };
    world.recordLease(request.leaseMs);
    const earlier = world.tickets.get(request.ticket);
    if (earlier !== undefined && world.isUnconfirmed(earlier)) world.forget(earlier);
    const { recoversAt } = world;
    const recovers = recoversAt === undefined ? {} : { recoversAt };
    const known = world.tickets.get(request.ticket);
    if (known !== undefined) return { now, ...stateOf(known), ...(known.held === undefined ? recovers : {}) };
    if (world.isReentrant(request)) return { now, outcome: 'deadlock', circle: [partyOf(request)] };
    const isFree = world.isFreeFor(request);
    if (!isFree && !request.waits) return { now, outcome: 'busy', ...recovers };
    // Cycles cannot be detected during a recovery. The caller's next poll finds no ticket, and it repeats the request.
    if (within.length > 0 && recoversAt !== undefined) return { now, outcome: 'waits', recoversAt };
    const ticket = world.newTicket(request);
    world.tickets.set(ticket.ticket, ticket);
    if (isFree) world.grant(ticket);
    else {
      const cycle = world.enqueue(ticket);
      if (cycle !== undefined) return { now, outcome: 'deadlock', circle: cycle };
    }
    return { now, ...stateOf(ticket), ...(ticket.held === undefined ? recovers : {}) };
  }

  async regain(request: LockRequest, { token, endsAt }: Omit<Held, 'outcome'>): Promise<boolean> {
    const now = this.#check();
    const world = this.#world;
    const { ticket: name, lock, instance, leaseMs } = request;
    if (!world.renew(instance, leaseMs)) return false;
    world.recordLease(leaseMs);
    const known = world.tickets.get(name);
    if (known?.held?.token === token && !world.isUnconfirmed(known)) return true;
    if (token > world.lastNumber) {
      world.lastNumber = token;
      world.recover(now, leaseMs);
    }
    if (world.recoversAt === undefined || known?.forced === true || (endsAt !== undefined && endsAt <= now))
      return false;
    const holders = [...(world.locks.get(lock)?.holders ?? [])].map((holder) => world.tickets.get(holder)!);
    const conflicting = holders.filter(
      (other) => other.ticket !== name && (request.mode === 'exclusive' || other.mode === 'exclusive'),
    );
    if (conflicting.some((other) => other.held!.token > token)) return false;
    // Earlier holders must have released the lock before the caller was granted it.
    for (const other of conflicting) world.forget(other);
    const began = request.began ?? now;
    const { number: recovery } = world.recovery();
    const held = { token, since: now };
    const ticket: Ticket = { ...structuredClone(request), began, askedAt: now, place: 0, recovery, held };
    if (endsAt !== undefined) ticket.endsAt = endsAt;
    world.restore(ticket);
    return true;
  }

  async poll(instance: string, leaseMs: number, tickets: readonly string[]): Promise<LockPoll> {
    const now = this.#check();
    const world = this.#world;
    const alive = world.renew(instance, leaseMs);
    world.recordLease(leaseMs);
    const states = tickets.map((name): TicketState => {
      const ticket = world.tickets.get(name);
      if (ticket !== undefined && world.isUnconfirmed(ticket)) {
        // The holder confirms the ticket with regain().
        if (ticket.held !== undefined) return { outcome: 'gone' };
        ticket.recovery = world.recovery().number;
      }
      if (ticket !== undefined && ticket.held === undefined) world.admit(ticket.lock);
      return world.tickets.has(name) ? stateOf(ticket!) : { outcome: 'gone' };
    });
    return { now, alive, tickets: states };
  }

  async release(instance: string, tickets: readonly string[]): Promise<readonly boolean[]> {
    this.#check();
    return tickets.map((name) => {
      const ticket = this.#world.tickets.get(name);
      if (ticket?.instance !== instance) return false;
      this.#world.forget(ticket);
      this.#world.admit(ticket.lock);
      return true;
    });
  }

  async extend(...[instance, name, ms]: Parameters<LockStore['extend']>): ReturnType<LockStore['extend']> {
    const now = this.#check();
    const ticket = this.#world.tickets.get(name);
    if (ticket?.held === undefined || ticket.instance !== instance || ticket.forced === true) return undefined;
    if (ticket.endsAt === undefined) return { now };
    if (ticket.endsAt <= now) return undefined;
    this.#world.endAt(ticket, now + ms);
    return { now, endsAt: now + ms };
  }

  async ticketsOf(instance: string): Promise<readonly OwnTicket[]> {
    this.#check();
    return this.#world.of(instance).map((ticket) => ({
      ticket: ticket.ticket,
      ...partyOf(ticket),
      ...(ticket.held === undefined ? {} : { held: { ...ticket.held } }),
    }));
  }

  async own(request: OwnedRequest): Promise<OwnedReply> {
    const now = this.#check();
    const world = this.#world;
    const { task, ticket: name } = request;
    if (world.owners.isStale(task, request.attempt)) return { now, outcome: 'stale' };
    world.recordLease(request.leaseMs);
    const endOf = (): TicketEnd | undefined => world.owned.get(task)?.get(name);
    const known = world.tickets.get(name);
    if (known !== undefined) {
      known.instance = request.instance;
      // The sweeper frees the lock a little later, so that its holder stops first.
      if (known.endsAt !== undefined && known.endsAt <= now)
        return { now, outcome: 'ended', why: endOf() ?? { cause: 'expired' } };
      if (world.hasWaitedTooLong(known)) world.end(known, { cause: 'timeout' });
      if (known.held === undefined) world.admit(known.lock);
    } else if (endOf() === undefined) this.#createOwned(request);
    const why = endOf();
    if (why !== undefined) return { now, outcome: 'ended', why };
    const ticket = world.tickets.get(name)!;
    return ticket.held === undefined ? { now, outcome: 'waits' } : { now, ...heldAs(ticket), since: ticket.held.since };
  }

  #createOwned(request: OwnedRequest): void {
    const world = this.#world;
    const ticket: Ticket = { ...world.newTicket(request), kept: true };
    if (world.isReentrant(request)) {
      world.end(ticket, { cause: 'deadlock', circle: [partyOf(request)] });
      return;
    }
    const isFree = world.isFreeFor(request);
    if (!isFree && !request.waits) {
      world.end(ticket, { cause: 'timeout' });
      return;
    }
    world.tickets.set(ticket.ticket, ticket);
    world.setOwned(ticket);
    if (isFree) {
      world.grant(ticket);
      return;
    }
    if (request.waitMs !== undefined) ticket.waitEndsAt = world.now + request.waitMs;
    world.enqueue(ticket);
  }

  async releaseOwned(task: string, tickets: readonly string[]): Promise<void> {
    this.#check();
    this.#world.releaseOwned(task, tickets);
  }

  async revision(task: string, attempt: number): ReturnType<LockStore['revision']> {
    const now = this.#check();
    if (this.#world.owners.isStale(task, attempt)) return { now };
    const { history, number } = this.#world.recovery();
    return { now, revision: `${history} ${number} ${this.#world.revoked}` };
  }

  async ownedBy(task: string): Promise<readonly string[]> {
    this.#check();
    return this.#world.ownedBy(task);
  }

  async keep(task: string, attempt: number): Promise<void> {
    this.#check();
    if (!this.#world.owners.isStale(task, attempt)) this.#world.keep(task);
  }

  async contended(limit: number): Promise<readonly string[]> {
    const now = this.#check();
    const world = this.#world;
    if (world.recoversAt !== undefined) return [];
    const due = inOrder(new Map([...world.checks].filter(([, at]) => at <= now))).slice(0, limit);
    return due.filter((lock) => {
      world.admit(lock);
      if (!world.checks.has(lock)) return false;
      world.checks.set(lock, now + CHECK_MS);
      return this.#holders(lock).some(({ kept }) => kept === true);
    });
  }

  #holders(lock: string): Ticket[] {
    const { locks, tickets } = this.#world;
    return [...(locks.get(lock)?.holders ?? [])].slice(0, SHOWN).map((name) => tickets.get(name)!);
  }

  async holdersOf(lock: string): Promise<readonly HoldingTicket[]> {
    this.#check();
    return this.#holders(lock).map((ticket) => ({
      ticket: ticket.ticket,
      ...partyOf(ticket),
      token: ticket.held!.token,
      ...(ticket.kept === true ? { keptUntil: isOwned(ticket) ? 'release' : 'end' } : {}),
      inner: this.#world.innerOf(ticket.ticket).map(waitingTicket),
    }));
  }

  async waitsOf(task: string, instance?: string): Promise<readonly WaitingTicket[]> {
    this.#check();
    const isMeant = (ticket: Ticket): boolean => isOwned(ticket) || (isLeased(ticket) && ticket.instance === instance);
    const waiting = [...this.#world.tickets.values()].filter((one) => one.task === task && one.held === undefined);
    return byName(waiting.filter(isMeant)).map(waitingTicket);
  }

  async breakWait(name: string, cycle: string): Promise<boolean> {
    this.#check();
    const world = this.#world;
    const ticket = world.tickets.get(name);
    if (ticket === undefined || ticket.held !== undefined || ticket.together !== undefined) return false;
    if (world.recoversAt !== undefined) return false;
    if (world.isCompatible(ticket)) {
      world.grantWaiting(ticket);
      return true;
    }
    world.end(ticket, { cause: 'cycle', cycle });
    if (isLeased(ticket)) world.notifyInstance(ticket.instance, { kind: 'cycle', ticket: name, cycle });
    world.admit(ticket.lock);
    return true;
  }

  async force(...[choice, order]: Parameters<LockStore['force']>): ReturnType<LockStore['force']> {
    const now = this.#check();
    const { tickets, ends } = this.#world;
    const chosen = [...tickets.values()].filter(
      (ticket) =>
        ticket.held !== undefined &&
        ('lock' in choice
          ? ticket.lock === choice.lock
          : 'task' in choice
            ? ticket.task === choice.task
            : agentOf(ticket.instance) === choice.agent),
    );
    for (const one of chosen) {
      const { ticket, instance } = one;
      one.forced = true;
      if (isOwned(one)) {
        this.#world.setOwned(one, { cause: 'forced', by: order.by, reason: order.reason });
        this.#world.revoked += 1;
      }
      ends.set(ticket, Math.min(ends.get(ticket) ?? Number.POSITIVE_INFINITY, now + FORCED_MS));
      this.#world.notifyInstance(instance, { kind: 'forced', ticket, lock: one.lock, ...order });
    }
    return chosen.map((ticket) => ({ ...partyOf(ticket), ...ticket.held! })).sort((a, b) => a.token - b.token);
  }

  async sweep(): Promise<readonly FreedLock[]> {
    const now = this.#check();
    const world = this.#world;
    if (world.recoversAt !== undefined) return [];
    if (world.recovery().endsAt !== undefined) world.endRecovery();
    const freed: FreedLock[] = [];
    const free = (ticket: Ticket, cause: FreedLock['cause']): void => {
      world.end(ticket, { cause: ticket.held === undefined ? 'timeout' : 'expired' });
      world.admit(ticket.lock);
      if (ticket.held !== undefined) freed.push({ ...partyOf(ticket), cause });
    };
    const due = [...world.ends].filter(([, at]) => at <= now).sort(([a, x], [b, y]) => x - y || (a < b ? -1 : 1));
    for (const [name] of due) {
      const ticket = world.tickets.get(name);
      if (ticket !== undefined) free(ticket, ticket.forced === true ? 'forced' : 'expired');
    }
    const sinceOf = (instance: string): number => world.goneSince.get(instance) ?? 0;
    const leased = [...world.tickets.values()].filter(isLeased);
    const instances = [...new Set(leased.map((ticket) => ticket.instance))];
    for (const instance of instances.sort((a, b) => sinceOf(a) - sinceOf(b) || (a < b ? -1 : 1))) {
      if (world.registry.alive(instance)) {
        world.goneSince.delete(instance);
        continue;
      }
      const condemned = world.registry.leases.get(instance)?.condemned;
      const isGone = !world.registry.leases.has(instance) || condemned === 'agent_gone';
      const since = world.goneSince.get(instance);
      if (isGone && since === undefined) {
        world.goneSince.set(instance, now);
        world.notifyInstance(instance, { kind: 'look' });
      } else if (!isGone || now - since! >= GONE_MS) {
        const all = world.of(instance).sort((a, b) => (a.ticket < b.ticket ? -1 : 1));
        for (const ticket of all)
          if (world.tickets.has(ticket.ticket)) free(ticket, isGone ? 'agent_gone' : 'lease_expired');
      }
    }
    return freed;
  }

  async find(lock: string): Promise<LockState | undefined> {
    this.#check();
    const { locks, tickets } = this.#world;
    const entry = locks.get(lock);
    if (entry === undefined) return undefined;
    const named = (names: Set<string>): Ticket[] => [...names].slice(0, SHOWN).map((name) => tickets.get(name)!);
    return {
      lock,
      holders: named(entry.holders).map(heldTicket),
      waiting: entry.line.size,
      line: named(entry.line).map((ticket) => ({ ...partyOf(ticket), since: ticket.askedAt })),
    };
  }

  async list(...[{ type, agent, task }, limit, after]: Parameters<LockStore['list']>): Promise<readonly LockState[]> {
    this.#check();
    const isAny = agent === undefined && task === undefined;
    const all = [...this.#world.tickets.values()].filter(
      (ticket) =>
        // A free lock can have waiters: tasks that also need another lock.
        (!isAny || ticket.held !== undefined) &&
        (type === undefined || ticket.lock.startsWith(`${type}:`)) &&
        (agent === undefined || agentOf(ticket.instance) === agent) &&
        (task === undefined || ticket.task === task),
    );
    const names = [...new Set(all.map(({ lock }) => lock))]
      .sort()
      .filter((lock) => after === undefined || lock > after);
    const states = await Promise.all(names.slice(0, limit).map((lock) => this.find(lock)));
    return states.filter((state) => state !== undefined);
  }

  async count(): Promise<number> {
    this.#check();
    return [...this.#world.locks.values()].filter(({ holders }) => holders.size > 0).length;
  }

  async onNotice(instance: string, listener: (notice: LockNotice) => void): Promise<Cancel> {
    const { listeners } = this.#world;
    const entry = (notice: LockNotice): void => listener(notice);
    const own = listeners.get(instance) ?? new Set();
    listeners.set(instance, own.add(entry));
    return () => {
      own.delete(entry);
      if (own.size === 0) listeners.delete(instance);
    };
  }
}

const stateOf = (ticket: Ticket): Held | { readonly outcome: 'waits' } =>
  ticket.held === undefined ? { outcome: 'waits' } : heldAs(ticket);
