// Wraps an embedding model, so that each of its calls is a step. call.ts sees it as a model that answers with vectors.
//
// Invariant: the name of a step holds the digest of its request, so a call can receive only the vectors of that request.
import { type RetryPolicy, retryPolicy } from '../../base/async/retry.js';
import { InvalidInput, NotSupported } from '../../base/errors/errors.js';
import { propertyOf } from '../../base/errors/record.js';
import { digestOf } from '../../base/json/digest.js';
import { checkOptions } from '../../base/validation/options.js';
import { validate } from '../../base/validation/validate.js';
import type { Steps } from '../../core/adapter/index.js';
import { type Guard, throwIfAborted, underSignal } from './aborts.js';
import { generate } from './answer.js';
import { questioner, warnIfUncached } from './cache.js';
import { CALL_OPTIONS, type CallOptions, callModel, modelsOf } from './call.js';
import { fromExact, toExact } from './exact.js';
import { forCaller, withoutRequest } from './model.js';
import type { Answer, EmbeddingModel, EmbeddingRequest, Embeddings, Model, ModelRequest } from './protocol.js';
import { Receipts } from './receipts.js';

/** Keeps the result of a step below 10 MB, at 3,072 dimensions. */
const MAX_VALUES_PER_STEP = 256;
/** The SDK reads them from a model when it splits the values into requests. */
const BATCH_SETTINGS = ['maxInputBytesPerCall', 'providerOptionsTransformer'].map((name) =>
  Symbol.for(`vercel.ai.embeddingModel.${name}`),
);

export interface EmbeddingOptions extends Omit<CallOptions, 'complexity'> {
  /** Overrides the retry policy of the task for these calls, field by field. */
  readonly retry?: RetryPolicy;
}

/** An embedding model with the interface version of `M`. */
export type DurableEmbeddingModel<M extends EmbeddingModel> = Pick<M, keyof EmbeddingModel>;

/** By digest: how often a request was made, and in which execution of the enclosing step. */
const repeats = new WeakMap<Steps, Map<string, { readonly count: number; readonly pass: object | undefined }>>();

export function durableEmbeddingModel(steps: Steps, given: EmbeddingModel, options: EmbeddingOptions): EmbeddingModel {
  if (!['v3', 'v4'].includes(given?.specificationVersion) || typeof given.doEmbed !== 'function')
    throw InvalidInput(
      'The embedding model',
      "it is not one embedding model for version 6 or 7 of the AI SDK. Pass a model object, such as openai.embedding('text-embedding-3-small')",
    );
  const { complexity: _, ...names } = CALL_OPTIONS;
  checkOptions('ai.embeddingModel', options, { ...names, retry: true });
  validate(retryPolicy.optional(), options.retry, 'The retry policy of a model');
  const model = asModel(given);
  const { context } = steps;
  warnIfUncached(context, modelsOf(model, options), options);
  steps.trial?.onModel?.(model, options.prices);
  const { specificationVersion, provider, modelId } = given;

  async function doEmbed({ values, ...settings }: EmbeddingRequest): Promise<Embeddings> {
    throwIfAborted(steps, settings.abortSignal, false);
    const content = values.map((text) => ({ type: 'text', text }));
    const request: ModelRequest = { ...settings, prompt: [{ role: 'user', content }], maxOutputTokens: 0 };
    await steps.recorded();
    const step = stepOf(steps, questioner(request)(model).digest);
    let receipts: Receipts | undefined;
    const act = async () => {
      receipts = Receipts.of(context);
      const abortSignal = AbortSignal.any([context.signal, request.abortSignal ?? []].flat());
      const call = { context, models: model, options, request: { ...request, abortSignal }, receipts, send: generate };
      return toExact(await callModel(call).catch((error) => Promise.reject(withoutRequest(error))));
    };
    const begin = (guard: Guard) =>
      steps.effect(step, () => guard(act), { of: 'model' }, { ...steps.policy, ...options.retry });
    const failed = (error: unknown) => Promise.reject(forCaller(steps, step, modelId, error));
    const { answer } = fromExact(await underSignal(steps, step, request, false, begin).catch(failed));
    receipts?.discard();
    const { usage, warnings, providerMetadata } = answer;
    const tokens = usage.inputTokens.total;
    const embeddings = answer.content.map(({ vector }) => unpack(vector as string));
    return { embeddings, usage: tokens === undefined ? undefined : { tokens }, warnings, providerMetadata };
  }

  return {
    ...Object.fromEntries(BATCH_SETTINGS.map((setting) => [setting, Reflect.get(given, setting)])),
    specificationVersion,
    provider,
    modelId,
    get maxEmbeddingsPerCall() {
      return Promise.resolve(given.maxEmbeddingsPerCall).then((max) =>
        Math.min(max ?? MAX_VALUES_PER_STEP, MAX_VALUES_PER_STEP),
      );
    },
    get supportsParallelCalls() {
      return given.supportsParallelCalls;
    },
    doEmbed,
  };
}

/** Such as 'embedding 8312…/1'. The digest is decimal, so that cost reports group these steps as 'embedding'. */
function stepOf(steps: Steps, request: string): string {
  const digest = digestOf([steps.scope(), request]);
  const made = repeats.getOrInsert(steps, new Map());
  const [before, pass] = [made.get(digest), steps.pass()];
  const count = before !== undefined && before.pass === pass ? before.count + 1 : 1;
  made.set(digest, { count, pass });
  return `embedding ${BigInt(`0x${Buffer.from(digest, 'base64url').toString('hex', 0, 12)}`)}/${count}`;
}

function asModel(model: EmbeddingModel): Model & { readonly operation: 'embeddings'; embeddingModel: object } {
  async function doGenerate({ prompt, maxOutputTokens: _, ...settings }: ModelRequest): Promise<Partial<Answer>> {
    const values = (prompt[0]!.content as readonly { type: string; text: string }[]).map(({ text }) => text);
    const { embeddings, usage, ...rest } = (await model.doEmbed({ ...settings, values } as never)) as Embeddings;
    return {
      ...rest,
      content: embeddings.map((vector) => ({ type: 'embedding', vector: pack(vector) })),
      finishReason: { unified: 'stop', raw: undefined },
      usage: { inputTokens: { total: usage?.tokens }, outputTokens: { total: 0 } } as Answer['usage'],
    };
  }
  const { specificationVersion, provider, modelId } = model;
  // `config` holds the endpoint.
  const described = { specificationVersion, provider, modelId, config: propertyOf(model, 'config') };
  const doStream = () => Promise.reject(NotSupported('An embedding model does not stream', 'Use embed()'));
  return {
    ...described,
    operation: 'embeddings' as const,
    embeddingModel: model,
    supportedUrls: {},
    doGenerate,
    doStream,
  };
}

/** Exact, and about half as long as JSON. */
const pack = (vector: readonly number[]): string => Buffer.from(Float64Array.from(vector).buffer).toString('base64');

const unpack = (base64: string): number[] => [
  ...new Float64Array(new Uint8Array(Buffer.from(base64, 'base64')).buffer),
];
