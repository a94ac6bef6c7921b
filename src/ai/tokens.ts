// Counts the tokens of a call: as its provider reports them, or by estimate.
import { propertyOf } from '../base/errors/record.js';
import type { Answer, ModelRequest, Part } from './protocol.js';

/** `input` includes both kinds of cached tokens, and `output` includes `reasoning`. */
export interface Tokens {
  readonly input: number;
  readonly output: number;
  readonly cacheRead?: number;
  readonly cacheWrite?: number;
  /** The part of `cacheWrite` that Anthropic keeps for an hour. */
  readonly cacheWriteHour?: number;
  readonly reasoning?: number;
  /** The provider did not report all of the usage. */
  readonly estimated?: true;
}

const USUAL_BYTES_PER_TOKEN = 4;
/** Code, numbers and most languages other than English need more tokens than usual. */
const MIN_BYTES_PER_TOKEN = 2;
/** The size of an image or document says little about its tokens. */
const FILE_TOKENS = 2000;
/** Providers add instructions of their own to a request with tools. */
const TOOL_USE_TOKENS = 800;

function estimate(value: unknown, bytesPerToken: number): number {
  let files = 0;
  const text = JSON.stringify(value, (_name, each: Part) => {
    const isFile = typeof each?.mediaType === 'string' && 'data' in each;
    if (isFile) files += 1;
    return isFile ? undefined : each;
  });
  return Math.ceil(Buffer.byteLength(text) / bytesPerToken) + files * FILE_TOKENS;
}

const inputOf = ({ prompt, tools, responseFormat }: ModelRequest): unknown => [prompt, tools, responseFormat];

/** A generous estimate, for a reservation. */
export const maxInputTokens = (request: ModelRequest): number =>
  estimate(inputOf(request), MIN_BYTES_PER_TOKEN) + (request.tools?.length ? TOOL_USE_TOKENS : 0);

/** Whether the request asks Anthropic to cache a part of it for an hour, which has a higher price. */
export function writesForAnHour({ prompt, tools = [], providerOptions }: ModelRequest): boolean {
  const parts = prompt.flatMap(({ content }) => (typeof content === 'string' ? [] : content));
  const options = [...prompt, ...parts, ...tools].map((each) => propertyOf(each, 'providerOptions'));
  return JSON.stringify([providerOptions, options]).includes('"ttl":"1h"');
}

/** Anthropic's provider package adds the budget for thinking to `maxOutputTokens`. */
export function thinkingTokens({ providerOptions }: ModelRequest): number {
  return count(propertyOf(propertyOf(propertyOf(providerOptions, 'anthropic'), 'thinking'), 'budgetTokens')) ?? 0;
}

/** Compatible servers report all kinds of values. */
const count = (value: unknown): number | undefined =>
  typeof value === 'number' && value >= 0 && value < 1e9 ? Math.ceil(value) : undefined;

/** `answer` may be incomplete. */
export function tokensOf(request: ModelRequest, { content, usage }: Partial<Answer>): Tokens {
  // A provider package may report a missing count as 0, but no prompt is empty.
  const reported = count(usage?.inputTokens.total) || undefined;
  const written = count(usage?.outputTokens.total) || (reported && count(usage?.outputTokens.total));
  const texts = content?.map((part) => part.text ?? part.input ?? '').join('') ?? '';
  const visible = written ?? Math.ceil(Buffer.byteLength(texts) / USUAL_BYTES_PER_TOKEN);
  const reasoning = count(usage?.outputTokens.reasoning) ?? 0;
  // Some servers do not include reasoning in their output.
  const output = reasoning > visible ? visible + reasoning : visible;
  // Some report only the total, and some include reasoning in nothing else.
  const total = count(propertyOf(usage?.raw, 'total_tokens')) || undefined;
  const input =
    reported ?? (total === undefined ? estimate(inputOf(request), USUAL_BYTES_PER_TOKEN) : Math.max(0, total - output));
  const cacheRead = Math.min(input, count(usage?.inputTokens.cacheRead) ?? 0);
  const cacheWrite = Math.min(input - cacheRead, count(usage?.inputTokens.cacheWrite) ?? 0);
  const hour = count(propertyOf(propertyOf(usage?.raw, 'cache_creation'), 'ephemeral_1h_input_tokens')) ?? 0;
  return {
    input,
    output: total === undefined ? output : Math.max(written === undefined ? 0 : output, total - input),
    cacheRead,
    cacheWrite,
    ...(hour > 0 && { cacheWriteHour: Math.min(hour, cacheWrite) }),
    reasoning,
    ...((reported === undefined || written === undefined) && { estimated: true }),
  };
}
