// What happens inside the step of a model call: choose a model, reserve, send, settle, and try another model if needed.
// model.ts records the result, so a replay never chooses again, and retries the step if this throws.
//
// Invariant: each request that a provider has accepted is charged exactly once, by estimate if its usage is unknown.
// Every reservation is released, and no run of the step buys an answer that an earlier run has a receipt for.

import { errorMessage, propertyOf } from '../../base/errors/record.js';
import { warnOnce } from '../../base/errors/warn-once.js';
import { sleep } from '../../base/time/clock.js';
import {
  type CallReservation,
  type Context,
  type Metering,
  meteringOf,
  type Services,
  servicesOf,
} from '../../core/adapter/index.js';
import type { Amounts } from '../../core/policies/budgets/contract.js';
import { NO_BUDGET } from '../../core/policies/budgets/store.js';
import { addAmounts } from '../../core/policies/costs/rules.js';
import { Account } from './account.js';
import { type Answers, isComplete, type Paid, type Question, questioner } from './cache.js';
import { type CallOptions, type Candidate, candidatesOf, type Models } from './candidates.js';
import { type Choice, choose, type Miss } from './choice.js';
import { nameOf } from './endpoint.js';
import { describeFailure } from './failure-text.js';
import { inModelSpan, tagMessages, tagUsage } from './model-span.js';
import type { CallOutcome, ChoiceReason } from './models/contract.js';
import { ModelCallFailed } from './models/errors.js';
import { cutOffText, fullContextText } from './output-limit.js';
import type { Answer, Model, ModelRequest } from './protocol.js';
import { guarded, isUnavailable, meaningOf, mostHopeful, receivedBefore } from './provider.js';
import { type Interruption, Meter, type Quote } from './quote.js';
import type { Receipt, Receipts } from './receipts.js';
import { reporting } from './report.js';
import { firstPartMs, isTimeout, withTimeout } from './timeout.js';
import type { Tokens } from './tokens.js';
import { isValid } from './validity.js';

export { CALL_OPTIONS, type CallOptions, type Models, modelsOf } from './candidates.js';

/** A call that the budget has refused more often pauses before each further choice, so that timers can run. */
const IMMEDIATE_CHOICES = 3;
const CHOICE_PAUSE_MS = 100;

export interface ModelCall {
  /** Of a task or of a request. */
  readonly context: Context;
  readonly models: Models;
  readonly options: CallOptions;
  readonly request: ModelRequest;
  /**
   * Those of the step; a request has none. Without them, nothing is cached. A task then reserves nothing, and must
   * report the `cost` of the result itself.
   */
  readonly receipts?: Receipts | undefined;
  /** The name under which costs by step show the call. */
  readonly label?: string | undefined;
  /**
   * Sends a request to one model, streamed if the caller streams, and resolves to the complete answer. Rejects with the
   * provider's error, or with a BrokenStream (answer.ts) that holds what had arrived. It may be called again, such as
   * for another model: readers then discard the chunks of the earlier call.
   */
  send(model: Model, request: ModelRequest): Promise<Answer>;
}

/** A model that was asked. */
export interface Try {
  readonly model: string;
  readonly reason: ChoiceReason;
  readonly outcome: CallOutcome;
}

/** Recorded in the step, so further fields must be JSON. */
export interface CallResult {
  /** The provider that answered. */
  readonly provider: string;
  /** The model that answered. */
  readonly model: string;
  /** Why that model was chosen. */
  readonly reason: ChoiceReason;
  /** Its answer. */
  readonly answer: Answer;
  /** Of `answer`. */
  readonly tokens: Tokens;
  /** Of all tries, also in earlier runs of the step. `usd` omits models whose price is unknown. */
  readonly cost: Amounts;
  /** Set if the answer came from the cache: what it had cost. */
  readonly saved?: Amounts;
  /** Only in records up to release 0.6.0: the answer is incomplete, because the context of the model was full. */
  readonly contextFull?: true;
  /** Set if several models were asked. */
  readonly tries?: readonly Try[];
}

/** A candidate that was chosen, with its terms. */
interface Chosen extends Candidate, Question, Choice, Quote {
  readonly meter: Meter;
}

