// A model without a server, for tests on a manual clock. Its answer is a function of the prompt.
import type {
  LanguageModelV3,
  LanguageModelV3CallOptions,
  LanguageModelV3Content,
  LanguageModelV3Prompt,
} from '@ai-sdk/provider';
import { jsonSchema, tool } from 'ai';
import type { Context } from 'muster';
import type { Attempt } from '../../../src/core/worker/attempt/attempt.js';
import { partsOf } from '../../../src/integrations/ai/answer.js';

export interface Asked {
  /** The first user message. */
  readonly question: string;
  /** The results of all tool calls so far, as text. */
  readonly results: readonly string[];
}

/** A text, or tool calls. Every answer numbers the calls without an id from 0, as some providers do. */
export type Reply = string | readonly (readonly [name: string, input: object, id?: string])[];

function askedBy(prompt: LanguageModelV3Prompt): Asked {
  const [first] = prompt.find((message) => message.role === 'user')!.content;
  const results = prompt
    .flatMap((message) => (message.role === 'tool' ? message.content : []))
    .map((part) => Object(Object(part).output).value)
    .map((value) => (typeof value === 'string' ? value : JSON.stringify(value)));
  return { question: Object(first).text, results };
}

export function scripted(
  script: (asked: Asked, request: LanguageModelV3CallOptions) => Reply | Promise<Reply>,
): LanguageModelV3 & { calls: Asked[] } {
  const calls: Asked[] = [];
  const doGenerate = async (request: LanguageModelV3CallOptions) => {
    const { prompt } = request;
    calls.push(askedBy(prompt));
    const reply = await script(askedBy(prompt), request);
    const content: LanguageModelV3Content[] =
      typeof reply === 'string'
        ? [{ type: 'text', text: reply }]
        : reply.map(([toolName, input, id], i) => ({
            type: 'tool-call',
            toolCallId: id ?? `call_${i}`,
            toolName,
            input: JSON.stringify(input),
          }));
    return {
      content,
      finishReason: { unified: typeof reply === 'string' ? ('stop' as const) : ('tool-calls' as const), raw: 'stop' },
      usage: {
        inputTokens: { total: 10, noCache: 10, cacheRead: 0, cacheWrite: 0 },
        outputTokens: { total: 5, text: 5, reasoning: 0 },
      },
      warnings: [],
    };
  };
  return {
    calls,
    specificationVersion: 'v3',
    provider: 'openai',
    modelId: 'gpt-4o',
    supportedUrls: {},
    doGenerate,
    doStream: async (request) => ({ stream: ReadableStream.from(partsOf(await doGenerate(request))) as never }),
  };
}

/** A tool that accepts any object. */
export const toolOf = (execute: (input: Record<string, unknown>, options: object) => unknown, more: object = {}) =>
  tool({ inputSchema: jsonSchema<Record<string, unknown>>({ type: 'object' }), execute, ...more });

/** Ends the attempt where it is, as the loss of its agent does, and starts another. */
export const interrupt = (context: Context): void => (context as Attempt).handBack(new Error('interrupted'));
