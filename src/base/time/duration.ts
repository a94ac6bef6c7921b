// Durations written with a unit, such as '5m'.

const UNITS: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, min: 60_000, h: 3_600_000, d: 86_400_000 };
const MAX_MS = 365 * 86_400_000;

export const DURATION_HINT = 'write a number and ms, s, m, h or d, such as 60s';

/** Converts '500ms', '60s', '10m', '1.5h' or '2d' to ms. undefined: not a duration between 1 ms and a year. */
export function durationMs(text: string): number | undefined {
  const match = /^(\d+(?:\.\d+)?)\s*(ms|s|min|m|h|d)$/.exec(text.trim());
  // Rounded, since 0.07m would be 4200.000000000001 ms.
  const ms = match === null ? Number.NaN : Math.round(Number(match[1]) * UNITS[match[2]!]!);
  return ms > 0 && ms <= MAX_MS ? ms : undefined;
}
