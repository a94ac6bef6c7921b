/**
 * Prompts and answers on the spans of model requests.
 *
 * @isolated It registers a global tracer.
 */
import { NodeSDK } from '@opentelemetry/sdk-node';
import { InMemorySpanExporter, SimpleSpanProcessor } from '@opentelemetry/sdk-trace';
import { generateText, type ModelMessage, streamText } from 'ai';
import type { Durable } from 'muster/ai';
import { PRICES, useFleet } from './fleet.js';

const KEY = 'only-known-by-its-value';
const fleet = useFleet({ MUSTER_TRACE_PROMPTS: 'on', MUSTER_LLM_KEY: KEY });
const exporter = new InMemorySpanExporter();
const spanProcessors = [new SimpleSpanProcessor({ exporter })];
const sdk = new NodeSDK({ spanProcessors, autoDetectResources: false, metricReaders: [], logRecordProcessors: [] });
beforeAll(() => sdk.start());
beforeEach(() => exporter.reset());
afterAll(() => sdk.shutdown());

const small = (ai: Durable) => ai.model(fleet.openai().chat('small'), { prices: PRICES });
const ask = (messages: ModelMessage[]) =>
  fleet.run(async (ai) => (await generateText({ model: small(ai), messages })).text);
const recorded = (side: 'input' | 'output'): string[] =>
  exporter.getFinishedSpans().flatMap(({ attributes }) => (attributes[`gen_ai.${side}.messages`] as string) ?? []);
const text = (content: string) => ({ type: 'text', content });

it.each([generateText, streamText])('records the prompt and the answer of %p', async (call) => {
  fleet.server.reset({ text: 'Hello, Ann' });
  await fleet.run(async (ai) => (await call({ model: small(ai), system: 'Be brief', prompt: 'Greet Ann' })).text);
  expect(recorded('input').map((json) => JSON.parse(json))).toEqual([
    [
      { role: 'system', parts: [text('Be brief')] },
      { role: 'user', parts: [text('Greet Ann')] },
    ],
  ]);
  expect(recorded('output').map((json) => JSON.parse(json))).toEqual([
    [{ role: 'assistant', parts: [text('Hello, Ann')], finish_reason: 'stop' }],
  ]);
});

it('hides secrets and the content of files', async () => {
  fleet.server.reset({ text: '{"password": "hunter2"}' });
  const call = { toolCallId: 'c1', toolName: 'login' };
  await ask([
    { role: 'user', content: `Use ${KEY} for amqp://ann:hunter2@broker` },
    { role: 'user', content: [{ type: 'file', mediaType: 'image/png', data: 'hunter2A' }] },
    { role: 'assistant', content: [{ type: 'tool-call', ...call, input: { password: 'hunter2' } }] },
    {
      role: 'tool',
      content: [{ type: 'tool-result', ...call, output: { type: 'json', value: { token: 'hunter2' } } }],
    },
  ]);
  expect(JSON.parse(recorded('input')[0]!).flatMap(({ parts }: { parts: object[] }) => parts)).toMatchObject([
    text('Use [redacted] for amqp://[redacted]@broker'),
    { type: 'file' },
    { type: 'tool_call', id: 'c1', name: 'login', arguments: { password: '[redacted]' } },
    { type: 'tool_call_response', id: 'c1' },
  ]);
  expect([...recorded('input'), ...recorded('output')].join()).not.toContain('hunter2');
});

it('keeps the newest parts of a long prompt, as valid JSON', async () => {
  await ask(Array.from({ length: 20 }, (_, n) => ({ role: 'user', content: `${n} `.padEnd(3000, 'long ') })));
  const [json] = recorded('input');
  expect(json!.length).toBeLessThanOrEqual(16_000);
  expect(JSON.parse(json!).at(-1).parts).toEqual([text(`${'19 '.padEnd(2000, 'long ')}…`)]);
});

it('records an answer once, although a retry replays it', async () => {
  let runs = 0;
  await fleet.run(async (ai) => {
    await generateText({ model: small(ai), prompt: 'Hello' });
    if (++runs === 1) throw new Error('connection reset');
  });
  expect([runs, recorded('output').length]).toEqual([2, 1]);
});
