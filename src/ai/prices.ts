// The prices of models: those that the user states, or else the data that is bundled with @pydantic/genai-prices.
import { propertyOf } from '../base/errors/record.js';
import { loadError } from '../base/process/packages.js';
import type { Model } from './protocol.js';
import type { Tokens } from './tokens.js';

/** In USD per million tokens. Reasoning is priced as output. */
export interface Price {
  readonly input: number;
  readonly output: number;
  /** Default: `input`. */
  readonly cacheRead?: number;
  /** Default: `input`. */
  readonly cacheWrite?: number;
}

/** The cost in USD. `tier`: OpenAI's service tier. */
export type Pricing = (tokens: Tokens, tier?: string) => number;

/** Sums of whole nanodollars stay exact within the 15 digits of a budget. */
const rounded = (usd: number): number => Math.round(usd * 1e9) / 1e9;

/** OpenAI's service tier, in the `providerOptions` of a request or the `providerMetadata` of an answer. */
export function tierIn(byProvider: unknown): string | undefined {
  const tier = propertyOf(propertyOf(byProvider, 'openai'), 'serviceTier');
  return typeof tier === 'string' ? tier : undefined;
}

/** undefined: the price is unknown. Throws PACKAGE_MISSING. */
export function pricingOf(
  { provider, modelId }: Pick<Model, 'provider' | 'modelId'>,
  prices: Readonly<Record<string, Price>> | undefined,
  nowMs: number,
): Pricing | undefined {
  if (prices !== undefined && Object.hasOwn(prices, modelId)) return statedPricing(prices[modelId]!);
  const { calcPrice, findProvider } = loadPrices();
  const timestamp = new Date(nowMs);
  const [, vendor, vendorsId] = /^([^/]+)\/(.+)$/.exec(modelId) ?? [];
  const known = findProvider({ providerId: provider }) ?? findProvider({ providerId: provider.split('.')[0]! });
  // A proxy or gateway is assumed to charge the price of the model's vendor.
  const names: [providerId: string | undefined, id: string][] = [[known?.id, modelId]];
  if (known === undefined && vendor !== undefined) names.unshift([vendor, vendorsId!]);
  const found = names.find(([providerId, id]) => calcPrice({}, id, { providerId, timestamp }) !== null);
  if (found === undefined) return undefined;
  const [providerId, id] = found;
  return (tokens, tier) => {
    const usage = {
      input_tokens: tokens.input,
      cache_read_tokens: tokens.cacheRead,
      cache_write_tokens: tokens.cacheWrite,
      cache_write_1h_tokens: tokens.cacheWriteHour,
      output_tokens: tokens.output,
      output_reasoning_tokens: tokens.reasoning,
    };
    const priceContext = tier === undefined ? undefined : { service_tier: tier };
    return rounded(calcPrice(usage, id, { providerId, timestamp, priceContext })!.total_price);
  };
}

function statedPricing(price: Price): Pricing {
  return ({ input, output, cacheRead = 0, cacheWrite = 0 }) => {
    const uncached = (input - cacheRead - cacheWrite) * price.input;
    const cached = cacheRead * (price.cacheRead ?? price.input) + cacheWrite * (price.cacheWrite ?? price.input);
    return rounded((uncached + cached + output * price.output) / 1e6);
  };
}

function loadPrices(): typeof import('@pydantic/genai-prices') {
  try {
    return require('@pydantic/genai-prices');
  } catch (error) {
    throw loadError(error);
  }
}
