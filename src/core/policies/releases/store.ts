// The store of releases. The registry creates a release when its first agent joins, and the task store pins tasks to it.

/** The release of one service. Agents of a release that have a capability in common are one service. */
export interface ReleaseRecord {
  readonly name: string;
  /** When its first agent joined, or it was first promoted, in ms. */
  readonly firstSeenAt: number;
  /** The newest release has the highest rank. */
  readonly rank: number;
  /** Its share of new work while it is the newest. 100: all. 1 to 99: it is a canary. 0: it is held or rolled back. */
  readonly percent: number;
  /** All that its agents have ever offered, sorted. */
  readonly capabilities: readonly string[];
  /** What the agents of all services of the release have offered: see records.ts. */
  readonly offers: ReadonlySet<string>;
  /** After a rollback: the capabilities whose new work no other agent has been ready for yet. */
  readonly standsInFor: readonly string[];
  /** What the last promotion has stored with it. */
  readonly note?: string;
}

export interface PromotionScope {
  /** Changes only the service with this capability. */
  readonly capability?: string | undefined;
  /** For a rollback: the capabilities for which the release does not stand in. */
  readonly relieved?: readonly string[];
}

export interface PinnedPage {
  readonly ids: readonly string[];
  /** For each id. */
  readonly capabilities: readonly string[];
  readonly next?: string;
}

/** An unfinished run, and the capability of the task that has chosen a release for it. */
export interface OpenRun {
  readonly id: string;
  readonly capability: string;
}

/** A release as it is stored: its name, its record and its offers. */
export type StoredRelease = readonly [name: string, record: string, offers: readonly string[]];

export interface ReleaseStore {
  /** Sorted by name, as are the offers. */
  stored(): Promise<readonly StoredRelease[]>;
  /** Stores the releases of another partition. */
  copy(releases: readonly StoredRelease[]): Promise<void>;
  /** Newest first. */
  all(): Promise<readonly ReleaseRecord[]>;
  /** Sets a release's share of new work. Unless that is 0, it becomes the newest. It need not have an agent yet. */
  promote(name: string, percent: number, note?: string, scope?: PromotionScope): Promise<void>;
  /** Deletes a release. Resolves to false if it has an agent or an unfinished task, or is unknown. */
  remove(name: string): Promise<boolean>;
  /** A page of the unfinished tasks that are pinned to a release. A task may be listed twice. */
  pinned(name: string, cursor?: string): Promise<PinnedPage>;
  /** The number of such tasks, for each release. */
  countPinned(names: readonly string[]): Promise<readonly number[]>;
  /** The runs that have chosen a release: all of them, or at least `count`. */
  runs(name: string, count: number): Promise<readonly OpenRun[]>;
  /** Without `to`, the next task of the run chooses again. */
  moveRun(run: OpenRun, from: string, to: string | undefined): Promise<void>;
  /** Those of the capabilities whose new work goes to another release than that of this agent. */
  superseded(instance: string, capabilities: readonly string[]): Promise<readonly string[]>;
}
