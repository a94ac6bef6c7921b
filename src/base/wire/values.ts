// Values whose form on the wire differs from their form in the core.

import { z } from 'zod';
import { tryParse } from '../json/text.js';
import { json } from '../json/value.js';
import { show } from '../names.js';
import { DURATION_HINT, durationMs } from '../time/duration.js';

export type Fields = Readonly<Record<string, unknown>>;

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
  return tryParse(text) as Fields | undefined;
}
