// A language model for versions 6 and 7 of the AI SDK that answers from a script, for tests and demonstrations.
import { hash } from 'node:crypto';
import { InvalidInput } from '../../base/errors/errors.js';
import { propertyOf } from '../../base/errors/record.js';
import { show } from '../../base/names.js';
import { type Clock, sleep, systemClock } from '../../base/time/clock.js';
import { type Duration, plainTimes } from '../../base/time/temporal.js';
import { checkOptions } from '../../base/validation/options.js';
import { partsOf } from '../../integrations/ai/answer.js';
import { SCRIPTED_PROVIDER } from '../../integrations/ai/prices.js';
import { type Answer, type Message, type ModelRequest, type Part, textOf } from '../../integrations/ai/protocol.js';

const CHARACTERS_PER_TOKEN = 4;

/** A string is short for `{ text }`. */
export type ScriptedReply = string | ScriptedAnswer;

export interface ScriptedAnswer {
  /** The model's reasoning. */
  readonly reasoning?: string;
  /** The text of the answer. */
  readonly text?: string;
  /** The tools that the model calls. */
  readonly toolCalls?: readonly { readonly name: string; readonly input?: unknown; readonly id?: string }[];
  /** In tokens. Default: one for every four characters. */
  readonly usage?: { readonly input?: number; readonly output?: number };
  /** Fails the call. A stream first delivers the rest of the reply. */
  readonly error?: Error;
  /** Pauses the reply until it is released or aborted: before it begins, or after this number of words. */
  readonly hold?: boolean | number;
}

export interface ScriptedRequest {
  /** The text of the last user message. */
  readonly text: string;
  /** The results of the tool calls since that message. The `output` of a failed call is its error message. */
  readonly toolResults: readonly { readonly name: string; readonly output: unknown; readonly isError: boolean }[];
  /** The names of the tools that the model may call. */
  readonly tools: readonly string[];
  /** All messages, as a provider receives them. */
  readonly prompt: readonly Message[];
}

/** The replies in the order of the calls, or a function that replies to each request. */
export type Script = readonly ScriptedReply[] | ((request: ScriptedRequest) => ScriptedReply | Promise<ScriptedReply>);

export interface ScriptedModelOptions {
  /** Default: 'scripted'. */
  readonly modelId?: string;
  /** The time before each word of a stream. Default: 0. */
  readonly delayMs?: Duration;
  /** Measures `delayMs`, such as the clock of a ManualWorld. Default: real time. */
  readonly clock?: Clock;
}

type Content =
  | { type: 'text'; text: string }
  | { type: 'reasoning'; text: string }
  | { type: 'tool-call'; toolCallId: string; toolName: string; input: string };

interface Generated extends Pick<Answer, 'finishReason'> {
  readonly content: Content[];
  readonly usage: Omit<Answer['usage'], 'raw'>;
  readonly warnings: never[];
}

export interface ScriptedModel {
  /** The version of the AI SDK's model interface. */
  readonly specificationVersion: 'v3';
  /** The name of the provider. */
  readonly provider: string;
  /** The option `modelId`. */
  readonly modelId: string;
  /** Required by the AI SDK. */
  readonly supportedUrls: Record<string, RegExp[]>;
  /** Every call so far, including those that failed. */
  readonly requests: readonly ScriptedRequest[];
  /** Waits until a reply with `hold` has paused, and resolves to the function that releases it. */
  held(): Promise<() => void>;
  /** Called by the AI SDK for a whole answer. */
  doGenerate(request: object): Promise<Generated>;
  /** The parts are typed `never`, which fits the stream of either version of the SDK. */
  doStream(request: object): Promise<{ stream: ReadableStream<never> }>;
}

