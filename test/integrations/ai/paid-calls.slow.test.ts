// Every method of a model that durable() has wrapped is charged. A model of another kind is not wrapped.
import * as sdk from 'ai';
import type { Durable } from 'muster/ai';
import { useFleet } from './fleet.js';
import { chat, providers } from './wire.js';

const fleet = useFleet();
const usage = { prompt_tokens: 600, completion_tokens: 0 };

function provider() {
  const vectors = { data: [{ embedding: [1] }], usage };
  return providers((body) => ('messages' in body ? chat(body, usage) : vectors));
}
type OpenAI = ReturnType<typeof provider>['openai'];

const language = (ai: Durable, openai: OpenAI) => ai.model(openai.chat('gpt-5'));
const embedding = (ai: Durable, openai: OpenAI) => ai.embeddingModel(openai.embedding('text-embedding-3-small'));

const CALLS: Record<string, (ai: Durable, openai: OpenAI) => PromiseLike<unknown>> = {
  doGenerate: async (...given) => (await sdk.generateText({ model: language(...given), prompt: 'Hi' })).text,
  doStream: (...given) => sdk.streamText({ model: language(...given), prompt: 'Hi', onError: () => undefined }).text,
  doEmbed: async (...given) => (await sdk.embed({ model: embedding(...given), value: 'Hi' })).embedding,
};

it('a wrapped model has no other methods, so none reaches the provider directly', async () => {
  const { openai } = provider();
  const methodsOf = (model: object): string[] =>
    Object.getOwnPropertyNames(model).filter((name) => typeof Reflect.get(model, name) === 'function');
  const { output } = await fleet.run(async (ai) => {
    const models = [language(ai, openai), embedding(ai, openai)];
    const inherits = models.some((model) => Object.getPrototypeOf(model) !== Object.prototype);
    return { inherits, methods: models.flatMap(methodsOf) };
  });
  expect(output).toEqual({ inherits: false, methods: Object.keys(CALLS) });
});

it.each(Object.entries(CALLS))('%s is charged, and is not sent beyond the budget', async (_, call) => {
  const { openai, bodies } = provider();
  const run = (tokens: number) => fleet.run(async (ai) => call(ai, openai), { budget: { tokens } });
  expect((await run(100_000)).spent.tokens).toBe(600);
  expect([(await run(1)).error?.code, bodies.length]).toEqual(['BUDGET_SPENT', 1]);
});

it.each<[string, (model: never) => Promise<unknown>, (openai: OpenAI) => object]>([
  ['image', (model) => sdk.generateImage({ model, prompt: 'A cat' }), (openai) => openai.image('gpt-image-1')],
  ['speech', (model) => sdk.experimental_generateSpeech({ model, text: 'Hi' }), (openai) => openai.speech('tts-1')],
  [
    'transcription',
    (model) => sdk.experimental_transcribe({ model, audio: new Uint8Array(4) }),
    (openai) => openai.transcription('whisper-1'),
  ],
  [
    'video',
    (model) => sdk.experimental_generateVideo({ model, prompt: 'A cat' }),
    () => ({ specificationVersion: 'v4', provider: 'films', modelId: 'short', doGenerate: () => Promise.reject() }),
  ],
  [
    'reranking',
    (model) => sdk.rerank({ model, query: 'Hi', documents: ['Hi'] }),
    () => ({ specificationVersion: 'v4', provider: 'ranks', modelId: 'best', doRerank: () => Promise.reject() }),
  ],
])('a model for %s is refused, with the code to write', async (_, call, modelOf) => {
  const { openai, bodies } = provider();
  const { error } = await fleet.run(async (ai) => call(ai.model(modelOf(openai) as never) as never));
  expect([error?.message, bodies]).toEqual([expect.stringContaining('context.reserve()'), []]);
});
