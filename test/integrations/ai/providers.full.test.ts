// `muster/ai` with the real `ai` package and providers, against a server that speaks their protocols.
import { createAnthropic } from '@ai-sdk/anthropic';
import { createOpenAI } from '@ai-sdk/openai';
import {
  generateObject,
  generateText,
  type LanguageModel,
  Output,
  readUIMessageStream,
  stepCountIs,
  streamText,
  ToolLoopAgent,
  type UIMessageChunk,
} from 'ai';
import { agent, applyEntries, type Client, connect, type Flow, type StreamEntry, workflow } from 'muster';
import { type Durable, durable } from 'muster/ai';
import { z } from 'zod';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { eventually } from '../../support/eventually.js';
import { type ModelCall, type ModelServer, modelServer, type Reply } from '../../support/model-server.js';
import { interrupt, toolOf } from './scripted.js';
import { AI_VERSION } from './version.js';

let server: ModelServer;
let client: Client;
let stop: () => Promise<unknown>;
beforeAll(async () => {
  server = await modelServer();
  client = await connect({ memory: true, signals: false, settings: { MUSTER_LOG_LEVEL: 'silent' } });
});
beforeEach(() => server.reset());
afterEach(() => stop());
afterAll(async () => {
  await client.close();
  await server.stop();
});

const settings = () => ({ baseURL: server.url, apiKey: 'test' });
const PROVIDERS = {
  'OpenAI Chat Completions': () => createOpenAI(settings()).chat('gpt-4o'),
  'OpenAI Responses': () => createOpenAI(settings()).responses('gpt-5'),
  'Anthropic Messages': () => createAnthropic(settings())('claude-sonnet-4-5'),
};
const stopWhen = stepCountIs(5);
const search = toolOf(({ query }) => `found ${query}`);
const searching = ({ toolResults }: ModelCall): Reply =>
  toolResults.length === 0
    ? {
        text: 'Let me look.',
        reasoning: 'Search first.',
        toolCalls: [{ name: 'search', input: { query: 'x' }, id: 'c1' }],
      }
    : { text: `I ${toolResults[0]} today` };

let workflows = 0;
/** Runs the code as a workflow, and once more as a replay. Each execution must give the same result. */
async function submit(code: (ai: Durable, flow: Flow) => PromiseLike<unknown>, options: object = {}) {
  const results: unknown[] = [];
  const offered = workflow(`chat-${++workflows}`, async (_, flow) => {
    results.push(await code(durable(flow), flow));
    if (results.length === 1) interrupt(flow.context);
    await flow.step('end', () => undefined);
  });
  const running = await agent('writer', offered).start(client);
  stop = () => running.stop();
  const task = await client.submit(offered.name, {}, { retry: { base_ms: 1 }, ...options });
  const result = async (): Promise<unknown> => {
    await client.result(task);
    expect(results[1]).toEqual(results[0]);
    return results[0];
  };
  return { task, result };
}

/** The entries of a task's stream, and the parts of the message that the SDK makes of them. */
async function read(task: { id: string }) {
  const entries: StreamEntry[] = [];
  for await (const entry of client.stream(task.id)) entries.push(entry);
  const stream = ReadableStream.from(applyEntries(entries).map(({ data }) => data as UIMessageChunk));
  let parts: unknown[] = [];
  for await (const message of readUIMessageStream({ stream, terminateOnError: true })) parts = message.parts;
  return { entries, parts };
}

