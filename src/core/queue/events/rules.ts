// Rules of the event feed: which events a reader receives, and where it resumes after a disconnect. Pure functions.

import { splitTaskId } from '../../../base/names.js';
import { primaryNamesOf } from '../../../base/wire/events.js';
import type { FeedPlace } from './store.js';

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

/** The maximum distance from the last number of a series. Redeliveries stay within it, since the prefetch is 256. */
const MAX_DISTANCE = 10_000;
const MAX_SERIES = 4;
/** A larger jump is implausible, and is not reported as a loss. */
const MAX_LOSS = 1_000_000_000;

export interface Followed {
  /** The last number of each series of the source, the most recently active first. */
  readonly lasts: readonly number[];
  /** Whether the number is not above the last one of its series: a repeated event. */
  readonly isBehind: boolean;
  /** The events between this number and the current one are missing. */
  readonly lostAfter?: number;
}

/**
 * Updates a source's series with a new number. A source has one series, but without broker users its name can be
 * forged. A distant number therefore starts another series, and the real one continues. append.lua does the same.
 */
export function followNumber(lasts: readonly number[], number: number): Followed {
  // The series in which it is the next number, or else the nearest.
  const awayFrom = (last: number): number => Math.abs(number - last - 1);
  const [last] = lasts.filter((each) => awayFrom(each) <= MAX_DISTANCE).sort((a, b) => awayFrom(a) - awayFrom(b));
  if (last !== undefined && number <= last) return { lasts, isBehind: true };
  const before = last ?? Math.max(0, ...lasts.filter((each) => each < number));
  const others = lasts.filter((each) => each !== last);
  const isLoss = before > 0 && number > before + 1 && number - before <= MAX_LOSS;
  return {
    lasts: [number, ...others].slice(0, MAX_SERIES),
    isBehind: false,
    ...(isLoss ? { lostAfter: before } : {}),
  };
}

/** Identifies an event's source: the publishing user, if the broker verified one, and the instance name. */
export const sourceOf = (user: string | undefined, instance: string): string =>
  user === undefined ? instance : `${user} ${instance}`;
export const instanceOf = (source: string): string => source.slice(source.lastIndexOf(' ') + 1);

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

/** What remains of the newest event after its retention period. */
export const trimmedText = (seq: number): string =>
  JSON.stringify({ event: GAP, reason: 'trimmed', from: seq, to: seq });
