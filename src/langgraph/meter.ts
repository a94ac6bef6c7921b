// Reserves and charges the calls of LangChain models in a graph.
//
// At level 0.2, a graph may report this usage itself. Its calls are therefore not reserved, and are charged only when
// the attempt ends without a report of its own.
import { BaseCallbackHandler, type HandleLLMNewTokenCallbackFields } from '@langchain/core/callbacks/base';
import { type AIMessageChunk, type BaseMessage, HumanMessage } from '@langchain/core/messages';
import type { ChatGenerationChunk, LLMResult } from '@langchain/core/outputs';
import type { CallReservation } from '../agent/attempt/budget.js';
import type { Context } from '../agent/attempt/context.js';
import { Account, type Bill, isMetered } from '../ai/account.js';
import { type Description, measureUsage, meterOf, modelOf } from '../ai/described.js';
import { nameOf } from '../ai/endpoint.js';
import { meaningOf, receivedBefore } from '../ai/provider.js';
import type { Interruption, Measured, Meter } from '../ai/quote.js';
import type { ReportedUsage } from '../ai/remote-contract.js';
import { propertyOf } from '../base/errors/record.js';
import { causesOf } from '../base/errors/retry-advice.js';
import { isSpent } from '../features/budgets/rules.js';
import { addAmounts } from '../features/costs/rules.js';
import { describeCall, type Fields, usageOf } from './model-calls.js';

interface Call extends Omit<Bill, 'cost'> {
  readonly account: Account;
  readonly meter: Meter;
  /** LangChain's id of the run that makes the call. */
  readonly parent: string | undefined;
  readonly reservation?: CallReservation;
  readonly cap?: number | undefined;
  receivedBytes: number;
  hasReasoned?: boolean;
}

type Start = [id: string, parent?: string, extra?: Fields, tags?: string[], metadata?: Fields];

/** The clients of providers have their own classes for these errors. */
const hasClass = (error: unknown, pattern: RegExp): boolean =>
  causesOf(error).some((each) => [each, Object(each).constructor].some((one) => pattern.test(Object(one).name)));

export class GraphMeter extends BaseCallbackHandler {
  override name = 'MusterGraphMeter';
  // A spent budget must stop the call.
  override awaitHandlers = true;
  override raiseError = true;
  readonly #context: Context;
  readonly #prices: Description['prices'];
  readonly #calls = new Map<string, Call>();
  /** Unset if calls are charged immediately. */
  #deferred: (Bill & Measured)[] | undefined;

  constructor(context: Context, prices: Description['prices']) {
    super();
    this.#context = context;
    this.#prices = prices;
    this.#deferred = context.client.marks.defaults.chargesAllModels ? undefined : [];
  }

  override handleLLMStart(model: unknown, prompts: string[], ...start: Start): Promise<void> {
    return this.handleChatModelStart(model, [prompts.map((text) => new HumanMessage(text))], ...start);
  }

