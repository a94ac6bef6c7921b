// What the store of locks accepts and returns. Each request has a ticket: a unique name that exists from the request
// until the release. The instance's lease in the registry also covers its tickets. Times are ms since 1970 on the
// store's clock.

import type { PriorityClass } from '../../../base/priority.js';
import type { LockMode } from './contract.js';

/** A holder of a lock, or a waiter for it. */
export interface LockParty {
  readonly lock: string;
  readonly mode: LockMode;
  readonly instance: string;
  readonly task?: string;
}

/** Each party waits for its `lock`, which the next one holds. The first one holds what the last one waits for. */
export type Cycle = readonly LockParty[];

export interface LockRequest extends LockParty {
  /** Repeating a request with the same ticket has no effect, and returns the current state. */
  readonly ticket: string;
  /** The request renews the instance's lease for this long. */
  readonly leaseMs: number;
  /** Selects the deadlock victim: the lowest priority, then the latest `began`. */
  readonly priority: PriorityClass;
  readonly began?: number;
  /** Tickets that the caller holds until this one is released. Used to detect cycles. */
  readonly within: readonly string[];
  /** The lock expires after this time, unless extend() is called. */
  readonly ttlMs?: number;
  /** If false, the ticket is dropped unless the lock is free. */
  readonly waits: boolean;
}

export interface Held {
  readonly outcome: 'held';
  /** Greater than every earlier token, for any lock. */
  readonly token: number;
  /** The expiry, if the lock has a TTL. */
  readonly endsAt?: number;
}

export type LockReply = { readonly now: number } & (
  | Held
  /** `recoversAt`: Redis may have lost grants, and no lock is granted before this time. */
  | { readonly outcome: 'waits' | 'busy'; readonly recoversAt?: number }
  | { readonly outcome: 'deadlock'; readonly circle: Cycle }
  /** The instance was declared dead, and its agent must rejoin first. */
  | { readonly outcome: 'no_lease' }
);

export type TicketState = Held | { readonly outcome: 'waits' } | { readonly outcome: 'gone' };

/** A request with a task-owned ticket, which depends on no lease and lasts until it is released or the task ends. */
export interface OwnedRequest extends LockRequest {
  readonly task: string;
  /** The token of the requesting attempt. */
  readonly attempt: number;
  /** The wait times out this many ms after the first request. */
  readonly waitMs?: number;
}

/** Why a task-owned ticket was refused, or lost its lock. */
export type TicketEnd =
  | { readonly cause: 'timeout' | 'expired' }
  | { readonly cause: 'forced'; readonly by: string; readonly reason: string }
  | { readonly cause: 'deadlock'; readonly circle: Cycle }
  /** A manager found a deadlock, which `cycle` describes. */
  | { readonly cause: 'cycle'; readonly cycle: string };

export type OwnedReply = { readonly now: number } & (
  | (Held & { readonly since: number })
  | { readonly outcome: 'waits' }
  | { readonly outcome: 'ended'; readonly why: TicketEnd }
  /** The attempt has ended. Nothing was changed. */
  | { readonly outcome: 'stale' }
);

/** A waiting ticket, for deadlock detection. */
export interface WaitingTicket extends LockParty {
  readonly ticket: string;
  readonly priority: number;
  readonly began: number;
}

/** A holding ticket, for deadlock detection. */
export interface HoldingTicket extends LockParty {
  readonly ticket: string;
  readonly token: number;
  /** Set if the ticket outlasts the attempts of its task: until the task ends, or until the task releases it. */
  readonly keptUntil?: 'end' | 'release';
  /** The nested requests for which the holder is waiting, ordered by name. */
  readonly inner: readonly WaitingTicket[];
}

export interface LockPoll {
  readonly now: number;
  /** False if the instance was declared dead. Its tickets have been or will be revoked. */
  readonly alive: boolean;
  /** In the order of the tickets. */
  readonly tickets: readonly TicketState[];
}

/** A notice may be lost. poll() returns the same information. */
export type LockNotice =
  | ({ readonly kind: 'held'; readonly ticket: string } & Omit<Held, 'outcome'>)
  | { readonly kind: 'deadlock'; readonly ticket: string; readonly circle: Cycle }
  /** A manager found a deadlock, which `cycle` describes, and refused the ticket. */
  | { readonly kind: 'cycle'; readonly ticket: string; readonly cycle: string }
  /** A task-owned ticket was refused or lost its lock: own() returns why. */
  | { readonly kind: 'ended'; readonly ticket: string }
  /** The lock was force-released. It is granted again when its holder calls release(), or after FORCED_MS. */
  | {
      readonly kind: 'forced';
      readonly ticket: string;
      readonly lock: string;
      readonly by: string;
      readonly reason: string;
    }
  /** The process appears to be gone. If it is alive, it must call poll() within GONE_MS. */
  | { readonly kind: 'look' };

/**
 * cut: the connection broke. down: the store refuses connections, so it has no other clients either. up: reconnected.
 */
export type NoticeConnection = 'up' | 'cut' | 'down';

export interface FreedLock extends LockParty {
  readonly cause: 'forced' | 'agent_gone' | 'lease_expired' | 'expired';
}

export interface HeldTicket extends LockParty {
  readonly token: number;
  readonly since: number;
  readonly endsAt?: number;
}

/** A ticket of an instance: it holds its lock, or waits for it. */
export interface OwnTicket extends LockParty {
  readonly ticket: string;
  /** Undefined while the ticket is waiting. */
  readonly held?: { readonly token: number; readonly since: number };
}

export interface LockState {
  readonly lock: string;
  /** The first 100. */
  readonly holders: readonly HeldTicket[];
  readonly waiting: number;
  /** The first 100. */
  readonly line: readonly (LockParty & { readonly since: number })[];
}

export interface LockFilter {
  readonly type?: string;
  readonly agent?: string;
  readonly task?: string;
}

/** The locks to force-release: one, or all that a task or an agent holds. */
export type LockChoice =
  | { readonly lock: string }
  | { readonly task: string }
  /** All instances of the agent. */
  | { readonly agent: string };

/** Grace period after a forced release, so that the holder is notified before the lock is granted again. */
export const FORCED_MS = 1000;
/** A disconnected process keeps its locks for this long after managers notice, because it may be reconnecting. */
export const GONE_MS = 1000;
/** A lock with a wait queue is checked for deadlocks at this interval. */
export const CHECK_MS = 1000;
