// Reads the requests and responses of providers: chats in the formats of OpenAI and Anthropic, and embeddings in any. Pure
// functions.
import type { Description } from '../ai/described.js';
import type { ReportedUsage } from '../ai/remote-contract.js';
import { count, valueAt } from '../ai/tokens.js';
import { describePrompt, describeTexts, type Fields, firstText } from './model-calls.js';

const CHAT_PATH = /\/(completions|responses|messages)$/;
/** Such as /v1/embeddings, /v2/embed, /v1/embedding/text, or models/NAME:batchEmbedContents. */
const EMBEDDING_PATH = /\/embed(dings?(\/text)?)?$|:(batchE|e)mbedContents?$|embedding[^/]*:predict$/;
const MODEL_IN_PATH = /\/models\/([^/:]+):/;
const TEXT_FIELDS = ['input', 'inputs', 'texts', 'prompt', 'content', 'requests', 'instances'];
/** No embedding model has fewer. */
const MIN_DIMENSIONS = 64;
const DATA_URL = /^data:(\w+\/[\w.+-]+);base64,/;

export const isPaidPath = (url: string): boolean =>
  [CHAT_PATH, EMBEDDING_PATH].some((path) => path.test(URL.parse(url)?.pathname ?? ''));

/** undefined: the body asks no model. */
export function describeRequest(url: string, body: unknown): Description | undefined {
  const { model: name, messages, input, prompt, system, instructions } = Object(body);
  const { pathname, origin } = new URL(url);
  if (EMBEDDING_PATH.test(pathname)) return describeEmbeddingRequest(pathname, origin, Object(body));
  const asked: unknown = messages ?? input ?? prompt;
  if (typeof name !== 'string' || asked === undefined) return undefined;
  const model = { provider: pathname.endsWith('/messages') ? 'anthropic' : 'openai', name, url: origin };
  const items = [asked, system ?? instructions ?? []].flat();
  const blocks = items.flatMap((item) => valueAt(item, 'content') ?? item).map(blockOf);
  return { model, prompt: describePrompt(blocks, items.length, body as Fields) };
}

function describeEmbeddingRequest(path: string, url: string, body: Fields): Description | undefined {
  const inPath = MODEL_IN_PATH.exec(path)?.[1];
  const name = firstText(inPath, body.model, body.model_id);
  const asked = TEXT_FIELDS.map((field) => body[field]).find((value) => value !== undefined);
  if (name === undefined || asked === undefined) return undefined;
  // A model that OpenAI lacks is priced by its name.
  return describeTexts(textsIn(asked), { provider: inPath === undefined ? 'openai' : 'google', name, url });
}

/** Google repeats the model beside each text. */
function textsIn(value: unknown): string[] {
  if (typeof value !== 'object' || value === null) return [String(value)];
  return Object.entries(value).flatMap(([field, inner]) => (field === 'model' ? [] : textsIn(inner)));
}

/** Whether a result is the vector of a text or a list of them, possibly under a provider's name for that. */
export function isEmbedding(result: unknown): boolean {
  const { id, ids, embedding, embeddings = embedding ?? result } = Object(result);
  const isStored = (embedding === undefined ? ids : id) !== undefined;
  const vector = Array.isArray(embeddings?.[0]) ? embeddings[0] : embeddings;
  const isNumeric = Array.isArray(vector) && vector.length >= MIN_DIMENSIONS && vector.every(Number.isFinite);
  return !isStored && isNumeric && !vector.every(Number.isInteger) && isAroundZero(vector);
}

/** About half of an embedding's components are negative, unlike prices, scores and most other measurements. */
function isAroundZero(values: readonly number[]): boolean {
  const negativeShare = values.filter((value) => value < 0).length / values.length;
  return negativeShare > 0.1 && negativeShare < 0.9;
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
  const hasVector = valueAt(response, 'data', '0', 'embedding') !== undefined;
  const isPaid = hasVector || usage.output !== undefined || usage.received_bytes > 0;
  // A model that OpenAI lacks is priced by its name.
  return isPaid && usage.model !== undefined ? describeTexts([], { provider: 'openai', name: usage.model }) : undefined;
}
