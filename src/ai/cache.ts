// Stores answers for reuse. The cache is an optimization: if its store fails, the call proceeds without it.
import { decodeValue, encodeValue } from '../agent/durable/values.js';
import { reportFailure } from '../base/async/service.js';
import type { Amounts } from '../features/budgets/contract.js';
import type { Instance } from '../features/instance.js';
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

/** The answers to one request, by model. Only callers with the same `scope` and `ttlMs` share them. */
export class Answers {
  readonly #instance: Instance;
  readonly #digest: string;
  readonly #ttlMs: number;

  constructor(instance: Instance, scope: unknown, request: ModelRequest, ttlMs: number) {
    this.#instance = instance;
    this.#digest = exactDigest([scope, ttlMs, essenceOf(request)]);
    this.#ttlMs = ttlMs;
  }

  async find(model: Model): Promise<Paid | undefined> {
    try {
      const json = await this.#instance.ports.answers.get(this.#keyOf(model));
      return json === undefined ? undefined : fromExact(decodeValue(JSON.parse(json)) as Exact<Paid>);
    } catch (error) {
      reportFailure(this.#instance.emitter, 'read the cache of model answers', error);
      return undefined;
    }
  }

  async keep(model: Model, paid: Paid): Promise<void> {
    try {
      const json = JSON.stringify(encodeValue(toExact(paid), 'The answer'));
      await this.#instance.ports.answers.put(this.#keyOf(model), json, this.#ttlMs);
    } catch (error) {
      reportFailure(this.#instance.emitter, 'write to the cache of model answers', error);
    }
  }

  #keyOf({ specificationVersion, provider, modelId }: Model): string {
    return exactDigest([this.#digest, specificationVersion, provider, modelId]);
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
