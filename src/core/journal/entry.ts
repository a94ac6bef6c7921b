// An entry of the journal, as it is written and read.

export interface JournalEntry {
  /** Assigned by the journal; increases monotonically. */
  readonly id: string;
  readonly at: string;
  /** MUSTER_ACTOR, or user@host. */
  readonly actor: string;
  /** '<noun>.<verb>', such as 'letter.discard'. */
  readonly action: string;
  /** The target, such as a dead letter, a filter or a capability. */
  readonly object: string;
  readonly reason?: string;
  /** The result: 'done', 'refused', or a sentence. */
  readonly outcome: string;
  readonly details?: Readonly<Record<string, unknown>>;
}

export type NewJournalEntry = Omit<JournalEntry, 'id' | 'at'>;
