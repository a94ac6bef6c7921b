// Gives a meter every call of a LangChain model, and the retries within it.
//
// Callbacks alone cannot: a call with its own `callbacks` inherits none, and retries are reported to none. So this module
// wraps the methods with which a call begins, AsyncCaller, through which the packages of providers send requests, and
// fetch(), for the requests of AsyncCaller that belong to no such call. Without a meter they behave as before.

import { AsyncLocalStorage } from 'node:async_hooks';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { BaseCallbackHandler } from '@langchain/core/callbacks/base';
import * as managers from '@langchain/core/callbacks/manager';
import * as chatModels from '@langchain/core/language_models/chat_models';
import * as textModels from '@langchain/core/language_models/llms';
import type { LLMResult } from '@langchain/core/outputs';
import * as runnables from '@langchain/core/runnables';
import * as callers from '@langchain/core/utils/async_caller';
import type { ReportedUsage } from '../ai/remote-contract.js';
import { separatingCallIds, separatingStreamedIds } from './call-ids.js';
import { otherCopies } from './core-copies.js';
import { reportingEvents } from './model-events.js';

export const METER_NAME = 'MusterModelMeter';

/** The work in whose context a call begins. */
interface Caller {
  /** Throws if the call must not be sent. */
  findMeter(): BaseCallbackHandler | undefined;
  /** For a call of AsyncCaller that belongs to no call of a model. */
  followOthers(): OtherRequests;
}

export type Fetch = typeof fetch;

/** If one of these methods rejects, AsyncCaller fails with that error and does not retry. */
export interface OtherRequests {
  /** Resolves to undefined if the request is free. */
  reserve(...request: Parameters<Fetch>): Promise<PaidRequest | undefined>;
  /** Gets the result of AsyncCaller. */
  onResult(result: unknown): Promise<void>;
}

interface PaidRequest {
  onResponse(response: Response): Promise<Response>;
  onError(error: unknown): Promise<void>;
}

/** Follows one call. */
export interface Watcher {
  /** Gets the error of the previous try. If it rejects, the call fails with that error and is not sent again. */
  beforeRetry(error: unknown): Promise<void>;
  /** Called if the reader of a stream leaves it, which LangChain does not report. */
  onLeft(): Promise<void>;
  /** Called before a call that this call's model makes. Resolves to a function that gets the usage of that call. */
  beforeInner(): Promise<(usage: ReportedUsage) => void>;
  /** Called when the provider has accepted a request. */
  onResponse(): void;
}

type Method = (this: unknown, ...args: unknown[]) => unknown;
type Request = (...args: unknown[]) => Promise<unknown>;
type FindCaller = () => Caller | undefined;

interface Call {
  /** Unset once the callbacks of the call include a meter. */
  caller?: Caller | undefined;
  watcher?: Watcher;
  /** That of the call whose model makes this one. */
  readonly outer: Watcher | undefined;
  /** Takes the place of fetch(), which is its first argument. */
  readonly fetch?: (send: Fetch, ...request: Parameters<Fetch>) => Promise<Response>;
  /** Set until Runnable.batch() has reached its AsyncCaller. `around` is the call in which the batch has begun. */
  readonly batch?: { readonly around: Call | undefined };
}

interface Start {
  refusal?: { readonly error: unknown };
}

const currentCall = new AsyncLocalStorage<Call | undefined>();

/** Set while LangChain tells its callbacks that a call begins. */
const starting = new AsyncLocalStorage<Start>();

function newCall(caller?: Caller): Call {
  const around = currentCall.getStore();
  return { caller, outer: around?.watcher ?? around?.outer };
}

export const asOneCall = <T>(code: () => T): T => currentCall.run(newCall(), code);

export const outerWatcher = (): Watcher | undefined => currentCall.getStore()?.outer;

let isConfiguring = false;

/** Whether the calling code belongs to a copy of LangChain with these hooks, or to a call that they follow. */
export function isHooked(): boolean {
  const call = currentCall.getStore();
  return isConfiguring || (call?.batch === undefined ? call : call.batch.around) !== undefined;
}

const markingConfiguration = (method: Method): Method =>
  function (...args) {
    isConfiguring = true;
    try {
      return method.apply(this, args);
    } finally {
      isConfiguring = false;
    }
  };

/** Fails the call that is beginning. LangChain would print an error that a callback throws. */
export function refuseCall(error: unknown): void {
  const start = starting.getStore();
  if (start === undefined) throw error;
  start.refusal ??= { error };
}

/** Applies to the call that is beginning. The retries of its concurrent requests are reported one at a time. */
export function watchCall(watcher: Watcher): void {
  const call = currentCall.getStore();
  if (call === undefined) return;
  let previous = Promise.resolve();
  call.watcher = {
    ...watcher,
    beforeRetry(error) {
      previous = previous.then(() => watcher.beforeRetry(error));
      return previous;
    },
  };
}

