/**
 * What model calls reserve, and what they are charged.
 *
 * @isolated It registers a global tracer.
 */
import { NodeSDK } from '@opentelemetry/sdk-node';
import { InMemorySpanExporter, SimpleSpanProcessor } from '@opentelemetry/sdk-trace';
import { embed, generateText, Output, streamText } from 'ai';
import * as fc from 'fast-check';
import { agent, capability } from 'muster';
import { type Durable, durable, type ModelOptions } from 'muster/ai';
import { z } from 'zod';
import { pricingOf } from '../../../src/integrations/ai/prices.js';
import { tokensOf } from '../../../src/integrations/ai/tokens.js';
import { eventually } from '../../support/eventually.js';
import type { Reply } from '../../support/model-server.js';
import { caseCount } from '../../support/seeds.js';
import { PRICES, useFleet } from './fleet.js';
import { chat, providers } from './wire.js';

const fleet = useFleet();
const prompt = 'Hello';
const small = (ai: Durable, options?: ModelOptions) =>
  ai.model(fleet.openai().chat('small'), { prices: PRICES, ...options });
const textOf = async (stream: boolean, options: Parameters<typeof generateText>[0]) =>
  stream ? streamText({ ...options, onError: () => undefined } as never).text : (await generateText(options)).text;

describe.each([false, true])('stream: %s', (stream) => {
  const usage = { input: 1000, cacheRead: 600, cacheWrite: 100, output: 200, reasoning: 150 };
  const MODELS = {
    chat: () => fleet.openai().chat('gpt-4o'),
    responses: () => fleet.openai().responses('gpt-4o'),
    messages: () => fleet.anthropic()('claude-sonnet-4-5'),
  };
  // 400 x 2.50 + 600 x 1.25 + 200 x 10, and 300 x 3 + 600 x 0.30 + 100 x 3.75 + 200 x 15, per million.
  const USD = { chat: 0.00375, responses: 0.00375, messages: 0.004455 };

  describe.each(['chat', 'responses', 'messages'] as const)('%s', (protocol) => {
    it.each([undefined, 'refusal', 'truncated'] as const)(
      'charges the bundled price once; ending: %s',
      async (ending) => {
        fleet.server.reset({ text: 'Some words', usage, ending });
        const { id, error, spent, reserved, records } = await fleet.run(
          (ai) => textOf(stream, { model: ai.model(MODELS[protocol]()), prompt, maxOutputTokens: 200 }),
          { budget: { usd: 1 } },
        );
        const cost = { tokens: 1200, usd: USD[protocol] };
        expect({ error, spent, reserved }).toEqual({ error: undefined, spent: cost, reserved: [] });
        expect(records).toMatchObject([{ cost, reason: 'preferred', tokens: { input: 1000, cacheRead: 600 } }]);
        expect((await fleet.client.costs({ by: 'model', root: id })).items).toEqual([{ key: fleet.asked()[0], cost }]);
      },
    );

    it('charges an estimate for a response that breaks off, and nothing for a rejected request', async () => {
      fleet.server.next({ status: 529 }, { text: ['x'.repeat(400), 'y'], cutAfter: 1, usage: { input: 1010 } });
      const { output, spent, reserved, records } = await fleet.run((ai) =>
        textOf(stream, { model: ai.model(MODELS[protocol]()), prompt: 'z'.repeat(4000), maxOutputTokens: 500 }),
      );
      expect({ output, reserved, calls: fleet.asked().length }).toEqual({ output: 'Hello', reserved: [], calls: 3 });
      expect(records[0]!.cost).toEqual(spent);
      expect(spent.tokens).toBeGreaterThan(stream ? 1015 : 1515);
      expect(spent.tokens).toBeLessThan(stream ? 1150 : 1550);
    });
  });

  it('estimates the usage that a server does not report', async () => {
    fleet.server.reset({ text: 'x'.repeat(400), usage: null });
    const { records } = await fleet.run((ai) => textOf(stream, { model: small(ai), prompt }));
    expect(records).toMatchObject([{ tokens: { output: 100, estimated: true } }]);
  });
});

