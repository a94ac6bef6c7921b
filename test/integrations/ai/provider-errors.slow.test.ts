// What follows from each error of a provider, as the real client packages report it.
import { createAnthropic } from '@ai-sdk/anthropic';
import { createOpenAI } from '@ai-sdk/openai';
import { createOpenAICompatible } from '@ai-sdk/openai-compatible';
import Anthropic from '@anthropic-ai/sdk';
import { generateText, streamText } from 'ai';
import { workflow } from 'muster';
import { durable, type Model } from 'muster/ai';
import OpenAI from 'openai';
import { adviceOf } from '../../../src/base/errors/retry-advice.js';
import { decodeValue, ErrorClasses, encodeError } from '../../../src/core/workflows/engine/values.js';
import { collect, generate } from '../../../src/integrations/ai/answer.js';
import { meaningOf, receivedBefore } from '../../../src/integrations/ai/provider.js';
import { offer, result, start, useManualWorld, world } from '../../core/worker/manual-workflows.js';
import { ERROR_VECTORS, type ErrorVector, responseOf } from '../../support/provider-errors.js';
import { scripted } from './scripted.js';
import { AI_VERSION } from './version.js';
import { providers } from './wire.js';

const settings = (respond: () => Response) => ({
  name: 'test',
  baseURL: 'http://127.0.0.1/v1',
  apiKey: 'dummy',
  maxRetries: 0,
  fetch: async () => respond(),
});
type Settings = ReturnType<typeof settings>;
const compatible = (given: Settings) => createOpenAICompatible(given)('gpt-4o');
const vector = (name: string): ErrorVector => ERROR_VECTORS.find((each) => each.name === name)!;
const request = { prompt: [{ role: 'user' as const, content: [{ type: 'text', text: 'Hello' }] }], maxOutputTokens: 9 };
const thrownBy = (call: Promise<unknown>) =>
  call.then(
    () => Promise.reject(new Error('The call succeeded')),
    (error: unknown) => error,
  );

describe('classification', () => {
  const message = { model: 'test', max_tokens: 1, messages: [], stream: true as const };
  const first = async (stream: PromiseLike<AsyncIterable<unknown>>) => (await stream)[Symbol.asyncIterator]().next();
  const streamed = (model: Parameters<typeof collect>[0]) => collect(model, request, async () => undefined);
  const CLIENTS: Record<string, (given: Settings) => Promise<unknown>> = {
    '@ai-sdk/openai-compatible': (given) => streamed(compatible(given)),
    '@ai-sdk/openai': (given) => streamed(createOpenAI(given).chat('gpt-4o')),
    '@ai-sdk/anthropic': (given) => streamed(createAnthropic(given)('claude-haiku-4-5')),
    openai: (given) => first(new OpenAI(given).chat.completions.create(message)),
    '@anthropic-ai/sdk': (given) => first(new Anthropic(given).messages.create(message)),
  };
  /** The others cannot parse every provider's errors. */
  const speaks = (client: string, { name }: ErrorVector): boolean =>
    client.endsWith('compatible') || client.includes('anthropic') === name.startsWith('Anthropic');

  it.each(Object.keys(CLIENTS))('%s', async (client) => {
    for (const each of ERROR_VECTORS.filter((each) => speaks(client, each))) {
      const { name, meaning, retryable, retry_after_ms: retryAfterMs } = each;
      // This client drops a body without the field `error`.
      if (client === 'openai' && name === 'Bedrock: context overflow') continue;
      const error = await thrownBy(CLIENTS[client]!(settings(() => responseOf(each))));
      const stored = decodeValue(JSON.parse(JSON.stringify(encodeError(error, new ErrorClasses()))));
      const rateLimited = meaning === 'rate_limit';
      for (const form of [error, stored, new Error('while summarizing', { cause: error })])
        expect({ name, meaning: meaningOf(form), ...adviceOf(form, 0) }).toMatchObject({
          name,
          meaning,
          retryable,
          rateLimited,
          retryAfterMs,
        });
    }
  });

  it.each([
    ['error', 'rate_limit_exceeded', 'rate_limit'],
    ['response.failed', 'rate_limit_exceeded', 'rate_limit'],
    ['response.failed', 'context_length_exceeded', 'too_large'],
    ['response.failed', 'server_error', 'unavailable'],
  ])('the event %s with %s in the Responses API', async (type, code, meaning) => {
    const error = { type: 'error', code, message: 'Failed' };
    const body = { type, sequence_number: 1, ...(type === 'error' ? { error } : { response: { error } }) };
    const model = createOpenAI(settings(() => responseOf({ status: 200, body } as ErrorVector))).responses('gpt-4o');
    expect(meaningOf(await thrownBy(streamed(model)))).toBe(meaning);
  });

  it('reads an error that is sent with status 200, but not the words of an answer', async () => {
    const failure = (body: object) => thrownBy(generate(compatible(settings(() => Response.json(body))), request));
    expect(meaningOf(await failure({ error: { code: 429, message: 'Failed' } }))).toBe('rate_limit');
    const unreadable = await failure({ choices: 'The rate limit applies if the prompt is too long' });
    expect([meaningOf(unreadable), receivedBefore(unreadable)]).toEqual(['broken', {}]);
  });

  it('recognizes a rate limit in the error part of a stream without durable()', async () => {
    const model = compatible(settings(() => responseOf(vector('OpenRouter stream: rate limit'))));
    const errors: unknown[] = [];
    await streamText({ model, prompt: 'Hello', onError: ({ error }) => void errors.push(error) }).consumeStream();
    expect(adviceOf(errors[0], 0).rateLimited).toBe(true);
  });
});