type Asked = Choice & Question & Candidate;

type Received = Paid & Pick<Receipt, 'contextFull'>;

interface Answered extends Received {
  /** 'unavailable': the context was full. */
  readonly outcome: Exclude<CallOutcome, 'failed'>;
}

export const callModel = async (call: ModelCall): Promise<CallResult> =>
  new Call(call, await Account.of(call.context)).run();

/** The caller asked for no limit, and would not expect an incomplete answer. */
const isCutOff = ({ maxOutputTokens }: ModelRequest, { answer, contextFull }: Received): boolean =>
  maxOutputTokens === undefined && answer.finishReason.unified === 'length' && !contextFull;

const isMiss = (outcome: CallOutcome): outcome is Miss['outcome'] => outcome === 'invalid' || outcome === 'unavailable';

class Call {
  readonly #call: ModelCall;
  readonly #services: Services;
  readonly #metering: Metering;
  readonly #account: Account;
  /** false: the caller reports the cost of the answer. */
  readonly #reserves: boolean;
  readonly #candidates: readonly (Candidate & Question & Pick<Chosen, 'meter'>)[];
  readonly #cache: Answers | undefined;
  readonly #checksAnswers: boolean;
  readonly #misses: Miss[] = [];
  /** By candidate: how often it has timed out in earlier runs of the step. */
  readonly #timeouts: number[];
  readonly #tries: Try[] = [];
  #cost: Amounts = {};
  #refusals = 0;

