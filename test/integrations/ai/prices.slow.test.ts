// A call is charged for what its response reports. The expected amounts use the providers' list prices.
import { calcPrice, waitForUpdate } from '@pydantic/genai-prices';
import { generateText, streamText } from 'ai';
import * as fc from 'fast-check';
import type { Model, ModelOptions } from 'muster/ai';
import { pricingOf } from '../../../src/integrations/ai/prices.js';
import { tokensOf } from '../../../src/integrations/ai/tokens.js';
import { useFleet } from './fleet.js';
import { chat, message, providers } from './wire.js';

const fleet = useFleet();
const MILLION = { prompt_tokens: 1_000_000, completion_tokens: 0 };

async function usdOf(given: Model, settings: object = {}, options?: ModelOptions, stream = false) {
  const { error, spent } = await fleet.run(
    async (ai) => {
      const call = { model: ai.model(given, options), prompt: 'Hello', ...settings } as never;
      return stream ? streamText(call).text : (await generateText(call)).text;
    },
    { budget: { usd: 1000 } },
  );
  return error?.code ?? spent.usd;
}

describe.each([false, true])('stream: %s', (stream) => {
  const audio = {
    prompt_tokens: 1000,
    completion_tokens: 500,
    prompt_tokens_details: { audio_tokens: 800 },
    completion_tokens_details: { audio_tokens: 400 },
  };

  it('audio has its own rates, also if the provider package drops the counts', async () => {
    const model = providers((body) => chat(body, audio)).openai.chat('gpt-audio');
    expect(await usdOf(model, {}, {}, stream)).toBeCloseTo((200 * 2.5 + 800 * 32 + 100 * 10 + 400 * 64) / 1e6, 9);
    const prices = { 'gpt-audio': { input: 1, output: 2, inputAudio: 10 } };
    expect(await usdOf(model, {}, { prices }, stream)).toBeCloseTo((200 + 800 * 10 + 500 * 2) / 1e6, 9);
  });

  it.each([
    [undefined, 'priority', 2.5],
    ['priority', 'default', 1.25],
    ['priority', undefined, 2.5],
  ])('the tier %s is requested, and %s reported', async (serviceTier, reported, usd) => {
    const withTier = (body: unknown) => ({ ...(body as object), service_tier: reported });
    const { openai } = providers((body) =>
      stream ? (chat(body, MILLION) as unknown[]).map(withTier) : withTier(chat(body, MILLION)),
    );
    expect(await usdOf(openai.chat('gpt-5'), { providerOptions: { openai: { serviceTier } } }, {}, stream)).toBe(usd);
  });

  function claude(id: string, usage: object): Model {
    const events = [
      { type: 'message_start', message: { id: '1', usage: { input_tokens: 1, output_tokens: 1 } } },
      { type: 'message_delta', delta: { stop_reason: 'end_turn' }, usage },
      { type: 'message_stop' },
    ];
    return providers((body) => (stream ? events : message(body, usage))).anthropic(id);
  }
  const used = (input_tokens: number, output_tokens: number, more = {}) => ({ input_tokens, output_tokens, ...more });
  const own = used(1000, 100, { type: 'message' });
  const OWN = 1000 * 3 + 100 * 15;
  const advice = (model: string) => used(20_000, 2000, { type: 'advisor_message', model });
  const cached = { cache_creation_input_tokens: 5000, cache_read_input_tokens: 10_000 };
  const hour = { cache_creation: { ephemeral_1h_input_tokens: 1000 } };

  it.each([
    ['an advisor', [own, advice('claude-opus-4-8')], OWN + 20_000 * 5 + 2000 * 25],
    ['an advisor without a price', [own, advice('unheard-of')], OWN],
    ['cache use of later messages', [own, { ...own, ...cached }], 2 * OWN + 5000 * 3.75 + 10_000 * 0.3],
    ['compaction', [{ ...own, ...cached, ...hour, type: 'compaction' }, own], 2 * OWN + 15_000 + 6000 + 3000],
    ['a blocked attempt', [used(5000, 0, { type: 'message' }), { ...own, type: 'fallback_message' }], OWN],
  ])("Anthropic's iterations: %s", async (_, iterations, microUsd) => {
    const model = claude('claude-sonnet-4-6', used(1000, 100, { iterations }));
    expect(await usdOf(model, {}, {}, stream)).toBeCloseTo(microUsd / 1e6, 9);
  });

  it.each([
    ['claude-opus-4-8', undefined, 'fast', 10.01],
    ['claude-opus-4-6', 'fast', 'fast', 30.01],
    ['claude-opus-4-8', 'fast', 'standard', 5.01],
  ])('%s with the speed %s requested, and %s reported', async (id, speed, reported, usd) => {
    const model = claude(id, used(1_000_000, 0, { speed: reported, server_tool_use: { web_search_requests: 1 } }));
    expect(await usdOf(model, { providerOptions: { anthropic: { speed } } }, {}, stream)).toBe(usd);
  });

  it.each([
    ['us', undefined, 5.5],
    [undefined, 'us', 5.5],
    [undefined, 'global', 5],
    [undefined, 'not_available', 5],
  ])('the region %s is requested, and %s reported', async (inferenceGeo, inference_geo, usd) => {
    const model = claude('claude-opus-4-8', used(1_000_000, 0, { inference_geo }));
    expect(await usdOf(model, { providerOptions: { anthropic: { inferenceGeo } } }, {}, stream)).toBe(usd);
  });

  it('a stated price has the factors of fast mode and of a cache that lasts an hour', async () => {
    const prices = { 'claude-opus-4-6': { input: 4, output: 20, cacheWrite: 5 } };
    const written = { cache_creation_input_tokens: 100_000, cache_creation: { ephemeral_1h_input_tokens: 100_000 } };
    const usd = (more: object) => usdOf(claude('claude-opus-4-6', used(0, 1000, more)), {}, { prices }, stream);
    expect(await usd(written)).toBeCloseTo(0.82, 5);
    expect(await usd({ ...written, speed: 'fast' })).toBeCloseTo(6 * 0.82, 4);
  });

  it('the model that answered sets the price, unless the user has stated one', async () => {
    const azure = providers((body) => chat(body, MILLION, 'gpt-4o-2024-08-06')).compatible('azure');
    const usd = (prices: ModelOptions['prices']) => usdOf(azure('gpt-4o-mini'), {}, { prices }, stream);
    expect(await usd(undefined)).toBe(2.5);
    expect(await usd({ 'gpt-4o-mini': { input: 7, output: 7 } })).toBe(7);
    expect(await usd({ 'gpt-4o-2024-08-06': { input: 8, output: 8 } })).toBe(8);
  });
});