const meteredGenerate =
  (findCaller: FindCaller) =>
  (method: Method): Method =>
    async function (prompts, ...rest) {
      const caller = findCaller();
      const generate = (some: unknown) =>
        currentCall.run(caller && newCall(caller), () => method.call(this, some, ...rest));
      if (caller === undefined || (prompts as unknown[]).length < 2) return generate(prompts);
      // LangChain sends no prompt until all have begun, so their reservations would wait for each other.
      const results = (await Promise.all((prompts as unknown[]).map((prompt) => generate([prompt])))) as LLMResult[];
      const outputs = results.flatMap(({ llmOutput }) => llmOutput ?? []);
      const model = this as { _combineLLMOutput?(...outputs: object[]): object };
      return {
        generations: results.flatMap(({ generations }) => generations),
        llmOutput: outputs.length === 0 ? undefined : model._combineLLMOutput?.(...outputs),
      };
    };

const meteredStream =
  (findCaller: FindCaller) =>
  (method: Method): Method =>
    function (...args) {
      const generator = method.apply(this, args) as AsyncGenerator;
      const call = newCall(findCaller());
      if (call.caller === undefined) return generator;
      const next = generator.next.bind(generator);
      const leave = generator.return.bind(generator);
      // The body of a generator runs in the context of the caller of next().
      generator.next = (...given) => currentCall.run(call, () => next(...given));
      generator.return = (value) => leave(value).finally(call.watcher?.onLeft);
      return generator;
    };

const handlersOf = (given: unknown): BaseCallbackHandler[] =>
  Array.isArray(given) ? given : (Object(given).handlers ?? []);

/** The config of a node names its handler's meter, even if a shared queue makes the call in another's context. */
const meterIn = (...callbacks: unknown[]): BaseCallbackHandler | undefined =>
  callbacks.flatMap(handlersOf).find((each) => Object(each).name === METER_NAME);

/** For BaseChatModel.streamEvents(). In the versions 1 and 2, it reports the events of stream(). */
const meteredEvents =
  (findCaller: FindCaller) =>
  (method: Method): Method =>
    function (input, options, ...rest) {
      const caller = findCaller();
      if (caller === undefined || ['v1', 'v2'].includes(Object(options).version))
        return method.call(this, input, options, ...rest);
      const { callbacks, metadata } = runnables.ensureConfig(options as runnables.RunnableConfig);
      const findMeter = () => meterIn(callbacks) ?? caller.findMeter();
      const model = reportingEvents(this as chatModels.BaseChatModel, metadata, findMeter);
      return asOneCall(() => method.call(model, input, options, ...rest));
    };

/** For CallbackManager.configure(), whose second argument is the callbacks that only this run has. */
const addingMeter = (method: Method): Method =>
  function (inherited, own, ...rest) {
    const call = currentCall.getStore();
    const caller = call?.caller;
    if (call === undefined || caller === undefined) return method.call(this, inherited, own, ...rest);
    call.caller = undefined;
    const added = meterIn(inherited, own) ? undefined : caller.findMeter();
    return method.call(this, inherited, added === undefined ? own : [...handlersOf(own), added], ...rest);
  };

const throwingRefusal = (method: Method): Method =>
  async function (...args) {
    const start: Start = {};
    const managers = await starting.run(start, () => method.apply(this, args));
    if (start.refusal !== undefined) throw start.refusal.error;
    return managers;
  };

/** `call` passes its argument to AsyncCaller, whose queue may run it in the context of other work. */
async function sendOthers(others: OtherRequests, request: Request, call: (request: Request) => unknown) {
  const inContext = AsyncLocalStorage.snapshot();
  let refusal: { readonly error: unknown } | undefined;
  const refuse = (error: unknown): never => {
    refusal ??= { error };
    throw error;
  };
  const fetch: Call['fetch'] = (send, ...given) =>
    inContext(asOneCall, async () => {
      if (refusal !== undefined) throw refusal.error;
      const paid = await others.reserve(...given).catch(refuse);
      if (paid === undefined) return send(...given);
      const response = await send(...given).catch(async (error) => {
        await paid.onError(error).catch(refuse);
        throw error;
      });
      return paid.onResponse(response).catch(refuse);
    }) as Promise<Response>;
  const tryOnce: Request = (...given) =>
    currentCall.run({ outer: undefined, fetch }, request, ...given).catch((error) => {
      // A provider's client reports a refusal as a lost connection, after which AsyncCaller would retry.
      if (refusal === undefined) throw error;
    });
  const result = await asOneCall(() => call(tryOnce));
  if (refusal !== undefined) throw refusal.error;
  await others.onResult(result);
  return result;
}

const meteredFetch = (send: Method): Method =>
  function (...request) {
    const own = currentCall.getStore()?.fetch;
    return own === undefined ? send.apply(this, request) : own(send as Fetch, ...(request as Parameters<Fetch>));
  };

