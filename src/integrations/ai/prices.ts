// The prices of models: those that the user states, or else the data that is bundled with @pydantic/genai-prices.
import { loadError } from '../../base/process/packages.js';
import { endpointOf } from './endpoint.js';
import type { Model } from './protocol.js';
import { MEDIA, type Tokens, valueAt } from './tokens.js';

/** In USD per million tokens. Reasoning is priced as output. */
export interface Price {
  /** The price of input tokens. */
  readonly input: number;
  /** The price of output tokens. */
  readonly output: number;
  /** Default: `input`. */
  readonly cacheRead?: number;
  /** Default: `input`. */
  readonly cacheWrite?: number;
  /** Default: `input`. */
  readonly inputAudio?: number;
  /** Default: `output`. */
  readonly outputAudio?: number;
  /** Default: `output`. */
  readonly outputImage?: number;
  /** In USD per thousand searches by the provider's own tool. Default: 0. */
  readonly webSearch?: number;
}

/** The provider of scriptedModel(). Its price is invented, so that budgets in `usd` can be tested. */
export const SCRIPTED_PROVIDER = 'muster.scripted';
const SCRIPTED_PRICE: Price = { input: 1, output: 5 };

/** How a request is served. */
export interface Service {
  /** OpenAI's service tier. */
  readonly tier?: unknown;
  /** Anthropic's speed. */
  readonly speed?: unknown;
}

export interface Pricing {
  /** The cost in USD. */
  (tokens: Tokens, service?: Service): number;
  readonly contextWindow?: number | undefined;
}

/** Sums of whole nanodollars stay exact within the 15 digits of a budget. */
export const rounded = (usd: number): number => Math.round(usd * 1e9) / 1e9;

/** `byProvider`: the `providerOptions` of a request, or the `providerMetadata` of an answer. */
export const serviceIn = (byProvider: unknown): Service => ({
  tier: valueAt(byProvider, 'openai', 'serviceTier'),
  speed: valueAt(byProvider, 'anthropic', 'speed'),
});

/**
 * Anthropic's fast mode multiplies the rates of tokens. The price data has these rates only under ids of gateways, such
 * as 'anthropic/claude-opus-4.8-fast', from which the factors are taken.
 */
function fastFactor(id: string): number {
  if (!id.includes('claude') || id.includes('fast')) return 1;
  return /opus-4[.-][67]/.test(id) ? 6 : 2;
}

/**
 * The prices of the model that answered, or else of the one requested. undefined: both are unknown. Throws
 * PACKAGE_MISSING.
 */
export function pricingOf(
  model: Pick<Model, 'provider' | 'modelId'>,
  prices: Readonly<Record<string, Price>> | undefined,
  nowMs: number,
  answeredBy = model.modelId,
): Pricing | undefined {
  const { provider, modelId } = model;
  const stated = [answeredBy, modelId].find((id) => Object.hasOwn(prices ?? {}, id));
  if (stated !== undefined) return statedPricing(prices![stated]!);
  if (provider === SCRIPTED_PROVIDER) return statedPricing(SCRIPTED_PRICE);
  const { calcPrice, findProvider } = loadPrices();
  const timestamp = new Date(nowMs);
  // The URL comes first, since createOpenAI() addresses many other providers.
  const host = (
    findProvider({ providerApiUrl: endpointOf(model) }) ??
    findProvider({ providerId: provider }) ??
    findProvider({ providerId: provider.split('.')[0]! })
  )?.id;
  const atHost = (id: string): Name[] => (host === undefined ? [] : [[host, id]]);
  const names = [
    ...atHost(answeredBy),
    // A host may answer with the vendor's name of a model for which it has its own name and price.
    ...(modelId.includes(answeredBy) ? atHost(modelId) : []),
    ...atVendor(answeredBy),
    ...atHost(modelId),
    ...atVendor(modelId),
  ];
  for (const [providerId, id] of names) {
    const found = calcPrice({}, id, { providerId, timestamp });
    if (found === null) continue;
    const pricing = (tokens: Tokens, { tier, speed }: Service = {}): number => {
      const priceContext = typeof tier === 'string' ? { service_tier: tier } : undefined;
      const usd = (of: Tokens) => calcPrice(usageOf(of), id, { providerId, timestamp, priceContext })!.total_price;
      const surcharge = speed === 'fast' ? (fastFactor(found.model.id) - 1) * usd({ ...tokens, webSearches: 0 }) : 0;
      return rounded(usd(tokens) + surcharge);
    };
    return Object.assign(pricing, { contextWindow: found.model.context_window });
  }
  return undefined;
}

/** Without a provider, the id alone selects one. */
type Name = readonly [providerId: string | undefined, id: string];

/** A proxy or gateway is assumed to charge the price of the vendor, which an id such as 'openai/gpt-4o' names. */
function atVendor(id: string): Name[] {
  const [, prefix, rest] = /^([^/]+)\/(.+)$/.exec(id) ?? [];
  return rest === undefined ? [[undefined, id]] : [[prefix, rest], ...atVendor(rest)];
}

/** In the units of the price data, which needs a count for each overlap of two units. */
function usageOf(tokens: Tokens): Record<string, number | undefined> {
  const media = MEDIA.flatMap((medium) => [
    [`input_${medium}_tokens`, tokens.inputMedia?.[medium] ?? 0],
    [`cache_${medium}_read_tokens`, tokens.cacheReadMedia?.[medium] ?? 0],
    [`output_${medium}_tokens`, tokens.outputMedia?.[medium] ?? 0],
  ]);
  return {
    input_tokens: tokens.input,
    cache_read_tokens: tokens.cacheRead,
    cache_write_tokens: tokens.cacheWrite,
    cache_write_1h_tokens: tokens.cacheWriteHour,
    output_tokens: tokens.output,
    output_reasoning_tokens: tokens.reasoning,
    web_searches: tokens.webSearches,
    storage_searches: tokens.fileSearches,
    ...Object.fromEntries(media),
  };
}

function statedPricing(price: Price): Pricing {
  return ({ input, output, cacheRead = 0, cacheWrite = 0, inputMedia, cacheReadMedia, outputMedia, webSearches }) => {
    const partly = (total: number, usual: number, parts: [tokens: number | undefined, rate: number | undefined][]) =>
      parts.reduce((sum, [tokens = 0, rate = usual]) => sum + tokens * (rate - usual), total * usual);
    const read = partly(input, price.input, [
      [cacheRead, price.cacheRead],
      [cacheWrite, price.cacheWrite],
      [(inputMedia?.audio ?? 0) - (cacheReadMedia?.audio ?? 0), price.inputAudio],
    ]);
    const written = partly(output, price.output, [
      [outputMedia?.audio, price.outputAudio],
      [outputMedia?.image, price.outputImage],
    ]);
    return rounded((read + written) / 1e6 + ((webSearches ?? 0) * (price.webSearch ?? 0)) / 1000);
  };
}

function loadPrices(): typeof import('@pydantic/genai-prices') {
  try {
    return require('@pydantic/genai-prices');
  } catch (error) {
    throw loadError(error);
  }
}