  constructor(call: ModelCall, account: Account) {
    const { context, models, options, request } = call;
    this.#call = call;
    this.#services = servicesOf(context.client);
    this.#metering = meteringOf(context.client);
    this.#account = account;
    this.#reserves = call.receipts !== undefined || context.kind === 'request';
    const ask = questioner(request);
    this.#candidates = candidatesOf(models, options, this.#account.tenant).map((one) => ({
      ...one,
      ...ask(one.model),
      meter: new Meter(one.model, request, {
        prices: options.prices,
        clock: this.#services.clock,
        calibration: this.#account.calibration(one.model),
      }),
    }));
    this.#timeouts = this.#candidates.map(() => 0);
    this.#cache = call.receipts && account.cache(options.cache);
    const hasSchema = request.responseFormat?.type === 'json' || Boolean(request.tools?.length);
    this.#checksAnswers = (hasSchema && this.#candidates.length > 1) || this.#cache !== undefined;
  }

  async run(): Promise<CallResult> {
    let errors: unknown[] = [];
    let invalid: [Asked, Answered] | undefined;
    // Before any choice, which could differ now that the budget is lower or another provider has recovered.
    for (const receipt of (await this.#call.receipts?.recover()) ?? []) {
      const { answer, tokens, cost, contextFull, digest, reason, timedOut } = receipt;
      this.#cost = addAmounts(this.#cost, cost);
      const index = this.#candidates.findIndex((candidate) => candidate.digest === digest);
      if (timedOut && index >= 0) this.#timeouts[index]! += 1;
      if (answer === undefined || index < 0) continue;
      const asked = { ...this.#candidates[index]!, index, reason };
      const answered = await this.#judge(asked, { answer, tokens, cost, contextFull });
      this.#note(asked, answered.outcome);
      if (!isMiss(answered.outcome)) return this.#resultOf(asked, answered);
      invalid = [asked, answered];
    }
    // The context may have been enlarged since those runs.
    const isExhausted = this.#candidates.every((_, index) => this.#misses.some((miss) => miss.index === index));
    if (isExhausted && invalid?.[1].contextFull) this.#misses.length = 0;
    for (let chosen = await this.#choose(); chosen !== undefined; chosen = await this.#choose()) {
      let answered: Answered | undefined;
      try {
        answered = await this.#ask(chosen);
      } catch (error) {
        const signal = this.#call.request.abortSignal;
        if (signal?.aborted && !isTimeout(signal.reason)) throw error;
        if (chosen.meter.outputLimit.adapts(chosen.cap, error)) continue;
        const mayFallBack = isUnavailable(error);
        this.#reportFailure(chosen.model, error);
        this.#record(chosen, mayFallBack ? 'unavailable' : 'failed');
        if (!mayFallBack || signal?.aborted) throw error;
        errors.push(error);
      }
      if (answered === undefined) continue;
      this.#record(chosen, answered.outcome);
      if (!isMiss(answered.outcome)) return this.#resultOf(chosen, answered);
      [invalid, errors] = [[chosen, answered], []];
    }
    if (invalid === undefined || errors.length > 0) throw mostHopeful(errors, this.#services.clock.now());
    const [asked, answered] = invalid;
    if (answered.contextFull) throw ModelCallFailed(asked.model.modelId, fullContextText(answered.tokens));
    // The caller gets an invalid answer that no other model could replace.
    return this.#resultOf(asked, answered);
  }

  async #choose(): Promise<Chosen | undefined> {
    const { complexity = 'low' } = this.#call.options;
    const budget = this.#reserves ? await this.#account.budget() : NO_BUDGET;
    const contenders = this.#candidates.map((candidate) => ({ ...candidate, ...candidate.meter.quote(budget) }));
    // The caller's timeout ends a run before it can fall back, so the next run begins with another model.
    const fewest = Math.min(...this.#timeouts);
    const slow = this.#timeouts.flatMap((count, index): Miss[] =>
      count > fewest ? [{ index, outcome: 'unavailable' }] : [],
    );
    const choice =
      choose(contenders, complexity, [...slow, ...this.#misses]) ?? choose(contenders, complexity, this.#misses);
    return choice && { ...contenders[choice.index]!, ...choice };
  }

  /** undefined: other calls have used the budget, or corrected the estimate, since the choice was made. */
  async #ask(chosen: Chosen): Promise<Answered | undefined> {
    const { model, cap, uncapped } = chosen;
    const account = this.#account;
    const cached = await this.#cache?.find(chosen);
    if (cached !== undefined) {
      await account.recordSavings(nameOf(model), cached.cost, this.#call.label);
      return { ...cached, outcome: 'cached' };
    }
    const paid = await this.#pay(chosen);
    if (paid === undefined) return undefined;
    chosen.meter.requirePrice(paid.cost);
    if (paid.tokens.estimated && this.#call.request.maxOutputTokens !== 0) warnOfEstimate(model);
    if (!isCutOff(this.#call.request, paid)) return this.#judge(chosen, paid);
    if (uncapped !== undefined) throw await account.spentError(uncapped);
    throw ModelCallFailed(
      model.modelId,
      cap === undefined
        ? cutOffText('maxOutputTokens')
        : `its answer is longer than ${cap} tokens, the default limit under a budget. Set maxOutputTokens to allow more`,
    );
  }

  /** The error of a step shows only its last try, and only when the step has ended. */
  #reportFailure(model: Model, error: unknown): void {
    const meaning = meaningOf(error);
    if (meaning === undefined) return;
    describeFailure(error, model);
    if (meaning !== 'rate_limit')
      this.#call.context.log.warn(`A try of model '${nameOf(model)}' failed: ${errorMessage(error)}`);
  }

  async #judge(question: Question & Candidate, paid: Received): Promise<Answered> {
    if (paid.contextFull) {
      this.#call.context.log.warn(`A try of model '${nameOf(question.model)}' failed: ${fullContextText(paid.tokens)}`);
      return { ...paid, outcome: 'unavailable' };
    }
    if (this.#checksAnswers && !isValid(this.#call.request, paid.answer)) return { ...paid, outcome: 'invalid' };
    if (isComplete(paid.answer)) await this.#cache?.keep(question, paid);
    return { ...paid, outcome: 'answered' };
  }

  async #pay(chosen: Chosen): Promise<Received | undefined> {
    const { model, digest, reason, meter, fit, cap } = chosen;
    const sendsCap = cap !== undefined && !meter.outputLimit.isOmitted;
    const request: ModelRequest = { ...this.#call.request, ...(sendsCap && { maxOutputTokens: cap }) };
    const { abortSignal: signal } = request;
    const { label: stepLabel } = this.#call;
    const reserving = this.#reserves
      ? this.#account.reserve(chosen, { model: nameOf(model), stepLabel, cost: meter.costIfLost(chosen) })
      : undefined;
    const reservation = await reserving?.catch((error) => {
      if (fit === 'none' || propertyOf(error, 'code') !== 'BUDGET_SPENT') throw error;
      return null;
    });
    if (reservation === null && ++this.#refusals > IMMEDIATE_CHOICES)
      await sleep(this.#services.clock, CHOICE_PAUSE_MS);
    if (reservation === null || meter.isOutdated) return reservation?.release().then(() => undefined);

    const { model: reporter, report } = reporting(model);
    let receipt: Receipt | undefined;
    const measure = (received: Partial<Answer>, answer?: Answer, cut?: Interruption): Omit<Received, 'answer'> => {
      const measured = meter.measure(received, report, cut);
      const { tokens, cost } = measured;
      const isFull =
        answer?.finishReason.unified === 'length' && meter.outputLimit.hasFullContext(tokens, request.maxOutputTokens);
      const used = { tokens, cost, ...(isFull && { contextFull: true as const }) };
      const usable = answer === undefined || isCutOff(this.#call.request, { ...used, answer }) ? undefined : answer;
      receipt = { model: nameOf(model), stepLabel, digest, reason, ...used, answer: usable };
      tagUsage(received, measured);
      return used;
    };
    const send = async (): Promise<Received> => {
      signal?.throwIfAborted();
      // A request has no later try, which would wait longer.
      const firstMs = this.#call.receipts && firstPartMs(this.#timeouts[chosen.index]!);
      const timed = withTimeout(reporter, this.#services.clock, chosen.timeoutMs, firstMs);
      const answer = await this.#call.send(timed, request).catch((error) => {
        // A provider charges for an aborted request too.
        const received = receivedBefore(error) ?? (signal?.aborted ? {} : undefined);
        const isSilent = meaningOf(error) === 'timeout';
        if (received !== undefined) measure(received, undefined, { cap, isSilent });
        if (receipt !== undefined && isSilent) receipt = { ...receipt, timedOut: true };
        tagMessages(this.#services.config, model, request, received);
        throw error;
      });
      tagMessages(this.#services.config, model, request, answer);
      return { answer, ...measure(answer, answer) };
    };
    try {
      return await guarded(this.#services, this.#metering, chosen, signal, this.#call.context, () =>
        inModelSpan(model, request, reason, send),
      );
    } finally {
      this.#cost = addAmounts(this.#cost, receipt?.cost ?? {});
      try {
        if (receipt !== undefined) await this.#charge(receipt, reservation);
      } finally {
        await reservation?.release();
      }
    }
  }

  async #charge(receipt: Receipt, reservation: CallReservation | undefined): Promise<void> {
    const { receipts } = this.#call;
    if (receipts !== undefined) await receipts.add(receipt, reservation!);
    else if (this.#reserves || receipt.answer === undefined || receipt.contextFull)
      await this.#account.settle(receipt, reservation);
  }

  #note({ index, model, reason }: Asked, outcome: CallOutcome): Try {
    if (isMiss(outcome)) this.#misses.push({ index, outcome });
    const done = { model: nameOf(model), reason, outcome };
    this.#tries.push(done);
    return done;
  }

  #record(chosen: Chosen, outcome: CallOutcome): void {
    const done = this.#note(chosen, outcome);
    const { id, kind } = this.#call.context;
    this.#services.emitter.emit('model.called', { ...(kind === 'task' && { task: id }), ...done });
  }

  #resultOf({ model, reason }: Asked, { answer, tokens, cost, outcome }: Answered): CallResult {
    return {
      provider: model.provider,
      model: model.modelId,
      reason,
      answer,
      tokens,
      cost: this.#cost,
      ...(outcome === 'cached' && { saved: cost }),
      ...(this.#tries.length > 1 && { tries: this.#tries }),
    };
  }
}

function warnOfEstimate({ modelId }: Model): void {
  warnOnce(
    `model '${modelId}' has reported no usage, so its tokens and cost are estimated. If it streams through createOpenAICompatible(), set includeUsage to true`,
  );
}