/** Runnable.batch() passes whole invocations to an AsyncCaller, only to limit their concurrency. They are no requests. */
const markingBatch = (method: Method): Method =>
  function (...args) {
    const batch = { around: currentCall.getStore() };
    return currentCall.run({ outer: undefined, batch }, () => method.apply(this, args));
  };

/** For a method of AsyncCaller whose argument at `index` sends the request. */
const reportingRetries =
  (index: number, findCaller: FindCaller) =>
  (method: Method): Method =>
    async function (...args) {
      const call = currentCall.getStore();
      if (call?.batch !== undefined) return currentCall.run(call.batch.around, () => method.apply(this, args));
      const caller = call === undefined ? findCaller() : undefined;
      const request = args[index] as Request;
      if (caller !== undefined)
        return sendOthers(caller.followOthers(), request, (own) => method.apply(this, args.with(index, own)));
      const watcher = call?.watcher;
      if (watcher === undefined) return method.apply(this, args);
      let failure: { readonly error: unknown } | undefined;
      let refusal: { readonly error: unknown } | undefined;
      const tryOnce: Request = async (...given) => {
        try {
          if (failure !== undefined) await watcher.beforeRetry(failure.error);
        } catch (error) {
          // AsyncCaller would retry after a rejection.
          refusal = { error };
          return undefined;
        }
        return request(...given).catch((error) => {
          failure = { error };
          throw error;
        });
      };
      // One method of AsyncCaller may call the other.
      const result = await currentCall.run({ outer: undefined }, () => method.apply(this, args.with(index, tryOnce)));
      if (refusal !== undefined) throw refusal.error;
      watcher.onResponse();
      return result;
    };

const wrappers = new WeakSet<Method>();

function wrap(owner: object, name: string, wrapper: (method: Method) => Method): void {
  const methods = owner as Record<string, Method>;
  const method = methods[name];
  // Another version of LangChain may lack it.
  if (method === undefined || wrappers.has(method)) return;
  methods[name] = wrapper(method);
  wrappers.add(methods[name]);
}

/** Wrapped in a string, because the build would rewrite import() to require(). */
export const importModule = new Function('name', 'return import(name)') as (name: string) => Promise<unknown>;

type Build = readonly [typeof chatModels, typeof textModels, typeof managers, typeof callers, typeof runnables];

const PATHS = [
  'language_models/chat_models',
  'language_models/llms',
  'callbacks/manager',
  'utils/async_caller',
  'runnables/index',
];

/** The CommonJS and ES module builds of LangChain have separate classes, and a program may use either, of any copy. */
export async function hookModels(findCaller: FindCaller): Promise<void> {
  const hook = ([{ BaseChatModel }, { BaseLLM }, { CallbackManager }, { AsyncCaller }, { Runnable }]: Build): void => {
    wrap(BaseChatModel.prototype, 'generate', (method) => separatingCallIds(meteredGenerate(findCaller)(method)));
    wrap(BaseChatModel.prototype, 'streamEvents', meteredEvents(findCaller));
    wrap(BaseLLM.prototype, 'generate', meteredGenerate(findCaller));
    wrap(BaseChatModel.prototype, '_streamIterator', (method) =>
      meteredStream(findCaller)(separatingStreamedIds(method)),
    );
    wrap(BaseLLM.prototype, '_streamIterator', meteredStream(findCaller));
    wrap(CallbackManager, 'configure', addingMeter);
    wrap(CallbackManager, '_configureSync', markingConfiguration);
    wrap(CallbackManager.prototype, 'handleChatModelStart', throwingRefusal);
    wrap(CallbackManager.prototype, 'handleLLMStart', throwingRefusal);
    wrap(Runnable.prototype, 'batch', markingBatch);
    wrap(AsyncCaller.prototype, 'call', reportingRetries(0, findCaller));
    wrap(AsyncCaller.prototype, 'callWithOptions', reportingRetries(1, findCaller));
  };
  wrap(globalThis, 'fetch', meteredFetch);
  hook([chatModels, textModels, managers, callers, runnables]);
  const hookLoaded = async (load: (path: string) => unknown): Promise<void> => {
    const modules = await Promise.allSettled(PATHS.map(async (path) => load(path)));
    const loaded = modules.flatMap((each) => (each.status === 'fulfilled' ? [each.value] : []));
    // Where a build cannot be loaded, as an ES module under Jest, the program cannot have loaded it either.
    if (loaded.length === PATHS.length) hook(loaded as unknown as Build);
  };
  const others = otherCopies().flatMap((folder) => [
    hookLoaded((path) => require(join(folder, 'dist', `${path}.cjs`))),
    hookLoaded((path) => importModule(pathToFileURL(join(folder, 'dist', `${path}.js`)).href)),
  ]);
  const own = hookLoaded((path) => importModule(`@langchain/core/${path.replace('/index', '')}`));
  await Promise.all([own, ...others]);
}
