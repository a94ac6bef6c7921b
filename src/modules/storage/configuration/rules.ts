// Decides which copy of an item of configuration is current. Redis stores each item with its base: the revision and digest
// that it had when both copies last agreed. So a change in Redis shows as another digest, and a loss as an older revision.

export interface WorkingItem {
  readonly name: string;
  /** undefined: it is not set. */
  readonly value: string | undefined;
  readonly digest: string;
  readonly base: { readonly revision: number; readonly digest: string } | undefined;
  /** When a change was made that PostgreSQL lacks, in µs. Version 0.1 and managers' bookkeeping do not set it. */
  readonly changedAt: number | undefined;
}

export interface SavedItem {
  readonly name: string;
  /** undefined: it was removed. */
  readonly value: string | undefined;
  /** When it was saved, in µs by the Redis clock. It increases with every save of its kind. */
  readonly revision: number;
}

/** `revision`: that of the item in PostgreSQL, if it is there. */
export function isInSync({ value, digest, base, changedAt }: WorkingItem, revision: number | undefined): boolean {
  if (changedAt !== undefined) return false;
  if (base === undefined) return revision === undefined && value === undefined;
  return base.revision === revision && base.digest === digest;
}

/** For an item that is not in sync: whether Redis has the current value. Otherwise PostgreSQL has. */
export function isNewerInRedis(
  working: WorkingItem,
  saved: SavedItem | undefined,
  isFinal: (value: string) => boolean = () => false,
): boolean {
  if (saved === undefined) return true;
  const [inRedis, inPostgres] = [working, saved].map(({ value }) => value !== undefined && isFinal(value));
  if (inRedis !== inPostgres) return inRedis!;
  // A base that is ahead means that PostgreSQL was restored from a backup, or did not commit the save.
  if ((working.base?.revision ?? 0) >= saved.revision) return true;
  // Redis has lost a save. Only a change that was made after that save replaces it.
  return (working.changedAt ?? 0) > saved.revision;
}
