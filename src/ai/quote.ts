// What a call of one model may cost at most, and how much of it a budget covers.
import { propertyOf } from '../base/errors/record.js';
import { warnOnce } from '../base/errors/warn-once.js';
import type { Amounts } from '../features/budgets/contract.js';
import { asks, isSpent } from '../features/budgets/rules.js';
import type { StoredBudget } from '../features/budgets/store.js';
import { PriceUnknown } from '../features/models/errors.js';
import type { Contender } from './choice.js';
import { type Price, type Pricing, pricingOf, tierIn } from './prices.js';
import type { Model, ModelRequest } from './protocol.js';
import { maxInputTokens, type Tokens, thinkingTokens, writesForAnHour } from './tokens.js';

/** The limit of a request that has none, under a budget. Many models refuse a higher one. */
const DEFAULT_OUTPUT_TOKENS = 8192;
/** A budget that covers less of an answer counts as spent. */
const MIN_OUTPUT_TOKENS = 64;

export interface Quote extends Pick<Contender, 'fit'> {
  /** The amounts to reserve. */
  readonly amounts: Amounts;
  /** The `maxOutputTokens` to send in place of a missing one, so that the answer stays within `amounts`. */
  readonly cap?: number;
  /** With the fit 'capped': the amounts that the budget does not cover. */
  readonly uncapped?: Amounts;
}

export function amountsOf(tokens: Tokens, pricing: Pricing | undefined, tier: string | undefined): Amounts {
  return { tokens: tokens.input + tokens.output, ...(pricing && { usd: pricing(tokens, tier) }) };
}

/** Throws PRICE_UNKNOWN or PACKAGE_MISSING if the budget needs a price that is unknown. */
export function pricingUnder(
  budget: StoredBudget,
  model: Model,
  prices: Readonly<Record<string, Price>> | undefined,
  nowMs: number,
): Pricing | undefined {
  const isNeeded = Object.hasOwn(budget.limits, 'usd');
  try {
    const pricing = pricingOf(model, prices, nowMs);
    if (pricing !== undefined) return pricing;
  } catch (error) {
    if (isNeeded || propertyOf(error, 'code') !== 'PACKAGE_MISSING') throw error;
  }
  if (isNeeded) throw PriceUnknown(model.modelId);
  warnOnce(
    `the price of model '${model.modelId}' is unknown, so only its tokens are recorded. Pass \`prices\` to ai.model(), or set MUSTER_LLM_PRICE for the model of MUSTER_LLM_URL`,
  );
  return undefined;
}

/** Returns a function that quotes the request under a budget. */
export function quoter(request: ModelRequest): (budget: StoredBudget, pricing: Pricing | undefined) => Quote {
  const [input, thinking, tier] = [maxInputTokens(request), thinkingTokens(request), tierIn(request.providerOptions)];
  // Writing the prompt to the provider's cache costs more than only reading it.
  const written = { cacheWrite: input, ...(writesForAnHour(request) && { cacheWriteHour: input }) };
  return (budget, pricing) => {
    const amountsFor = (limit: number): Amounts => {
      const tokens = { input, output: limit + thinking };
      const [plain, cached] = [amountsOf(tokens, pricing, tier), amountsOf({ ...tokens, ...written }, pricing, tier)];
      return (cached.usd ?? 0) > (plain.usd ?? 0) ? cached : plain;
    };
    const isCovered = (output: number): boolean => !isSpent(budget, amountsFor(output));
    const amounts = amountsFor(request.maxOutputTokens ?? DEFAULT_OUTPUT_TOKENS);
    const isLimited = Object.keys(amounts).some((unit) => Object.hasOwn(budget.limits, unit));
    const needsCap = isLimited && request.maxOutputTokens === undefined;
    const whole = { amounts, ...(needsCap && { cap: DEFAULT_OUTPUT_TOKENS }) };
    if (!isSpent(budget, amounts)) return { fit: 'full', ...whole };
    // The reservation may still succeed: after a raise, or for compensation.
    if (!needsCap || asks(budget) || !isCovered(MIN_OUTPUT_TOKENS)) return { fit: 'none', ...whole };
    let [covered, tooMany] = [MIN_OUTPUT_TOKENS, DEFAULT_OUTPUT_TOKENS];
    while (tooMany - covered > 1) {
      const middle = (covered + tooMany) >> 1;
      if (isCovered(middle)) covered = middle;
      else tooMany = middle;
    }
    return { fit: 'capped', amounts: amountsFor(covered), cap: covered, uncapped: amounts };
  };
}
