// The rules for subscribers that have one durable name and different patterns. Pure functions.
//
// A subscriber is a later release of another if it sets `replace`, or if its patterns include all of the other's. The
// patterns that it adds are not for the earlier release. Any other subscribers share the events of all their patterns.
import { primaryNamesOf } from '../../../base/wire/events.js';
import { matchesTopic } from '../events/rules.js';
import type { StoredSubscription } from './fields.js';

/** What a handler was written for. */
export interface Interest {
  readonly patterns: readonly string[];
  /** It takes no other topic, even from a subscriber that shares its name. */
  readonly isExact: boolean;
  /** An event that waits for an absent subscriber would block all later ones. */
  readonly isOrdered?: boolean;
}

type Indexed = Pick<StoredSubscription, 'patterns' | 'added' | 'usedAt'>;

export const matchesAny = (patterns: readonly string[], topic: string): boolean =>
  patterns.some((pattern) => matchesTopic(pattern, topic) || primaryNamesOf(pattern).includes(topic));

/** Whether a later release than the one with the patterns `own` has added `pattern`. */
export const isLater = ({ added }: Indexed, pattern: string, own: readonly string[]): boolean =>
  own.every((one) => added?.get(pattern)?.includes(one));

/** The patterns that a starting subscriber adds as a later release, each with those of the earlier releases. */
export function additions(known: Indexed, own: readonly string[], replace: boolean): Map<string, string[]> {
  const succeeded = known.patterns.filter(
    (pattern) => (replace || matchesAny(own, pattern)) && !isLater(known, pattern, own),
  );
  const earlier = [...new Set(succeeded.flatMap((pattern) => [pattern, ...(known.added?.get(pattern) ?? [])]))];
  const added = earlier.length === 0 ? [] : own.filter((pattern) => !known.patterns.includes(pattern));
  return new Map(added.map((pattern) => [pattern, earlier]));
}

/** Who takes an event whose topic matches none of a subscriber's own patterns. */
export function takerOf(known: Indexed, { patterns, isExact }: Interest, topic: string): 'self' | 'other' | 'nobody' {
  const later = [...(known.added?.keys() ?? [])].filter((pattern) => isLater(known, pattern, patterns));
  if (!isExact && !matchesAny(later, topic)) return 'self';
  // A release uses a pattern shortly before the index lists it.
  return matchesAny([...known.patterns, ...(known.usedAt?.keys() ?? [])], topic) ? 'other' : 'nobody';
}
