// The store of the installation's retention policy, and of the references that outlast it.
//
// Invariant: a subject is not deleted while it has a referrer. Managers remove the referrers that no longer need it.

/** How long things are kept after they end, in ms. */
export interface RetentionPolicy {
  /** Finished work, and every copy of it. */
  readonly tasksMs: number;
  /** The chunks of streams. */
  readonly streamsMs: number;
  /** `streamsMs` does not apply if the stream of a task or of its root has a model's answer. */
  readonly keepsAnswers?: boolean | undefined;
  /** Dead letters. 0: until they are replayed or discarded. */
  readonly lettersMs: number;
  /** Decisions and other journal entries. */
  readonly journalMs: number;
}

/** The settings of one manager. */
export interface Proposal extends RetentionPolicy {
  /** Increases whenever the manager renews its proposal. */
  readonly renewals: number;
}

/** By manager. */
export type Proposals = Readonly<Record<string, Proposal>>;

/** The periods that a default could shorten. The others have the longest value by default. */
export const SAVED_PERIODS = ['tasksMs', 'streamsMs', 'journalMs'] as const;
export type SavedPeriod = (typeof SAVED_PERIODS)[number];

/** What a task can refer to: the artifacts of a tree, a session or a thread. */
export type Subject = `${'blobs' | 'session' | 'thread'}:${string}`;

/** Besides tasks, sessions and events refer to artifacts. No task id begins with '#'. */
export const SESSION_REFERRER = '#session:';
/** Stands for all events of one day, because nothing records which of them still wait in a queue. */
export const eventsReferrer = (now: number): string => `#events:${Math.floor(now / 86_400_000)}`;

export interface Referred {
  readonly subject: Subject;
  /** Its oldest referrers, up to a limit. `ageMs`: the time since the task first referred to it. */
  readonly referrers: readonly { readonly task: string; readonly ageMs: number }[];
}

/** Methods reject with STORE_UNAVAILABLE. */
export interface RetentionStore {
  /**
   * The policy in force: the longest periods that are proposed or saved. While none is stored, the last one that this
   * process read, or else its own settings.
   */
  policy(): Promise<RetentionPolicy>;
  /**
   * The policy as this process last read it, which may be outdated. Stores schedule their checks with it, so
   * that the end of a task costs no read. Call policy() before a sweep.
   */
  readonly known: RetentionPolicy;
  proposals(): Promise<Proposals>;
  /** Replaces the proposals. false: they are no longer those that the caller `read`. */
  swap(read: Proposals, proposals: Proposals): Promise<boolean>;
  /** The periods that exceed their defaults. Unlike proposals, they survive a loss of Redis if there is a PostgreSQL. */
  saved(): Promise<Partial<Record<SavedPeriod, number>>>;
  save(period: SavedPeriod, ms: number | undefined): Promise<void>;
  /** Resolves to whether the task is a new referrer of any subject. */
  refer(task: string, subjects: readonly Subject[]): Promise<boolean>;
  /** Pages of the subjects whose check is due, or of all. Each is due again within an hour. */
  referred(which: 'due' | 'all'): AsyncIterable<readonly Referred[]>;
  /** Removes referrers. Resolves to whether none is left; otherwise the subject is due again. */
  release(subject: Subject, tasks: readonly string[]): Promise<boolean>;
}
