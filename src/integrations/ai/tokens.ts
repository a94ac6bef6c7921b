// Counts what a call has used: as its provider reports it, or by estimate.
import { propertyOf } from '../../base/errors/record.js';
import { usualInput } from './estimate.js';
import type { Answer, ModelRequest, Usage } from './protocol.js';

export const MEDIA = ['audio', 'image', 'video'] as const;
/** The part of a count that is not text. */
export type Media = Readonly<Partial<Record<(typeof MEDIA)[number], number>>>;

/** `input` includes both kinds of cached tokens, and `output` includes `reasoning`. */
export interface Tokens {
  readonly input: number;
  readonly output: number;
  readonly cacheRead?: number;
  readonly cacheWrite?: number;
  /** The part of `cacheWrite` that Anthropic keeps for an hour. */
  readonly cacheWriteHour?: number;
  readonly reasoning?: number;
  /** Includes `cacheReadMedia`. */
  readonly inputMedia?: Media;
  readonly cacheReadMedia?: Media;
  readonly outputMedia?: Media;
  /** Calls of the provider's own tools that have a fee. */
  readonly webSearches?: number;
  readonly fileSearches?: number;
  /** The provider did not report all of the usage. */
  readonly estimated?: true;
}

const USUAL_BYTES_PER_TOKEN = 4;
/** Models that bill reasoning of which their streams may show nothing. */
export const HIDES_REASONING = /(^|[/.])(o\d|gpt-[5-9]|gemini-(2\.5|[3-9])|grok-[4-9])/;

/** Compatible servers report all kinds of values. */
export const count = (value: unknown): number | undefined =>
  typeof value === 'number' && value >= 0 && value < 1e9 ? Math.ceil(value) : undefined;

export const valueAt = (value: unknown, ...path: string[]): unknown => path.reduce(propertyOf, value);

/**
 * `answer` may be incomplete. `sent`: the usage in the provider's format, as far as it has arrived. `unseen`: the output
 * to assume at least, unless the answer reports it.
 */
export function tokensOf(
  request: ModelRequest,
  answer: Partial<Answer>,
  modelId: string,
  sent?: object,
  unseen = 0,
): Tokens {
  const raw = { ...sent, ...answer.usage?.raw };
  const iterated = iteratedTokens(raw, iterationsIn(answer, sent));
  const totals = { ...totalsOf(request, answer, modelId, raw, unseen), ...iterated };
  const { input, output, cacheRead, cacheWrite, reasoning, cacheWriteHour: hour = hourIn(raw) } = totals;
  const details = (...names: string[]): unknown[] => names.flatMap((name) => valueAt(sent, name) ?? valueAt(raw, name));
  const cacheReadMedia = mediaIn(details('cacheTokensDetails'), cacheRead);
  const given = details('prompt_tokens_details', 'input_tokens_details', 'promptTokensDetails');
  const inputMedia = mediaIn(given, input - cacheRead - cacheWrite, cacheReadMedia);
  const written = details('completion_tokens_details', 'output_tokens_details', 'candidatesTokensDetails');
  const outputMedia = mediaIn(written, output - reasoning);
  const webSearches = webSearchesOf(request, answer, modelId, raw);
  const fileSearches = callsOf(/\.file_search/, request, answer);
  return {
    ...totals,
    ...(hour > 0 && { cacheWriteHour: Math.min(hour, cacheWrite) }),
    ...(inputMedia && { inputMedia }),
    ...(cacheReadMedia && { cacheReadMedia }),
    ...(outputMedia && { outputMedia }),
    ...(webSearches > 0 && { webSearches }),
    ...(fileSearches > 0 && { fileSearches }),
  };
}

/** The calls of Anthropic's advisor tool. No total includes them, and they have the rates of their own model. */
export function advisorsOf(answer: Partial<Answer>, sent?: object): { modelId: string; tokens: Tokens }[] {
  return iterationsIn(answer, sent)
    .filter(({ type }) => type === 'advisor_message')
    .map((each) => ({ modelId: String(each.model), tokens: sumOf([each]) }));
}

/** One inference within a request to Anthropic, with its usage in Anthropic's format. */
interface Iteration {
  readonly type?: unknown;
  readonly model?: unknown;
}

function iterationsIn({ usage }: Partial<Answer>, sent: object | undefined): Iteration[] {
  const iterations = propertyOf(sent, 'iterations') ?? propertyOf(usage?.raw, 'iterations');
  return Array.isArray(iterations) ? iterations.map(Object) : [];
}

const hourIn = (raw: object): number => count(valueAt(raw, 'cache_creation', 'ephemeral_1h_input_tokens')) ?? 0;

function sumOf(usages: readonly object[]) {
  const sum = (read: (usage: object) => unknown): number =>
    usages.reduce((total, usage) => total + (count(read(usage)) ?? 0), 0);
  return {
    input: sum((usage) => inputsIn(usage).total),
    output: sum((usage) => propertyOf(usage, 'output_tokens')),
    cacheRead: sum((usage) => inputsIn(usage).cacheRead),
    cacheWrite: sum((usage) => inputsIn(usage).cacheWrite),
    cacheWriteHour: sum((usage) => Math.min(hourIn(usage), inputsIn(usage).cacheWrite!)),
  };
}

