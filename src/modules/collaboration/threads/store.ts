// The interface of the store for threads and messages.

import type { Json } from '../../../base/json/value.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { Marked } from '../../../core/policies/untrusted/marked.js';
import type { Purge, Reviewed } from '../../../core/ports/retention/contract.js';
import type { Owned } from '../../../core/queue/submit/tenant-names.js';
import type { ThreadState } from './contract.js';

export interface NewThread extends Marked {
  readonly id: string;
  readonly subject: string;
  /** The tenant of the task that opens it. */
  readonly tenant?: string | undefined;
  /** The first participant is the one that opens the thread. */
  readonly participants: readonly string[];
  readonly task?: string | undefined;
  readonly ticket?: string | undefined;
  readonly type?: string | undefined;
  readonly metadata?: Readonly<Record<string, Json>> | undefined;
  /** With an idempotency key: a digest of the request. */
  readonly digest?: string | undefined;
}

/** Times are Unix times in ms, by the clock of the store. */
export interface StoredThread extends Omit<NewThread, 'digest'> {
  readonly status: ThreadState;
  /** The number of messages. Messages are numbered from 1. */
  readonly messages: number;
  readonly openedBy: string;
  readonly openedAt: number;
  readonly lastMessageAt?: number | undefined;
  readonly endedBy?: string | undefined;
  readonly endedAt?: number | undefined;
}

export interface MessageContent extends Marked, Owned {
  readonly from: string;
  /** undefined: all participants except the sender. */
  readonly to?: string | undefined;
  readonly type: string;
  readonly text: string;
  readonly metadata?: Readonly<Record<string, Json>> | undefined;
}

export interface StoredMessage extends MessageContent {
  readonly thread: string;
  readonly number: number;
  readonly sentAt: number;
  readonly readBy: readonly { readonly by: string; readonly at: number }[];
}

export type SendResult =
  /** 'repeated': the message was already sent with the same idempotency key. */
  | { readonly outcome: 'sent' | 'repeated'; readonly number: number }
  /**
   * Nothing was sent.
   * - 'ended': the thread is closed or archived.
   * - 'full': the thread has reached its message or byte limit.
   * - 'crowded': adding the sender would exceed the participant limit.
   * - 'stranger': the recipient is not a participant.
   * - 'conflict': a different message was sent with the same idempotency key.
   */
  | { readonly outcome: 'unknown' | 'ended' | 'full' | 'crowded' | 'stranger' | 'conflict' };

/** A position in a list of threads. */
export type ThreadCursor = Pick<StoredThread, 'id' | 'openedAt'>;

export interface ThreadQuery {
  /** Only threads with this agent or person as a participant. */
  readonly agent?: string | undefined;
  readonly task?: string | undefined;
  readonly ticket?: string | undefined;
  readonly status?: ThreadState | undefined;
  readonly after?: ThreadCursor | undefined;
  readonly limit: number;
}

/**
 * `next`: the position at which to continue, or undefined on the last page. Any page may have fewer than `limit` items.
 */
export interface ThreadPage {
  readonly threads: readonly StoredThread[];
  readonly next?: ThreadCursor | undefined;
}

export interface UnreadCursor extends ThreadCursor {
  readonly number: number;
}

export interface UnreadPage {
  readonly messages: readonly StoredMessage[];
  readonly next?: UnreadCursor | undefined;
}

/** Each method is atomic. Rejects with STORE_UNAVAILABLE if the outcome is unknown. */
export interface ThreadStore {
  /**
   * 'repeated': a thread with this id and digest exists. 'conflict': a thread with this id and a different digest
   * exists.
   */
  open(thread: NewThread): Promise<'opened' | 'repeated' | 'conflict'>;
  /** A sender that is not yet a participant joins the thread. */
  send(thread: string, message: MessageContent, idempotencyKey?: string): Promise<SendResult>;
  /** false: the thread had already ended. undefined: there is no such thread. */
  close(id: string, by: string): Promise<boolean | undefined>;
  find(id: string): Promise<StoredThread | undefined>;
  /** Newest first. */
  list(query: ThreadQuery): Promise<ThreadPage>;
  /**
   * The messages after number `after`, oldest first. Returns at most `limit`, or fewer if they are large, but at least
   * one if any exists.
   */
  messages(thread: string, after: number, limit: number): Promise<readonly StoredMessage[]>;
  /** Stores a read receipt. 'repeated': the receipt exists. 'stranger': the reader is not a recipient. */
  read(thread: string, number: number, who: string): Promise<'read' | 'repeated' | 'stranger' | 'unknown'>;
  /** A participant's unread messages, by thread and oldest first. The page size is limited as in messages(). */
  unread(who: string, limit: number, after?: UnreadCursor): Promise<UnreadPage>;
  /**
   * Archives idle threads, and deletes threads whose retention period has ended. `examined` counts both; if it equals
   * `limit`, more threads may be due.
   */
  sweep(limit: number): Promise<{ readonly examined: number; readonly archived: readonly StoredThread[] }>;
  /**
   * Calls the listener with the thread and number of every new message for `who`. Notifications can be lost when a
   * connection drops.
   */
  onMessage(who: string, listener: (thread: string, number: number) => void): Promise<Cancel>;
  /** Applies the policy, or a purge, to every thread that has ended. */
  review(purge?: Purge): AsyncIterable<Reviewed>;
}