it('concurrent calls never exceed the budget, whatever happens to them', async () => {
  const reply = fc.constantFrom<Reply>(
    {},
    {},
    { ending: 'refusal' },
    { status: 529 },
    { status: 400 },
    { cutAfter: 1 },
  );
  const plan = fc.record({
    replies: fc.array(reply, { minLength: 1, maxLength: 8 }),
    calls: fc.array(fc.constantFrom(undefined, 300, 2000), { minLength: 2, maxLength: 8 }),
    tokens: fc.integer({ min: 100, max: 30_000 }),
  });
  const property = fc.property(plan, async ({ replies, calls, tokens }) => {
    let [billed, broken] = [0, 0];
    fleet.server.reset(({ index, body }) => {
      const next = replies[index % replies.length]!;
      const usage = { input: 10, output: body.max_tokens ?? 50_000 };
      if (next.cutAfter !== undefined) broken += 17 + usage.output;
      else if (next.status === undefined) billed += usage.input + usage.output;
      return { text: 'a b', usage, ...next };
    });
    const { spent, reserved } = await fleet.run(
      async (ai) => {
        const model = small(ai, { breaker: false });
        await Promise.allSettled(calls.map((max, i) => generateText({ model, prompt: `${i}`, maxOutputTokens: max })));
      },
      { budget: { tokens } },
    );
    expect(reserved).toEqual([]);
    expect(spent.tokens ?? 0).toBeLessThanOrEqual(tokens);
    // A broken response counts with the estimate of its prompt, and its limit.
    expect(spent.tokens ?? 0).toBe(billed + broken);
  });
  await fc.assert(property, { numRuns: caseCount(15) });
});

describe('without maxOutputTokens', () => {
  const ask = async (ai: Durable) => (await generateText({ model: small(ai), prompt })).text;

  it('sends no limit unless a budget needs one', async () => {
    await fleet.run(ask);
    for (const unit of ['searches', 'usd']) await fleet.run(ask, { budget: { [unit]: 1 } });
    expect(fleet.server.calls.map(({ body }) => body.max_tokens)).toEqual([undefined, undefined, 8192]);
  });

  it('fails, without a retry, if the default limit cuts the answer off', async () => {
    fleet.server.next({ text: 'Very lo', ending: 'truncated' });
    expect(await fleet.run(ask, { budget: { usd: 1 } })).toMatchObject({
      error: { code: 'MODEL_CALL_FAILED', message: expect.stringContaining('Set maxOutputTokens') },
      spent: { tokens: 15 },
    });
  });

  it('limits the answer to what the budget covers, and fails if that cuts it off', async () => {
    fleet.server.next('Short', { text: 'Very lo', ending: 'truncated' });
    expect(await fleet.run(ask, { budget: { usd: 0.002 } })).toMatchObject({ output: 'Short' });
    expect(fleet.server.calls[0]!.body.max_tokens).toBeGreaterThan(950);
    expect(fleet.server.calls[0]!.body.max_tokens).toBeLessThan(1000);
    const cut = await fleet.run(ask, { budget: { usd: 0.002 } });
    expect(cut).toMatchObject({ error: { code: 'BUDGET_SPENT' }, spent: { tokens: 15 } });
    expect(fleet.asked()).toHaveLength(2);
    await fleet.client.budgets.raise(cut.id, { usd: 1 }, { replay: true });
    expect(await fleet.ended(cut.id)).toMatchObject({ output: 'Hello', records: [{ cost: { tokens: 30 } }] });
  });

  it('asks for more instead, if the budget asks', async () => {
    const { id } = await fleet.submit(ask, { budget: { usd: 0.002 }, onBudgetSpent: 'ask' });
    await eventually(
      async () => [(await fleet.client.budgets.get(id)).status, (await fleet.client.task(id))?.status].join(),
      (states) => states === 'asking,suspended',
    );
    expect(fleet.asked()).toEqual([]);
    await fleet.client.approve(id);
    expect(await fleet.ended(id)).toMatchObject({ output: 'Hello', spent: { tokens: 15 } });
  });
});

it("reserves the price of writing the prompt to the provider's cache", async () => {
  fleet.server.reset({ text: 'Hello', usage: { input: 10_000, cacheWrite: 10_000, output: 1 } });
  const prices = { small: { input: 1, output: 1, cacheWrite: 2 } };
  const { error } = await fleet.run(
    (ai) => generateText({ model: small(ai, { prices }), prompt: 'word '.repeat(10_000), maxOutputTokens: 1 }),
    { budget: { usd: 0.015 } },
  );
  expect([error?.code, fleet.asked()]).toEqual(['BUDGET_SPENT', []]);
});

