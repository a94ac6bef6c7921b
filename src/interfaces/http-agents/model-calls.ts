// Reserves and charges the model calls that an HTTP agent makes itself, by the same meter as muster/ai. The agent describes
// the call in both requests, so they may reach different API processes.

import type { Instance } from '../../app/instance.js';
import { propertyOf } from '../../base/errors/record.js';
import { servicesOf } from '../../core/adapter/services.js';
import { findBudgets } from '../../core/policies/budgets/reservations.js';
import { tightest } from '../../core/policies/budgets/rules.js';
import { accountOfRequest, type ServedRequest } from '../../core/policies/budgets/tasks/requests.js';
import { spenderOf } from '../../core/policies/costs/rules.js';
import { pauseLimit } from '../../core/policies/limits/pause-limit.js';
import { limitKeyOf } from '../../integrations/ai/candidates.js';
import { measureUsage, meterOf, modelOf } from '../../integrations/ai/described.js';
import { nameOf } from '../../integrations/ai/endpoint.js';
import type { CallOutcome } from '../../integrations/ai/models/contract.js';
import { loweredCap } from '../../integrations/ai/output-limit.js';
import type { Begin, Begun, End, Ended } from '../../integrations/ai/remote-contract.js';
import { type AttemptRef, httpAgentsOf } from './agents.js';
import { deferralIn, HttpBudgets, type HttpPayer, type HttpReservation } from './budget.js';

/** The attempt or request that makes a call. */
interface Caller extends HttpPayer {
  /** Unset for a request. */
  readonly task?: string;
  reserve(request: HttpReservation, signal: AbortSignal | undefined): Promise<boolean>;
}

/** Only a running attempt may begin a call. Rejects with LEASE_LOST. */
export async function callingAttempt(
  instance: Instance,
  attempt: AttemptRef,
  begins: boolean,
  outlastsAttempt?: boolean,
): Promise<Caller> {
  const agents = httpAgentsOf(instance);
  const task = begins ? (await agents.running(attempt)).task : await agents.ran(attempt);
  return {
    task: task.id,
    spender: spenderOf(task),
    token: attempt.token,
    outlastsAttempt,
    reserve: (request, signal) => agents.reserve(attempt, { ...request, outlastsAttempt }, signal),
  };
}

export async function callingRequest(instance: Instance, holder: string, request: ServedRequest): Promise<Caller> {
  const account = await accountOfRequest(instance, request);
  return {
    spender: account.spender,
    token: account.attempt.token,
    reserve: (...given) => new HttpBudgets(instance).reserveForRequest(account, holder, ...given),
  };
}

/** Rejects with BUDGET_SPENT, PRICE_UNKNOWN, SUSPENDED or LEASE_LOST. */
export async function beginCall(
  instance: Instance,
  caller: Caller,
  call: Begin,
  signal: AbortSignal | undefined,
): Promise<Begun> {
  const { spender } = caller;
  const { budgets, limits } = instance.ports;
  const pausedMs = await limits.pausedMs(limitKeyOf(modelOf(call), spender.tenant));
  if (pausedMs !== undefined) return { granted: false, paused_seconds: pausedMs / 1000 };

  const meter = meterOf(servicesOf({ instance }), spender.root, call, call.default_output_tokens);
  const quote = meter.quote(tightest(await findBudgets(budgets, spender)));
  const { fit, amounts, most, cap, uncapped } = quote;
  const estimate = { used: meter.costIfLost(quote), model: nameOf(modelOf(call)) };
  let isGranted = false;
  try {
    const waitMs = call.wait_seconds * 1000;
    isGranted = await caller.reserve({ key: call.key, amounts, call: { most, estimate }, waitMs, terms: call }, signal);
  } catch (error) {
    // Other calls have used the budget since the quote. The next quote may fit, with a shorter answer.
    if (fit === 'none' || propertyOf(error, 'code') !== 'BUDGET_SPENT') return { granted: false, ...deferralIn(error) };
  }
  if (isGranted && !meter.isOutdated) return { granted: true, max_output_tokens: cap, uncapped };
  if (isGranted) await new HttpBudgets(instance).release(caller, call.key);
  return { granted: false };
}

/** A call with `usage` is charged even if its attempt has ended. Safe to repeat. */
export async function endCall(instance: Instance, caller: Caller, call: End): Promise<Ended> {
  const { task, spender } = caller;
  const budgets = new HttpBudgets(instance);
  const { emitter, ports } = instance;
  const { key, usage, failure, step } = call;
  const model = nameOf(modelOf(call));
  const advice = {
    retryable: true,
    rateLimited: failure?.rate_limited,
    retryAfterMs: failure?.retry_after_seconds && failure.retry_after_seconds * 1000,
    pauseLimit: limitKeyOf(modelOf(call), spender.tenant),
  };
  await pauseLimit({ limitStore: ports.limits, emitter }, advice, undefined);
  const outcome: CallOutcome = failure === undefined ? 'answered' : failure.retryable ? 'unavailable' : 'failed';
  emitter.emit('model.called', { ...(task && { task }), model, reason: call.reason, outcome });
  if (usage === undefined) {
    await budgets.release(caller, key);
    return { cost: {}, default_output_tokens: loweredCap(failure?.limit, failure?.message ?? '', failure?.status) };
  }
  const cut = failure && { cap: failure.limit, isSilent: false };
  const meter = meterOf(servicesOf({ instance }), spender.root, call);
  const { tokens, cost } = measureUsage(meter, usage, cut);
  const left = await budgets.settle(caller, key, { used: cost, model, step, isEstimated: tokens.estimated });
  const isPriced = cost.usd !== undefined && meter.unpricedTier === undefined;
  return { tokens: { ...tokens }, cost, lacks_price: Object.hasOwn(left, 'usd') && !isPriced };
}
