// The prices of models: those that the user states, or else the data that is bundled with @pydantic/genai-prices.
import type { PriceCalculation } from '@pydantic/genai-prices';
import { propertyOf } from '../../base/errors/record.js';
import { loadError } from '../../base/process/packages.js';
import { endpointOf } from './endpoint.js';
import type { Model } from './protocol.js';
import { MEDIA, type Tokens, valueAt } from './tokens.js';

/**
 * The standard rates, in USD per million tokens. Reasoning is priced as output. The vendor's factors for a service tier,
 * fast mode, a region and a long prompt apply on top of them.
 */
export interface Price {
  /** The price of input tokens. */
  readonly input: number;
  /** The price of output tokens. */
  readonly output: number;
  /** Default: `input`. */
  readonly cacheRead?: number;
  /** Default: `input`. */
  readonly cacheWrite?: number;
  /** For a cache that lasts an hour. Default: twice `input`. */
  readonly cacheWriteHour?: number;
  /** Default: `input`. */
  readonly inputAudio?: number;
  /** Default: `output`. */
  readonly outputAudio?: number;
  /** Default: `output`. */
  readonly outputImage?: number;
  /** In USD per thousand searches by the provider's own tool. Default: 0. */
  readonly webSearch?: number;
  /** By service tier: the factor of its rates, such as { priority: 2 }. Default: the vendor's. */
  readonly tiers?: Readonly<Record<string, number>>;
}

/** The provider of scriptedModel(). Its price is invented, so that budgets in `usd` can be tested. */
export const SCRIPTED_PROVIDER = 'muster.scripted';
const SCRIPTED_PRICE: Price = { input: 1, output: 5 };

/** How a request is served. */
export interface Service {
  /** The service tier of OpenAI or Google, or 'batch'. */
  readonly tier?: unknown;
  /** Anthropic's speed. */
  readonly speed?: unknown;
  /** Anthropic's `inference_geo`. */
  readonly region?: unknown;
}

export interface Pricing {
  /** The cost in USD. A tier without a price counts as the standard tier. */
  (tokens: Tokens, service?: Service): number;
  /** The tier of `service`, if it has no price. */
  unpricedTier(service: Service): string | undefined;
  readonly contextWindow?: number | undefined;
}

/** Sums of whole nanodollars stay exact within the 15 digits of a budget. */
export const rounded = (usd: number): number => Math.round(usd * 1e9) / 1e9;

/** `byProvider`: the `providerOptions` of a request, or the `providerMetadata` of an answer. */
export const serviceIn = (byProvider: unknown): Service => ({
  tier: ['openai', 'azure', 'google', 'vertex'].map((name) => valueAt(byProvider, name, 'serviceTier')).find(Boolean),
  speed: valueAt(byProvider, 'anthropic', 'speed'),
  region: valueAt(byProvider, 'anthropic', 'inferenceGeo'),
});

/** The tiers that cost at most the standard rates, at every provider. */
const STANDARD_TIERS = ['', 'auto', 'default', 'standard', 'standard_only', 'on_demand', 'flex', 'batch'];
/** By model and tier: the factors that the price data lacks. */
const TIER_FACTORS: Readonly<Record<string, Price['tiers']>> = { 'gpt-6-astra': { ultrafast: 6 } };
const REGIONAL_FACTOR = 1.1;

/**
 * Anthropic's fast mode multiplies the rates of tokens. The price data lacks these rates for Opus 4.6 and 4.7 and at most
 * other hosts, so a factor serves all models. A test compares it with the rates that the data has.
 */
function fastFactor(id: string): number {
  if (!id.includes('claude') || id.includes('fast')) return 1;
  return /opus-4[.-][67]/.test(id) ? 6 : 2;
}

