// Finds readings of the clock in two versions of a string. Resembling a time is not enough: a part counts as a reading
// only if it shows what the clock showed. Pure functions.

const DAY_MS = 86_400_000;
/** Covers a format without seconds, clock skew, and the code that runs between a reading and its use. */
const TOLERANCE_MS = 120_000;

const CLOCK = /(\d{1,2}):(\d\d)(?::(\d\d)(?:\.\d+)?)?(?:\s?([ap])m)?/i;
const DATE = String.raw`\d{1,4}[-/.]\d{1,2}[-/.]\d{1,4}|\b[a-z]{3},? (?:[a-z]{3} \d\d|\d\d [a-z]{3}) \d{4}`;
const CANDIDATE = new RegExp(String.raw`(\d{10,}(?:\.\d+)?|${DATE}|${CLOCK.source.replace(/\((?!\?)/g, '(?:')})`, 'i');

/** The offsets of time zones from UTC, in minutes. */
const ALL_ZONES = Array.from({ length: 53 }, (_, i) => (i - 24) * 30);

export interface Moment {
  /** Unix ms. There are several if Muster's clock may not be the one that the code reads, as in a test. */
  readonly at: readonly number[];
  /** Default: only UTC and the time zone of this process. */
  readonly inAnyZone?: boolean;
}

/**
 * The parts in which `after` differs from `before`, if each is a reading of `now`, and replaces a reading of `then`.
 * undefined: the strings differ in something else. Without `then`, the earlier parts are not verified.
 */
export function changedReadings(
  before: string,
  after: string,
  now: Moment,
  then?: Moment,
): (readonly [before: string, after: string])[] | undefined {
  const earlier = before.split(CANDIDATE);
  const later = after.split(CANDIDATE);
  if (earlier.length !== later.length) return undefined;
  const changed: [string, string][] = [];
  for (const [i, part] of later.entries()) {
    const old = earlier[i]!;
    if (part === old) continue;
    if (i % 2 === 0 || !isReading(part, now) || (then !== undefined && !isReading(old, then))) return undefined;
    changed.push([old, part]);
  }
  return changed;
}

/** `replacements`: by part, as changedReadings() returns them. */
export const replaceReadings = (text: string, replacements: ReadonlyMap<string, string>): string =>
  text.replace(new RegExp(CANDIDATE, 'gi'), (part) => replacements.get(part) ?? part);

function isReading(part: string, { at, inAnyZone }: Moment): boolean {
  return at.some((time) => {
    if (/^\d{10}/.test(part)) return [1, 1000].some((unit) => Math.abs(Number(part) * unit - time) <= TOLERANCE_MS);
    const zones = [...(inAnyZone ? ALL_ZONES : [0]), -new Date(time).getTimezoneOffset()];
    return zones.some((minutes) => (CLOCK.test(part) ? showsTime : showsDate)(part, time + minutes * 60_000));
  });
}

function showsTime(part: string, time: number): boolean {
  const [, hour, minute, second = 0, half] = CLOCK.exec(part)!;
  const hours = half === undefined ? Number(hour) : (Number(hour) % 12) + (/p/i.test(half) ? 12 : 0);
  const distance = Math.abs(((hours * 60 + Number(minute)) * 60 + Number(second)) * 1000 - (time % DAY_MS));
  return Math.abs(Math.min(distance, DAY_MS - distance)) <= TOLERANCE_MS;
}

function showsDate(part: string, time: number): boolean {
  if (/^\D/.test(part)) return Date.parse(`${part} UTC`) === time - (time % DAY_MS);
  const [year, month, day] = new Date(time).toISOString().split(/\D/, 3).map(Number);
  const orders = [`${year},${month},${day}`, `${month},${day},${year}`, `${day},${month},${year}`];
  return orders.includes(part.split(/\D/).map(Number).join());
}
