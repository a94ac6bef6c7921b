// The stored record of a thread and its query, which the rules need without loading the store.
import type { Json } from '../../../base/json/value.js';
import type { Marked } from '../../../core/policies/untrusted/marked.js';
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
