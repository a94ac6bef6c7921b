// Rules of the event feed: which events a reader receives, and where it resumes after a disconnect. Pure functions.

import { splitTaskId } from '../../../base/names.js';
import { primaryNamesOf } from '../../../base/wire/events.js';

/** Events that a reader may have missed, from seq `from` to seq `to`. `from` is unknown for the reason 'rewound'. */
export interface FeedGap {
  readonly reason: 'trimmed' | 'rewound';
  readonly from?: number;
  readonly to: number;
}

/** A reader's position. `after` is the id of an entry, or a bare seq if that entry does not exist. */
export interface FeedPlace {
  readonly after: string;
  readonly gap?: FeedGap;
}

/** An event must match all given fields. */
export interface FeedFilter {
  /** As in the CLI: words joined by dots, '*' for one word, '#' for any number. Of several, one must match. */
  readonly pattern?: string | readonly string[] | undefined;
  readonly task?: string | undefined;
  readonly run?: string | undefined;
  readonly agent?: string | undefined;
  readonly capability?: string | undefined;
}

/** The event that reports missing events. Every reader gets it, whatever its filter. */
export const GAP = 'gap';
/** Control events of a single connection: why it ends, or that a WebSocket request was invalid. */
export const ENDED = 'ended';
export const ERROR = 'error';
/** Event names reserved for the feed's control events. */
export const RESERVED_NAMES: readonly string[] = [GAP, ENDED, ERROR];

export function matchesFilter(filter: FeedFilter, event: string, text: string): boolean {
  if (event === GAP) return true;
  const { pattern, task, run, agent, capability } = filter;
  const matches = (each: string): boolean =>
    matchesTopic(each, event) || (primaryNamesOf(each).includes(event) && text.includes('"event_type":"'));
  if (pattern !== undefined && ![pattern].flat().some(matches)) return false;
  if (task === undefined && run === undefined && agent === undefined && capability === undefined) return true;
  // Skip the slow JSON parse where possible. A run id contains no character that JSON would escape.
  if (run !== undefined && !text.includes(run)) return false;
  const content = JSON.parse(text) as Readonly<Record<string, unknown>>;
  return (
    (task === undefined || content.task === task) &&
    (run === undefined ||
      content.run === run ||
      [content.task, content.workflow].some((id) => typeof id === 'string' && splitTaskId(id).run === run)) &&
    (agent === undefined || content.agent === agent) &&
    (capability === undefined || content.capability === capability)
  );
}

/**
 * Matches like a topic exchange, in O(pattern length x topic length). For each pattern word it tracks which prefixes of
 * the topic match. Backtracking would take exponential time on '#.#.#.#...'.
 */
export function matchesTopic(pattern: string, topic: string): boolean {
  const words = topic.split('.');
  let fits: boolean[] = [true, ...words.map(() => false)];
  for (const part of pattern.split('.')) {
    const next: boolean[] = [part === '#' && fits[0]!];
    for (let i = 1; i <= words.length; i++) {
      const one = fits[i - 1]! && (part === '*' || part === words[i - 1]);
      next.push(part === '#' ? fits[i]! || next[i - 1]! : one);
    }
    fits = next;
  }
  return fits[words.length]!;
}

/** Identifies an event's source: the publishing user, if the broker verified one, and the instance name. */
export const sourceOf = (user: string | undefined, instance: string): string =>
  user === undefined ? instance : `${user} ${instance}`;
export interface FeedSeen {
  /** Ids of the oldest and the newest entry; undefined if there is none. */
  readonly first?: string;
  readonly last?: string;
  /** The id of the entry with the requested seq. */
  readonly there?: string;
}

export const seqOf = (id: string): number => Number(id.split('-', 1)[0]);

/** Where a reader continues after `seen`: an id, a seq alone, or 'now'. */
export function placeOf(seen: string, { first, last, there }: FeedSeen): FeedPlace {
  if (seen === 'now') return { after: last ?? '0' };
  const seq = seqOf(seen);
  const newest = last === undefined ? 0 : seqOf(last);
  const rewound = { after: last ?? '0', gap: { reason: 'rewound', to: newest } } as const;
  // The reader has seen a later event than the store has, so the store was rolled back.
  if (seq > newest) return rewound;
  const oldest = first === undefined ? 1 : seqOf(first);
  if (seq + 1 < oldest) return { after: String(oldest - 1), gap: { reason: 'trimmed', from: seq + 1, to: oldest - 1 } };
  if (there === undefined) return { after: String(seq) };
  // A different id with the same seq also indicates a rollback.
  return seen.includes('-') && seen !== there ? rewound : { after: there };
}

/** Publishing this topic asks a person. See tasks/approvals/by-event.ts. */
export const APPROVAL_REQUIRED = 'hitl_approval_required';
