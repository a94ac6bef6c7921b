// priceOf(): the price of a call that was made with a provider's own SDK, for context.reserve() and context.spend().
import { z } from 'zod';
import { systemClock } from '../../base/time/clock.js';
import { checkOptions } from '../../base/validation/options.js';
import { validate } from '../../base/validation/validate.js';
import { PriceNotListed } from './models/errors.js';
import { type Price, pricingOf } from './prices.js';

/** The tokens of one call. */
export interface TokenCounts {
  /** All input tokens, including `cacheRead` and `cacheWrite`. Anthropic's `input_tokens` excludes both. */
  readonly input: number;
  /** All output tokens, including reasoning. */
  readonly output: number;
  /** The input tokens that were read from the provider's cache. */
  readonly cacheRead?: number | null | undefined;
  /** The input tokens that were written to it. */
  readonly cacheWrite?: number | null | undefined;
}

const count = z.number().min(0);
const part = count.nullish().transform((tokens) => tokens ?? 0);
const tokenCounts = z
  .strictObject({ input: count, output: count, cacheRead: part, cacheWrite: part })
  .refine(({ input, cacheRead, cacheWrite }) => cacheRead + cacheWrite <= input, {
    error: "'input' must include 'cacheRead' and 'cacheWrite'",
  });

/**
 * The cost of a call in the units of a budget, from the prices that `ai.model()` uses. `model` is an id such as
 * 'claude-sonnet-4-5'. `prices` overrides or adds models. Throws PRICE_UNKNOWN or INVALID_INPUT.
 */
export function priceOf(
  model: string,
  tokens: TokenCounts,
  options: { readonly prices?: Readonly<Record<string, Price>> } = {},
): { usd: number; tokens: number } {
  checkOptions('priceOf', options, { prices: true });
  const counts = validate(tokenCounts, tokens, 'The token count');
  const modelId = validate(z.string().min(1), model, 'The model');
  const pricing = pricingOf({ provider: '', modelId }, options.prices, systemClock.now());
  if (pricing === undefined) throw PriceNotListed(model);
  return { usd: pricing(counts), tokens: counts.input + counts.output };
}