describe('in a task', () => {
  useManualWorld();

  async function ask(name: string, hasFallback: boolean, before: readonly object[] = []) {
    let paused = false;
    const respond = jest.fn(() => responseOf(vector(name), before));
    const failing = compatible(settings(respond));
    const { specificationVersion } = failing;
    const fallback = { ...scripted(() => 'fallback'), specificationVersion } as never;
    const models = hasFallback ? [failing, fallback] : [failing];
    await offer(
      workflow('ask', async (_, flow) => {
        const retry = { max_attempts: 2, max_rate_limited: 3 };
        const model = durable(flow).model(
          models.map((model, i) => ({ model, limit: hasFallback && `limit-${i}` })),
          { retry, optional: true },
        );
        const call = { model, prompt: 'Hello', onError() {} };
        const answer =
          vector(name).status === 200 ? streamText(call).text : generateText(call).then(({ text }) => text);
        const text = await answer.then(undefined, () => 'failed');
        paused = (await flow.context.client.instance.ports.limits.find('limit-0'))?.pausedMs !== undefined;
        return text;
      }),
    );
    const id = await start('ask');
    const text = await result(id);
    return {
      text,
      requests: respond.mock.calls.length,
      paused,
      tokens: (await world.client.task(id))?.cost?.tokens ?? 0,
    };
  }

  it.each([
    ['OpenRouter stream: rate limit', 'fallback', true],
    ['Anthropic stream: overloaded', 'fallback', false],
    ['OpenAI: request above the tokens per minute', 'fallback', false],
    ['vLLM stream: context overflow', 'fallback', false],
    ['Anthropic: empty account', 'fallback', false],
    ['OpenAI: wrong key', 'failed', false],
    ['Anthropic stream: invalid request', 'failed', false],
  ])('%s ends with "%s", and costs nothing', async (name, text, paused) => {
    expect(await ask(name, true)).toEqual({ text, paused, requests: 1, tokens: text === 'failed' ? 0 : 15 });
  });

  it.each([
    ['OpenRouter stream: rate limit', 5],
    ['OpenRouter stream: provider down', 2],
    ['OpenRouter stream: empty account', 1],
    ['OpenAI: request above the tokens per minute', 1],
  ])('%s is requested %d times without a fallback', async (name, requests) => {
    expect(await ask(name, false)).toMatchObject({ text: 'failed', requests, tokens: 0 });
  });

  async function withFallback(first: Model, isStreamed: boolean) {
    const models = [first, { ...scripted(() => 'fallback'), specificationVersion: first.specificationVersion }];
    await offer(
      workflow('ask', async (_, flow) => {
        const call = { model: durable(flow).model(models), prompt: 'Hello' } as never;
        return isStreamed ? streamText(call).text : (await generateText(call)).text;
      }),
    );
    const id = await start('ask');
    return { text: await result(id), tokens: (await world.client.task(id))?.cost?.tokens };
  }

  describe.each([false, true])('stream: %s', (isStreamed) => {
    it.each([
      ['error', 'fallback'],
      ['network_error', 'fallback'],
      ['abort', 'fallback'],
      ['insufficient_system_resource', 'fallback'],
      ['eos_token', 'text'],
      [null, isStreamed && AI_VERSION === 7 ? 'fallback' : 'text'],
    ])('the finish reason %s yields "%s", and is charged', async (reason, text) => {
      const choice = { index: 0, finish_reason: reason, [isStreamed ? 'delta' : 'message']: { content: 'text' } };
      const body = { choices: [choice], usage: { prompt_tokens: 100, completion_tokens: 1 } };
      const model = providers(() => (isStreamed ? [body] : body)).openai.chat('gpt-4o');
      expect(await withFallback(model, isStreamed)).toEqual({ text, tokens: text === 'text' ? 101 : 116 });
    });
  });

  it.each([
    ['chat', [{ choices: [{ index: 0, delta: { content: 'half' } }] }]],
    [
      'responses',
      [
        { type: 'response.output_item.added', output_index: 0, item: { type: 'message', id: 'm' } },
        { type: 'response.output_text.delta', item_id: 'm', output_index: 0, delta: 'half' },
      ],
    ],
    [
      'messages',
      [
        { type: 'message_start', message: { id: '1', usage: { input_tokens: 9, output_tokens: 1 } } },
        { type: 'content_block_start', index: 0, content_block: { type: 'text', text: '' } },
        { type: 'content_block_delta', index: 0, delta: { type: 'text_delta', text: 'half' } },
      ],
    ],
  ] as const)('a stream of the %s protocol that ends cleanly in the middle falls back', async (protocol, events) => {
    const { openai, anthropic } = providers(() => events);
    const model = {
      messages: anthropic('claude-haiku-4-5'),
      chat: openai.chat('gpt-4o'),
      responses: openai.responses('gpt-4o'),
    }[protocol];
    expect((await withFallback(model, true)).text).toBe('fallback');
  });

  it('charges a stream whose error follows output', async () => {
    const output = { choices: [{ delta: { content: 'Some words' } }] };
    expect((await ask('OpenRouter stream: rate limit', true, [output])).tokens).toBeGreaterThan(15);
  });
});
