// The search syntax of the dashboard and of `muster search`: 'timeout state:failed label:team=a since:1h'.
// Pure functions that import only types, because the dashboard uses them too.
import type { ExecutionState } from './contract.js';

export const EXECUTION_STATES: readonly ExecutionState[] = ['running', 'completed', 'failed', 'cancelled'];

const FIELDS = ['state', 'label', 'capability', 'agent', 'tenant', 'since', 'until'] as const;
export type SearchField = (typeof FIELDS)[number] | 'text';

/** A word, in which double quotes may enclose spaces. An unclosed quote extends to the end. */
const WORD = /(?:[^\s"]|"[^"]*"?)+/g;

/** The filters, in the order in which they were typed. All other words form one `text`, which comes last. */
export function parseSearch(typed: string): [SearchField, string][] {
  const filters: [SearchField, string][] = [];
  const text: string[] = [];
  // A filter as its chip shows it, such as 'tenant: acme'.
  const joined = typed.replace(/^(capability|agent|tenant|label): +/, '$1:');
  const words = joined.match(WORD) ?? [];
  for (const [i, word] of words.entries()) {
    // As in the error 'invalid state: open'.
    const isInText = word.endsWith(':') && text.length > 0 && i < words.length - 1;
    const field = isInText ? undefined : FIELDS.find((name) => word.startsWith(`${name}:`));
    const value = word.slice(field === undefined ? 0 : field.length + 1).replaceAll('"', '');
    if (value === '') continue;
    if (field === undefined) text.push(value);
    else filters.push([field, value]);
  }
  return text.length === 0 ? filters : [...filters, ['text', text.join(' ')]];
}

const UNIT_MS = { s: 1000, m: 60_000, min: 60_000, h: 3_600_000, d: 86_400_000, w: 604_800_000 };

/** Converts an age such as '15m', or an ISO 8601 date or time, to ms since 1970. undefined if it is neither. */
export function timeOf(typed: string, nowMs: number): number | undefined {
  const [, amount, unit] = /^(\d+(?:\.\d+)?)(s|min|m|h|d|w)$/.exec(typed) ?? [];
  if (unit !== undefined) return Math.max(0, Math.round(nowMs - Number(amount) * UNIT_MS[unit as 's']));
  // A time needs its offset, since the server and the user may be in different time zones.
  const isIso = /^\d{4}-\d\d-\d\d(?:T\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d))?$/.test(typed);
  const ms = isIso ? Date.parse(typed) : Number.NaN;
  return Number.isNaN(ms) ? undefined : ms;
}

export const TIME_HINT = 'write an age such as 15m, 1h or 7d, or a time such as 2026-01-02T03:04Z';