it('charges every rate of fast mode that the price data has', async () => {
  const { models } = (await waitForUpdate())!.find(({ id }) => id === 'anthropic')!;
  const fast = models.filter(({ price_variants }) => price_variants?.some(({ when }) => when.speed === 'fast'));
  expect(fast).not.toEqual([]);
  const usage = { input_tokens: 9000, cache_read_tokens: 3000, cache_write_tokens: 2000, output_tokens: 1000 };
  const tokens = { input: 9000, cacheRead: 3000, cacheWrite: 2000, output: 1000 };
  for (const { id } of fast) {
    const listed = calcPrice(usage, id, { providerId: 'anthropic', priceContext: { speed: 'fast' } })!;
    const pricing = pricingOf({ provider: 'anthropic', modelId: id }, undefined, Date.now())!;
    expect(pricing(tokens, { speed: 'fast' })).toBeCloseTo(listed.total_price, 8);
  }
});

describe('a service', () => {
  const usage = { prompt_tokens: 100_000, completion_tokens: 10_000 };
  const inTier = (serviceTier: string) => ({ providerOptions: { openai: { serviceTier } } });
  const serving = (service_tier?: string, url?: string, counts = usage) =>
    providers((body) => ({ ...(chat(body, counts) as object), service_tier }), url);

  it('is charged the factor of a tier that the price data lacks', async () => {
    expect(await usdOf(serving('ultrafast').openai.chat('gpt-6-astra'))).toBe(9);
  });

  it('is not requested in a tier without a price, until its factor is stated', async () => {
    const { openai, bodies } = serving('priority');
    const model = openai.chat('gpt-5-pro');
    expect([await usdOf(model, inTier('priority')), bodies.length]).toEqual(['PRICE_UNKNOWN', 0]);
    const prices = { 'gpt-5-pro': { input: 10, output: 100, tiers: { priority: 3 } } };
    expect(await usdOf(model, inTier('priority'), { prices })).toBe(6);
  });

  it('fails a call that is answered in a tier without a price, and charges the standard rates', async () => {
    const model = serving('warp').openai.chat('gpt-6-astra');
    const { error, spent } = await fleet.run(
      async (ai) => (await generateText({ model: ai.model(model), prompt: 'Hello' })).text,
      { budget: { usd: 100 } },
    );
    expect(error).toMatchObject({ code: 'PRICE_UNKNOWN', message: expect.stringContaining("tiers: { 'warp'") });
    expect(spent.usd).toBe(1.5);
  });

  it.each([
    ['gpt-6-astra', 'https://eu.api.openai.com/v1', 1.65],
    ['gpt-6-astra', 'https://api.openai.com/v1', 1.5],
    ['gpt-5', 'https://eu.api.openai.com/v1', 0.225],
  ])('of %s at %s costs %d', async (id, url, usd) => {
    expect(await usdOf(serving(undefined, url).openai.chat(id))).toBe(usd);
  });

  it("applies the vendor's factors of a tier and a long prompt to a stated price", async () => {
    const prices = { 'gpt-6-astra': { input: 1, output: 10 } };
    expect(await usdOf(serving('priority').openai.chat('gpt-6-astra'), {}, { prices })).toBe(0.4);
    const long = serving(undefined, undefined, { ...usage, prompt_tokens: 300_000 });
    expect(await usdOf(long.openai.chat('gpt-6-astra'), {}, { prices })).toBe(0.75);
  });
});

