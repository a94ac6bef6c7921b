// Records operator actions in the journal, with the object's settings before and after.

import type { Instance, Ports } from '../../app/instance.js';
import { isDenied } from '../../base/redis/store-errors.js';
import { SCHEDULE_ACTIONS } from '../../core/journal/decisions.js';
import { type Details, isStoreUnavailable, type JournalAction, recorded } from '../../core/journal/record.js';
import { mayAccess } from '../../core/permissions.js';

type Settings = Readonly<Record<string, unknown>>;

/** An action on an object, as the journal records it. */
export interface Change extends Omit<JournalAction, 'actor'> {
  /**
   * Reads the object's settings; undefined if it does not exist. Include only values that operators set, because
   * automatic changes would be attributed to the operator, and only digests of payloads. The reads are not atomic with
   * the change: if two operators change one object concurrently, each entry may include the other's change.
   */
  readonly state?: (ports: Ports) => Promise<Settings | undefined>;
  /** Additional details for the entry. */
  readonly details?: Details | undefined;
  /** Tells from the action's result whether it did anything. If not, the entry has the detail `no_effect`. */
  readonly hadEffect?: (done: unknown) => boolean;
  /** The action records itself where it is applied, so it gets an entry here only if it fails or has no effect. */
  readonly isDecision?: boolean;
  /** Tells from the action's result that it gets no entry. Set by the SDK, whose login may lack the journal. */
  readonly isOmitted?: (done: unknown) => boolean;
}

/**
 * Runs the action, then records it in the journal. The entry's details are `detailsOf(result)`, or by default the
 * settings that changed.
 */
export async function journaled<T>(
  { ports }: Instance,
  { state, details, hadEffect, isOmitted, isDecision = false, ...act }: Change & Pick<JournalAction, 'actor'>,
  work: () => Promise<T>,
  detailsOf?: (done: T) => Details,
): Promise<T> {
  // Every login may decide, and a manager then moves the entry to the journal.
  if (isDecision && !(await mayAccess(ports, 'journal'))) return work();
  const read = async (): Promise<Seen> => (state === undefined ? UNKNOWN : state(ports));
  const before = await read().catch((error: unknown): Seen => {
    // The action would fail in the same way, after another timeout.
    if (isStoreUnavailable(error) && !isDenied(error)) throw error;
    return UNKNOWN;
  });
  const describe = async (done: T): Promise<Details | undefined> => {
    if (hadEffect?.(done) === false) return { ...details, no_effect: true };
    const changed = detailsOf?.(done) ?? changeOf(before, await read().catch((): Seen => UNKNOWN));
    return details === undefined ? changed : { ...details, ...changed };
  };
  const deferred = isOmitted && SCHEDULE_ACTIONS.find((action) => action === act.action);
  if (deferred === undefined || (await mayAccess(ports, 'journal'))) {
    const hasNoEntry = (done: T): boolean => isOmitted?.(done) ?? (isDecision && hadEffect?.(done) !== false);
    return recorded(ports, act, work, describe, hasNoEntry);
  }
  // A grant of schedules does not include the journal, so a manager moves the entry there.
  const done = await work();
  if (isOmitted!(done)) return done;
  const entry = { id: ports.names.name(16), ...act, action: deferred, details: (await describe(done)) ?? {} };
  await ports.journal.decide({ decision: entry });
  return done;
}

const UNKNOWN: unique symbol = Symbol('unknown');
type Seen = Settings | undefined | typeof UNKNOWN;

/**
 * The settings that differ. `before` or `after` is absent if the object did not exist then. Undefined: no difference,
 * or unknown.
 */
function changeOf(before: Seen, after: Seen): Details | undefined {
  if (before === UNKNOWN || after === UNKNOWN) return undefined;
  const names = [...new Set([...Object.keys(before ?? {}), ...Object.keys(after ?? {})])];
  const changed = names.filter((name) => JSON.stringify(before?.[name]) !== JSON.stringify(after?.[name]));
  if (changed.length === 0) return undefined;
  const of = (some: Settings): Settings => Object.fromEntries(changed.map((name) => [name, some[name]]));
  return {
    ...(before === undefined ? {} : { before: of(before) }),
    ...(after === undefined ? {} : { after: of(after) }),
  };
}
