// The model of the AI loops and chats.
import { simulateReadableStream } from 'ai';
import { MockLanguageModelV3 } from 'ai/test';

export type Prompt = Parameters<MockLanguageModelV3['doGenerate']>[0]['prompt'];
export type Reply = string | readonly [tool: string, input: object];

const price = { input: 100, output: 100 };
export const prices = { clerk: price, lead: price, small: price, large: price, oracle: price };
const usage = {
  inputTokens: { total: 80, noCache: 80, cacheRead: 0, cacheWrite: 0 },
  outputTokens: { total: 20, text: 20, reasoning: 0 },
};

/** Each call uses 100 tokens. `reply` receives the results of all tools so far. */
export function scripted(modelId: string, reply: (results: unknown[], prompt: Prompt) => Reply | Promise<Reply>) {
  async function answer(prompt: Prompt) {
    const results = prompt
      .flatMap((message) => (message.role === 'tool' ? message.content : []))
      .map((part) => (part as { output: { value?: unknown } }).output.value);
    const said = await reply(results, prompt);
    const toolCallId = `call_${results.length}`;
    const part =
      typeof said === 'string'
        ? ({ type: 'text', text: said } as const)
        : ({ type: 'tool-call', toolCallId, toolName: said[0], input: JSON.stringify(said[1]) } as const);
    return { part, finishReason: { unified: part.type === 'text' ? 'stop' : 'tool-calls', raw: undefined } as const };
  }
  return new MockLanguageModelV3({
    provider: 'scripted',
    modelId,
    async doGenerate({ prompt }) {
      const { part, finishReason } = await answer(prompt);
      return { content: [part], finishReason, usage, warnings: [] };
    },
    async doStream({ prompt }) {
      const { part, finishReason } = await answer(prompt);
      const parts =
        part.type === 'text'
          ? ([
              { type: 'text-start', id: 't' },
              { type: 'text-delta', id: 't', delta: part.text },
              { type: 'text-end', id: 't' },
            ] as const)
          : [part];
      return {
        stream: simulateReadableStream({ chunks: [...parts, { type: 'finish' as const, finishReason, usage }] }),
      };
    },
  });
}
