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
const LIMITS = ['max_tokens', 'max_completion_tokens', 'max_output_tokens'];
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
/** OpenAI's limit for one request. */
const MAX_EMBEDDED_TOKENS = 300_000;

const firstText = (...values: unknown[]): string | undefined =>
  values.find((value): value is string => typeof value === 'string' && value !== '');

export function describeCall(
  serialized: unknown,
  messages: readonly BaseMessage[],
  parameters: Fields,
  metadata: Fields,
): Description {
  const provider = firstText(metadata.ls_provider, parameters._type) ?? 'unknown';
  const setting = (...path: string[]): unknown => valueAt(serialized, 'kwargs', ...path);
  const blocks = messages.flatMap((message) => message.contentBlocks as readonly object[] as readonly Fields[]);
  const mediumOf = ({ type }: Fields): string | undefined => FILES[String(type)];
  const tools: readonly Fields[] = Array.isArray(parameters.tools) ? parameters.tools : [];
  const parts = [...blocks.filter((block) => !mediumOf(block)), ...tools, parameters.response_format ?? []].flat();
  const text = parts.map((part) => firstText(valueAt(part, 'text')) ?? JSON.stringify(part)).join('\n');
  const limit = [metadata.ls_max_tokens, ...LIMITS.map((name) => parameters[name])].map(count).find(Boolean);
  return {
    model: {
      provider: PROVIDERS[provider] ?? provider,
      name: firstText(metadata.ls_model_name, parameters.model, parameters.model_name) ?? provider,
      url: firstText(setting('configuration', 'baseURL'), setting('anthropic_api_url'), setting('base_url')),
    },
    prompt: {
      sample: text.slice(0, SAMPLE_CHARACTERS),
      bytes: Buffer.byteLength(text),
      messages: Math.max(1, messages.length),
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
    },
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

/** The model and usage of a provider's response. undefined: it is no embedding or answer in the format of OpenAI or Anthropic. */
export function paidCallIn(response: unknown): { described: Description; usage: ReportedUsage } | undefined {
  const name = firstText(valueAt(response, 'model'));
  const used = (...fields: string[]) => fields.map((field) => count(valueAt(response, 'usage', field))).find(Boolean);
  const output = used('completion_tokens', 'output_tokens') ?? 0;
  if (name === undefined || (output === 0 && valueAt(response, 'data', '0', 'embedding') === undefined))
    return undefined;
  const input = used('prompt_tokens', 'promptTokens', 'input_tokens', 'total_tokens');
  // The next request is assumed to be as large. A model that OpenAI lacks is priced by its name.
  const texts = [' the'.repeat(Math.min(input ?? 0, MAX_EMBEDDED_TOKENS))];
  const { model, prompt } = describeTexts(texts, { provider: 'openai', name });
  return {
    described: { model, prompt: { ...prompt, max_output_tokens: Math.max(1, output) } },
    usage: { input, output, received_bytes: 0 },
  };
}

function describeTexts(texts: readonly string[], model: Description['model']): Description {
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
