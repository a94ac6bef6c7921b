// The journal interface: an append-only audit log of changes to the fleet.
import type { LabelFilter } from '../ledger/conditions.js';
import type { PendingDecision } from './decisions.js';
import type { JournalEntry, NewJournalEntry } from './entry.js';

export type { JournalEntry, NewJournalEntry } from './entry.js';

export const ENTRY_SOURCES = ['operators', 'agents', 'all', 'decisions'] as const;

/** An entry must match all given fields. An actor, action or object matches exactly, or as a prefix if it ends in '*'. */
export interface JournalFilter {
  readonly actor?: string | undefined;
  readonly action?: string | undefined;
  readonly object?: string | undefined;
  /** agents: only agents joining and leaving. operators: everything else, including decisions. Default: all. */
  readonly of?: (typeof ENTRY_SOURCES)[number] | undefined;
  /** Only entries from this time or later, in ms since 1970 on the Redis clock. */
  readonly since?: number | undefined;
  /** Only entries from before this time. */
  readonly until?: number | undefined;
  /** Only decisions about the work of this tenant, or about work with these labels. */
  readonly tenant?: string | undefined;
  readonly labels?: LabelFilter | undefined;
}

export interface JournalRead {
  /** Read the first entries after this id. If absent, read the last entries, or the last before `before`. */
  readonly after?: string;
  readonly before?: string;
  readonly limit: number;
  /** A store with indexes skips the entries that do not match. Other stores ignore it. */
  readonly filter?: JournalFilter;
}

/** Methods reject with STORE_UNAVAILABLE. The store orders the entries and assigns unique ids. */
export interface Journal {
  append(entry: NewJournalEntry): Promise<JournalEntry>;
  /** Returns the oldest first. */
  read(read: JournalRead): Promise<readonly JournalEntry[]>;
  /** Adds a decision to the outbox. Only for a decision that no store records when it applies it. */
  decide(decision: PendingDecision): Promise<void>;
  /** Moves all pending entries to their final store. */
  drain(): Promise<void>;
  /** The same for a writer: it waits only briefly, and never rejects. */
  flush(): Promise<void>;
  /** Deletes some entries from before this time, in ms since 1970. true: more may remain. */
  expire(before: number): Promise<boolean>;
}
