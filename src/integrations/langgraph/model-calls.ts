// Describes LangChain's model calls in the terms in which Muster prices them. Python's are in _metering.py.
import type { AIMessage, BaseMessage } from '@langchain/core/messages';
import type { ChatGeneration, LLMResult } from '@langchain/core/outputs';
import type { Description } from '../ai/described.js';
import type { ReportedUsage } from '../ai/remote-contract.js';
import { count, valueAt } from '../ai/tokens.js';

export type Fields = Readonly<Record<string, unknown>>;

const PROVIDERS: Readonly<Record<string, string>> = {
  google_genai: 'google',
  google_vertexai: 'google',
  amazon_bedrock: 'amazon-bedrock',
};
const FILES: Readonly<Record<string, string>> = {
  image: 'image/*',
  audio: 'audio/*',
  video: 'video/*',
  file: 'application/pdf',
};
const LIMITS = ['ls_max_tokens', 'max_tokens', 'max_completion_tokens', 'max_output_tokens'];
/** Where providers state why an answer has ended. */
const ENDINGS = [
  ['finish_reason'],
  ['finishReason'],
  ['stop_reason'],
  ['stopReason'],
  ['done_reason'],
  ['incomplete_details', 'reason'],
];
const CUT_OFF = /^(length|model_length|max_tokens|max_output_tokens|model_context_window_exceeded)/i;
const SAMPLE_CHARACTERS = 20_000;

export const firstText = (...values: unknown[]): string | undefined =>
  values.find((value): value is string => typeof value === 'string' && value !== '');

export function describeCall(
  serialized: unknown,
  messages: readonly BaseMessage[],
  parameters: Fields,
  metadata: Fields,
): Description {
  const provider = firstText(metadata.ls_provider, parameters._type) ?? 'unknown';
  const setting = (...path: string[]): unknown => valueAt(serialized, 'kwargs', ...path);
  // Versions before 1.0 have no contentBlocks.
  const blocks = messages.flatMap((message): readonly object[] => message.contentBlocks ?? [{ text: message.text }]);
  return {
    model: {
      provider: PROVIDERS[provider] ?? provider,
      name: firstText(metadata.ls_model_name, parameters.model, parameters.model_name) ?? provider,
      url: firstText(setting('configuration', 'baseURL'), setting('anthropic_api_url'), setting('base_url')),
    },
    prompt: describePrompt(blocks as Fields[], messages.length, {
      ...parameters,
      ls_max_tokens: metadata.ls_max_tokens,
    }),
  };
}

export function describePrompt(blocks: readonly Fields[], messages: number, parameters: Fields): Description['prompt'] {
  const mediumOf = ({ type }: Fields): string | undefined => FILES[String(type)];
  const tools: readonly Fields[] = Array.isArray(parameters.tools) ? parameters.tools : [];
  const parts = [...blocks.filter((block) => !mediumOf(block)), ...tools, parameters.response_format ?? []].flat();
  const text = parts.map((part) => firstText(valueAt(part, 'text')) ?? JSON.stringify(part)).join('\n');
  const limit = LIMITS.map((name) => count(parameters[name])).find(Boolean);
  return {
    sample: text.slice(0, SAMPLE_CHARACTERS),
    bytes: Buffer.byteLength(text),
    messages: Math.max(1, messages),
    files: blocks.filter(mediumOf).map((block) => firstText(block.mimeType, mediumOf(block))!),
    has_tools: tools.length > 0,
    provider_tools: tools
      .map(({ type = 'function' }) => String(type))
      .filter((type) => !/^(function|custom)$/.test(type)),
    has_stored_context: Boolean(parameters.previous_response_id),
    writes_cache: blocks.some((block) => 'cache_control' in block),
    tier: firstText(parameters.service_tier),
    speed: firstText(parameters.speed),
    region: firstText(parameters.inference_geo),
    // The limit applies to each of `n` answers.
    max_output_tokens: limit && limit * (count(parameters.n) || 1),
  };
}

/** Embedding models do not name their provider, but their classes do, as in OpenAIEmbeddings. */
export function describeEmbedding(model: object, texts: readonly string[]): Description {
  const kind = model.constructor.name;
  return describeTexts(texts, {
    provider: /^(azure|google)/i.exec(kind)?.[0].toLowerCase() ?? kind.replace(/Embeddings$/, '').toLowerCase(),
    name: firstText(valueAt(model, 'model'), valueAt(model, 'modelName')) ?? kind,
    url: firstText(valueAt(model, 'clientConfig', 'baseURL'), valueAt(model, 'baseUrl')),
  });
}

export function describeTexts(texts: readonly string[], model: Description['model']): Description {
  const text = texts.join('\n');
  return {
    model,
    prompt: {
      sample: text.slice(0, SAMPLE_CHARACTERS),
      bytes: Buffer.byteLength(text),
      messages: 1,
      files: [],
      has_tools: false,
      provider_tools: [],
      has_stored_context: false,
      writes_cache: false,
      max_output_tokens: 1,
    },
  };
}

export function usageOf({ generations, llmOutput }: LLMResult): ReportedUsage {
  const [answer] = generations[0] ?? [];
  const message = (answer as ChatGeneration | undefined)?.message as AIMessage | undefined;
  const about: Fields = { ...llmOutput, ...message?.response_metadata };
  const used = (...path: string[]): number | undefined => count(valueAt(message, 'usage_metadata', ...path));
  const calls = message?.tool_calls?.map(({ args }) => JSON.stringify(args)) ?? [];
  return {
    input: used('input_tokens') ?? count(valueAt(about, 'tokenUsage', 'promptTokens')),
    output: used('output_tokens') ?? count(valueAt(about, 'tokenUsage', 'completionTokens')),
    cache_read: used('input_token_details', 'cache_read'),
    cache_write: used('input_token_details', 'cache_creation'),
    cache_write_hour: count(valueAt(about, 'usage', 'cache_creation', 'ephemeral_1h_input_tokens')),
    reasoning: used('output_token_details', 'reasoning'),
    input_audio: used('input_token_details', 'audio'),
    output_audio: used('output_token_details', 'audio'),
    web_searches: count(valueAt(about, 'usage', 'server_tool_use', 'web_search_requests')),
    received_bytes: Buffer.byteLength([answer?.text, ...calls].join('')),
    model: firstText(about.model_name, about.model),
    tier: firstText(about.service_tier),
    speed: firstText(valueAt(about, 'usage', 'speed')),
    region: firstText(valueAt(about, 'usage', 'inference_geo')),
  };
}

/** Whether an answer has ended at a limit of its length. The chunks of a stream may repeat the reason. */
export const isCutOff = ({ generations }: LLMResult): boolean =>
  generations.flat().some((answer) => {
    const about = { ...answer.generationInfo, ...(answer as Partial<ChatGeneration>).message?.response_metadata };
    return ENDINGS.some((path) => CUT_OFF.test(String(valueAt(about, ...path))));
  });
