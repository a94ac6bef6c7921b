// Stores answers for reuse. The cache is an optimization: if its store fails, the call proceeds without it.

import { inBackground, reportFailure } from '../../base/async/service.js';
import { propertyOf } from '../../base/errors/record.js';
import { decodeValue, encodeValue } from '../../core/adapter/history.js';
import type { Context } from '../../core/adapter/index.js';
import type { CallerContext } from '../../core/context/caller-context.js';
import type { Emitter } from '../../core/emitter.js';
import type { Amounts } from '../../core/policies/budgets/contract.js';
import { type Marked, marked } from '../../core/policies/untrusted/marked.js';
import type { CallOptions } from './candidates.js';
import { endpointOf, identityOf } from './endpoint.js';
import { type Exact, exactDigest, fromExact, isPlain, toExact } from './exact.js';
import { essenceOf } from './identity.js';
import type { AnswerCache } from './models/store.js';
import type { Answer, Model, ModelRequest } from './protocol.js';
import type { Tokens } from './tokens.js';

interface CacheDeps {
  readonly answers: AnswerCache;
  readonly emitter: Emitter;
}

export const DEFAULT_TTL_MS = 86_400_000;

/** An answer, and what it cost. */
export interface Paid {
  readonly answer: Answer;
  readonly tokens: Tokens;
  readonly cost: Amounts;
}

/** A request to one model. */
export interface Question {
  readonly model: Model;
  /** Equal for identical requests to the same model. */
  readonly digest: string;
}

/** Returns a function that addresses the request to a model. The request is read only once. */
export function questioner(request: ModelRequest): (model: Model) => Question {
  const essence = exactDigest(essenceOf(request));
  return (model) => ({ model, digest: exactDigest([essence, identityOf(model)]) });
}

interface Scope {
  readonly tenant: string | undefined;
  readonly capability: string;
  readonly ttlMs: number;
  /** Stands for whatever the model adds to a request. */
  readonly key?: string | undefined;
}

/** The cache as one task sees it. */
export class Answers {
  readonly #deps: CacheDeps;
  readonly #scope: Scope;
  readonly #callerContext: CallerContext;

  constructor(deps: CacheDeps, scope: Scope, callerContext: CallerContext) {
    this.#callerContext = callerContext;
    this.#deps = deps;
    this.#scope = scope;
  }

  async find(question: Question): Promise<Paid | undefined> {
    const found = this.#covers(question) ? await this.#callerContext.pass(await this.#read(question)) : undefined;
    return found && { answer: found.answer, tokens: found.tokens, cost: found.cost };
  }

  async #read(question: Question): Promise<(Paid & Marked) | undefined> {
    try {
      const json = await this.#deps.answers.get(this.#keyOf(question));
      return json ? fromExact(decodeValue(JSON.parse(json)) as Exact<Paid & Marked>) : undefined;
    } catch (error) {
      reportFailure(this.#deps.emitter, 'read the cache of model answers', error);
      return undefined;
    }
  }

  async keep(question: Question, paid: Paid): Promise<void> {
    if (!this.#covers(question)) return;
    try {
      const { tenant = null, ttlMs } = this.#scope;
      // The key is a digest, so the erasure of a tenant finds its answers by this property.
      const json = JSON.stringify({
        tenant,
        ...encodeValue(toExact({ ...paid, ...marked(this.#callerContext.mark) }), 'The answer'),
      });
      await this.#deps.answers.put(this.#keyOf(question), json, ttlMs);
    } catch (error) {
      reportFailure(this.#deps.emitter, 'write to the cache of model answers', error);
    }
  }

  /** Replaces an answer that has proved unusable by an empty entry. */
  forget(question: Question): void {
    const { answers, emitter } = this.#deps;
    inBackground(emitter, 'remove an answer from the cache', answers.put(this.#keyOf(question), '', 1));
  }

  #covers({ model }: Question): boolean {
    return this.#scope.key !== undefined || !isWrapper(model);
  }

  #keyOf({ model, digest }: Question): string {
    const { tenant, capability, ttlMs, key } = this.#scope;
    // If the endpoint is unknown, another object with the same names may address another server. A key rules that out.
    const holder = key === undefined ? objectIdOf(model) : capability;
    const owner = endpointOf(model) === undefined ? holder : null;
    return exactDigest([digest, tenant ?? null, ttlMs, owner, ...(key === undefined ? [] : [key])]);
  }
}

const objectIds = new WeakMap<Model, string>();
const objectIdOf = (model: Model): string => objectIds.getOrInsertComputed(model, () => crypto.randomUUID());

/**
 * Whether a model may change a request before the provider receives it, as middleware does. The SDK does not mark the
 * result of wrapLanguageModel() or wrapEmbeddingModel(). It is a plain object whose method calls that of another model.
 */
export function isWrapper(model: object): boolean {
  const given = propertyOf(model, 'embeddingModel') ?? model;
  const method = propertyOf(given, 'doGenerate') ?? propertyOf(given, 'doEmbed');
  return isPlain(given) && /\.do(Generate|Embed)\b/.test(String(method));
}

/** Call it when a model is wrapped. */
export function warnIfUncached({ log }: Context, models: readonly Model[], { cache }: CallOptions): void {
  if (cache && propertyOf(cache, 'key') === undefined && models.some(isWrapper))
    log.warn(
      'Answers of a model with middleware are not cached, since the middleware may change the request. Apply the middleware to the durable model instead, or pass cache: { key } with a key for whatever it adds',
    );
}

/** A refusal of OpenAI arrives as an empty answer that has stopped normally. */
export const isComplete = ({ content, finishReason }: Answer): boolean =>
  ['stop', 'tool-calls'].includes(finishReason.unified) &&
  content.some(({ type, text }) => type !== 'reasoning' && text !== '');
