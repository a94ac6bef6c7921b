// What a call of one model will probably cost, what it may cost at most, and what it has cost.
//
// Invariant: the likely cost decides whether a call is made, and the highest cost decides which calls run together.
// A call whose highest cost exceeds the rest of the budget runs alone, so only that one call can exceed the budget.
import { propertyOf } from '../../base/errors/record.js';
import { warnOnce } from '../../base/errors/warn-once.js';
import type { Clock } from '../../base/time/clock.js';
import type { Amounts } from '../../core/policies/budgets/contract.js';
import { isSpent, suspends } from '../../core/policies/budgets/rules.js';
import type { StoredBudget } from '../../core/policies/budgets/store.js';
import type { Contender } from './choice.js';
import { Calibration, type Estimate, estimateInput } from './estimate.js';
import { PriceUnknown, TierPriceUnknown } from './models/errors.js';
import { DEFAULT_OUTPUT_TOKENS, OutputLimit } from './output-limit.js';
import { type Price, type Pricing, pricingOf, rounded, type Service, serviceIn } from './prices.js';
import type { Answer, Model, ModelRequest, NamedModel } from './protocol.js';
import type { Report } from './report.js';
import { advisorsOf, count, HIDES_REASONING, type Tokens, tokensOf, valueAt } from './tokens.js';

/** A budget that covers less of an answer counts as spent. */
const MIN_OUTPUT_TOKENS = 64;
/** Assumed for a model whose context window is unknown. */
const MAX_CONTEXT_TOKENS = 1_000_000;
/** Assumed for a search or advisor tool without `maxUses`. */
const MAX_USES = 10;

/** How a request ended before its answer did. */
export interface Interruption extends Pick<Quote, 'cap'> {
  /** The provider had stopped sending, and may have continued to generate. */
  readonly isSilent: boolean;
}

export interface Quote extends Pick<Contender, 'fit'> {
  /** What the budget must cover: the likely input, and the longest answer. */
  readonly amounts: Amounts;
  /** The amounts to reserve, as far as the budget has them. */
  readonly most: Amounts;
  /** The `maxOutputTokens` to send in place of a missing one, so that the answer stays within `amounts`. */
  readonly cap?: number | undefined;
  /** With the fit 'capped': the amounts that the budget does not cover. */
  readonly uncapped?: Amounts;
}

export interface Measured {
  readonly tokens: Tokens;
  readonly cost: Amounts;
  /** The model that the response names. */
  readonly answeredBy: string | undefined;
}

export interface MeterDeps {
  readonly prices: Readonly<Record<string, Price>> | undefined;
  readonly clock: Clock;
  readonly calibration: Calibration | undefined;
  /** For a call that another meter has quoted. */
  readonly estimate?: Estimate;
  /** The result of loweredCap() in an earlier try. */
  readonly defaultOutput?: number | undefined;
}

/** Quotes and measures one request to one model. */
export class Meter {
  readonly outputLimit: OutputLimit;
  readonly #model: NamedModel;
  readonly #request: ModelRequest;
  readonly #deps: MeterDeps;
  readonly #calibration: Calibration;
  #estimate: Estimate | undefined;
  #needsPrice = false;
  #unpricedTier: string | undefined;
  /** The calibration on which the last quote rests. */
  #basis: string | undefined;

  constructor(model: NamedModel, request: ModelRequest, deps: MeterDeps) {
    this.#model = model;
    this.#request = request;
    this.#deps = deps;
    this.#calibration = deps.calibration ?? new Calibration();
    this.#estimate = deps.estimate;
    this.outputLimit = new OutputLimit(model.modelId, deps.defaultOutput);
  }

