// What the store of triggers accepts and returns.
import type { CheckedTrigger, TriggerDelivery } from './contract.js';

/** Times are ms since 1970. */
export interface StoredTrigger<Spec extends CheckedTrigger = CheckedTrigger> {
  readonly spec: Spec;
  readonly setBy: string;
  readonly setAt: number;
  /** Whether checks may reach loopback and private addresses, because the trigger's creator could reach them anyway. */
  readonly isLocal: boolean;
  /** The number of consecutive failed checks. */
  readonly failures: number;
  readonly fired: number;
  /** When it fired in the last hour. */
  readonly firings: readonly number[];
  readonly lastTask?: string;
  readonly lastReason?: string;
  /** When the last task ended. undefined if it has not ended, or if there is none. */
  readonly endedAt?: number;
  readonly problem?: string;
  readonly stoppedAt?: number;
  /** For a topic trigger: the last part of its queue's name. It changes with the topic. */
  readonly queue?: string;
  /** Whether a manager has declared that queue. */
  readonly isSubscribed?: boolean;
  /** For a topic trigger: its earlier filters, oldest first, for the events that may still wait in that queue. */
  readonly earlier?: readonly {
    readonly match: Extract<CheckedTrigger['when'], { topic: string }>['match'];
    readonly until: number;
  }[];
  /** Set if a removed trigger had this name. It separates the receipts of the two. */
  readonly generation?: string;
}

/** What identifies a delivery. One with any of the same keys is a duplicate for `keepMs`. */
export interface Receipts {
  readonly keys: readonly [string, ...string[]];
  readonly keepMs: number;
  /** A digest of the body. Set if the last of `keys` is an id that the sender chose, and may have used for another body. */
  readonly content?: string | undefined;
}

/** Digests of a delivery's body, and of the work that it asks for. */
export interface Fingerprint {
  readonly content: string;
  readonly work: string;
}

/** The receipt that the removal of a trigger leaves. It outlasts those of the trigger's deliveries. */
export const REMOVAL = { key: 'removed', keepMs: 31 * 86_400_000 } as const;

export type Admission =
  | { readonly outcome: 'admitted' }
  | { readonly outcome: 'duplicate'; readonly task: string }
  | { readonly outcome: 'limited'; readonly retryInMs: number };

/** The deliveries that started work or reached a workflow: their number, and the latest. */
export interface Activity {
  readonly fired: number;
  readonly last: TriggerDelivery;
}

/** Anyone can cause a refusal, so refusals have their own log and cannot displace verified deliveries. */
export const LOG_LENGTHS = { deliveries: 50, refusals: 10 } as const;
export const logOf = ({ outcome }: TriggerDelivery): keyof typeof LOG_LENGTHS =>
  outcome === 'refused' ? 'refusals' : 'deliveries';

/** Merges logs that are in order of arrival. */
export const newestFirst = (logs: readonly (readonly string[])[]): TriggerDelivery[] =>
  logs
    .flat()
    .map((text) => JSON.parse(text) as TriggerDelivery)
    .reverse()
    .sort((a, b) => Date.parse(b.at) - Date.parse(a.at));

/** What the leading manager knows about the queue of a trigger. */
export interface QueueReport {
  readonly queue: string;
  /** Its ready messages. Only for another application's queue. */
  readonly ready?: number | undefined;
  /** While messages wait: how many the manager holds, and why. */
  readonly held?: number;
  readonly reason?: string;
  /** Why it is not read. */
  readonly problem?: string | undefined;
}

/** By the name of the trigger. */
export type QueueReports = Readonly<Record<string, QueueReport>>;
export const REPORTS_KEEP_MS = 15_000;
