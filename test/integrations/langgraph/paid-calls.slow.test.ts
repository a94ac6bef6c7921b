// Every public method of LangChain's model classes is charged, or makes no request. A new method fails until it is listed.
import { Embeddings } from '@langchain/core/embeddings';
import { BaseChatModel } from '@langchain/core/language_models/chat_models';
import { BaseLLM } from '@langchain/core/language_models/llms';
import { AIMessage, AIMessageChunk, HumanMessage } from '@langchain/core/messages';
import { ChatGenerationChunk } from '@langchain/core/outputs';
import { StringPromptValue } from '@langchain/core/prompt_values';
import { AsyncCaller } from '@langchain/core/utils/async_caller';
import { z } from 'zod';
import { capability } from '../../../src/core/worker/capability.js';
import { graphCapability, MeteredEmbeddings } from '../../../src/integrations/langgraph/index.js';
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
    const tool_call_chunks = [{ id: 'call', index: 0, name: 'extract', args: '{}' }];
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

class Vectors extends Embeddings {
  readonly model = 'text-embedding-3-small';

  async embedDocuments(texts: string[]): Promise<number[][]> {
    const { data } = await this.caller.callWithOptions({}, async () => {
      requests++;
      return { model: this.model, data: texts.map(() => ({ embedding: [1] })), usage: { prompt_tokens: 600 } };
    });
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
  stage = await Stage.open();
  const once = { retry: { max_attempts: 1 }, breaker: false } as const;
  const ask = async () => ({ log: [JSON.stringify(await code()) ?? ''] });
  await stage.start(capability('handler', once).handle(ask), graphCapability('graph', parallel({ ask }), once));
});
afterAll(() => stage.close());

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

it('a budget stops embedding models that are new for each call, or that send their batches together', async () => {
  const each = async () => {
    for (let n = 0; n < 10; n++) await new Vectors({}).embedQuery('Hi');
  };
  const model = new Vectors({});
  const together = () => Promise.all(Array.from({ length: 10 }, () => model.embedQuery('Hi')));
  expect(await run(each, 1000)).toMatchObject({ error: 'BUDGET_SPENT', requests: 3, tokens: 1800 });
  expect(await run(together, 1000)).toMatchObject({ error: 'BUDGET_SPENT', requests: 1, tokens: 600 });
});

it("a chat model's low-level request is charged, and is not sent beyond the budget", async () => {
  const caller = new AsyncCaller({});
  const completionWithRetry = () =>
    caller.call(async () => {
      requests++;
      return { model: 'gpt-4o', choices: [], usage: { prompt_tokens: 500, completion_tokens: 100 } };
    });
  const twice = () => completionWithRetry().then(completionWithRetry);
  expect(await run(twice, 100_000)).toMatchObject({ requests: 2, tokens: 1200 });
  expect(await run(twice, 1000)).toMatchObject({ error: 'BUDGET_SPENT', requests: 1, tokens: 600 });
});

it('a wrapped embedding model is charged only its estimate', async () => {
  const { tokens } = await run(() => new MeteredEmbeddings(new Vectors({})).embedQuery('Hi'), 100_000);
  expect(tokens).toBeLessThan(600);
});

it("other requests through LangChain's AsyncCaller are free", async () => {
  const load = () => new AsyncCaller({}).call(async () => ({ model: 'T', data: [{ price: 1 }] }));
  expect(await run(load, 1)).toMatchObject({ error: undefined, tokens: undefined });
});

it("stream() in a node replaces a tool call's id that the conversation has used", async () => {
  const earlier = new AIMessage({ content: '', tool_calls: [{ id: 'call', name: 'extract', args: {} }] });
  const idAfter = async (prompt: AIMessage[]) => {
    const chunks = await Array.fromAsync(await new Chat().stream(prompt));
    return chunks.reduce((whole, chunk) => whole.concat(chunk)).tool_calls![0]!.id;
  };
  const { output } = await run(async () => [await idAfter([]), await idAfter([earlier])], 100_000, 'graph');
  expect(JSON.parse(Object(output).log[0])).toEqual(['call', expect.stringMatching(/^call.+/)]);
});
