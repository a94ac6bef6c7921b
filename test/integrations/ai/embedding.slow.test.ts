// Embeddings are steps: each is bought and charged once, and belongs to the request that receives it.
import { embed, embedMany } from 'ai';
import * as fc from 'fast-check';
import { agent, capability } from 'muster';
import { type Durable, durable } from 'muster/ai';
import type { Wire } from '../../support/model-protocols.js';
import { caseCount } from '../../support/seeds.js';
import { useFleet } from './fleet.js';
import { providers } from './wire.js';

const fleet = useFleet();
const [SMALL, LARGE] = ['text-embedding-3-small', 'text-embedding-3-large'];

const vectorOf = (model: string, value: string, dimensions = 0) => [
  model === SMALL ? 0.1 : -1e-7,
  dimensions,
  ...Buffer.from(value),
];
const vectors = ({ model, input, dimensions }: Wire) => ({
  data: input.map((value: string) => ({ embedding: vectorOf(model, value, dimensions) })),
  usage: { prompt_tokens: 1000 * input.length },
});

it('a retry with other requests, in any order, buys only the new ones and mixes none up', async () => {
  const request = fc.record({
    id: fc.constantFrom(SMALL, LARGE),
    values: fc.constantFrom<string[]>(['a'], ['b'], ['a', 'b'], ['ab']),
    dimensions: fc.constantFrom(undefined, 256),
  });
  const requests = fc.array(request, { minLength: 1, maxLength: 5 });
  let run: (ai: Durable) => Promise<unknown>;
  const job = capability('index', { retry: { base_ms: 1 }, breaker: false }).handle(
    (_, context) => run(durable(context)) as never,
  );
  const indexer = await agent('indexer', job).start(fleet.client);
  const property = fc.property(requests, requests, async (first, added) => {
    const { openai, bodies } = providers(vectors);
    const second = [...added, ...first.toReversed()];
    const attempts = [first, second];
    run = async (ai) => {
      const results = attempts.shift()!.map(({ id, values, dimensions }) => {
        const model = ai.embeddingModel(openai.embedding(id));
        return embedMany({ model, values, providerOptions: { openai: { dimensions } } });
      });
      const all = (await Promise.all(results)).map(({ embeddings }) => embeddings);
      if (attempts.length > 0) throw new Error('The first attempt fails');
      return all;
    };
    const task = await fleet.client.submit('index', {});
    expect(await fleet.client.result(task)).toEqual(
      second.map(({ id, values, dimensions }) => values.map((value) => vectorOf(id, value, dimensions))),
    );
    expect(bodies).toHaveLength(second.length);
    expect((await fleet.client.task(task.id))?.cost?.tokens).toBe(1000 * second.flatMap(({ values }) => values).length);
  });
  await fc.assert(property, { numRuns: caseCount(15) }).finally(() => indexer.stop());
});

it('a workflow buys its batches once, through a rate limit and a retry of the enclosing step', async () => {
  const { openai, bodies } = providers((body) =>
    bodies.length === 1
      ? Response.json({ error: { message: 'Slow down' } }, { status: 429, headers: { 'retry-after-ms': '1' } })
      : vectors(body),
  );
  const values = Array.from({ length: 300 }, (_, i) => `passage ${i}`);
  let runs = 0;
  const { id, output, spent, reserved } = await fleet.run(
    (ai, flow) =>
      flow.step('index', async () => {
        const { embeddings, usage } = await embedMany({ model: ai.embeddingModel(openai.embedding(SMALL)), values });
        if (++runs === 1) throw new Error('The database is down');
        return [embeddings.at(-1), usage.tokens];
      }),
    { budget: { usd: 1 } },
  );
  expect(output).toEqual([vectorOf(SMALL, 'passage 299'), 300_000]);
  expect(
    bodies
      .slice(1)
      .map(({ input }) => input.length)
      .sort(),
  ).toEqual([256, 44]);
  expect([spent, reserved]).toEqual([{ tokens: 300_000, usd: 0.006 }, []]);
  const { items } = await fleet.client.costs({ by: 'step', root: id });
  expect(items.map(({ key }) => key)).toEqual(['embedding']);
});

it('a budget refuses values that it does not cover, and a cache answers other tasks', async () => {
  const { openai, bodies } = providers(vectors);
  const ask = (value: string) => async (ai: Durable) =>
    (await embed({ model: ai.embeddingModel(openai.embedding(SMALL), { cache: true }), value })).embedding;
  const refused = await fleet.run(ask('word '.repeat(2000)), { budget: { tokens: 1000 } });
  expect([refused.error?.code, bodies]).toEqual(['BUDGET_SPENT', []]);
  const [bought, reused] = [await fleet.run(ask('a')), await fleet.run(ask('a'))];
  expect([reused.output, reused.spent.tokens ?? 0, bodies.length]).toEqual([bought.output, 0, 1]);
});

it('a rejected request fails once, and a list of models is refused', async () => {
  const { openai, bodies } = providers(() => Response.json({ error: { message: 'Too long' } }, { status: 400 }));
  const model = openai.embedding(SMALL);
  const rejected = await fleet.run((ai) => embed({ model: ai.embeddingModel(model), value: 'a' }));
  expect([rejected.error?.code, bodies.length]).toEqual(['MODEL_CALL_FAILED', 1]);
  const list = await fleet.run(async (ai) => ai.embeddingModel([model] as never));
  expect(list.error?.code).toBe('INVALID_INPUT');
});
