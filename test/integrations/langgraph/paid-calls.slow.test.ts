// Every public method of LangChain's model classes is charged, or makes no request. A new method fails until it is listed.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { Embeddings } from '@langchain/core/embeddings';
import { BaseChatModel } from '@langchain/core/language_models/chat_models';
import { BaseLLM } from '@langchain/core/language_models/llms';
import { AIMessage, AIMessageChunk, HumanMessage } from '@langchain/core/messages';
import { ChatGenerationChunk } from '@langchain/core/outputs';
import { StringPromptValue } from '@langchain/core/prompt_values';
import { RunnableLambda } from '@langchain/core/runnables';
import { AsyncCaller } from '@langchain/core/utils/async_caller';
import { z } from 'zod';
import { capability } from '../../../src/core/worker/capability.js';
import { graphCapability, MeteredEmbeddings } from '../../../src/integrations/langgraph/index.js';
import { eventually } from '../../support/eventually.js';
import { parallel, Stage } from './stage.js';

const usage_metadata = { input_tokens: 500, output_tokens: 100, total_tokens: 600 };
let requests = 0;

class Chat extends BaseChatModel {
  readonly #failure: Error | undefined;

  constructor(failure?: Error) {
    super({});
    this.#failure = failure;
  }

  _llmType(): string {
    return 'chat';
  }

  override bindTools(): this {
    return this;
  }

  async _generate() {
    requests++;
    const tool_calls = [{ id: 'call', name: 'extract', args: {} }];
    return { generations: [{ text: 'Yes', message: new AIMessage({ content: 'Yes', usage_metadata, tool_calls }) }] };
  }

  override async *_streamResponseChunks() {
    requests++;
    const tool_call_chunks = [{ id: 'call', index: 1, name: 'extract', args: '{}' }];
    yield new ChatGenerationChunk({ text: 'Yes', message: new AIMessageChunk({ content: 'Yes', tool_call_chunks }) });
    if (this.#failure !== undefined) throw this.#failure;
    yield new ChatGenerationChunk({ text: '', message: new AIMessageChunk({ content: '', usage_metadata }) });
  }
}

class Text extends BaseLLM {
  _llmType(): string {
    return 'text';
  }

  async _generate() {
    requests++;
    return {
      generations: [[{ text: 'Yes' }]],
      llmOutput: { tokenUsage: { promptTokens: 500, completionTokens: 100 } },
    };
  }
}

const TEXT_EVENT = { model: 'gpt-4o', choices: [{ delta: { content: 'Yes' } }] };
const OPENAI_USAGE = { prompt_tokens: 500, completion_tokens: 100 };
const STREAMS = {
  'chat/completions': [TEXT_EVENT, { model: 'gpt-4o', choices: [], usage: OPENAI_USAGE }],
  responses: [
    { type: 'response.output_text.delta', delta: 'Yes' },
    { type: 'response.completed', response: { model: 'gpt-4o', usage: { input_tokens: 500, output_tokens: 100 } } },
  ],
  messages: [
    {
      type: 'message_start',
      message: { usage: { input_tokens: 100, cache_read_input_tokens: 400, output_tokens: 1 } },
    },
    { type: 'message_delta', delta: {}, usage: { output_tokens: 100 } },
  ],
  'unreported/completions': [TEXT_EVENT],
  'endless/completions': [TEXT_EVENT],
};
const ANSWERS: Record<string, object> = {
  embeddings: { model: 'text-embedding-3-small', data: [{ embedding: [1] }], usage: { prompt_tokens: 600 } },
  'chat/completions': { model: 'gpt-4o', choices: [], usage: OPENAI_USAGE },
};

const provider = createServer(async (request, response) => {
  const { stream } = Object(await json(request));
  const path = request.url!.slice(1);
  requests++;
  if (path === 'refusing/embeddings') return void response.writeHead(400).end('{}');
  if (!stream) return void response.end(JSON.stringify(ANSWERS[path] ?? {}));
  response.setHeader('content-type', 'text/event-stream');
  for (const event of STREAMS[path as keyof typeof STREAMS]) response.write(`data: ${JSON.stringify(event)}\n\n`);
  if (path !== 'endless/completions') response.end('data: [DONE]\n\n');
});

/** A provider's client reports whatever fetch() throws as a lost connection. */
const post = (path: string, body: object): Promise<Response> =>
  fetch(`http://127.0.0.1:${(provider.address() as AddressInfo).port}/${path}`, {
    method: 'POST',
    body: JSON.stringify(body),
  }).catch((cause) => Promise.reject(new Error('Connection error', { cause })));

const completionWithRetry = (path: string, stream = false): Promise<Response> =>
  new AsyncCaller({}).call(post, path, {
    model: 'gpt-4o',
    messages: [{ role: 'user', content: 'Hi' }],
    max_tokens: 500,
    stream,
  });

class Vectors extends Embeddings {
  readonly model = 'text-embedding-3-small';

