// Reserves and charges the calls of LangChain models that a handler makes, in a graph or elsewhere.

import { BaseCallbackHandler, type HandleLLMNewTokenCallbackFields } from '@langchain/core/callbacks/base';
import type { ChatModelStreamEvent } from '@langchain/core/language_models/event';
import { type AIMessageChunk, type BaseMessage, HumanMessage } from '@langchain/core/messages';
import type { ChatGenerationChunk, LLMResult } from '@langchain/core/outputs';
import { AsyncLocalStorageProviderSingleton } from '@langchain/core/singletons';
import { inBackground } from '../../base/async/service.js';
import { NotSupported } from '../../base/errors/errors.js';
import { propertyOf } from '../../base/errors/record.js';
import { causesOf } from '../../base/errors/retry-advice.js';
import { type CallReservation, type Context, onEnd, servicesOf } from '../../core/adapter/index.js';
import { payingContext } from '../../core/context/payer.js';
import { currentWork, type RunningWork } from '../../core/context/running-work.js';
import { isSpent } from '../../core/policies/budgets/rules.js';
import { Account, type Bill } from '../ai/account.js';
import { type Description, measureUsage, meterOf, modelOf } from '../ai/described.js';
import { nameOf } from '../ai/endpoint.js';
import { ModelCallFailed } from '../ai/models/errors.js';
import { cutOffText, fullContextText } from '../ai/output-limit.js';
import { meaningOf, receivedBefore } from '../ai/provider.js';
import type { Interruption, Meter } from '../ai/quote.js';
import type { ReportedUsage } from '../ai/remote-contract.js';
import { meterBundledCopies } from './bundled-copies.js';
import { describeCall, type Fields, isCutOff, usageOf } from './model-calls.js';
import { asOneCall, hookModels, METER_NAME, outerWatcher, refuseCall, watchCall } from './model-hooks.js';
import { type OpenCall, otherRequests } from './other-requests.js';

interface Call extends Omit<Bill, 'cost'> {
  readonly account: Account;
  readonly meter: Meter;
  /** LangChain's id of the run that makes the call. */
  readonly parent: string | undefined;
  /** Unset between two tries. */
  readonly reservation?: CallReservation | undefined;
  readonly cap?: number | undefined;
  /** The limit of output tokens that the caller has set. */
  readonly limit: number | undefined;
  receivedBytes: number;
  hasReasoned?: boolean;
  hasResponse?: boolean;
  /** Its model has called another one. */
  hasInner?: boolean;
  /** The usage of the calls that its model has made to other models, which are charged themselves. */
  readonly inner: ReportedUsage[];
  readonly tellOuter: ((usage: ReportedUsage) => void) | undefined;
}

interface Beginning {
  readonly step: string | undefined;
  readonly parent?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

type Start = [id: string, parent?: string, extra?: Fields, tags?: string[], metadata?: Fields];

/** The clients of providers have their own classes for these errors. */
const hasClass = (error: unknown, pattern: RegExp): boolean =>
  causesOf(error).some((each) => [each, Object(each).constructor].some((one) => pattern.test(Object(one).name)));

const meters = new WeakMap<Context, ModelMeter>();

/** The meter of the handler that pays for the calls of this work. Throws NOT_SUPPORTED; see payingContext(). */
export function meterOfWork(work: RunningWork | undefined): ModelMeter | undefined {
  const context = payingContext(work) as Context | undefined;
  return context && (meters.get(context) ?? new ModelMeter(context));
}

export const modelsHooked = hookModels(() => {
  const work = currentWork();
  const findMeter = () => meterOfWork(work);
  return work && { findMeter, followOthers: () => otherRequests(findMeter) };
});

meterBundledCopies(meterOfWork);

/** That of the node or runnable whose code is calling. */
const currentMetadata = (): Fields => AsyncLocalStorageProviderSingleton.getRunnableConfig()?.metadata ?? {};
const currentNode = (): string | undefined => currentMetadata().langgraph_node as string | undefined;

export class ModelMeter extends BaseCallbackHandler {
  override name = METER_NAME;
  // A spent budget must stop the call.
  override awaitHandlers = true;
  override raiseError = true;
  readonly #context: Context;
  readonly #work = currentWork();
  readonly #prices: Description['prices'];
  readonly #calls = new Map<string, Call>();

  /** It becomes the meter of this handler. */
  constructor(context: Context, prices?: Description['prices']) {
    super();
    meters.set(context, this);
    this.#context = context;
    this.#prices = prices;
  }

  override handleLLMStart(model: unknown, prompts: string[], ...start: Start): Promise<void> {
    return this.handleChatModelStart(model, [prompts.map((text) => new HumanMessage(text))], ...start);
  }

