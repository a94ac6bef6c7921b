// Reads the requests and responses of providers, in the formats of OpenAI and Anthropic. Pure functions.
import type { Description } from '../ai/described.js';
import type { ReportedUsage } from '../ai/remote-contract.js';
import { count, valueAt } from '../ai/tokens.js';
import { describePrompt, describeTexts, type Fields, firstText } from './model-calls.js';

const PAID_PATH = /\/(embeddings|completions|responses|messages)$/;
const DATA_URL = /^data:(\w+\/[\w.+-]+);base64,/;

export const isPaidPath = (url: string): boolean => PAID_PATH.test(URL.parse(url)?.pathname ?? '');

/** undefined: the body asks no model. */
export function describeRequest(url: string, body: unknown): Description | undefined {
  const { model: name, messages, input, prompt, system, instructions } = Object(body);
  const { pathname, origin } = new URL(url);
  const isEmbedding = pathname.endsWith('/embeddings');
  const asked: unknown = isEmbedding ? input : (messages ?? input ?? prompt);
  if (typeof name !== 'string' || asked === undefined) return undefined;
  const model = { provider: pathname.endsWith('/messages') ? 'anthropic' : 'openai', name, url: origin };
  const items = [asked, system ?? instructions ?? []].flat();
  if (isEmbedding) return describeTexts(items.map(String), model);
  const blocks = items.flatMap((item) => valueAt(item, 'content') ?? item).map(blockOf);
  return { model, prompt: describePrompt(blocks, items.length, body as Fields) };
}

/** In LangChain's form, as far as an estimate needs it. The Base64 of a file must not count as text. */
function blockOf(part: unknown): Fields {
  if (typeof part === 'string') return { text: part };
  const { type, image_url, file, file_data, source, input_audio } = Object(part);
  const inline = firstText(image_url?.url, image_url, file?.file_data, file_data) ?? '';
  const mimeType = DATA_URL.exec(inline)?.[1] ?? source?.media_type;
  if (input_audio !== undefined) return { type: 'audio' };
  if (/image/.test(type)) return { type: 'image', mimeType };
  return mimeType === undefined || source?.type === 'text' ? Object(part) : { type: 'file', mimeType };
}

export const NOTHING_SEEN: ReportedUsage = { received_bytes: 0 };

/** Adds what a whole response, or one event of a stream, reports. */
export function usageAfter(seen: ReportedUsage, event: unknown): ReportedUsage {
  const type = valueAt(event, 'type');
  const whole = (type === 'message_start' ? valueAt(event, 'message') : valueAt(event, 'response')) ?? event;
  const used = (...paths: string[]): number | undefined =>
    paths.map((path) => count(valueAt(whole, 'usage', ...path.split('.')))).find(Boolean);
  // Unlike OpenAI, Anthropic omits these from the input.
  const read = used('cache_read_input_tokens');
  const written = used('cache_creation_input_tokens');
  const input = used('prompt_tokens', 'promptTokens', 'input_tokens', 'total_tokens');
  // The start of Anthropic's stream counts only the first token.
  const output = type === 'message_start' ? undefined : used('completion_tokens', 'output_tokens');
  const cached = used('prompt_tokens_details.cached_tokens', 'input_tokens_details.cached_tokens');
  return {
    input: input === undefined ? seen.input : input + (read ?? 0) + (written ?? 0),
    output: output ?? seen.output,
    cache_read: read ?? cached ?? seen.cache_read,
    cache_write: written ?? seen.cache_write,
    model: firstText(valueAt(whole, 'model'), seen.model),
    tier: firstText(valueAt(whole, 'service_tier'), valueAt(whole, 'usage', 'service_tier'), seen.tier),
    received_bytes: seen.received_bytes + Buffer.byteLength(writtenIn(event)),
  };
}

function writtenIn(event: unknown): string {
  const { choices, delta } = Object(event);
  const parts = Array.isArray(choices) ? choices.map((choice) => choice?.delta ?? choice?.message ?? choice) : [delta];
  const texts = parts.map((part) => {
    const { content, text, partial_json, thinking, tool_calls } = Object(part);
    const calls = Array.isArray(tool_calls) ? tool_calls.map((call) => call?.function?.arguments) : [];
    return [firstText(part, content, text, partial_json, thinking), ...calls];
  });
  return texts.flat().join('');
}

/** The call of which only this response was seen. undefined: it is neither an answer nor an embedding. */
export function describeResponse(usage: ReportedUsage, response?: unknown): Description | undefined {
  const isEmbedding = valueAt(response, 'data', '0', 'embedding') !== undefined;
  const isPaid = isEmbedding || usage.output !== undefined || usage.received_bytes > 0;
  // A model that OpenAI lacks is priced by its name.
  return isPaid && usage.model !== undefined ? describeTexts([], { provider: 'openai', name: usage.model }) : undefined;
}