/** Anthropic names the region in the call. OpenAI has a host for each, and charges more there from GPT-5.4 on. */
function isRegional(id: string, url: string | undefined, region: unknown): boolean {
  if (typeof region === 'string' && !['', 'global', 'not_available'].includes(region)) return true;
  const [, version] = /^gpt-(\d+(?:\.\d)?)/.exec(id) ?? [];
  return Number(version) >= 5.4 && /^https:\/\/[a-z]{2}\.api\.openai\.com\b/.test(url ?? '');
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
  const statedId = [answeredBy, model.modelId].find((id) => Object.hasOwn(prices ?? {}, id));
  const isScripted = model.provider === SCRIPTED_PROVIDER;
  const stated = statedId === undefined ? (isScripted ? SCRIPTED_PRICE : undefined) : prices![statedId];
  let listed: Listing | undefined;
  try {
    listed = isScripted ? undefined : listingOf(model, nowMs, answeredBy);
  } catch (error) {
    if (stated === undefined || propertyOf(error, 'code') !== 'PACKAGE_MISSING') throw error;
  }
  if (stated === undefined && listed === undefined) return undefined;
  const id = listed?.model.id ?? answeredBy;
  const url = endpointOf(model);
  const factors = new Map<unknown, number>(Object.entries({ ...TIER_FACTORS[id], ...stated?.tiers }));
  const usd = (tokens: Tokens, tier: unknown): number =>
    stated === undefined
      ? listed!.cost(tokens, tier).total_price
      : statedCost(stated, tokens, listedFactors(listed, tokens.input, tier));

  const pricing = (tokens: Tokens, { tier, speed, region }: Service = {}): number => {
    const listedTier = factors.has(tier) ? undefined : tier;
    const factor =
      (factors.get(tier) ?? 1) *
      (speed === 'fast' ? fastFactor(id) : 1) *
      (isRegional(id, url, region) ? REGIONAL_FACTOR : 1);
    // The fees of searches are the same in every service.
    const surcharge = factor === 1 ? 0 : (factor - 1) * usd({ ...tokens, webSearches: 0, fileSearches: 0 }, listedTier);
    return rounded(usd(tokens, listedTier) + surcharge);
  };
  const unpricedTier = ({ tier }: Service): string | undefined => {
    if (typeof tier !== 'string' || STANDARD_TIERS.includes(tier) || factors.has(tier)) return undefined;
    const isFree = stated?.input === 0 && stated.output === 0;
    const isListed = listed?.model.price_variants?.some(({ when }) => when.service_tier === tier);
    return isFree || isScripted || isListed ? undefined : tier;
  };
  return Object.assign(pricing, { unpricedTier, contextWindow: stated ? undefined : listed?.model.context_window });
}

/** A model in the price data. */
interface Listing extends Pick<PriceCalculation, 'model'> {
  cost(tokens: Tokens, tier?: unknown): PriceCalculation;
}

function listingOf(model: Pick<Model, 'provider' | 'modelId'>, nowMs: number, answeredBy: string): Listing | undefined {
  const { provider, modelId } = model;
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
    const cost: Listing['cost'] = (tokens, tier) => {
      const field = tier === 'batch' ? 'processing' : 'service_tier';
      const priceContext = typeof tier === 'string' ? { [field]: tier } : undefined;
      return calcPrice(usageOf(tokens), id, { providerId, timestamp, priceContext })!;
    };
    return { model: found.model, cost };
  }
  return undefined;
}

type Factors = Readonly<Record<'input' | 'output', number>>;

/** By how much the tier and the length of a prompt multiply the listed rates. */
function listedFactors(listed: Listing | undefined, promptTokens: number, tier: unknown): Factors {
  if (listed === undefined) return { input: 1, output: 1 };
  const input = Math.max(1, promptTokens);
  const standard = listed.cost({ input: 1, output: 1 });
  const served = listed.cost({ input, output: 1 }, tier);
  const ratio = (actual: number, usual: number): number => (usual > 0 ? actual / usual : 1);
  return {
    input: ratio(served.input_price / input, standard.input_price),
    output: ratio(served.output_price, standard.output_price),
  };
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

function statedCost(price: Price, tokens: Tokens, factors: Factors): number {
  const { input, output, cacheRead, cacheWrite = 0, cacheWriteHour = 0, webSearches = 0 } = tokens;
  const { inputMedia, cacheReadMedia, outputMedia } = tokens;
  const partly = (total: number, usual: number, parts: [tokens: number | undefined, rate: number | undefined][]) =>
    parts.reduce((sum, [count = 0, rate = usual]) => sum + count * (rate - usual), total * usual);
  const read = partly(input, price.input, [
    [cacheRead, price.cacheRead],
    [cacheWrite - cacheWriteHour, price.cacheWrite],
    [cacheWriteHour, price.cacheWriteHour ?? 2 * price.input],
    [(inputMedia?.audio ?? 0) - (cacheReadMedia?.audio ?? 0), price.inputAudio],
  ]);
  const written = partly(output, price.output, [
    [outputMedia?.audio, price.outputAudio],
    [outputMedia?.image, price.outputImage],
  ]);
  return (read * factors.input + written * factors.output) / 1e6 + (webSearches * (price.webSearch ?? 0)) / 1000;
}

function loadPrices(): typeof import('@pydantic/genai-prices') {
  try {
    return require('@pydantic/genai-prices');
  } catch (error) {
    throw loadError(error);
  }
}
