// Counts failed logins per address and process, and applies exponential backoff after the first few. Valid credentials
// are still accepted. This is not a defence against guessing, because secrets have 256 bits; it slows down clients that
// keep sending a bad one.

import { isIPv6 } from 'node:net';
import { exponentialMs } from '../../base/async/backoff.js';
import type { Clock } from '../../base/time/clock.js';

const FREE_FAILURES = 10;
const WINDOW_MS = 60_000;
const FIRST_PAUSE_MS = 1000;
const MAX_PAUSE_MS = 300_000;
/** Beyond this, the oldest entries are evicted to bound memory use. */
const MAX_ADDRESSES = 10_000;

interface Record {
  failures: number;
  last: number;
  until: number;
}

export class Throttle {
  readonly #clock: Clock;
  readonly #records = new Map<string, Record>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The remaining backoff for this address in ms, or 0. */
  waitOf(address: string): number {
    const record = this.#records.get(placeOf(address));
    return record === undefined ? 0 : Math.max(0, Math.ceil(record.until - this.#clock.monotonic()));
  }

  failed(address: string): void {
    const place = placeOf(address);
    const now = this.#clock.monotonic();
    const known = this.#records.get(place);
    const failures =
      known === undefined || now - known.last > WINDOW_MS + (known.until - known.last) ? 1 : known.failures + 1;
    const over = failures - FREE_FAILURES;
    const pause = over <= 0 ? 0 : exponentialMs(FIRST_PAUSE_MS, MAX_PAUSE_MS, over - 1);
    this.#records.delete(place);
    this.#records.set(place, { failures, last: now, until: now + pause });
    if (this.#records.size <= MAX_ADDRESSES) return;
    for (const oldest of this.#records.keys()) {
      this.#records.delete(oldest);
      return;
    }
  }

  succeeded(address: string): void {
    this.#records.delete(placeOf(address));
  }
}

/** An IPv6 customer usually has a whole /64, which counts as one address. */
function placeOf(address: string): string {
  if (!isIPv6(address) || address.startsWith('::ffff:')) return address;
  const [head = '', tail] = address.split('%', 1)[0]!.split('::', 2);
  const left = head === '' ? [] : head.split(':');
  const right = tail === undefined || tail === '' ? [] : tail.split(':');
  const zeros = tail === undefined ? 0 : Math.max(0, 8 - left.length - right.length);
  return [...left, ...Array.from({ length: zeros }, () => '0'), ...right].slice(0, 4).join(':');
}