it('a call reserves the cost of its advisor, so that concurrent calls do not exceed the budget together', async () => {
  const advice = { type: 'advisor_message', model: 'claude-opus-4-8', input_tokens: 0, output_tokens: 4000 };
  const usage = { input_tokens: 10, output_tokens: 1, iterations: [advice] };
  const { anthropic, bodies } = providers((body) => message(body, usage));
  const advisor = { type: 'provider', id: 'anthropic.advisor_20260301', name: 'advisor' };
  const tools = [{ ...advisor, args: { model: advice.model, maxUses: 1, maxTokens: 4000 } }];
  const request = { prompt: [{ role: 'user', content: [{ type: 'text', text: 'Hi' }] }], maxOutputTokens: 9, tools };
  const { error } = await fleet.run(
    (ai) =>
      Promise.all(
        [1, 2, 3, 4].map((n) => ai.model(anthropic('claude-haiku-4-5'), { key: `${n}` }).doGenerate(request as never)),
      ),
    { budget: { usd: 0.15 } },
  );
  expect([error?.code, bodies.length]).toEqual(['BUDGET_SPENT', 2]);
});

it('an Azure deployment of any name is priced by its first answer, which is made alone', async () => {
  const run = async (answeredBy: string) => {
    const { compatible, bodies } = providers((body) => chat(body, { ...MILLION, prompt_tokens: 400 }, answeredBy));
    const { error, spent } = await fleet.run(
      async (ai) => {
        const call = {
          model: ai.model(compatible('azure')('support')),
          prompt: 'word '.repeat(350),
          maxOutputTokens: 1,
        };
        await Promise.all(Array.from({ length: 5 }, () => generateText(call)));
      },
      { budget: { usd: 0.0025 } },
    );
    return [error?.code, spent.usd, bodies.length];
  };
  expect(await run('gpt-4o-mini')).toEqual([undefined, 0.0003, 5]);
  expect(await run('gpt-4o')).toEqual(['BUDGET_SPENT', 0.002, 2]);
  expect(await run('unheard-of')).toEqual(['PRICE_UNKNOWN', undefined, 1]);
});

it.each([
  ['claude-haiku-4-5', undefined, 1],
  ['anthropic/claude-haiku-4-5', undefined, 1],
  ['team/openai/gpt-4o', undefined, 2.5],
  ['models/gemini-2.5-flash', undefined, 0.3],
  ['gpt-4o', 'an-internal-name', 2.5],
  ['team/unheard-of', undefined, 'PRICE_UNKNOWN'],
])('a proxy charges the price of the vendor: %s', async (id, answeredBy, usd) => {
  expect(await usdOf(providers((body) => chat(body, MILLION, answeredBy)).openai.chat(id))).toBe(usd);
});

it("the provider's searches have a fee", async () => {
  const usage = { input_tokens: 1000, output_tokens: 0, server_tool_use: { web_search_requests: 3 } };
  const claude = providers((body) => message(body, usage)).anthropic('claude-sonnet-4-5');
  expect(await usdOf(claude)).toBe(0.033);
  expect(await usdOf(claude, {}, { prices: { [claude.modelId]: { input: 1, output: 1, webSearch: 5 } } })).toBe(0.016);

  const actions = [
    { type: 'search', query: 'a' },
    { type: 'open_page', url: 'https://example.com' },
    { type: 'search' },
  ];
  const output = actions.map((action, i) => ({ type: 'web_search_call', id: `${i}`, status: 'completed', action }));
  const { openai } = providers(({ model }) => ({
    id: '1',
    created_at: 1,
    model,
    output,
    usage: { ...usage, server_tool_use: null },
  }));
  expect(await usdOf(openai.responses('gpt-4o'), { tools: { find: openai.tools.webSearch({}) } })).toBe(0.0225);
});