  /** Throws PRICE_UNKNOWN or PACKAGE_MISSING if the budget needs a price that is unknown. */
  quote(budget: StoredBudget): Quote {
    const limits = (unit: string): boolean => Object.hasOwn(budget.limits, unit);
    if (!limits('usd') && !limits('tokens')) return { fit: isSpent(budget) ? 'none' : 'full', amounts: {}, most: {} };
    const pricing = this.#pricing(this.#calibration.answeredBy, limits('usd'));
    this.#needsPrice = limits('usd');
    // Only a response names the model of an Azure deployment. Until then, a call may cost the whole budget.
    const awaitsPrice = this.#needsPrice && pricing === undefined;
    if (awaitsPrice && (!this.#model.provider.startsWith('azure') || this.#calibration.answeredBy !== undefined))
      throw PriceUnknown(this.#model.modelId);
    const tier = pricing?.unpricedTier(serviceIn(this.#request.providerOptions));
    if (this.#needsPrice && tier !== undefined) throw TierPriceUnknown(this.#model.modelId, tier);
    this.#estimate ??= estimateInput(this.#request, this.#model.modelId);
    this.#basis = this.#currentBasis;
    const { likely, most } = this.#bounds(this.#estimate, pricing);
    const termsFor = (output: number) => ({
      amounts: likely(output),
      most: { ...most(output), ...(awaitsPrice && { usd: budget.limits.usd! }) },
    });

    const needsCap = this.#request.maxOutputTokens === undefined;
    const limit = this.#request.maxOutputTokens ?? this.outputLimit.tokens;
    const whole = { ...termsFor(limit), ...(needsCap && { cap: limit }) };
    const isCovered = (output: number): boolean => !isSpent(budget, likely(output));
    if (isCovered(limit)) return { fit: 'full', ...whole };
    // The reservation may still succeed: after a raise, or for compensation.
    if (!needsCap || suspends(budget) || !isCovered(MIN_OUTPUT_TOKENS)) return { fit: 'none', ...whole };
    let [covered, tooMany] = [MIN_OUTPUT_TOKENS, limit];
    while (tooMany - covered > 1) {
      const middle = (covered + tooMany) >> 1;
      if (isCovered(middle)) covered = middle;
      else tooMany = middle;
    }
    return { fit: 'capped', ...termsFor(covered), cap: covered, uncapped: whole.amounts };
  }

  /** Whether responses to other calls have changed the estimate since the last quote. */
  get isOutdated(): boolean {
    return this.#basis !== undefined && this.#basis !== this.#currentBasis;
  }

  /** Throws PRICE_UNKNOWN if the budget needs a price, and the response has not revealed one either. */
  requirePrice(cost: Amounts): void {
    if (!this.#needsPrice) return;
    if (cost.usd === undefined) throw PriceUnknown(this.#model.modelId);
    if (this.#unpricedTier !== undefined) throw TierPriceUnknown(this.#model.modelId, this.#unpricedTier);
  }

  /** The tier of the measured response, if it has no price. The response has been charged the standard rates. */
  get unpricedTier(): string | undefined {
    return this.#unpricedTier;
  }

  /** What the call counts as if nothing is ever known of its response. */
  costIfLost({ cap }: Quote): Amounts {
    const tokens = tokensOf(this.#request, {}, this.#model.modelId, undefined, this.#maxOutput(cap));
    return amountsOf(
      [tokens],
      this.#pricing(this.#calibration.answeredBy, false),
      serviceIn(this.#request.providerOptions),
    );
  }

  /** The output that was reserved. Without a budget or a limit, nothing says how long an answer may be. */
  #maxOutput(cap: number | undefined): number {
    return (this.#request.maxOutputTokens ?? cap ?? 0) + thinkingOf(this.#request);
  }

  /** `received` may be incomplete. Later quotes learn from it. */
  measure(received: Partial<Answer>, report: Report, cut?: Interruption): Measured {
    const { modelId } = this.#model;
    const answeredBy = report.modelId ?? (received.response?.modelId || undefined);
    const unseen = cut && !isAllSeen(received, cut, answeredBy ?? modelId) ? this.#maxOutput(cut.cap) : 0;
    const tokens = tokensOf(this.#request, received, answeredBy ?? modelId, report.usage, unseen);
    const pricing = this.#pricing(answeredBy ?? this.#calibration.answeredBy, false);
    if (pricing === undefined) warnUnpriced(modelId);
    if (answeredBy !== undefined) this.#calibration.answeredBy = answeredBy;
    if (this.#estimate !== undefined && !tokens.estimated) this.#calibration.learn(this.#estimate, tokens.input);
    // A provider may serve a request in another way than it was asked to.
    const asked = serviceIn(this.#request.providerOptions);
    const usage = report.usage ?? received.usage?.raw;
    const service = {
      tier: report.tier ?? serviceIn(received.providerMetadata).tier ?? asked.tier,
      speed: propertyOf(usage, 'speed') ?? asked.speed,
      region: propertyOf(usage, 'inference_geo') ?? asked.region,
    };
    this.#unpricedTier = pricing?.unpricedTier(service);
    if (this.#unpricedTier !== undefined)
      warnOnce(
        `model '${modelId}' has no price in the tier '${this.#unpricedTier}', so the standard rates are recorded`,
      );
    const advice = advisorsOf(received, report.usage).map((each) => this.#adviceCost(each.modelId, each.tokens));
    return { tokens, cost: advice.reduce(plus, amountsOf([tokens], pricing, service)), answeredBy };
  }

  #adviceCost(modelId: string, tokens: Tokens): Amounts {
    const pricing = this.#pricing(undefined, false, { provider: this.#model.provider, modelId });
    if (pricing === undefined) warnUnpriced(modelId);
    return amountsOf([tokens], pricing);
  }

  get #currentBasis(): string {
    return JSON.stringify([this.#calibration.answeredBy, this.#calibration.correct(this.#estimate!)]);
  }

  #pricing(
    answeredBy: string | undefined,
    isNeeded: boolean,
    model: Pick<Model, 'provider' | 'modelId'> = this.#model,
  ): Pricing | undefined {
    try {
      return pricingOf(model, this.#deps.prices, this.#deps.clock.now(), answeredBy);
    } catch (error) {
      if (isNeeded || propertyOf(error, 'code') !== 'PACKAGE_MISSING') throw error;
      return undefined;
    }
  }

  /** The likely and the highest cost, by the limit of the answer. */
  #bounds(estimate: Estimate, pricing: Pricing | undefined): Record<'likely' | 'most', (limit: number) => Amounts> {
    const { providerOptions, tools = [] } = this.#request;
    const size = this.#calibration.correct(estimate);
    // A model may accept more than its usual context window.
    const window = Math.max(pricing?.contextWindow ?? MAX_CONTEXT_TOKENS, Math.ceil(size.likely * 1.5));
    const thinking = thinkingOf(this.#request);
    const argsOf = (name: string): unknown[] =>
      tools.filter(({ type, id }) => type === 'provider' && String(id).includes(name)).map(({ args }) => args);
    const usesOf = (args: unknown): number => count(propertyOf(args, 'maxUses')) ?? MAX_USES;
    const webSearches = argsOf('search')
      .map(usesOf)
      .reduce((sum, uses) => sum + uses, 0);
    // An advisor reads the whole conversation in each of its calls.
    const advice = (limit: number): Amounts[] =>
      argsOf('anthropic.advisor').map((args) =>
        this.#adviceCost(String(propertyOf(args, 'model')), {
          input: usesOf(args) * (Math.min(size.most, window) + limit),
          output: usesOf(args) * (count(propertyOf(args, 'maxTokens')) ?? DEFAULT_OUTPUT_TOKENS),
        }),
      );
    const marks = cacheMarksIn(this.#request);
    // Writing the prompt to the provider's cache costs more than only reading it. Claude does so only on request.
    const mayWrite = !this.#model.modelId.includes('claude') || /cache_?(control|point)/i.test(marks);
    const waysToRead = (input: number, output: number): Tokens[] => [
      { input, output, inputMedia: { audio: Math.floor(input * estimate.audioShare) } },
      {
        input,
        output,
        cacheWrite: mayWrite ? input : 0,
        cacheWriteHour: mayWrite && marks.includes('"ttl":"1h"') ? input : 0,
      },
    ];
    const service = serviceIn(providerOptions);
    return {
      likely: (limit) => amountsOf(waysToRead(size.likely, limit + thinking), pricing, service),
      most: (limit) => {
        const ways = waysToRead(Math.min(size.most, window), limit + thinking).flatMap((way) =>
          [{}, { audio: limit }, { image: limit }].map((outputMedia) => ({ ...way, outputMedia, webSearches })),
        );
        return advice(limit).reduce(plus, amountsOf(ways, pricing, service));
      },
    };
  }
}

/** Anthropic's provider package adds the budget for thinking to `maxOutputTokens`. */
const thinkingOf = ({ providerOptions }: ModelRequest): number =>
  count(valueAt(providerOptions, 'anthropic', 'thinking', 'budgetTokens')) ?? 0;

/** Whether output was arriving as it was generated until the request ended. Streams show reasoning only in summary. */
function isAllSeen({ content = [] }: Partial<Answer>, { isSilent }: Interruption, modelId: string): boolean {
  const hasReasoned = HIDES_REASONING.test(modelId) || content.some(({ type }) => type === 'reasoning');
  return !isSilent && !hasReasoned && content.some((part) => part.text || part.input);
}

function warnUnpriced(modelId: string): void {
  warnOnce(
    `the price of model '${modelId}' is unknown, so only its tokens are recorded. Pass \`prices\` to ai.model() or to the Python integration, or set MUSTER_LLM_PRICE for the model of MUSTER_LLM_URL`,
  );
}

/** The sum has `usd` only if `own` has, so that a model without a price is still noticed. */
const plus = (own: Amounts, more: Amounts): Amounts => ({
  tokens: own.tokens! + more.tokens!,
  ...(own.usd !== undefined && { usd: rounded(own.usd + (more.usd ?? 0)) }),
});

/** The cost of the most expensive way to count the same tokens. */
function amountsOf(ways: readonly Tokens[], pricing: Pricing | undefined, service?: Service): Amounts {
  const { input, output } = ways[0]!;
  return { tokens: input + output, ...(pricing && { usd: Math.max(...ways.map((way) => pricing(way, service))) }) };
}

/** The JSON of all `providerOptions` of a request, which mark what the provider should cache. */
function cacheMarksIn({ prompt, tools = [], providerOptions }: ModelRequest): string {
  const parts = prompt.flatMap(({ content }) => (typeof content === 'string' ? [] : content));
  const options = [...prompt, ...parts, ...tools].map((each) => propertyOf(each, 'providerOptions'));
  return JSON.stringify([providerOptions, options]);
}