it('records what was billed, and buys each answer once, wherever the runs of a step fail', async () => {
  const { budgets } = fleet.agent.instance.ports;
  let faults: ('before' | 'after' | 'none')[] = [];
  for (const name of ['spend', 'release'] as const) {
    const real = budgets[name].bind(budgets) as (...given: unknown[]) => Promise<never>;
    budgets[name] = async (...given: unknown[]) => {
      const fault = faults.shift();
      const result = fault === 'before' ? undefined : await real(...given);
      if (fault === 'before' || fault === 'after') throw new Error('The run ends here');
      return result as never;
    };
  }
  const plan = fc.record({
    faults: fc.array(fc.constantFrom('before', 'after', 'none'), { maxLength: 6 }),
    outages: fc.nat(2),
    // The larger answer is stored as a blob.
    padding: fc.constantFrom(0, 100_000),
    usage: fc.record({ input: fc.integer({ min: 1, max: 50 }), output: fc.nat(100) }),
  });
  const output = Output.object({ schema: z.object({ score: z.number() }) });
  const property = fc.property(plan, async ({ outages, padding, usage, ...rest }) => {
    faults = [...rest.faults];
    const billed: string[] = [];
    fleet.server.reset(({ model }) => {
      if (model === 'large' && outages-- > 0) return { status: 529 };
      billed.push(model);
      return { text: (model === 'large' ? '{"score":3}' : 'No') + ' '.repeat(padding), usage };
    });
    const ended = await fleet.run(
      async (ai) => {
        const models = [fleet.openai().chat('small'), fleet.openai().chat('large')];
        const model = ai.model(models, { prices: PRICES, breaker: false, retry: { max_attempts: 20, cap_ms: 1 } });
        return (await generateText({ model, prompt, output })).output;
      },
      { budget: { usd: 10 } },
    );
    const cost = { tokens: 2 * (usage.input + usage.output), usd: (11 * usage.input + 22 * usage.output) / 1e6 };
    expect([ended.output, billed, ended.spent]).toEqual([{ score: 3 }, ['small', 'large'], cost]);
    expect(ended.records).toMatchObject([{ cost, reason: 'escalation' }]);
  });
  await fc.assert(property, { numRuns: caseCount(25) });
});

it('charges the prompt and the limit of a call that is cancelled', async () => {
  fleet.server.reset(() => new Promise(() => undefined));
  const { id } = await fleet.submit((ai) => generateText({ model: small(ai), prompt }), { budget: { usd: 1 } });
  await fleet.server.called(1);
  await fleet.client.cancel(id);
  const budget = await eventually(
    () => fleet.client.budgets.get(id),
    ({ spent }) => spent.tokens !== undefined,
  );
  expect(budget.spent.tokens).toBe(17 + 8192);
  expect(budget.reserved.usd ?? 0).toBe(0);
});

it('refuses a list with an unknown price under a budget in usd, and otherwise records tokens', async () => {
  const ask = async (ai: Durable) =>
    (await generateText({ model: ai.model([fleet.openai().chat('gpt-4o'), fleet.openai().chat('mine')]), prompt }))
      .text;
  const { error } = await fleet.run(ask, { budget: { usd: 1 } });
  expect(error).toMatchObject({ code: 'PRICE_UNKNOWN', message: expect.stringContaining("prices: { 'mine'") });
  expect(fleet.asked()).toEqual([]);
  fleet.server.next({ status: 529 });
  expect((await fleet.run(ask, { budget: { tokens: 100_000 } })).spent).toEqual({ tokens: 15 });
});

it('works in a request, which has no cache', async () => {
  const answer = capability('answer').handle(async (_, context) => {
    return (await generateText({ model: small(durable(context), { cache: true }), prompt })).text;
  });
  const responder = await agent('responder', answer).start(fleet.client);
  const answers = [
    await fleet.client.request('responder', 'answer'),
    await fleet.client.request('responder', 'answer'),
  ];
  await responder.stop();
  expect([answers, fleet.asked().length]).toEqual([['Hello', 'Hello'], 2]);
});