describe.each(Object.entries(PROVIDERS))('%s', (_, provider) => {
  it.each(['generateText', 'streamText'])('gives %s the same requests and results as without Muster', async (how) => {
    const run = async (model: LanguageModel, tools: { search: typeof search }) => {
      const asked = { model, tools, stopWhen, prompt: 'Find x' };
      const { steps } = how === 'streamText' ? streamText(asked) : await generateText(asked);
      const told = (await steps).map(({ content, usage, finishReason, response: { modelId } }) => {
        return { content, usage, finishReason, modelId };
      });
      // The server numbers its responses.
      const plain = (value: unknown) => JSON.parse(JSON.stringify(value).replace(/_\d+/g, '_'));
      return plain({ told, sent: server.calls.map(({ body }) => body) });
    };
    server.reset(searching);
    const expected = await run(provider(), { search });
    server.reset(searching);
    const { result } = await submit((ai) => run(ai.model(provider()), ai.tools({ search })));
    expect(await result()).toEqual(expected);
  });

  it('emits a streamed loop once, as a UI message', async () => {
    server.reset(searching);
    const { task, result } = await submit(
      (ai) =>
        streamText({
          model: ai.model(provider(), { emit: true }),
          tools: ai.tools({ search }),
          stopWhen,
          prompt: 'Find x',
        }).text,
    );
    await result();
    const { parts } = await read(task);
    expect(parts.filter((part) => Object(part).type !== 'reasoning')).toMatchObject([
      { type: 'step-start' },
      { type: 'text', text: 'Let me look.' },
      { type: 'tool-search', state: 'output-available', input: { query: 'x' }, output: 'found x' },
      { type: 'step-start' },
      { type: 'text', text: 'I found x today', state: 'done' },
    ]);
  });

  it.each([{ cutAfter: 2 }, { errorAfter: 2 }])(
    'retries a stream that breaks with %j, and discards its text',
    async (how) => {
      server.next({ text: 'this is all wrong', ...how }, 'right');
      const { task, result } = await submit(
        (ai) => streamText({ model: ai.model(provider(), { emit: true }), prompt: 'Hi' }).text,
      );
      expect(await result()).toBe('right');
      expect((await read(task)).parts).toMatchObject([{ type: 'step-start' }, { text: 'right' }]);
      expect(server.calls).toHaveLength(2);
    },
  );

  it.each([
    ['refusal', /content-filter|stop/],
    ['truncated', /length/],
  ] as const)('records an answer that ends as %s, and does not retry it', async (ending, reason) => {
    server.next({ text: 'No', ending });
    const { result } = await submit(
      (ai) =>
        streamText({ model: ai.model(provider(), { emit: true }), prompt: 'Hi', maxOutputTokens: 5 }).finishReason,
    );
    expect(await result()).toMatch(reason);
    expect(server.calls).toHaveLength(1);
  });
});

const model = PROVIDERS['OpenAI Chat Completions'];

describe.each([
  ['generateText', async (asked: Parameters<typeof generateText>[0]) => (await generateText(asked)).text],
  ['streamText', (asked: Parameters<typeof generateText>[0]) => streamText(asked as never).text],
])('errors in the second round of %s', (_, ask) => {
  const loop = (ai: Durable) =>
    ask({ model: ai.model(model()), tools: ai.tools({ search }), stopWhen, prompt: 'Find x' });

  it.each([
    [529, 3],
    [401, 1],
  ])('status %i fails the task after %i calls, although the SDK has its default retries', async (status, calls) => {
    server.reset({ status });
    server.next(searching);
    const { task } = await submit(loop);
    expect(await client.outcome(task)).toMatchObject({ status: 'dead', error: { code: 'MODEL_CALL_FAILED' } });
    expect(server.calls).toHaveLength(1 + calls);
    const history = await client.instance.ports.workflows.log(task.id, 0, 100);
    expect(JSON.stringify(history).match(/Find x/g)).toHaveLength(1);
  });

  it('a replay of the dead letter resumes with the call that failed', async () => {
    server.reset(searching);
    server.next(searching, { status: 401 });
    const { task, result } = await submit(loop);
    await client.outcome(task);
    await (await DeadLetters.of(client.instance)).replay({ filter: { task: task.id } });
    expect(await result()).toBe('I found x today');
    expect(server.calls).toHaveLength(3);
  });

  it('status 429 waits for Retry-After, and uses no attempt', async () => {
    const times: number[] = [];
    server.next(searching, { status: 529 }, { status: 529 }, () => {
      times.push(Date.now());
      return { status: 429, headers: { 'retry-after-ms': '300' } };
    });
    server.next(() => `waited ${Date.now() - times[0]! >= 300}`);
    expect(await (await submit(loop)).result()).toBe('waited true');
  });
});

it('lets the code catch a failed call, also on replay', async () => {
  server.next({ status: 400 });
  const { result } = await submit(async (ai) => {
    const ask = async () => (await generateText({ model: ai.model(model()), prompt: 'Hi' })).text;
    return ask().catch(async (error) => [error.code, error.cause.statusCode, await ask()]);
  });
  expect(await result()).toEqual(['MODEL_CALL_FAILED', 400, 'Hello']);
  expect(server.calls).toHaveLength(2);
});

it(`does not retry a call that the caller's signal has aborted`, async () => {
  const controller = new AbortController();
  server.next(() => new Promise(() => controller.abort(new Error('too slow'))));
  const { result } = await submit((ai) =>
    generateText({ model: ai.model(model()), prompt: 'Hi', abortSignal: controller.signal }).catch(String),
  );
  expect(await result()).toBe('Error: too slow');
  expect(server.calls).toHaveLength(1);
});