/** `script`: one reply for each call, in order, or a function that computes the reply. */
export function scriptedModel(script: Script, options: ScriptedModelOptions = {}): ScriptedModel {
  if (typeof script !== 'function' && !Array.isArray(script))
    throw InvalidInput('The script of a model', `${show(script)} is neither a list of replies nor a function`);
  checkOptions('scriptedModel', options, { modelId: true, delayMs: true, clock: true });
  const { modelId = 'scripted', delayMs = 0, clock = systemClock } = plainTimes(options);
  const requests: ScriptedRequest[] = [];
  const holds = new Holds();

  async function replyTo(sent: ModelRequest): Promise<ScriptedAnswer> {
    sent.abortSignal?.throwIfAborted();
    const request = requestOf(sent);
    const count = requests.push(request);
    const given = typeof script === 'function' ? await script(request) : script[count - 1];
    if (given === undefined || given === null)
      throw InvalidInput(
        'The script of the model',
        `it has no reply for call ${count}, whose last user message is ${show(request.text)}. Add a reply; the results of tools need one too`,
      );
    const reply = typeof given === 'string' ? { text: given } : given;
    checkOptions('a scripted reply', reply, {
      reasoning: true,
      text: true,
      toolCalls: true,
      usage: true,
      error: true,
      hold: true,
    });
    return reply;
  }

  async function* stream(reply: ScriptedAnswer, { prompt, abortSignal }: ModelRequest): AsyncGenerator<Part> {
    let untilHold = reply.hold === true ? 0 : reply.hold === false ? undefined : reply.hold;
    for (const part of partsOf(answerOf(reply, prompt)).flatMap(inWords)) {
      if (untilHold !== undefined && (untilHold <= 0 || part.type === 'finish')) {
        untilHold = undefined;
        await holds.pause(abortSignal);
      }
      if (isWord(part) && delayMs > 0) await sleep(clock, delayMs);
      abortSignal?.throwIfAborted();
      yield part.type === 'finish' && reply.error ? { type: 'error', error: reply.error } : part;
      if (isWord(part) && untilHold !== undefined) untilHold -= 1;
    }
  }

  return {
    specificationVersion: 'v3',
    provider: SCRIPTED_PROVIDER,
    modelId,
    supportedUrls: {},
    requests,
    held: () => holds.next(),
    async doGenerate(request: ModelRequest) {
      const reply = await replyTo(request);
      if (isHeld(reply)) await holds.pause(request.abortSignal);
      if (reply.error) throw reply.error;
      return answerOf(reply, request.prompt);
    },
    async doStream(request: ModelRequest) {
      const reply = await replyTo(request);
      if (reply.error && !isHeld(reply) && contentOf(reply, []).length === 0) throw reply.error;
      return { stream: ReadableStream.from(stream(reply, request)) as ReadableStream<never> };
    },
  };
}

const isHeld = ({ hold }: ScriptedAnswer): boolean => hold !== undefined && hold !== false;
const isWord = ({ type }: Part): boolean => type === 'text-delta' || type === 'reasoning-delta';

const inWords = (part: Part): Part[] =>
  isWord(part)
    ? String(part.delta)
        .split(/(?<=\s)(?=\S)/)
        .map((delta) => ({ ...part, delta }))
    : [part];

function requestOf({ prompt, tools = [] }: ModelRequest): ScriptedRequest {
  const asked = prompt.findLastIndex(({ role }) => role === 'user');
  const partsIn = ({ content }: Message) => (typeof content === 'string' ? [] : content);
  const results = prompt
    .slice(asked + 1)
    .flatMap(partsIn)
    .filter(({ type }) => type === 'tool-result');
  return {
    text: asked < 0 ? '' : textOf(partsIn(prompt[asked]!)),
    toolResults: results.map(({ toolName, output }) => ({
      name: String(toolName),
      output: propertyOf(output, 'value') ?? propertyOf(output, 'reason') ?? null,
      isError: /^error-|-denied$/.test(String(propertyOf(output, 'type'))),
    })),
    tools: tools.map(({ name }) => String(name)),
    prompt,
  };
}

function contentOf({ reasoning, text, toolCalls = [] }: ScriptedAnswer, prompt: readonly Message[]): Content[] {
  // Ids are repeatable, and still differ between the turns of a conversation that several processes answer.
  const digest = hash('sha256', JSON.stringify(prompt)).slice(0, 12);
  return [
    ...(reasoning ? [{ type: 'reasoning' as const, text: reasoning }] : []),
    ...(text ? [{ type: 'text' as const, text }] : []),
    ...toolCalls.map(({ name, input = {}, id }, i) => ({
      type: 'tool-call' as const,
      toolCallId: id ?? `call_${digest}_${i}`,
      toolName: name,
      input: JSON.stringify(input),
    })),
  ];
}

function answerOf(reply: ScriptedAnswer, prompt: readonly Message[]): Generated {
  const content = contentOf(reply, prompt);
  const written = content.map((part) => (part.type === 'tool-call' ? part.input : part.text)).join('');
  const tokensIn = (text: string) => Math.ceil(text.length / CHARACTERS_PER_TOKEN);
  const { input = tokensIn(JSON.stringify(prompt)), output = tokensIn(written) } = reply.usage ?? {};
  const reason = reply.toolCalls?.length ? 'tool-calls' : 'stop';
  return {
    content,
    finishReason: { unified: reason, raw: reason },
    usage: {
      inputTokens: { total: input, noCache: input, cacheRead: 0, cacheWrite: 0 },
      outputTokens: { total: output, text: undefined, reasoning: undefined },
    },
    warnings: [],
  };
}

/** Gives each paused reply to one caller of next(), in order. */
class Holds {
  readonly #releases = new Set<() => void>();
  readonly #callers: ((release: () => void) => void)[] = [];

  pause(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const abort = (): void => {
        this.#releases.delete(release);
        reject(signal!.reason);
      };
      const release = (): void => {
        signal?.removeEventListener('abort', abort);
        resolve();
      };
      signal?.addEventListener('abort', abort, { once: true });
      const caller = this.#callers.shift();
      if (caller) caller(release);
      else this.#releases.add(release);
    });
  }

  async next(): Promise<() => void> {
    const [release] = this.#releases;
    if (release === undefined) return new Promise((resolve) => this.#callers.push(resolve));
    this.#releases.delete(release);
    return release;
  }
}