  async embedDocuments(input: string[]): Promise<number[][]> {
    const response = await this.caller.callWithOptions({}, post, 'embeddings', { model: this.model, input });
    const { data } = (await response.json()) as { data: { embedding: number[] }[] };
    return data.map(({ embedding }) => embedding);
  }

  async embedQuery(text: string): Promise<number[]> {
    return (await this.embedDocuments([text]))[0]!;
  }
}

type Calls<M> = Record<string, (model: M) => PromiseLike<unknown>>;

const read = async (stream: AsyncIterable<unknown> | Promise<AsyncIterable<unknown>>) => Array.fromAsync(await stream);

const COMMON: Calls<BaseChatModel> = {
  invoke: (model) => model.invoke('Hi'),
  batch: (model) => model.batch(['Hi']),
  stream: (model) => read(model.stream('Hi')),
  streamLog: (model) => read(model.streamLog('Hi')),
  'streamEvents v1': (model) => read(model.streamEvents('Hi', { version: 'v1' })),
  'streamEvents v2': (model) => read(model.streamEvents('Hi', { version: 'v2' })),
  transform: (model) => read(model.transform(ReadableStream.from(['Hi']).values() as never, {})),
  generatePrompt: (model) => model.generatePrompt([new StringPromptValue('Hi')]),
  withRetry: (model) => model.withRetry({ stopAfterAttempt: 1 }).invoke('Hi'),
  withConfig: (model) => model.withConfig({ callbacks: [] }).invoke('Hi'),
  withFallbacks: (model) => model.withFallbacks([]).invoke('Hi'),
  withListeners: (model) => model.withListeners({}).invoke('Hi'),
  pipe: (model) => model.pipe(() => null).invoke('Hi'),
  pick: (model) => model.pick('length').invoke('Hi'),
  assign: (model) => model.assign({}).invoke('Hi'),
  asTool: (model) => model.asTool({ schema: z.string() as never }).invoke('Hi' as never),
};
const CHAT: Calls<BaseChatModel> = {
  ...COMMON,
  generate: (model) => model.generate([[new HumanMessage('Hi')]]),
  streamEvents: (model) => model.streamEvents('Hi').text,
  'streamEvents of a binding': (model) => read(model.withConfig({}).streamEvents('Hi', {} as never)),
  streamV2: (model) => model.streamV2('Hi'),
  withStructuredOutput: (model) => model.withStructuredOutput({ type: 'object' }).invoke('Hi'),
};
const TEXT = { ...COMMON, generate: (model: BaseLLM) => model.generate(['Hi']) };
const VECTORS: Calls<Embeddings> = {
  embedDocuments: (model) => model.embedDocuments(['Hi']),
  embedQuery: (model) => model.embedQuery('Hi'),
};
const UNPAID = [
  ...['constructor', 'bindTools', 'invocationParams', 'serialize', 'toJSON', 'toJSONNotImplemented'],
  ...['getGraph', 'getLsParams', 'getLsParamsWithDefaults', 'getName', 'getNumTokens'],
];

function methodsOf(model: object): string[] {
  const prototype = Object.getPrototypeOf(model);
  if (prototype === null) return [];
  const own = Object.entries(Object.getOwnPropertyDescriptors(model));
  const methods = own.filter(([name, { value }]) => typeof value === 'function' && !name.startsWith('_'));
  return [...methods.map(([name]) => name), ...methodsOf(prototype)];
}

let stage: Stage;
let code: () => PromiseLike<unknown>;

beforeAll(async () => {
  await once(provider.listen(0, '127.0.0.1'), 'listening');
  stage = await Stage.open();
  const single = { retry: { max_attempts: 1 }, breaker: false } as const;
  const ask = async () => ({ log: [JSON.stringify(await code()) ?? ''] });
  await stage.start(capability('handler', single).handle(ask));
  await stage.start(graphCapability('graph', parallel({ ask }), single));
});
afterAll(async () => {
  provider.close().closeAllConnections();
  await stage.close();
});

async function run(given: typeof code, tokens: number, place = 'handler') {
  code = given;
  requests = 0;
  const task = await stage.client.submit(place, {}, { budget: { tokens } });
  const { error, output } = await stage.client.outcome(task);
  return { error: error?.code, output, requests, tokens: (await stage.client.budgets.get(task))?.spent.tokens };
}

describe.each<[string, object, Calls<never>]>([
  ['BaseChatModel', new Chat(), CHAT],
  ['BaseLLM', new Text({}), TEXT],
  ['Embeddings', new Vectors({}), VECTORS],
])('%s', (_, model, calls) => {
  it('has no method that is neither called here nor known to make no request', () => {
    const known = [...Object.keys(calls).map((name) => name.split(' ')[0]), ...UNPAID];
    expect(methodsOf(model).filter((name) => !known.includes(name))).toEqual([]);
  });

  it.each(Object.entries(calls))('%s is charged, and is not sent beyond the budget', async (_, call) => {
    const ask = () => call(model as never);
    expect(await run(ask, 100_000)).toMatchObject({ requests: 1, tokens: 600 });
    expect(await run(ask, 1)).toMatchObject({ requests: 0, error: 'BUDGET_SPENT' });
  });
});

it('streamEvents() in a node is charged once', async () => {
  const result = await run(() => new Chat().streamEvents('Hi').text, 100_000, 'graph');
  expect(result).toMatchObject({ output: { log: ['"Yes"'] }, tokens: 600 });
});

it('events that break off are charged an estimate', async () => {
  const { error, tokens } = await run(() => new Chat(new Error('The connection was lost')).streamEvents('Hi'), 100_000);
  expect(error).toBeDefined();
  expect(tokens).toBeGreaterThan(0);
});

it('an embedding model that is not wrapped has its price', async () => {
  const model = new Vectors({});
  code = async () => [await model.embedQuery('Hi'), await model.embedQuery('Hi')];
  const task = await stage.client.submit('handler', {}, { budget: { usd: 1 } });
  await stage.client.result(task);
  expect((await stage.client.budgets.get(task))?.spent.usd).toBeCloseTo((1200 * 0.02) / 1e6, 9);
});

it('a budget stops new embedding models that send their requests together', async () => {
  const text = ' word'.repeat(500);
  const embed = () => Promise.all(Array.from({ length: 10 }, () => new Vectors({}).embedQuery(text)));
  expect(await run(embed, 1000)).toMatchObject({ error: 'BUDGET_SPENT', requests: 1, tokens: 600 });
});

describe('batch() of a runnable', () => {
  const embedder = (model: Embeddings) => RunnableLambda.from((text: string) => model.embedQuery(text));

  it('charges each task for its requests to an embedding model that they share', async () => {
    const shared = embedder(new Vectors({ maxConcurrency: 1 }));
    const { promise: haveBegun, resolve } = Promise.withResolvers<void>();
    let begun = 0;
    code = async () => {
      if (++begun === 2) resolve();
      await haveBegun;
      return shared.batch(['a', 'b']);
    };
    const spending = async (place: string) => {
      const task = await stage.client.submit(place, {}, { budget: { tokens: 100_000 } });
      await stage.client.result(task);
      return (await stage.client.budgets.get(task))?.spent.tokens;
    };
    expect(await Promise.all([spending('handler'), spending('graph')])).toEqual([1200, 1200]);
  });

  it('does not retry a request that the budget has refused', async () => {
    const embed = () => embedder(new Vectors({})).batch(['Hi']);
    expect(await run(embed, 1)).toMatchObject({ error: 'BUDGET_SPENT', requests: 0 });
  });

  it("leaves the requests of the program's own client to that program", async () => {
    const ask = (input: string) => post('embeddings', { model: 'gpt-4o', input }).then((response) => response.json());
    const result = await run(() => RunnableLambda.from(ask).batch(['Hi']), 1);
    expect(result).toMatchObject({ error: undefined, requests: 1, tokens: undefined });
  });
});

describe("a chat model's low-level request", () => {
  const cases = [
    ['chat/completions', false],
    ['chat/completions', true],
    ['responses', true],
    ['messages', true],
  ] as const;
  it.each(cases)('to %s, with stream: %s, is charged, and is not sent beyond the budget', async (path, stream) => {
    const ask = async () => (await completionWithRetry(path, stream)).text();
    const output = { log: [expect.stringContaining('usage')] };
    expect(await run(ask, 100_000)).toMatchObject({ output, requests: 1, tokens: 600 });
    expect(await run(ask, 1)).toMatchObject({ error: 'BUDGET_SPENT', requests: 0 });
  });

  it.each([
    ['reports no usage', async () => (await completionWithRetry('unreported/completions', true)).text()],
    ['is cancelled', async () => (await completionWithRetry('endless/completions', true)).body!.cancel()],
  ])('is charged an estimate if its stream %s', async (_, ask) => {
    expect(await run(ask, 100_000)).toMatchObject({ error: undefined, tokens: expect.any(Number) });
  });

  it('is charged afterwards if its client does not use fetch()', async () => {
    const caller = new AsyncCaller({});
    const ask = async () => [
      await caller.call(async () => ANSWERS['chat/completions']),
      await read(caller.call(async () => ReadableStream.from(STREAMS['chat/completions']))),
    ];
    expect(await run(ask, 100_000)).toMatchObject({ error: undefined, tokens: 1200 });
    const endless = async () => {
      for (;;) await caller.call(async () => ANSWERS['chat/completions']);
    };
    expect(await run(endless, 1000)).toMatchObject({ error: 'BUDGET_SPENT', tokens: 1800 });
  });
});

describe('an embedding model with another format', () => {
  const text = ' word'.repeat(500);
  it.each([
    ['v2/embed', { model: 'embed-v4.0', texts: [text] }],
    ['api/embed', { model: 'nomic-embed-text', input: [text] }],
    ['v1/models/gemini-embedding-001:batchEmbedContents', { requests: [{ content: { parts: [{ text }] } }] }],
    ['v1/models/text-embedding-005:predict', { instances: [{ content: text }] }],
  ])('at %s is charged an estimate, and is not sent beyond the budget', async (path, body) => {
    const embed = () => new AsyncCaller({}).call(post, path, body);
    expect((await run(embed, 100_000)).tokens).toBeGreaterThan(400);
    expect(await run(embed, 1)).toMatchObject({ error: 'BUDGET_SPENT', requests: 0 });
  });

  const vector = Array.from({ length: 384 }, (_, i) => Math.sin(i) / 14);
  const returning = <T>(result: T) => new AsyncCaller({}).call(async () => result);
  const local = { embedQuery: () => returning(vector), embedDocuments: () => returning([vector]) };

  it('is refused under a budget if it does not use fetch(), unless it is wrapped', async () => {
    expect(await run(local.embedDocuments, 1000)).toMatchObject({ error: 'NOT_SUPPORTED' });
    expect(await run(() => new MeteredEmbeddings(local).embedQuery('Hi'), 1000)).toMatchObject({ error: undefined });
  });

  it.each([undefined, { emails: 3 }])('runs without fetch() under the budget %j', async (budget) => {
    code = local.embedQuery;
    expect(await stage.client.outcome(await stage.client.submit('handler', {}, { budget }))).toMatchObject({
      status: 'completed',
    });
  });

  it.each<[string, unknown]>([
    ['a list of ids', [...vector.keys()]],
    ['a series of prices', vector.map((value) => 100 + value)],
    ['a search that returns stored vectors', { ids: ['a'], documents: ['Hi'], embeddings: [vector] }],
    ['a row with its vector', { id: 1, embedding: vector }],
  ])('is not mistaken for %s', async (_, result) => {
    expect(await run(() => returning(result), 1000)).toMatchObject({ error: undefined, tokens: undefined });
  });
});

it('a low-level request has the prices of the runnable around it', async () => {
  const ask = () => new AsyncCaller({}).call(post, 'embeddings', { model: 'house', input: 'Hi' });
  const metadata = { muster_prices: { house: { input: 1000, output: 0 } } };
  const spending = async (given: typeof code) => {
    code = given;
    const task = await stage.client.submit('handler', {}, { budget: { usd: 1 } });
    return (await stage.client.outcome(task)).error?.code ?? (await stage.client.budgets.get(task))?.spent.usd;
  };
  expect(await spending(ask)).toBe('PRICE_UNKNOWN');
  expect(await spending(() => RunnableLambda.from(ask).withConfig({ metadata }).invoke(null))).toBeCloseTo(0.6);
});

it('a stalled stream that its handler leaves unread is charged, and keeps no reservation', async () => {
  code = async () => void (await completionWithRetry('endless/completions', true));
  const task = await stage.client.submit('handler', {}, { budget: { tokens: 100_000 } });
  const budget = await eventually(
    () => stage.client.budgets.get(task),
    (found) => (found?.spent.tokens ?? 0) > 0,
  );
  expect(budget?.reserved.tokens ?? 0).toBe(0);
});

it("a model's stream that outlasts its handler is charged an estimate, which its usage replaces", async () => {
  const { promise: isRead, resolve: readOn } = Promise.withResolvers<void>();
  class Stalling extends Chat {
    override async *_streamResponseChunks(...[, , callbacks]: Partial<Parameters<BaseChatModel['_generate']>>) {
      for await (const chunk of super._streamResponseChunks()) {
        await callbacks?.handleLLMNewToken(chunk.text);
        yield chunk;
        await isRead;
      }
    }
  }
  let stream!: AsyncIterable<unknown>;
  code = async () => {
    stream = await new Stalling().stream('Hi');
  };
  const task = await stage.client.submit('handler', {}, { budget: { tokens: 100_000 } });
  const budget = await eventually(
    () => stage.client.budgets.get(task),
    (found) => (found?.spent.tokens ?? 0) > 0,
  );
  expect(budget?.reserved.tokens ?? 0).toBe(0);
  readOn();
  await read(stream);
  expect((await stage.client.budgets.get(task))?.spent.tokens).toBe(600);
});

it('a wrapped embedding model is charged only its estimate', async () => {
  const { tokens } = await run(() => new MeteredEmbeddings(new Vectors({})).embedQuery('Hi'), 100_000);
  expect(tokens).toBeLessThan(600);
});

it.each<[string, () => Promise<unknown>]>([
  ['a function', async () => ({ model: 'T', data: [{ price: 1 }] })],
  ['a count of tokens', () => post('messages/count_tokens', { model: 'gpt-4o', messages: [] })],
  ['a message to a person', () => post('messages', { to: 'ann', input: 'Hi' })],
])("%s in LangChain's AsyncCaller is free", async (_, request) => {
  expect(await run(() => new AsyncCaller({}).call(request), 1)).toMatchObject({ error: undefined, tokens: undefined });
});

it('a request that the provider refuses is free', async () => {
  const embed = () => new AsyncCaller({}).call(post, 'refusing/embeddings', { model: 'gpt-4o', input: 'Hi' });
  expect(await run(embed, 1000)).toMatchObject({ error: undefined, requests: 1, tokens: undefined });
});

it.each<[string, (prompt: AIMessage[]) => PromiseLike<AIMessage | AIMessageChunk>]>([
  ['stream', async (prompt) => (await Array.fromAsync(await new Chat().stream(prompt))).reduce((a, b) => a.concat(b))],
  ['streamEvents', (prompt) => new Chat().streamEvents(prompt)],
])("%s() in a node replaces a tool call's id that the conversation has used", async (_, ask) => {
  const earlier = new AIMessage({ content: '', tool_calls: [{ id: 'call', name: 'extract', args: {} }] });
  const idAfter = async (prompt: AIMessage[]) => (await ask(prompt)).tool_calls![0]!.id;
  const { output } = await run(async () => [await idAfter([]), await idAfter([earlier])], 100_000, 'graph');
  expect(JSON.parse(Object(output).log[0])).toEqual(['call', expect.stringMatching(/^call.+/)]);
});