/** Anthropic's totals exclude compaction, and the provider package does not add up the cache use of iterations. */
function iteratedTokens(raw: object, iterations: readonly Iteration[]): Partial<Tokens> {
  if (iterations.length < 2) return {};
  const ofType = (type: string): Iteration[] => iterations.filter((each) => each.type === type);
  // After a fallback on the server, the totals describe the answer, and the messages the attempt that was blocked.
  const messages = ofType('fallback_message').length > 0 ? [] : ofType('message');
  const answered = sumOf(messages).input > sumOf([raw]).input ? messages : [raw];
  const { cacheWriteHour, ...totals } = sumOf([...answered, ...ofType('compaction')]);
  const output = Math.max(sumOf(messages).output, sumOf([raw]).output) + sumOf(ofType('compaction')).output;
  return totals.input === 0 ? {} : { ...totals, output, ...(cacheWriteHour > 0 && { cacheWriteHour }) };
}

function totalsOf(
  request: ModelRequest,
  { content, usage }: Partial<Answer>,
  modelId: string,
  raw: object,
  unseen: number,
) {
  // A provider package may report a missing count as 0, but no prompt is empty.
  const inputs = count(usage?.inputTokens.total) ? usage!.inputTokens : inputsIn(raw);
  const reported = count(inputs.total) || undefined;
  const written = count(usage?.outputTokens.total) || (reported && count(usage?.outputTokens.total));
  const texts = content?.map((part) => part.text ?? part.input ?? '').join('') ?? '';
  const visible = written ?? Math.ceil(Buffer.byteLength(texts) / USUAL_BYTES_PER_TOKEN);
  const reasoning = count(usage?.outputTokens.reasoning) ?? 0;
  // Some servers do not include reasoning in their output.
  const output = reasoning > visible ? visible + reasoning : visible;
  // Some report only the total, and some include reasoning in nothing else.
  const total = count(propertyOf(raw, 'total_tokens')) || undefined;
  const prompt = reported ?? (total === undefined ? usualInput(request, modelId) : Math.max(0, total - output));
  // Gemini counts the results of its own tools separately.
  const input = prompt + (count(propertyOf(raw, 'toolUsePromptTokenCount')) ?? 0);
  const cacheRead = Math.min(input, count(inputs.cacheRead) ?? 0);
  const whole = total === undefined ? output : Math.max(written === undefined ? 0 : output, total - input);
  return {
    input,
    output: written === undefined ? Math.max(whole, unseen) : whole,
    cacheRead,
    cacheWrite: Math.min(input - cacheRead, count(inputs.cacheWrite) ?? 0),
    reasoning: Math.min(whole, reasoning),
    ...((reported === undefined || written === undefined) && { estimated: true as const }),
  };
}

/** The input that a stream had reported when it broke off. */
function inputsIn(raw: object): Partial<Usage['inputTokens']> {
  const at = (...path: string[]): number => count(valueAt(raw, ...path)) ?? 0;
  // Only Anthropic's `input_tokens` exclude the cached ones.
  const [read, cacheWrite] = [at('cache_read_input_tokens'), at('cache_creation_input_tokens')];
  return {
    total: at('prompt_tokens') || at('promptTokenCount') || at('input_tokens') + read + cacheWrite,
    cacheRead:
      read ||
      at('cachedContentTokenCount') ||
      at('prompt_tokens_details', 'cached_tokens') ||
      at('input_tokens_details', 'cached_tokens'),
    cacheWrite,
  };
}

/**
 * `details`: OpenAI's `{ audio_tokens }` or Gemini's `{ modality, tokenCount }`. They include `cached`, and at most
 * `room` further tokens.
 */
function mediaIn(details: readonly unknown[], room: number, cached: Media = {}): Media | undefined {
  const found = MEDIA.flatMap((medium) => {
    const counts = details.map((each) =>
      propertyOf(each, 'modality') === medium.toUpperCase()
        ? propertyOf(each, 'tokenCount')
        : propertyOf(each, `${medium}_tokens`),
    );
    const base = cached[medium] ?? 0;
    const further = Math.min(room, Math.max(0, ...counts.map((each) => (count(each) ?? 0) - base)));
    room -= further;
    return base + further > 0 ? [[medium, base + further]] : [];
  });
  return found.length > 0 ? Object.fromEntries(found) : undefined;
}

function webSearchesOf(request: ModelRequest, answer: Partial<Answer>, modelId: string, raw: object): number {
  const queries = Object.values(Object(answer.providerMetadata))
    .map((metadata) => valueAt(metadata, 'groundingMetadata', 'webSearchQueries'))
    .find(Array.isArray);
  // Before version 3, Gemini has one fee for all searches of a request.
  if (queries !== undefined) return /gemini-[12]/.test(modelId) ? Math.min(1, queries.length) : queries.length;
  return count(valueAt(raw, 'server_tool_use', 'web_search_requests')) ?? callsOf(/\.web_search/, request, answer);
}

/** Counts the results of the provider's tools with such an id. Opening a page that was found is no search. */
function callsOf(tool: RegExp, { tools = [] }: ModelRequest, { content = [] }: Partial<Answer>): number {
  const names = tools.filter(({ type, id }) => type === 'provider' && tool.test(String(id))).map(({ name }) => name);
  return content.filter(
    ({ type, toolName, isError, result }) =>
      type === 'tool-result' &&
      names.includes(toolName) &&
      !isError &&
      (valueAt(result, 'action', 'type') ?? 'search') === 'search',
  ).length;
}
