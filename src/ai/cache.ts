// Stores answers for reuse. The cache is an optimization: if its store fails, the call proceeds without it.
import { decodeValue, encodeValue } from '../agent/durable/values.js';
import { reportFailure } from '../base/async/service.js';
import type { Amounts } from '../features/budgets/contract.js';
import type { Instance } from '../features/instance.js';
import { endpointOf, identityOf } from './endpoint.js';
import { type Exact, exactDigest, fromExact, toExact } from './exact.js';
import type { Answer, Model, ModelRequest } from './protocol.js';
import type { Tokens } from './tokens.js';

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
}

/** The cache as one task sees it. */
export class Answers {
  readonly #instance: Instance;
  readonly #scope: Scope;

  constructor(instance: Instance, scope: Scope) {
    this.#instance = instance;
    this.#scope = scope;
  }

  async find(question: Question): Promise<Paid | undefined> {
    try {
      const json = await this.#instance.ports.answers.get(this.#keyOf(question));
      return json === undefined ? undefined : fromExact(decodeValue(JSON.parse(json)) as Exact<Paid>);
    } catch (error) {
      reportFailure(this.#instance.emitter, 'read the cache of model answers', error);
      return undefined;
    }
  }

  async keep(question: Question, paid: Paid): Promise<void> {
    try {
      const json = JSON.stringify(encodeValue(toExact(paid), 'The answer'));
      await this.#instance.ports.answers.put(this.#keyOf(question), json, this.#scope.ttlMs);
    } catch (error) {
      reportFailure(this.#instance.emitter, 'write to the cache of model answers', error);
    }
  }

  #keyOf({ model, digest }: Question): string {
    const { tenant, capability, ttlMs } = this.#scope;
    // If the endpoint is unknown, other code may mean another server by the same names.
    return exactDigest([digest, tenant ?? null, ttlMs, endpointOf(model) === undefined ? capability : null]);
  }
}

/** Without what differs between generateText() and streamText(), and has no influence on the answer. */
function essenceOf({ abortSignal: _, includeRawChunks: __, headers, ...rest }: ModelRequest): object {
  return { ...rest, headers: { ...Object(headers), 'user-agent': undefined } };
}

/** A refusal of OpenAI arrives as an empty answer that has stopped normally. */
export const isComplete = ({ content, finishReason }: Answer): boolean =>
  ['stop', 'tool-calls'].includes(finishReason.unified) &&
  content.some(({ type, text }) => type !== 'reasoning' && text !== '');
