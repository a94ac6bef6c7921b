// The models and options that ai.model() accepts, and their validation.
import { hash } from 'node:crypto';
import { z } from 'zod';
import { InvalidInput } from '../../base/errors/errors.js';
import { digestOf } from '../../base/json/digest.js';
import { limitKey, name } from '../../base/names.js';
import { type Duration, plainTime, plainTimes } from '../../base/time/temporal.js';
import { checkOptions, type NamesOf } from '../../base/validation/options.js';
import { validate } from '../../base/validation/validate.js';
import { COMPLEXITIES, type Complexity } from './choice.js';
import { endpointOf } from './endpoint.js';
import type { Price } from './prices.js';
import type { Model, NamedModel } from './protocol.js';

const MAX_MODELS = 10;
const MAX_TIMEOUT_MS = 86_400_000;
const MAX_TTL_MS = 30 * 86_400_000;

/** Options for all models of a list. An entry of the list can override them. */
interface ProviderOptions {
  /**
   * The key of a limit. A rate-limit response pauses it for the fleet, and no call is made while it is paused.
   * Default: a key for the model, its endpoint and the task's tenant.
   */
  readonly limit?: string | false;
  /** The name of the fleet's circuit breaker. Default: a name for the model and its endpoint, such as 'openai-gpt-5'. */
  readonly breaker?: string | false;
  /**
   * How long a try waits for the response, and for each further part of a stream. Default: an hour, and ten minutes in
   * the middle of a streamed text.
   */
  readonly timeoutMs?: Duration;
}

export interface ModelEntry<M extends Model = Model> extends ProviderOptions {
  /** The model of the AI SDK. */
  readonly model: M;
  /** The complexity from which calls prefer this model. Default: 'low'. */
  readonly complexity?: Complexity;
}

/** Each provider types its own options, so the models of a list share only their version of the interface. */
type Alike<M extends Model> = M | NoInfer<Pick<M, keyof Model>>;

/** The first argument of ai.model(): a model, or a list of at most ten. */
export type Models<M extends Model = Model> = M | readonly (Alike<M> | ModelEntry<Alike<M>>)[];

/** The options of ai.model() that apply inside the step. */
export interface CallOptions extends ProviderOptions {
  /** The complexity of the calls, which selects a model from the list. Default: 'low'. */
  readonly complexity?: Complexity;
  /** Prices by model id. They override the bundled ones. */
  readonly prices?: Readonly<Record<string, Price>>;
  /**
   * Answers identical calls of the same tenant from a cache. `ttlMs`: one day by default, at most 30 days. `key`: calls
   * share answers only if it is equal. A model with middleware needs one that stands for whatever the middleware adds.
   */
  readonly cache?: boolean | { readonly ttlMs?: Duration; readonly key?: string };
}

export const CALL_OPTIONS: NamesOf<CallOptions> = {
  complexity: true,
  limit: true,
  breaker: true,
  timeoutMs: true,
  prices: true,
  cache: true,
};

/** An entry with its defaults. */
export interface Candidate {
  readonly model: Model;
  readonly complexity: Complexity;
  readonly limit: string | false;
  readonly breaker: string | false;
  readonly timeoutMs: number | undefined;
}

const rate = z.number().min(0).max(1e6);
const price = z.strictObject({
  input: rate,
  output: rate,
  cacheRead: rate.optional(),
  cacheWrite: rate.optional(),
  cacheWriteHour: rate.optional(),
  inputAudio: rate.optional(),
  outputAudio: rate.optional(),
  outputImage: rate.optional(),
  webSearch: rate.optional(),
  tiers: z.record(z.string(), rate).optional(),
});
const entryOptions = z.object({
  complexity: z.enum(COMPLEXITIES).optional(),
  limit: z
    .union([limitKey, z.literal(false)], { error: "use the key of a limit, such as 'openai', or false" })
    .optional(),
  breaker: z.union([name, z.literal(false)], { error: "use a name, such as 'openai', or false" }).optional(),
  timeoutMs: z.int().min(1).max(MAX_TIMEOUT_MS).optional(),
});
const callOptions = entryOptions.extend({
  prices: z.record(z.string(), price).optional(),
  cache: z
    .union(
      [z.boolean(), z.strictObject({ ttlMs: z.int().min(1).max(MAX_TTL_MS).optional(), key: z.string().optional() })],
      {
        error: 'use true, or { ttlMs, key } with at most 30 days and a string',
      },
    )
    .optional(),
});

const isEntry = (given: Model | ModelEntry): given is ModelEntry =>
  'model' in Object(given) && !('doGenerate' in given);

const entriesOf = (models: Models): ModelEntry[] =>
  [models].flat().map((given) => (isEntry(given) ? given : { model: given }));

/** Checks the arguments of ai.model(), and returns the models that a call may use, in order. */
export function modelsOf(models: Models, options: CallOptions): readonly Model[] {
  validate(callOptions, { ...plainTimes(options), cache: plainTimes(options.cache) }, 'An option of ai.model()');
  const entries = entriesOf(models);
  if (entries.length === 0 || entries.length > MAX_MODELS)
    throw InvalidInput('The list of models', `it has ${entries.length} entries; give 1 to ${MAX_MODELS}`);
  for (const entry of entries) {
    const names = { model: true, complexity: true, limit: true, breaker: true, timeoutMs: true } as const;
    checkOptions('a model in a list', entry, names);
    validate(entryOptions, plainTimes(entry), 'An option of a model in a list');
  }
  // The SDK builds requests and reads answers in the version of the first model.
  if (new Set(entries.flatMap(({ model }) => model?.specificationVersion ?? [])).size > 1)
    throw InvalidInput('The list of models', 'its provider packages are for different versions of the AI SDK');
  return entries.map(({ model }) => model);
}

export const candidatesOf = (models: Models, options: CallOptions, tenant: string | undefined): Candidate[] =>
  entriesOf(models).map(({ model, complexity = 'low', ...own }) => ({
    model,
    complexity,
    limit: own.limit ?? options.limit ?? limitKeyOf(model, tenant),
    breaker: own.breaker ?? options.breaker ?? breakerNameOf(model),
    timeoutMs: plainTime(own.timeoutMs ?? options.timeoutMs, 'timeoutMs'),
  }));

/** Such as 'openai' for 'openai.responses'. */
export const providerOf = ({ provider }: NamedModel): string => provider.split('.')[0]!;

/** Providers limit each model of an account, and tenants may have their own accounts. */
export function limitKeyOf(model: NamedModel, tenant: string | undefined): string {
  const digest = digestOf([providerOf(model), model.modelId, hostOf(model), tenant ?? null]);
  return `model:${model.modelId.replace(/[^\w.-]+/g, '-').slice(0, 40)}:${digest.replace(/\W/g, '').slice(0, 8)}`;
}

/** Models fail independently, and one may be the fallback of another. So do servers other than the provider's own. */
function breakerNameOf(model: Model): string {
  const [provider, host] = [providerOf(model).toLowerCase(), hostOf(model)];
  const isOwn = host.startsWith(`api.${provider}.`);
  const words = `${provider} ${isOwn ? '' : host} ${model.modelId.toLowerCase()}`.match(/[a-z0-9]+/g);
  const whole = words?.join('-') ?? 'model';
  return whole.length <= 63 ? whole : `${whole.slice(0, 54)}-${hash('sha256', whole).slice(0, 8)}`;
}

function hostOf(model: NamedModel): string {
  const endpoint = endpointOf(model);
  return endpoint === undefined ? '' : new URL(endpoint).host;
}
