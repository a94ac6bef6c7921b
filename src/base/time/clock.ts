// The system clock and random source. All other code has them injected, so that tests and simulations can control them.
import { randomFillSync } from 'node:crypto';

/**
 * A source of time. `now` is wall time in ms since 1970, `monotonic` is in ms and for durations, `after` sets a timer
 * that fires once.
 */
export interface Clock {
  now(): number;
  monotonic(): number;
  after(ms: number, callback: () => void, kind?: TimerKind): Cancel;
}
/**
 * `poll` marks a timer that only starts the next round of a periodic check or renewal, so that one late round can
 * replace many. A manual clock may skip ahead of such timers. `linger` marks a timer that only defers a suspension, so
 * the clock of a test may fire it early. The system clock treats all timers alike.
 */
export type TimerKind = 'poll' | 'linger';
export type Cancel = () => void;
/** Resolves after `ms` by that clock. */
export function sleep(clock: Pick<Clock, 'after'>, ms: number): Promise<void> {
  return new Promise((resolve) => void clock.after(ms, resolve));
}

/** A float in [0, 1). */
export type Random = () => number;
/**
 * Generates unique names. Injected like the clock, so that a simulation with the same seed generates the same names.
 */
export interface Names {
  /** `length` characters of lower-case base 32. */
  name(length: number): string;
  /** A new run id; ids sort by the time they were made. */
  runId(): string;
  /** The random id of this process, if it may run several agents. */
  readonly process?: string;
}

/** 24.8 days: the longest timer that Node supports. */
const MAX_TIMER_MS = 2 ** 31 - 1;

export const systemClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  after(ms, callback) {
    // Node warns of a negative delay, and fires a longer timer immediately.
    const timer = setTimeout(callback, Math.min(Math.max(ms, 0), MAX_TIMER_MS));
    return () => clearTimeout(timer);
  },
};

let writtenMs = Number.NaN;
let written = '';

/** A time in ISO 8601. The last result is cached, since many messages and events share a millisecond. */
export function isoTime(ms: number): string {
  if (ms !== writtenMs) {
    written = new Date(ms).toISOString();
    writtenMs = ms;
  }
  return written;
}

export const systemRandom: Random = () => Math.random();

const ALPHABET = '0123456789abcdefghjkmnpqrstvwxyz';

// Random bytes are drawn in bulk: one system call per name is measurable in the cost of a request.
const pool = Buffer.allocUnsafe(4096);
let used = pool.length;

/** `length` characters of Crockford base 32, lower case: 5 bits each, from the system's random source. */
export function randomName(length: number): string {
  if (used + length > pool.length) {
    randomFillSync(pool);
    used = 0;
  }
  let out = '';
  for (let i = 0; i < length; i++) out += ALPHABET[pool[used++]! & 31];
  return out;
}

/** The largest number that fits in three characters. */
const LAST_SEQUENCE = 32 ** 3 - 1;

let lastMs = 0;
let sequence = 0;
let time = '';
let entropy = '';

/**
 * A run id: 9 characters of time in ms, 3 of a sequence, 8 random. Ids sort by time of submission, and two processes
 * practically never make the same one (40 random bits per process and ms).
 */
export function newRunId(): string {
  const now = Date.now();
  // If the wall clock goes backwards, ids keep the last time until the clock catches up or the sequence runs out.
  if (now > lastMs || sequence === LAST_SEQUENCE) {
    lastMs = Math.max(now, lastMs + 1);
    sequence = 0;
    time = base32(lastMs, 9);
    entropy = randomName(8);
  } else {
    sequence += 1;
  }
  return time + base32(sequence, 3) + entropy;
}

const GENERATED_ID = new RegExp(`^[${ALPHABET}]{20}(\\.|$)`);

/** Whether the task `id` was submitted before the task `other`. False if either has an id that its submitter chose. */
export function isSubmittedBefore(id: string, other: string): boolean {
  return id < other && GENERATED_ID.test(id) && GENERATED_ID.test(other);
}

function base32(value: number, width: number): string {
  let out = '';
  let rest = value;
  for (let i = 0; i < width; i++) {
    out = ALPHABET[rest % 32]! + out;
    rest = Math.floor(rest / 32);
  }
  return out;
}

export const systemNames: Names = { name: randomName, runId: newRunId, process: randomName(16) };
