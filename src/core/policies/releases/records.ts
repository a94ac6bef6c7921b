// The stored form of a release: '<firstSeenAt> <rank> <percent> <note>', and the set of its offers.
//
// These values belong to its first service, and a further service starts with a copy. The copies are in the field
// `services` of the note.
import type { ReleaseRecord } from './store.js';

/** Follows a capability in the offers, once another agent could take its work after a rollback. */
const RELIEVED = '?#relieved';

export interface Share {
  firstSeenAt: number;
  rank: number;
  percent: number;
  note: string;
}

export interface StoredService extends Share {
  readonly capabilities: Record<string, true>;
}

export interface StoredRelease extends Share {
  readonly services: StoredService[];
  /** '<capability>' and '<capability>?<tag>'. */
  readonly offers: Set<string>;
}

export function parseRelease(text: string, offers: readonly string[]): StoredRelease {
  const [, seen, rank, percent, note = ''] = /^(\d+) (\d+) (\d+) (.*)$/s.exec(text)!;
  const { services = [], ...rest } = note.includes('"services":[') ? JSON.parse(note) : {};
  return {
    firstSeenAt: Number(seen),
    rank: Number(rank),
    percent: Number(percent),
    note: services.length === 0 ? note : JSON.stringify(rest),
    services,
    offers: new Set(offers),
  };
}

const isRolledBack = ({ note }: Share): boolean => note.includes('"rolledBack":');

/** undefined: the capability belongs to the first service, or to none. */
const serviceIn = ({ services }: StoredRelease, capability: string): StoredService | undefined =>
  services.find(({ capabilities }) => Object.hasOwn(capabilities, capability));

const firstCapabilities = (release: StoredRelease): string[] =>
  [...release.offers].filter((offer) => !offer.includes('?') && serviceIn(release, offer) === undefined);

/** One for each service. */
export function recordsOf(name: string, release: StoredRelease): ReleaseRecord[] {
  const { services, offers } = release;
  const toRecord = (share: Share, capabilities: string[]): ReleaseRecord => ({
    name,
    firstSeenAt: share.firstSeenAt,
    rank: share.rank,
    percent: share.percent,
    capabilities: capabilities.sort(),
    offers,
    standsInFor: isRolledBack(share) ? capabilities.filter((each) => !offers.has(each + RELIEVED)) : [],
    ...(share.note && { note: share.note }),
  });
  const first = toRecord(release, firstCapabilities(release));
  const others = services.map((service) => toRecord(service, Object.keys(service.capabilities)));
  return first.capabilities.length === 0 && others.length > 0 ? others : [first, ...others];
}