describe('prices', () => {
  const NOW = Date.parse('2026-12-01');
  const usd = (provider: string, modelId: string, tier?: string) =>
    pricingOf({ provider, modelId }, undefined, NOW)?.({ input: 1000, output: 100 }, { tier });

  it('are found behind proxies and gateways, and by service tier', () => {
    const ids = [
      ['openai.responses', 'gpt-5'],
      ['my-proxy.chat', 'gpt-5'],
      ['gateway', 'openai/gpt-5'],
      ['azure.chat', 'gpt-5'],
    ] as const;
    expect(ids.map(([provider, id]) => usd(provider, id))).toEqual(ids.map(() => 0.00225));
    expect(usd('openai.chat', 'gpt-5', 'priority')).toBe(0.0045);
    expect([usd('ollama.chat', 'llama3'), usd('openai.chat', 'constructor')]).toEqual([undefined, undefined]);
  });

  it('can be overridden', () => {
    const prices = { 'gpt-5': { input: 1, output: 2, cacheRead: 0.5 } };
    const pricing = pricingOf({ provider: 'openai', modelId: 'gpt-5' }, prices, NOW)!;
    expect(pricing({ input: 1000, cacheRead: 200, cacheWrite: 100, output: 10 })).toBe(0.00092);
  });

  it('exist for any usage that a server reports', async () => {
    const any = fc.oneof(fc.nat(500), fc.constantFrom(undefined, -1, 0.5, Number.NaN, 1e300));
    const usage = fc.record({
      inputTokens: fc.record({ total: any, noCache: any, cacheRead: any, cacheWrite: any }),
      outputTokens: fc.record({ total: any, text: any, reasoning: any }),
      raw: fc.record({ cache_creation: fc.record({ ephemeral_1h_input_tokens: any }) }),
    });
    const model = fc.constantFrom(
      { provider: 'anthropic', modelId: 'claude-sonnet-4-5' },
      { provider: 'perplexity', modelId: 'sonar-deep-research' },
    );
    await fc.assert(
      fc.property(usage, model, (usage, model) => {
        const cost = pricingOf(model, undefined, NOW)!(tokensOf({ prompt: [] }, { usage, content: [] }, model.modelId));
        expect(cost).toBeGreaterThan(0);
        expect(cost).toBeLessThan(1);
      }),
    );
  });
});

it('records each request to a model as a span of its step, without the messages', async () => {
  const exporter = new InMemorySpanExporter();
  const spanProcessors = [new SimpleSpanProcessor({ exporter })];
  const sdk = new NodeSDK({ spanProcessors, autoDetectResources: false, metricReaders: [], logRecordProcessors: [] });
  sdk.start();
  fleet.server.next({ status: 529 });
  await fleet.run(async (ai) => void (await generateText({ model: small(ai), prompt, maxOutputTokens: 50 })));
  const names = {
    'amazon-bedrock': 'aws.bedrock',
    'google.generative-ai': 'gcp.gemini',
    'google.vertex': 'gcp.vertex_ai',
    azure: 'azure.ai.openai',
    mistral: 'mistral_ai',
    proxy: 'proxy',
  };
  const { compatible, openai } = providers((body) =>
    body.input ? { data: [{ embedding: [1] }] } : chat(body, { prompt_tokens: 1 }, 'gpt-4o'),
  );
  await fleet.run(async (ai) => {
    for (const name of Object.keys(names)) await generateText({ model: ai.model(compatible(name)('alias')), prompt });
    await embed({ model: ai.embeddingModel(openai.embedding('text-embedding-3-small')), value: prompt });
  });
  const spans = [...exporter.getFinishedSpans()];
  await sdk.shutdown();
  const attribute = (span: string, key: string) =>
    spans.filter(({ name }) => name === span).map(({ attributes }) => attributes[key]);
  expect(attribute('chat alias', 'gen_ai.provider.name')).toEqual(Object.values(names));
  expect(attribute('chat alias', 'gen_ai.response.model')[0]).toBe('gpt-4o');
  expect(attribute('embeddings text-embedding-3-small', 'gen_ai.operation.name')).toEqual(['embeddings']);
  const [failed, answered] = spans.filter(({ name }) => name === 'chat small');
  expect(failed!.attributes).toHaveProperty(['error.type']);
  expect(answered!.attributes).toMatchObject({
    'gen_ai.operation.name': 'chat',
    'gen_ai.provider.name': 'openai',
    'gen_ai.request.model': 'small',
    'gen_ai.request.max_tokens': 50,
    'gen_ai.response.finish_reasons': ['stop'],
    'gen_ai.usage.input_tokens': 10,
    'gen_ai.usage.output_tokens': 5,
    'muster.cost.usd': 0.00002,
  });
  expect(JSON.stringify(answered!.attributes)).not.toContain('Hello');
  const parent = spans.find((span) => span.spanContext().spanId === answered!.parentSpanContext?.spanId);
  expect(parent?.name).toBe('step model 1');
});
