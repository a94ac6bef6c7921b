// Finds readings of the clock in two versions of a string. Resembling a time is not enough: a part counts as a reading
// only if it shows what the clock showed.
import { systemClock } from './clock.js';

const DAY_MS = 86_400_000;
/** Covers a format without seconds, clock skew, and the code that runs between a reading and its use. */
const TOLERANCE_MS = 120_000;

const CLOCK = /(\d{1,2}):(\d\d)(?::(\d\d)(?:\.\d+)?)?(?:\s?([ap])m)?/i;
const DATE = String.raw`\d{1,4}[-/.]\d{1,2}[-/.]\d{1,4}|\b[a-z]{3},? (?:[a-z]{3} \d\d|\d\d [a-z]{3}) \d{4}`;
const CANDIDATE = new RegExp(String.raw`(\d{10,}(?:\.\d+)?|${DATE}|${CLOCK.source.replace(/\((?!\?)/g, '(?:')})`, 'i');

/** The offsets of time zones from UTC, in ms. */
const ZONES = Array.from({ length: 53 }, (_, i) => (i - 24) * 1_800_000);

/** When the two strings were written, in Unix ms. */
export interface Times {
  readonly before: number;
  readonly after: number;
  /** Also accepts a time with seconds at any fixed distance from the clock, such as a deadline. */
  readonly atAnyDistance?: boolean;
}

/** The parts in which two strings differ, if each shows the time of its string. undefined: something else differs. */
export function changedReadings(
  before: string,
  after: string,
  times: Times,
): (readonly [before: string, after: string])[] | undefined {
  const earlier = before.split(CANDIDATE);
  const later = after.split(CANDIDATE);
  if (earlier.length !== later.length || later.some((part, i) => i % 2 === 0 && part !== earlier[i])) return undefined;
  const changed = later.flatMap((part, i) => (part === earlier[i] ? [] : [[earlier[i]!, part] as const]));
  // Under the clock of a test, the code still reads that of the system.
  const now = systemClock.now();
  return [times, { ...times, before: now, after: now }].some((each) => areReadings(changed, each))
    ? changed
    : undefined;
}

function areReadings(
  changed: readonly (readonly [string, string])[],
  { before, after, atAnyDistance }: Times,
): boolean {
  const showAt = ([old, part]: readonly [string, string], offset: number): boolean =>
    shows(old, before, offset) && shows(part, after, offset);
  const showLocally = ([old, part]: readonly [string, string]): boolean =>
    shows(old, before, localOffset(before)) && shows(part, after, localOffset(after));
  // It is always another day somewhere, so a date is in another zone only together with a time.
  const offsets = changed.flatMap((pair) => {
    const clock = CLOCK.exec(pair[1]);
    if (clock === null) return [];
    const distance = timeOfDay(pair[1]) - (after % DAY_MS);
    const candidates = atAnyDistance && clock[3] ? [distance - DAY_MS, distance, distance + DAY_MS] : ZONES;
    return candidates.filter((offset) => showAt(pair, offset));
  });
  return changed.every((pair) => showLocally(pair) || [0, ...offsets].some((offset) => showAt(pair, offset)));
}

/** `replacements`: by part, as changedReadings() returns them. */
export const replaceReadings = (text: string, replacements: ReadonlyMap<string, string>): string =>
  text.replace(new RegExp(CANDIDATE, 'gi'), (part) => replacements.get(part) ?? part);

const localOffset = (time: number): number => -new Date(time).getTimezoneOffset() * 60_000;

function shows(part: string, time: number, offset: number): boolean {
  if (/^\d{10}/.test(part)) return [1, 1000].some((unit) => Math.abs(Number(part) * unit - time) <= TOLERANCE_MS);
  if (!CLOCK.test(part)) return showsDate(part, time + offset);
  const distance = Math.abs(timeOfDay(part) - ((time + offset) % DAY_MS)) % DAY_MS;
  return Math.min(distance, DAY_MS - distance) <= TOLERANCE_MS;
}

function timeOfDay(part: string): number {
  const [, hour, minute, second = 0, half] = CLOCK.exec(part)!;
  const hours = half === undefined ? Number(hour) : (Number(hour) % 12) + (/p/i.test(half) ? 12 : 0);
  return ((hours * 60 + Number(minute)) * 60 + Number(second)) * 1000;
}

function showsDate(part: string, time: number): boolean {
  if (/^\D/.test(part)) return Date.parse(`${part} UTC`) === time - (time % DAY_MS);
  const [year, month, day] = new Date(time).toISOString().split(/\D/, 3).map(Number);
  const orders = [`${year},${month},${day}`, `${month},${day},${year}`, `${day},${month},${year}`];
  return orders.includes(part.split(/\D/).map(Number).join());
}
