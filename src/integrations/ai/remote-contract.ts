// How an HTTP agent describes a model call that it makes itself, and the usage of that call.
import { z } from 'zod';
import { adviceFields } from '../../base/errors/reported-advice.js';
import { json } from '../../base/json/value.js';
import { amounts } from '../../core/policies/budgets/contract.js';
import { CHOICE_REASONS } from './models/contract.js';

const count = z.int().min(0).max(999_999_999);
const limit = count.min(1).optional();
const label = z.string().max(500);
const rate = z.number().min(0).max(1e6);
const price = z.strictObject({
  input: rate,
  output: rate,
  cache_read: rate.optional(),
  cache_write: rate.optional(),
  cache_write_hour: rate.optional(),
  input_audio: rate.optional(),
  output_audio: rate.optional(),
  output_image: rate.optional(),
  web_search: rate.optional().meta({ description: 'Per thousand searches.' }),
  tiers: z.record(label, rate).optional().meta({ description: 'By service tier: the factor of its rates.' }),
});

const described = z.strictObject({
  key: z
    .string()
    .min(1)
    .max(100)
    .meta({ description: 'Names the call within the attempt. Use a new key for each try.' }),
  model: z.strictObject({
    provider: label.meta({ description: "Such as 'openai'." }),
    name: label,
    url: z.string().max(2000).optional().meta({ description: 'The base URL, which identifies the host for prices.' }),
  }),
  prompt: z.strictObject({
    sample: z.string().max(20_000).meta({ description: 'The text of messages, tools and schemas, or a sample of it.' }),
    bytes: count.meta({ description: 'The size of the whole text in UTF-8.' }),
    messages: z.int().min(1).max(10_000).default(1),
    files: z.array(label).max(1000).default([]).meta({ description: 'The media type of each file that is not text.' }),
    has_tools: z.boolean().default(false),
    provider_tools: z.array(label).max(100).default([]).meta({ description: "Such as 'web_search'." }),
    has_stored_context: z.boolean().default(false).meta({ description: 'The provider adds an earlier conversation.' }),
    writes_cache: z.boolean().default(false).meta({ description: 'The request asks the provider to cache it.' }),
    tier: label.optional().meta({ description: 'The requested service tier.' }),
    speed: label.optional().meta({ description: "The requested speed, such as 'fast'." }),
    region: label.optional().meta({ description: "The requested region of inference, such as 'us'." }),
    max_output_tokens: limit,
  }),
  prices: z.record(label, price).optional().meta({
    description: 'By model name, in USD per million tokens. They override MUSTER_LLM_PRICE and the bundled prices.',
  }),
});

/** The fields of each request that a budget may suspend. */
export const suspensionTerms = {
  may_suspend: z.boolean().default(true).meta({ description: 'False while other steps may be running.' }),
  resident: z.boolean().optional().meta({ description: 'True if the agent keeps the handler in memory meanwhile.' }),
};

/** The fields of its response. */
export const deferral = {
  would_suspend: z
    .boolean()
    .optional()
    .meta({ description: 'Let the other steps finish, and then set `may_suspend`.' }),
  resident: z.boolean().optional().meta({
    description: 'The task is suspended. Keep the handler waiting, resume the task, and repeat the request.',
  }),
};

export const begin = described.extend({
  ...suspensionTerms,
  default_output_tokens: limit.meta({ description: 'From the end of a try whose limit the provider rejected.' }),
  wait_seconds: z.number().min(0).max(55).default(30).meta({ description: 'How long to wait for other reservations.' }),
});

export const begun = z.strictObject({
  ...deferral,
  granted: z.boolean().meta({ description: 'If false, do not call the model: repeat the request.' }),
  paused_seconds: z
    .number()
    .optional()
    .meta({ description: 'A rate limit pauses the calls of this model for so long.' }),
  max_output_tokens: limit.meta({ description: 'The limit to send, if the prompt has none and a budget needs one.' }),
  uncapped: amounts
    .optional()
    .meta({ description: 'Set if the budget has lowered that limit: the cost without that.' }),
});

const usage = z.strictObject({
  input: count.optional().meta({ description: 'Includes cached tokens. Estimated if absent.' }),
  output: count.optional().meta({ description: 'Includes reasoning. Estimated from `received_bytes` if absent.' }),
  cache_read: count.optional(),
  cache_write: count.optional(),
  cache_write_hour: count.optional(),
  reasoning: count.optional(),
  input_audio: count.optional(),
  cache_read_audio: count.optional(),
  output_audio: count.optional(),
  web_searches: count.optional(),
  usd: rate
    .optional()
    .meta({ description: 'The cost of a call that has other rates, such as those of images or audio.' }),
  received_bytes: count.max(4_000_000).default(0).meta({
    description: 'After a `failure`, send 0 unless all output was seen: the call then counts with its limit.',
  }),
  model: label.optional().meta({ description: 'The model that the response names.' }),
  tier: label.optional().meta({ description: 'The service tier that the response names.' }),
  speed: label.optional().meta({ description: 'The speed that the response names.' }),
  region: label.optional().meta({ description: 'The region of inference that the response names.' }),
});

export const end = described.extend({
  step: z.string().min(1).max(200).optional().meta({ description: 'The step under which the cost is recorded.' }),
  reason: z.enum(CHOICE_REASONS).default('preferred'),
  usage: usage.optional().meta({ description: 'Omit it if the provider does not charge for the request.' }),
  failure: z
    .strictObject({
      message: z.string().max(2000),
      status: z.int().optional(),
      limit: limit.meta({ description: 'The `max_output_tokens` that Muster had set.' }),
      retryable: z.boolean(),
      rate_limited: adviceFields.rate_limited.meta({ description: 'Pauses the calls of this model in the fleet.' }),
      retry_after_seconds: adviceFields.retry_after_seconds.meta({ description: 'The length of that pause.' }),
    })
    .optional(),
});

export const ended = z.strictObject({
  tokens: z.record(z.string(), json).optional().meta({ description: 'The counts that were charged.' }),
  cost: amounts,
  lacks_price: z.boolean().optional().meta({ description: 'A budget in usd could not be charged: stop the task.' }),
  default_output_tokens: limit.meta({ description: 'The provider has rejected the limit. Begin again with this one.' }),
});

export type Described = z.output<typeof described>;
export type Begin = z.output<typeof begin>;
export type Begun = z.input<typeof begun>;
export type End = z.output<typeof end>;
export type Ended = z.input<typeof ended>;
export type ReportedUsage = z.output<typeof usage>;
