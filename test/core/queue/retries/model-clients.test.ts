// The errors of the real `openai`, `@anthropic-ai/sdk` and `ai` packages, from a local server.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createOpenAICompatible } from '@ai-sdk/openai-compatible';
import Anthropic from '@anthropic-ai/sdk';
import { generateText, streamText } from 'ai';
import OpenAI from 'openai';
import { adviceOf } from '../../../../src/base/errors/retry-advice.js';
import { decodeValue, ErrorClasses, encodeError } from '../../../../src/core/workflows/engine/values.js';

let reply: { status: number; headers?: Record<string, string>; body: string };
let baseURL: string;
const server = createServer((request, response) => {
  request.resume();
  response.writeHead(reply.status, { 'content-type': 'application/json', ...reply.headers }).end(reply.body);
});
beforeAll(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  baseURL = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});
afterAll(async () => {
  server.closeAllConnections();
  await once(server.close(), 'close');
});

const apiKey = 'dummy';
const request = { model: 'test', max_tokens: 1, messages: [{ role: 'user' as const, content: 'Hello' }] };
const openai = () => new OpenAI({ baseURL, apiKey, maxRetries: 0 });
const anthropic = () => new Anthropic({ baseURL, apiKey, maxRetries: 0 });
const prompt = () => ({ model: createOpenAICompatible({ name: 'test', baseURL, apiKey })('test'), prompt: 'Hello' });

const CALLS: Record<string, () => Promise<unknown>> = {
  openai: () => openai().chat.completions.create(request),
  '@anthropic-ai/sdk': () => anthropic().messages.create(request),
  ai: () => generateText({ ...prompt(), maxRetries: 0 }),
  'ai, streaming': async () => {
    for await (const part of streamText({ ...prompt(), maxRetries: 0, onError: () => undefined }).fullStream)
      if (part.type === 'error') throw part.error;
  },
};

const bodyOf = (type: string) => JSON.stringify({ type: 'error', error: { type, message: 'Refused' } });

/** The advice must survive wrapping, and the history in which a workflow stores the error of a step. */
async function adviceOfCall(call: () => Promise<unknown>) {
  const thrown = await call().then(
    () => Promise.reject(new Error('The call succeeded')),
    (error: unknown) => error,
  );
  const advice = adviceOf(thrown, Date.now());
  const stored = JSON.parse(JSON.stringify(encodeError(thrown, new ErrorClasses())));
  expect(adviceOf(decodeValue(stored, new ErrorClasses()), Date.now())).toEqual(advice);
  expect(adviceOf(new Error('while summarizing', { cause: thrown }), Date.now())).toEqual(advice);
  return { ...advice, isInferred: undefined };
}

describe.each(Object.entries(CALLS))('%s', (_, call) => {
  it.each<[number, string, Record<string, string>, object]>([
    [429, 'rate_limit_error', { 'retry-after': '60' }, { retryable: true, rateLimited: true, retryAfterMs: 60_000 }],
    [429, 'rate_limit_error', { 'retry-after-ms': '250' }, { retryable: true, rateLimited: true, retryAfterMs: 250 }],
    [429, 'insufficient_quota', {}, { retryable: false, rateLimited: false }],
    [529, 'overloaded_error', { 'retry-after': '3' }, { retryable: true, rateLimited: false, retryAfterMs: 3000 }],
    [500, 'api_error', {}, { retryable: true, rateLimited: false }],
    [408, 'timeout_error', {}, { retryable: true, rateLimited: false }],
    [400, 'invalid_request_error', {}, { retryable: false, rateLimited: false }],
    [401, 'authentication_error', {}, { retryable: false, rateLimited: false }],
  ])('%d %s %j', async (status, type, headers, expected) => {
    reply = { status, headers, body: bodyOf(type) };
    expect(await adviceOfCall(call)).toEqual({ status, ...expected });
  });
});

it("finds the response after the `ai` package's own retries", async () => {
  reply = { status: 429, headers: { 'retry-after-ms': '5' }, body: bodyOf('rate_limit_error') };
  const advice = await adviceOfCall(() => generateText({ ...prompt(), maxRetries: 1 }));
  expect(advice).toEqual({ status: 429, retryable: true, rateLimited: true, retryAfterMs: 5 });
});

it.each<[string, () => Promise<AsyncIterable<unknown>>]>([
  ['openai', () => openai().chat.completions.create({ ...request, stream: true })],
  ['@anthropic-ai/sdk', () => anthropic().messages.create({ ...request, stream: true })],
])('recognizes a rate limit in the middle of a stream of %s', async (_, open) => {
  const body = `event: error\ndata: ${bodyOf('rate_limit_error')}\n\n`;
  reply = { status: 200, headers: { 'content-type': 'text/event-stream' }, body };
  const advice = await adviceOfCall(async () => (await open())[Symbol.asyncIterator]().next());
  expect(advice).toEqual({ retryable: true, rateLimited: true });
});
