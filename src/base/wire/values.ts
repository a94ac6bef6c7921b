// Values whose form on the wire differs from their form in the core.
import { z } from 'zod';
import { json } from '../json/value.js';
import { show } from '../names.js';
import { DURATION_HINT, durationMs } from '../time/duration.js';

export type Fields = Readonly<Record<string, unknown>>;

export const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const notDuration = ({ input }: { readonly input?: unknown }): string =>
  `${show(input)} is not a duration; ${DURATION_HINT}`;

/** A duration such as '5m', parsed to ms. */
export const duration = z
  .string({ error: notDuration })
  .refine((text) => durationMs(text) !== undefined, { error: notDuration })
  .transform((text) => durationMs(text)!);

/** The inverse of `duration`, in the largest unit that fits. */
export function durationText(ms: number): string {
  const whole = Math.round(ms);
  const units = Object.entries({ h: 3_600_000, m: 60_000, s: 1000, ms: 1 });
  const [unit, size] = units.find(([, size]) => whole % size === 0)!;
  return `${whole / size}${unit}`;
}

export const jsonObject = z.record(z.string(), json);

/** An object that the core stores as a string. */
export const objectAsText = jsonObject.transform((value) => JSON.stringify(value));

/** The inverse of objectAsText. undefined: the string is ordinary text. */
export function objectInText(text: unknown): Fields | undefined {
  if (typeof text !== 'string' || !text.startsWith('{')) return undefined;
  try {
    return JSON.parse(text) as Fields;
  } catch {
    return undefined;
  }
}
