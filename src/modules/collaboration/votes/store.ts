// The interface of the vote store.

import type { Cancel } from '../../../base/time/clock.js';
import type { Marked } from '../../../core/policies/untrusted/marked.js';
import type { Purge, Reviewed } from '../../../core/ports/retention/contract.js';
import type { BallotSpec, Decision } from '../../../core/ports/votes/contract.js';
import type { Untrusted } from '../../../core/queue/task/untrusted/contract.js';
import type { Counts, Terms } from './rules.js';

export interface NewVote extends Terms, Marked {
  readonly id: string;
  readonly question: string;
  /** The tenant of the task that opens it. */
  readonly tenant?: string | undefined;
  readonly voters: readonly string[];
  readonly openedBy: string;
  /** The maximum time that the vote stays open. */
  readonly timeoutMs: number;
  /** With an idempotency key: a digest of the request. */
  readonly digest?: string;
}

export interface StoredBallot extends BallotSpec {
  readonly voter: string;
  /** Unix time in ms. */
  readonly at: number;
}

/**
 * Times are Unix times in ms, by the clock of the store. `untrusted` is the mark of the opener or, once the vote has
 * ended and shows its ballots, of the first marked ballot.
 */
export interface StoredVote extends Omit<NewVote, 'timeoutMs' | 'digest'> {
  readonly openedAt: number;
  readonly closesAt: number;
  /** undefined while the vote is open. */
  readonly result?: Counts & { readonly decision: Decision; readonly endedAt: number };
}

export type CastResult =
  /** `ended`: this ballot decided the vote. */
  | { readonly outcome: 'counted'; readonly ended?: StoredVote }
  /**
   * Nothing was changed.
   * - 'repeated': the same ballot was already counted.
   * - 'cast': a different ballot was already counted.
   * - 'stranger': the caller is not a voter.
   * - 'over': the vote has ended.
   * - 'unknown': there is no such vote.
   */
  | { readonly outcome: 'repeated' | 'cast' | 'stranger' | 'over' | 'unknown' };

export interface VoteQuery {
  /** Only open votes. */
  readonly isOpen?: boolean;
  /** Only open votes that wait for the ballot of this voter. */
  readonly waitingFor?: string;
  /** Only votes that come after this one in the list. */
  readonly after?: Pick<StoredVote, 'id' | 'openedAt'>;
  readonly limit: number;
}

/** Each method is atomic. Rejects with STORE_UNAVAILABLE if the outcome is unknown. */
export interface VoteStore {
  /**
   * 'repeated': a vote with this id and digest exists. 'conflict': a vote with this id and a different digest exists.
   */
  open(vote: NewVote): Promise<'opened' | 'repeated' | 'conflict'>;
  /**
   * Only the first ballot of each voter counts. Ends the vote as soon as the remaining ballots cannot change its
   * result. With `acceptsLate`, a ballot still counts after that until the vote's time is up.
   */
  cast(id: string, voter: string, ballot: BallotSpec, mark?: Untrusted, acceptsLate?: boolean): Promise<CastResult>;
  find(id: string): Promise<StoredVote | undefined>;
  /**
   * Records whether a task still has to read the result. A vote with such readers outlives its retention, until KEPT_MS
   * after its end. No effect on an unknown vote.
   */
  keep(id: string, reader: string, isNeeded: boolean): Promise<void>;
  /** The ballots of a vote, in the order of its voters. Empty while it is open. */
  ballots(vote: StoredVote): Promise<readonly StoredBallot[]>;
  /** Newest first. */
  list(query: VoteQuery): Promise<readonly StoredVote[]>;
  /**
   * Ends votes that have timed out, and deletes those whose retention period has ended. `examined` counts both; if it
   * equals `limit`, more votes may be due.
   */
  sweep(limit: number): Promise<{ readonly examined: number; readonly expired: readonly StoredVote[] }>;
  /** Calls the listener whenever a vote is opened for this voter. Notifications can be lost when a connection drops. */
  onOpened(voter: string, listener: () => void): Promise<Cancel>;
  /** Calls the listener with the id of every vote that ends. Notifications can be lost when a connection drops. */
  onEnded(listener: (id: string) => void): Promise<Cancel>;
  /** Applies the policy, or a purge, to every vote that has ended. */
  review(purge?: Purge): AsyncIterable<Reviewed>;
}
