// The interface of the sync point store.

import type { Cancel } from '../../../base/time/clock.js';
import type { Marked } from '../../../core/policies/untrusted/marked.js';
import type { Owned } from '../../../core/queue/submit/tenant-names.js';

export interface Arrival extends Marked, Owned {
  /** The id of the sync point. */
  readonly id: string;
  readonly party: string;
  /** Sorted, without duplicates. */
  readonly parties: readonly string[];
  readonly atLeast: number;
  /** If this arrival starts a round: how long the round accepts further arrivals. */
  readonly timeoutMs: number;
  /** An idempotency key. A repeated arrival gets its original round. */
  readonly key?: string | undefined;
  /** All arrivals of a task count for the party of its first arrival, whichever agent runs the task. */
  readonly task?: string | undefined;
}

/** Round numbers restart at 1 after the retention period, so the closing time is part of a round's identity. */
export interface RoundRef {
  readonly number: number;
  /** Unix time in ms, by the clock of the store. */
  readonly closesAt: number;
}

export type Arrived =
  | {
      readonly outcome: 'arrived';
      readonly round: RoundRef;
      /** This arrival started the round. */
      readonly isFirst: boolean;
      /** The parties that have arrived, if this arrival made the round pass. */
      readonly completes?: readonly string[];
    }
  /**
   * 'stranger': the caller is not a party. 'conflict': a round with different parties or a different `atLeast` is still
   * open. 'foreign': another tenant has arrived in the round.
   */
  | { readonly outcome: 'stranger' | 'conflict' | 'foreign' };

export type RoundState =
  /** `untrusted`: the first mark among the arrivals. */
  | ({ readonly status: 'passed'; readonly arrived: readonly string[] } & Marked)
  | { readonly status: 'waiting'; readonly leftMs: number }
  /** The round closed with too few parties, or its retention period has ended. */
  | { readonly status: 'expired' };

/** Each method is atomic. Rejects with STORE_UNAVAILABLE if the outcome is unknown. */
export interface SyncStore {
  /**
   * A party that is in a waiting round stays in it. Otherwise it joins the oldest round after its last one that has not
   * closed, or starts a new round. A round passes when `atLeast` parties have joined it; parties that join later do not
   * change its result.
   */
  arrive(arrival: Arrival): Promise<Arrived>;
  read(id: string, round: RoundRef): Promise<RoundState>;
  /** Calls the listener whenever a round passes. Notifications can be lost when a connection drops. */
  onPassed(id: string, listener: () => void): Promise<Cancel>;
  /** Applies the retention policy to every sync point. */
  review(): Promise<void>;
}