it.each([
  ['flex', {}, 0.05],
  [undefined, { trafficType: 'ON_DEMAND_PRIORITY' }, 0.18],
  ['priority', { serviceTier: 'standard' }, 0.1],
])("Google's tier %s is requested, and %j reported", async (serviceTier, usageMetadata, usd) => {
  const doGenerate = async () => ({
    content: [{ type: 'text', text: 'Yes' }],
    finishReason: { unified: 'stop' },
    usage: { inputTokens: { total: 1_000_000 }, outputTokens: { total: 0 } },
    warnings: [],
    response: { body: { usageMetadata } },
  });
  const { specificationVersion } = fleet.openai().chat('gpt-5');
  const model = { specificationVersion, provider: 'google', modelId: 'gemini-2.5-flash-lite', supportedUrls: {} };
  expect(await usdOf({ ...model, doGenerate } as never, { providerOptions: { google: { serviceTier } } })).toBe(usd);
});

it("Gemini's media, tool results and searches are priced", () => {
  const usd = (modelId: string, raw: object) => {
    const usage = { inputTokens: { total: 1000, cacheRead: 100 }, outputTokens: { total: 2000 }, raw } as never;
    const providerMetadata = { google: { groundingMetadata: { webSearchQueries: ['a', 'b'] } } };
    const tokens = tokensOf({ prompt: [] }, { usage, providerMetadata }, modelId);
    return pricingOf({ provider: 'google.generative-ai', modelId }, undefined, Date.parse('2026-11-30'))!(tokens);
  };
  const heard = {
    promptTokensDetails: [{ modality: 'AUDIO', tokenCount: 600 }],
    cacheTokensDetails: [{ modality: 'AUDIO', tokenCount: 100 }],
    toolUsePromptTokenCount: 50,
  };
  expect(usd('gemini-2.5-flash', heard)).toBeCloseTo((450 * 0.3 + 500 + 100 * 0.1 + 2000 * 2.5) / 1e6 + 0.035, 9);
  const drawn = { candidatesTokensDetails: [{ modality: 'IMAGE', tokenCount: 1500 }] };
  expect(usd('gemini-3-pro-image-preview', drawn)).toBeCloseTo((2000 + 500 * 12 + 1500 * 120) / 1e6 + 0.028, 9);
});

it.each([{ cutAfter: 1 }, { errorAfter: 1 }])(
  'a broken stream is charged for the cache use it reported: %j',
  async (end) => {
    const usage = { input: 100_000, cacheRead: 90_000, cacheWrite: 9000 };
    fleet.server.next({ text: ['four', 'more'], usage, ...end }, { text: 'Done', usage: { input: 1, output: 0 } });
    const usd = await usdOf(fleet.anthropic()('claude-sonnet-4-5'), {}, {}, true);
    expect(usd).toBeCloseTo((1001 * 3 + 90_000 * 0.3 + 9000 * 3.75 + 15) / 1e6, 9);
  },
);

it('every bundled model has a price for any counts, also for those that contradict each other', async () => {
  const models = (await waitForUpdate())!.flatMap(({ id: provider, models }) =>
    models.map(({ id: modelId, prices }) => [Object.keys(prices).join(), { provider, modelId }] as const),
  );
  const pricings = [...new Map(models).values()].flatMap((model) => pricingOf(model, undefined, Date.now()) ?? []);
  const n = fc.nat(300);
  const details = fc.record({ audio_tokens: n, image_tokens: n, video_tokens: n });
  const usage = fc.record({
    inputTokens: fc.record({ total: n, noCache: n, cacheRead: n, cacheWrite: n }),
    outputTokens: fc.record({ total: n, text: n, reasoning: n }),
    raw: fc.record({
      total_tokens: n,
      prompt_tokens_details: details,
      cacheTokensDetails: details,
      completion_tokens_details: details,
      server_tool_use: fc.record({ web_search_requests: n }),
    }),
  });
  expect(pricings.length).toBeGreaterThan(20);
  const property = fc.property(usage, (usage) => {
    const tokens = tokensOf({ prompt: [] }, { usage }, '');
    return pricings.every((pricing) => pricing(tokens) >= 0);
  });
  await fc.assert(property, { numRuns: 30 });
});
