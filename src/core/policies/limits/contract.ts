// Schemas of concurrency limits and rate limits. schemas/limit.json is generated from this file.
import { z } from 'zod';
import { limitKeyOrPattern } from '../../../base/names.js';

const MAX_CONCURRENCY = 1_000_000;
const UNITS: Readonly<Record<string, number>> = { s: 1000, min: 60_000, h: 3_600_000, day: 86_400_000 };
/** Such as '100/min', '20/s' or '5/10s'. */
const RATE_PATTERN = /^([1-9]\d{0,8})\/([1-9]\d{0,4})?(s|min|h|day)$/;

export const rateText = z.string().regex(RATE_PATTERN, {
  error: "not a rate: use a form such as '100/min', '20/s' or '5/10s'; the units are s, min, h and day",
});

/** Returns undefined if the string is not a rate. */
export function readRate(text: string): { readonly tokens: number; readonly perMs: number } | undefined {
  const [, tokens, span = '1', unit] = RATE_PATTERN.exec(text) ?? [];
  if (tokens === undefined || unit === undefined) return undefined;
  return { tokens: Number(tokens), perMs: Number(span) * UNITS[unit]! };
}

export function writeRate({ tokens, perMs }: { readonly tokens: number; readonly perMs: number }): string {
  const unit = ['day', 'h', 'min'].find((name) => perMs % UNITS[name]! === 0) ?? 's';
  const span = perMs / UNITS[unit]!;
  return `${tokens}/${span === 1 ? '' : span}${unit}`;
}

/** The longest pause of a limit: 7 days. */
export const MAX_PAUSE_MS = 604_800_000;
export const pauseMs = z.int().min(1).max(MAX_PAUSE_MS).meta({ description: 'The length of the pause, in ms.' });

export function isBurstValid({ rate, burst }: { rate?: string | undefined; burst?: number | undefined }): boolean {
  return burst === undefined || burst <= (readRate(rate ?? '')?.tokens ?? 0);
}
export const BURST_PROBLEM = {
  path: ['burst'],
  error: "a burst needs a rate, and cannot exceed its number: for 100 per minute in bursts of 500, use '500/5min'",
};

/** A limit as a client defines it. */
export const limitSpec = z
  .strictObject({
    key: limitKeyOrPattern.meta({
      description:
        "The key that tasks refer to, such as a model. A pattern such as 'customer:*' is the default for each matching key.",
    }),
    concurrency: z.int().min(0).max(MAX_CONCURRENCY).optional().meta({
      description: 'The maximum number of running tasks with the key across the fleet. 0 blocks all.',
    }),
    rate: rateText.optional().meta({
      description: "The rate at which attempts start, such as '100/min'. An attempt counts with its weight.",
    }),
    burst: z.int().min(1).optional().meta({
      description:
        'How many attempts may start at once after an idle period. Default and maximum: the number in the rate.',
    }),
  })
  .refine(({ concurrency, rate }) => concurrency !== undefined || rate !== undefined, {
    error: 'a limit needs a concurrency, a rate, or both',
  })
  .refine(isBurstValid, BURST_PROBLEM);

/** A limit as `muster limit show --json` prints it. */
export const limit = z.strictObject({
  /** The key that tasks name, or a pattern. */
  key: limitKeyOrPattern,
  pattern: z.string().optional().meta({ description: 'The pattern whose concurrency and rate apply to the key.' }),
  warning: z
    .string()
    .optional()
    .meta({ description: 'When it is set: why it does not apply to all tasks of the tenant in its key.' }),
  paused_ms: z.int().optional().meta({ description: 'If the limit is paused, the ms until the pause ends.' }),
  /** The maximum number of running tasks. */
  concurrency: z.int().optional(),
  /** The maximum rate at which attempts start, such as '100/min'. */
  rate: z.string().optional(),
  /** How many attempts may start together after an idle period. */
  burst: z.int().optional(),
  in_use: z.int().meta({ description: 'The number of slots that running tasks hold.' }),
  /** The number of tasks that wait for the limit. */
  waiting: z.int(),
  next_token_ms: z
    .int()
    .optional()
    .meta({ description: 'For a rate limit, the ms until the next token; 0 if one is available.' }),
  tenants: z
    .array(z.strictObject({ tenant: z.string(), priority: z.enum(['P0', 'P1', 'P2', 'P3']), tasks: z.int() }))
    .meta({
      description:
        "The first 100 waiting tenants of each priority, in round-robin order. '' stands for tasks without a tenant.",
    }),
});
export type Limit = z.infer<typeof limit>;
