// The formula of exponential backoff, for tasks (retry.ts) and for Muster's own retries and polls. Callers add their
// own jitter, and wait on their own clock.

/** `firstMs` if there were no `earlierDelays`, and `factor` times as long for each of them, up to `maxMs`. */
export function exponentialMs(firstMs: number, maxMs: number, earlierDelays: number, factor = 2): number {
  return Math.min(Math.round(Math.max(firstMs, 1) * factor ** earlierDelays), maxMs);
}