  override async handleChatModelStart(
    serialized: unknown,
    [messages = []]: BaseMessage[][],
    ...[id, parent, extra, , metadata = {}]: Start
  ): Promise<void> {
    if (!isMetered(this.#context)) return;
    const account = await Account.of(this.#context);
    const described = describeCall(serialized, messages, Object(extra?.invocation_params), metadata);
    const meter = meterOf(this.#context.client.instance, account.root, { ...described, prices: this.#prices });
    const step = metadata.langgraph_node as string | undefined;
    const call = { account, meter, parent, step, model: nameOf(modelOf(described)), receivedBytes: 0 };
    this.#calls.set(id, (await this.#mayDefer(account)) ? call : await reserved(call));
  }

  override handleLLMNewToken(
    token: string,
    _index: unknown,
    id: string,
    _parent?: string,
    _tags?: string[],
    fields?: HandleLLMNewTokenCallbackFields,
  ): void {
    const call = this.#calls.get(id);
    if (call === undefined) return;
    const message = (fields?.chunk as ChatGenerationChunk | undefined)?.message as AIMessageChunk | undefined;
    const inputs = message?.tool_call_chunks?.map(({ args }) => args) ?? [];
    call.receivedBytes += Buffer.byteLength([message?.text ?? token, ...inputs].join(''));
    call.hasReasoned ||=
      Array.isArray(message?.content) && message.content.some(({ type }) => /thinking|reasoning/.test(type));
  }

  override handleLLMEnd(result: LLMResult, id: string, _parent?: string, _tags?: string[], extra?: Fields) {
    return this.#end(id, extra?.cached === true ? undefined : usageOf(result));
  }

  override async handleLLMError(error: unknown, id: string): Promise<void> {
    const call = this.#calls.get(id);
    if (call === undefined) return;
    const isSilent = meaningOf(error) === 'timeout' || hasClass(error, /^APIConnectionTimeoutError$/);
    const isAborted = this.#context.signal.aborted || hasClass(error, /AbortError$/);
    const isBilled = isSilent || isAborted || call.receivedBytes > 0 || receivedBefore(error) !== undefined;
    await (isBilled ? this.#interrupt(id, call, isSilent) : this.#end(id, undefined));
  }

  /** LangChain does not report the end of a stream that its reader has left. */
  override async handleChainEnd(_output: unknown, run: string): Promise<void> {
    for (const [id, call] of this.#calls)
      if (call.parent === run && call.receivedBytes > 0) await this.#interrupt(id, call, false);
  }

  override handleChainError(error: unknown, run: string): Promise<void> {
    return this.handleChainEnd(error, run);
  }

  /** Call when the graph has stopped. */
  async close(): Promise<void> {
    if (this.#deferred === undefined || this.#deferred.length + this.#calls.size === 0) return;
    const account = await Account.of(this.#context);
    if (!account.isUsedByHandler) await this.#chargeDeferred(account);
  }

  /** A graph that reports nothing is metered as at level 0.3 once it has used up its budget. */
  async #mayDefer(account: Account): Promise<boolean> {
    if (this.#deferred === undefined) return false;
    if (account.isUsedByHandler) return true;
    const budget = await account.budget();
    const spent = this.#deferred?.map(({ cost }) => cost).reduce(addAmounts, budget.spent);
    if (spent !== undefined && !isSpent({ ...budget, spent })) return true;
    await this.#chargeDeferred(account);
    return false;
  }

  async #chargeDeferred(account: Account): Promise<void> {
    const bills = this.#deferred ?? [];
    this.#deferred = undefined;
    await Promise.all(bills.map((bill) => account.settle(bill)));
  }

  #interrupt(id: string, { receivedBytes, hasReasoned = false, cap }: Call, isSilent: boolean): Promise<void> {
    return this.#end(id, { received_bytes: receivedBytes }, { cap, isSilent: isSilent || hasReasoned });
  }

  /** Without `usage`, the call has cost nothing. */
  async #end(id: string, usage: ReportedUsage | undefined, cut?: Interruption): Promise<void> {
    const call = this.#calls.get(id);
    this.#calls.delete(id);
    if (call === undefined || usage === undefined) return call?.reservation?.release();
    const { account, meter, model, step, reservation } = call;
    const bill = { model, step, ...measureUsage(meter, usage, cut) };
    if (this.#deferred === undefined) await account.settle(bill, reservation);
    else this.#deferred.push(bill);
    if (cut === undefined) meter.requirePrice(bill.cost);
  }
}

/** Rejects with BUDGET_SPENT, PRICE_UNKNOWN or SUSPENDED. */
async function reserved(call: Call): Promise<Call> {
  const { account, meter, model, step } = call;
  for (;;) {
    const quote = meter.quote(await account.budget());
    const reservation = await account.reserve(quote, { model, step, cost: meter.costIfLost(quote) }).catch((error) => {
      // Other calls have used the budget since the quote. The next quote may fit, with a shorter answer.
      if (quote.fit === 'none' || propertyOf(error, 'code') !== 'BUDGET_SPENT') throw error;
    });
    if (reservation !== undefined && !meter.isOutdated) return { ...call, reservation, cap: quote.cap };
    await reservation?.release();
  }
}
