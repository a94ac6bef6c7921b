// Durations written with a unit, such as '5m'.
import parseDuration, { type StringValue } from 'ms';

const MAX_MS = 365 * 86_400_000;

export const DURATION_HINT = 'write a number and ms, s, m, h or d, such as 60s';

/** Converts '500ms', '60s', '10m', '1.5h' or '2d' to ms. undefined: not a duration between 1 ms and a year. */
export function durationMs(text: string): number | undefined {
  const written = text.trim();
  // A bare number is ambiguous, and so is '1M', which may mean a month.
  if (!/[a-z]$/.test(written)) return undefined;
  // Rounded, since 0.07m would be 4200.000000000001 ms.
  const ms = Math.round(parseDuration(written as StringValue));
  return ms > 0 && ms <= MAX_MS ? ms : undefined;
}

const SHOWN_UNITS = [
  { unit: 'd', ms: 86_400_000 },
  { unit: 'h', ms: 3_600_000 },
  { unit: 'min', ms: 60_000 },
  { unit: 's', ms: 1000 },
] as const;

/** `340 ms`, `1.2 s`, `45 s`, `2 min 5 s`, `1 h 3 min`, `2 d 4 h`: at most two units, rounded down. */
export function formatDuration(ms: number): string {
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 10_000) return `${(Math.floor(ms / 100) / 10).toFixed(1)} s`;
  const i = SHOWN_UNITS.findIndex((unit) => ms >= unit.ms);
  const [large, small] = [SHOWN_UNITS[i]!, SHOWN_UNITS[i + 1]];
  const whole = Math.floor(ms / large.ms);
  const rest = small === undefined ? 0 : Math.floor((ms - whole * large.ms) / small.ms);
  return rest === 0 ? `${whole} ${large.unit}` : `${whole} ${large.unit} ${rest} ${small!.unit}`;
}
