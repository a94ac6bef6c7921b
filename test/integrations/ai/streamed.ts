// A model that streams on a manual clock, a transform that buffers, and a reader, for the tests of ai.stream().
import type { LanguageModelV3, LanguageModelV3StreamPart } from '@ai-sdk/provider';
import { readUIMessageStream, type UIMessage, type UIMessageChunk } from 'ai';
import { applyEntries, type ChunkEntry, type Client, type StreamEntry } from 'muster';

export interface Said {
  readonly reasoning?: string;
  readonly text?: string;
  readonly calls?: readonly (readonly [name: string, input: object])[];
}

/** `round`: from 0. `before`: called before each part of the stream, which breaks off if it throws. */
export function streaming(script: (round: number) => Said, before: (part: number) => unknown): LanguageModelV3 {
  async function* parts({ reasoning, text, calls = [] }: Said): AsyncGenerator<LanguageModelV3StreamPart> {
    const pieces = (whole: string) => whole.match(/.{1,7}/g) ?? [];
    const all: LanguageModelV3StreamPart[] = [{ type: 'stream-start', warnings: [] }];
    if (reasoning !== undefined)
      all.push(
        { type: 'reasoning-start', id: 'r' },
        ...pieces(reasoning).map((delta) => ({ type: 'reasoning-delta' as const, id: 'r', delta })),
        { type: 'reasoning-end', id: 'r', providerMetadata: { test: { signature: reasoning.length } } },
      );
    if (text !== undefined)
      all.push(
        { type: 'text-start', id: 't' },
        ...pieces(text).map((delta) => ({ type: 'text-delta' as const, id: 't', delta })),
      );
    for (const [i, [toolName, value]] of calls.entries()) {
      const [id, input] = [`call_${i}`, JSON.stringify(value)];
      all.push(
        { type: 'tool-input-start', id, toolName },
        ...pieces(input).map((delta) => ({ type: 'tool-input-delta' as const, id, delta })),
        { type: 'tool-input-end', id },
        { type: 'tool-call', toolCallId: id, toolName, input },
      );
    }
    // As with OpenAI's chat completions, the text ends after the tool calls.
    if (text !== undefined) all.push({ type: 'text-end', id: 't' });
    all.push({
      type: 'finish',
      finishReason: { unified: calls.length > 0 ? 'tool-calls' : 'stop', raw: 'stop' },
      usage: {
        inputTokens: { total: 10, noCache: 10, cacheRead: 0, cacheWrite: 0 },
        outputTokens: { total: 5, text: 5, reasoning: 0 },
      },
    });
    for (const [i, part] of all.entries()) {
      await before(i);
      yield part;
    }
  }
  return {
    specificationVersion: 'v3',
    provider: 'openai',
    modelId: 'gpt-4o',
    supportedUrls: {},
    doGenerate: () => Promise.reject(new Error('This model only streams')),
    doStream: async ({ prompt }) => ({
      stream: ReadableStream.from(parts(script(prompt.filter(({ role }) => role === 'tool').length))) as never,
    }),
  };
}

export const CARD = '4111111111111111';

/** Masks card numbers in text and tool results. It holds digits back, since a number may span deltas. */
export function masking() {
  const mask = (text: string) => text.replace(/\d{16}/g, '****');
  let held = '';
  return new TransformStream({
    transform(part, controller) {
      if (part.type === 'text-delta') {
        const [, ready, digits] = /^(.*?)(\d*)$/s.exec(held + part.text)!;
        held = digits!;
        if (ready !== '') controller.enqueue({ ...part, text: mask(ready!) });
        return;
      }
      if (part.type === 'text-end' && held !== '')
        controller.enqueue({ type: 'text-delta', id: part.id, text: mask(held) });
      if (part.type === 'text-end') held = '';
      controller.enqueue(part.type === 'tool-result' ? { ...part, output: mask(part.output) } : part);
    },
  });
}

/** Collects the entries of a task's stream while it runs. */
export function follow(client: Client, id: string) {
  const entries: StreamEntry[] = [];
  const ended = (async () => {
    for await (const entry of client.stream(id)) entries.push(entry);
  })();
  const kept = (): ChunkEntry[] => applyEntries(entries, []);
  return { entries, ended, kept, chunks: () => kept().map(({ data }) => data as UIMessageChunk) };
}

/** The message that the SDK's client builds. */
export async function messageOf(chunks: readonly UIMessageChunk[]): Promise<UIMessage> {
  let message: UIMessage = { id: '', role: 'assistant', parts: [] };
  // This reader, unlike a chat, begins again when the id of the message changes.
  const stream = ReadableStream.from(
    chunks.map((chunk) => structuredClone({ ...chunk, messageId: undefined })),
  ) as never;
  for await (message of readUIMessageStream({ stream, terminateOnError: true }));
  return message;
}
