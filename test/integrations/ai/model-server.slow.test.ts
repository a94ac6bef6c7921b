// The tests of muster/ai are only as good as their model server, so the providers' own clients judge it here.
import { createAnthropic } from '@ai-sdk/anthropic';
import { createOpenAI } from '@ai-sdk/openai';
import Anthropic from '@anthropic-ai/sdk';
import { generateText, jsonSchema, stepCountIs, streamText, tool } from 'ai';
import OpenAI from 'openai';
import { type ModelServer, modelServer } from '../../support/model-server.js';

let server: ModelServer;
beforeAll(async () => {
  server = await modelServer();
});
beforeEach(() => server.reset());
afterAll(() => server.stop());

const apiKey = 'test';
const messages = [{ role: 'user' as const, content: 'Hello' }];
const openai = () => new OpenAI({ baseURL: server.url, apiKey, maxRetries: 0 });

/** Each client's response, reduced to what the script stated. */
const CLIENTS = {
  async chat(stream: boolean) {
    const { completions } = openai().chat;
    const { choices, usage } = stream
      ? await completions
          .stream({ model: 'm', messages, stream_options: { include_usage: true } })
          .finalChatCompletion()
      : await completions.create({ model: 'm', messages });
    const { message, finish_reason: reason } = choices[0]!;
    return {
      text: message.content || message.refusal,
      inputs: (message.tool_calls ?? []).map((call) => call.type === 'function' && JSON.parse(call.function.arguments)),
      refused: Boolean(message.refusal),
      truncated: reason === 'length',
      tokens: [usage?.prompt_tokens, usage?.prompt_tokens_details?.cached_tokens, usage?.completion_tokens],
    };
  },
  async responses(stream: boolean) {
    const request = { model: 'm', input: 'Hello' };
    const { output, usage, status } = stream
      ? await openai().responses.stream(request).finalResponse()
      : await openai().responses.create(request);
    const [part] = output.flatMap((item) => (item.type === 'message' ? [...item.content] : []));
    return {
      text: part?.type === 'refusal' ? part.refusal : part?.text,
      inputs: output.flatMap((item) => (item.type === 'function_call' ? [JSON.parse(item.arguments)] : [])),
      refused: part?.type === 'refusal',
      truncated: status === 'incomplete',
      tokens: [usage?.input_tokens, usage?.input_tokens_details.cached_tokens, usage?.output_tokens],
    };
  },
  async messages(stream: boolean) {
    const client = new Anthropic({ baseURL: server.origin, apiKey, maxRetries: 0 });
    const request = { model: 'm', max_tokens: 100, messages };
    const message = stream
      ? await client.messages.stream(request).finalMessage()
      : await client.messages.create(request);
    const { input_tokens: uncached, cache_read_input_tokens: cached, output_tokens: output } = message.usage;
    return {
      text: message.content.map((block) => (block.type === 'text' ? block.text : '')).join(''),
      inputs: message.content.flatMap((block) => (block.type === 'tool_use' ? [block.input] : [])),
      refused: message.stop_reason === 'refusal',
      truncated: message.stop_reason === 'max_tokens',
      tokens: [uncached + cached!, cached, output],
    };
  },
};

describe.each(['chat', 'responses', 'messages'] as const)('%s', (protocol) => {
  describe.each([false, true])('stream: %s', (stream) => {
    const call = () => CLIENTS[protocol](stream);

    it('sends text, tool calls and usage', async () => {
      const inputs = [{ query: 'a' }, { query: 'b' }];
      const toolCalls = inputs.map((input) => ({ name: 'search', input }));
      server.next({ text: 'Let me see', reasoning: 'Hm', toolCalls, usage: { input: 30, cacheRead: 20, output: 7 } });
      expect(await call()).toEqual({
        text: 'Let me see',
        inputs,
        refused: false,
        truncated: false,
        tokens: [30, 20, 7],
      });
      expect(server.calls).toMatchObject([{ protocol, stream, model: 'm' }]);
    });

    it('refuses and truncates', async () => {
      server.next({ text: 'I cannot', ending: 'refusal' }, { text: 'Once upon', ending: 'truncated' });
      expect(await call()).toMatchObject({ text: 'I cannot', refused: true, truncated: false });
      expect(await call()).toMatchObject({ text: 'Once upon', refused: false, truncated: true });
    });

    it('fails with a status, or in the middle of the response', async () => {
      server.next({ status: 429, headers: { 'retry-after': '7' } }, { status: 529 }, { text: 'a b c', cutAfter: 2 });
      const limited = await call().catch((error) => error);
      expect([limited.status, limited.headers.get('retry-after')]).toEqual([429, '7']);
      await expect(call()).rejects.toMatchObject({ status: 529 });
      await expect(call()).rejects.toThrow(/terminated|Connection error/);
      expect(server.calls).toHaveLength(3);
    });

    it('runs a tool loop of the AI SDK', async () => {
      const settings = { baseURL: server.url, apiKey };
      const openai = createOpenAI(settings);
      const model = {
        messages: createAnthropic(settings)('m'),
        chat: openai.chat('m'),
        responses: openai.responses('m'),
      }[protocol];
      server.reset(({ toolResults: [found] }) =>
        found ? `It is ${found}` : { toolCalls: [{ name: 'look', input: {} }] },
      );
      const look = tool({ inputSchema: jsonSchema({ type: 'object' }), execute: async () => 'blue' });
      const options = { model, messages, tools: { look }, stopWhen: stepCountIs(3), maxOutputTokens: 100 };
      const result = stream ? streamText(options) : await generateText(options);
      expect([await result.text, (await result.totalUsage).totalTokens]).toEqual(['It is blue', 30]);
    });
  });

  it('sends an error event in a stream', async () => {
    server.next({ text: 'a b c', errorAfter: 1 });
    await expect(CLIENTS[protocol](true)).rejects.toThrow(/overloaded_error/);
  });
});
