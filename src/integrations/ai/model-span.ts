// The span of one request to a model, by OpenTelemetry's conventions for generative AI. It holds messages only with
// MUSTER_TRACE_PROMPTS.
import type { Attributes } from '@opentelemetry/api';
import { propertyOf } from '../../base/errors/record.js';
import type { Config } from '../../base/process/config.js';
import { isRecording, tagSpan, withSpan } from '../../base/telemetry/tracing.js';
import { providerOf } from './candidates.js';
import type { ChoiceReason } from './models/contract.js';
import type { Answer, Model, ModelRequest } from './protocol.js';
import type { Measured } from './quote.js';
import { inputMessages, outputMessages } from './span-messages.js';

/** OpenTelemetry's names, where they differ from those of the provider packages. The first match applies. */
const PROVIDER_NAMES: readonly (readonly [RegExp, string])[] = [
  [/^(amazon-)?bedrock/, 'aws.bedrock'],
  [/^(google[.-]?)?vertex/i, 'gcp.vertex_ai'],
  [/^(google|gemini)\b/, 'gcp.gemini'],
  [/^azure-(ai|foundry)\b/, 'azure.ai.inference'],
  [/^azure\b/, 'azure.ai.openai'],
  [/^mistral\b/, 'mistral_ai'],
  [/^xai\b/, 'x_ai'],
  [/^watsonx\b/, 'ibm.watsonx.ai'],
];

const operationOf = (model: Model): string => (propertyOf(model, 'operation') === 'embeddings' ? 'embeddings' : 'chat');

export function inModelSpan<T>(model: Model, request: ModelRequest, reason: ChoiceReason, run: () => T): T {
  const operation = operationOf(model);
  const attributes = (): Attributes => ({
    'gen_ai.operation.name': operation,
    'gen_ai.provider.name': PROVIDER_NAMES.find(([names]) => names.test(model.provider))?.[1] ?? providerOf(model),
    'gen_ai.request.model': model.modelId,
    'gen_ai.request.max_tokens': request.maxOutputTokens || undefined,
    'gen_ai.request.temperature': request.temperature as number | undefined,
    'gen_ai.request.top_p': request.topP as number | undefined,
    'gen_ai.output.type': request.responseFormat?.type,
    'muster.model.reason': reason,
  });
  return withSpan('client', `${operation} ${model.modelId}`, undefined, attributes, run);
}

/** Call within inModelSpan(). */
export function tagUsage({ response, finishReason }: Partial<Answer>, { tokens, cost, answeredBy }: Measured): void {
  tagSpan({
    'gen_ai.response.id': response?.id,
    'gen_ai.response.model': answeredBy,
    'gen_ai.response.finish_reasons': finishReason && [finishReason.raw ?? finishReason.unified],
    'gen_ai.usage.input_tokens': tokens.input,
    'gen_ai.usage.output_tokens': tokens.output,
    'gen_ai.usage.cache_read.input_tokens': tokens.cacheRead,
    'gen_ai.usage.cache_creation.input_tokens': tokens.cacheWrite,
    'gen_ai.usage.reasoning.output_tokens': tokens.reasoning,
    'muster.usage.estimated': tokens.estimated,
    'muster.cost.usd': cost.usd,
  });
}

/** Call within inModelSpan(). `answer` is undefined if the request failed before any of it arrived. */
export function tagMessages(
  config: Config,
  model: Model,
  request: ModelRequest,
  answer: Partial<Answer> | undefined,
): void {
  if (config.MUSTER_TRACE_PROMPTS === 'off' || operationOf(model) !== 'chat' || !isRecording()) return;
  tagSpan({
    'gen_ai.input.messages': inputMessages(request.prompt, config),
    'gen_ai.output.messages': answer && outputMessages(answer, config),
  });
}