it('works with structured output and with ToolLoopAgent', async () => {
  const schema = z.object({ n: z.number() });
  server.reset(searching);
  server.next('{"n":1}', '{"n":2}', { text: ['{"n"', ':3}'] });
  const { result } = await submit(async (ai) => {
    const asked = { model: ai.model(model()), prompt: 'Count' };
    const looping = new ToolLoopAgent({ model: asked.model, tools: ai.tools({ search }) });
    return [
      (await generateText({ ...asked, output: Output.object({ schema }) })).output,
      (await generateObject({ ...asked, schema })).object,
      await streamText({ ...asked, output: Output.object({ schema }) }).output,
      (await looping.generate({ prompt: 'Find x' })).text,
      await (await looping.stream({ prompt: 'Find x again' })).text,
    ];
  });
  expect(await result()).toEqual([{ n: 1 }, { n: 2 }, { n: 3 }, 'I found x today', 'I found x today']);
  expect(server.calls).toHaveLength(7);
});

it('discards the streamed text of a model when the call falls back to another', async () => {
  server.next({ text: 'this is all wrong', errorAfter: 2 }, 'right');
  const models = [PROVIDERS['Anthropic Messages'](), model()];
  const { task, result } = await submit(
    (ai) => streamText({ model: ai.model(models, { emit: true }), prompt: 'Hi' }).text,
  );
  expect(await result()).toBe('right');
  expect((await read(task)).parts).toMatchObject([{ type: 'step-start' }, { text: 'right' }]);
  expect(server.calls.map((call) => call.model)).toEqual(['claude-sonnet-4-5', 'gpt-4o']);
});

it('stops a streamed loop whose budget is spent, instead of returning the text so far', async () => {
  server.reset((call) => ({ ...searching(call), usage: { input: 1000 } }));
  const loop = (ai: Durable) =>
    streamText({
      model: ai.model(model(), { emit: true }),
      tools: ai.tools({ search }),
      stopWhen,
      maxOutputTokens: 50,
      prompt: 'Hi',
    }).text;
  const { task } = await submit(loop, { budget: { tokens: 1000 } });
  expect(await client.outcome(task)).toMatchObject({ status: 'dead', error: { code: 'BUDGET_SPENT' } });
  expect(server.calls).toHaveLength(1);
});

it('keeps the files and the timestamp of an answer', async () => {
  const real = model();
  const data = Buffer.from([0, 255]);
  const file = { type: 'file', mediaType: 'image/png', data: AI_VERSION === 6 ? data : { type: 'data', data } };
  const painter: typeof real = Object.create(real, {
    doGenerate: { value: async (request: never) => ({ ...(await real.doGenerate(request)), content: [file] }) },
  });
  const { task, result } = await submit(async (ai) => {
    const { files, response } = await generateText({ model: ai.model(painter, { emit: true }), prompt: 'Paint' });
    return [[...files[0]!.uint8Array], response.timestamp.getTime()];
  });
  expect(await result()).toEqual([[0, 255], expect.any(Number)]);
  expect((await read(task)).parts).toContainEqual({
    type: 'file',
    mediaType: 'image/png',
    url: 'data:image/png;base64,AP8=',
  });
});

it('emits text while the model is still writing, and nothing with emit: false', async () => {
  let proceed = (): void => undefined;
  const seen = new Promise<void>((resolve) => {
    proceed = resolve;
  });
  server.next('secret', { text: 'one two', beforePiece: (index) => index === 1 && seen });
  const { task, result } = await submit(async (ai) => {
    await streamText({ model: ai.model(model()), prompt: 'Think' }).text;
    return streamText({ model: ai.model(model(), { emit: true }), prompt: 'Count' }).text;
  });
  for await (const entry of client.stream(task)) if (JSON.stringify(entry).includes('one ')) proceed();
  await result();
  expect((await read(task)).parts).toMatchObject([{ type: 'step-start' }, { text: 'one two' }]);
});

it('emits how each tool call ended, and replaces what exceeds the size of a chunk', async () => {
  const long = '€'.repeat(40_000);
  const toolCalls = ['fail', 'refund', 'dump'].map((name) => ({ name, input: {} }));
  server.next({ text: 'Trying', toolCalls }, { text: [long] });
  const { task, result } = await submit(async (ai) => {
    const tools = { fail: toolOf(() => Promise.reject(new Error('broken'))), refund: search, dump: toolOf(() => long) };
    return streamText({
      model: ai.model(model(), { emit: true }),
      tools: ai.tools(tools, { approve: ['refund'] }),
      stopWhen,
      prompt: 'Go',
    }).text;
  });
  await eventually(() => client.refuse(task, { reason: 'no' }), Boolean);
  await result();
  expect((await read(task)).parts).toMatchObject([
    { type: 'step-start' },
    { text: 'Trying' },
    { type: 'tool-fail', state: 'output-error', errorText: 'broken' },
    { type: 'tool-refund', state: 'output-denied' },
    { type: 'tool-dump', output: '[too large for the stream]' },
    { type: 'data-approval', data: { key: 'approve refund 1/2', state: 'refused' } },
    { type: 'step-start' },
    { text: long },
  ]);
  expect(server.calls[1]!.toolResults).toContain(long);
});