  override async handleChatModelStart(
    serialized: unknown,
    [messages = []]: BaseMessage[][],
    ...[id, parent, extra, , metadata = {}]: Start
  ): Promise<void> {
    const prices = metadata.muster_prices as Description['prices'];
    const described = { ...describeCall(serialized, messages, Object(extra?.invocation_params), metadata), prices };
    const step = metadata.langgraph_node as string | undefined;
    await this.#begin(id, described, { step, parent, signal: Object(extra?.options).signal }).catch(refuseCall);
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

  /** A call reports either these events or tokens. */
  override handleChatModelStreamEvent(event: ChatModelStreamEvent, id: string): void {
    const call = this.#calls.get(id);
    if (call === undefined || event.event !== 'content-block-delta') return;
    const { delta } = event;
    call.receivedBytes += Buffer.byteLength(delta.type === 'text-delta' ? delta.text : JSON.stringify(delta));
    call.hasReasoned ||= delta.type === 'reasoning-delta';
  }

  override async handleLLMEnd(result: LLMResult, id: string, _parent?: string, _tags?: string[], extra?: Fields) {
    const call = this.#calls.get(id);
    const usage = usageOf(result);
    await this.#end(id, extra?.cached === true ? undefined : usage);
    if (call !== undefined && isCutOff(result) && !isRelayed(call, usage)) requireOwnLimit(call, usage);
  }

  override async handleLLMError(error: unknown, id: string): Promise<void> {
    const call = this.#calls.get(id);
    const [usage, cut] = (call && this.#billedAfter(call, error)) ?? [];
    await this.#end(id, usage, cut);
  }

  /** A node may also abandon a stream without closing it. */
  override async handleChainEnd(_output: unknown, run: string): Promise<void> {
    for (const [id, call] of this.#calls) if (call.parent === run && call.receivedBytes > 0) await this.#leave(id);
  }

  override handleChainError(error: unknown, run: string): Promise<void> {
    return this.handleChainEnd(error, run);
  }

  /** Meters a call that reaches no callback, and estimates its usage. */
  around<T>(described: Description, send: () => Promise<T>): Promise<T> {
    return asOneCall(async () => {
      const call = await this.open(described);
      const result = await send().catch(async (error) => {
        await call.fail(error);
        throw error;
      });
      await call.end({ received_bytes: 0 });
      return result;
    });
  }

  /** Reserves a call that reaches no callback. */
  async open(described: Description): Promise<OpenCall> {
    await modelsHooked;
    const id = servicesOf(this.#context.client).names.name(12);
    await this.#begin(id, described, { step: currentNode() });
    return {
      end: (usage) => this.#end(id, usage),
      cut: (usage) => this.#end(id, usage, { cap: this.#calls.get(id)?.cap, isSilent: false }),
      endWithHandler: (usage) =>
        onEnd(this.#context, () => {
          // The provider may continue to generate.
          const ended = this.#end(id, usage(), { cap: this.#calls.get(id)?.cap, isSilent: true });
          inBackground(servicesOf(this.#context.client).emitter, 'charge an unread stream', ended);
        }),
      fail: (error) => this.handleLLMError(error, id),
    };
  }

  /** Charges a call that was not reserved. Then rejects with BUDGET_SPENT if it should not have been sent. */
  async record(described: Description, usage: ReportedUsage): Promise<void> {
    const { account, meter, model } = await this.#accountFor(described);
    const bill = { model, step: currentNode(), ...measureUsage(meter, usage) };
    const wasSpent = isSpent(await account.budget());
    await account.settle(bill);
    if (wasSpent) throw await account.spentError(bill.cost);
  }

  /** For a call whose usage cannot be known. Rejects with NOT_SUPPORTED if a budget limits model calls. */
  async requireNoBudget(): Promise<void> {
    const { limits } = await (await Account.of(this.#context)).budget();
    if (limits.tokens === undefined && limits.usd === undefined) return;
    throw NotSupported(
      'An embedding model has made a request that Muster cannot measure, and so cannot charge to the budget',
      "Use new MeteredEmbeddings(model) from 'muster/langgraph' in its place",
    );
  }

  async #accountFor(described: Description): Promise<Pick<Call, 'account' | 'meter' | 'model'>> {
    const account = await Account.of(this.#context);
    const prices = {
      ...this.#prices,
      ...(currentMetadata().muster_prices as Description['prices']),
      ...described.prices,
    };
    const meter = meterOf(servicesOf(this.#context.client), account.root, { ...described, prices });
    return { account, meter, model: nameOf(modelOf(described)) };
  }

  async #begin(id: string, described: Description, { step, parent, signal }: Beginning): Promise<void> {
    signal?.throwIfAborted();
    const { account, meter, model } = await this.#accountFor(described);
    const tellOuter = await outerWatcher()?.beforeInner();
    const limit = described.prompt.max_output_tokens;
    const unreserved = { account, meter, parent, step, model, limit, receivedBytes: 0, inner: [], tellOuter };
    const call = await reserved(unreserved).catch((error) => {
      // The handler has returned meanwhile, so the rule for code that it has left running applies.
      const isLate = propertyOf(error, 'code') === 'LEASE_LOST' && this.#work !== undefined;
      if (!isLate || payingContext(this.#work) !== undefined) throw error;
    });
    if (call === undefined) return;
    if (signal?.aborted) {
      await call.reservation?.release();
      throw signal.reason;
    }
    this.#calls.set(id, call);
    onEnd(this.#context, () => this.#estimateUnfinished(id));
    watchCall({
      beforeRetry: (error) => this.#beforeRetry(id, error),
      onLeft: () => this.#leave(id),
      onResponse: () => void Object.assign(this.#calls.get(id) ?? {}, { hasResponse: true }),
      beforeInner: async () => {
        Object.assign(this.#calls.get(id) ?? {}, { hasInner: true });
        // The inner call could wait for it forever.
        await this.#calls.get(id)?.reservation?.release();
        return (usage) => void call.inner.push(usage);
      },
    });
  }

  /** LangChain never ends a stream that nobody reads. The call stays open, because its usage replaces the estimate. */
  #estimateUnfinished(id: string): void {
    const call = this.#calls.get(id);
    if (call?.reservation === undefined) return;
    const isAnswering = call.hasResponse || (call.receivedBytes > 0 && !call.hasInner);
    if (!isAnswering) return;
    // Unless the request was aborted, the provider may continue to generate.
    const charged = charge(call, ...interrupted(call, !this.#context.signal.aborted));
    inBackground(servicesOf(this.#context.client).emitter, 'charge an unread stream', charged);
  }

  async #leave(id: string): Promise<void> {
    const call = this.#calls.get(id);
    if (call !== undefined) await this.#end(id, ...interrupted(call, false));
  }

  /** Each try that the provider may bill has its own charge and reservation. */
  async #beforeRetry(id: string, error: unknown): Promise<void> {
    const call = this.#calls.get(id);
    // The caller has given up, and nothing would charge another try.
    if (call === undefined) throw error;
    const billed = this.#billedAfter(call, error);
    if (billed === undefined) return;
    const waiting = { ...call, reservation: undefined, receivedBytes: 0 };
    this.#calls.set(id, waiting);
    await charge(call, ...billed);
    const next = await reserved(waiting);
    if (this.#calls.has(id)) return void this.#calls.set(id, next);
    await next.reservation?.release();
    throw error;
  }

  /** undefined: the provider bills nothing for a try that has failed in this way. */
  #billedAfter(call: Call, error: unknown): Interrupted | undefined {
    const isSilent = meaningOf(error) === 'timeout' || hasClass(error, /^APIConnectionTimeoutError$/);
    const isAborted = this.#context.signal.aborted || hasClass(error, /AbortError$/);
    const isBilled = isSilent || isAborted || call.receivedBytes > 0 || receivedBefore(error) !== undefined;
    if (isBilled) return interrupted(call, isSilent);
    // The client has rejected an answer, and dropped its usage. OpenAI's does so within the request.
    const isUnparsed = call.hasResponse || hasClass(error, /(FinishReason|Zod|^Syntax)Error$/);
    return isUnparsed && meaningOf(error) === undefined ? interrupted(call, true) : undefined;
  }

  /** Without `usage`, the call has cost nothing. */
  async #end(id: string, usage?: ReportedUsage, cut?: Interruption): Promise<void> {
    const call = this.#calls.get(id);
    this.#calls.delete(id);
    call?.tellOuter?.(usage ?? { received_bytes: 0 });
    if (call?.reservation === undefined) return;
    await (usage === undefined || isRelayed(call, usage) ? call.reservation.release() : charge(call, usage, cut));
  }
}

type Interrupted = [usage: ReportedUsage, cut: Interruption];

const interrupted = ({ receivedBytes, hasReasoned = false, cap }: Call, isSilent: boolean): Interrupted => [
  { received_bytes: receivedBytes },
  { cap, isSilent: isSilent || hasReasoned },
];

/** Whether the model has only passed on the answer or the failure of another model. */
const isRelayed = ({ inner, hasResponse }: Call, { input, output }: ReportedUsage): boolean =>
  !hasResponse && inner.some((each) => input === undefined || (each.input === input && each.output === output));

/** Throws MODEL_CALL_FAILED unless the limit of the caller is what has cut off the answer. */
function requireOwnLimit({ meter, model, limit }: Call, usage: ReportedUsage): void {
  const { tokens } = measureUsage(meter, usage);
  if (meter.outputLimit.hasFullContext(tokens, limit)) throw ModelCallFailed(model, fullContextText(tokens));
  if (limit === undefined) throw ModelCallFailed(model, cutOffText('maxTokens'));
}

async function charge(call: Call, usage: ReportedUsage, cut?: Interruption): Promise<void> {
  const { account, meter, model, step, reservation } = call;
  const bill = { model, step, ...measureUsage(meter, usage, cut) };
  await account.settle(bill, reservation);
  if (cut === undefined) meter.requirePrice(bill.cost);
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
