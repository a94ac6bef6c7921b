// Lists of models: choice, escalation and fallback. And the cache.
import { createAnthropic } from '@ai-sdk/anthropic';
import { createOpenAI } from '@ai-sdk/openai';
import { generateText, Output, streamText, tool } from 'ai';
import { applyEntries } from 'muster';
import type { Durable, ModelOptions } from 'muster/ai';
import { z } from 'zod';
import { StoreUnavailable } from '../../../src/base/errors/errors.js';
import { openBreaker } from '../../../src/core/policies/breakers/manage.js';
import { eventually } from '../../support/eventually.js';
import { modelServer, type Reply } from '../../support/model-server.js';
import { PRICES, useFleet } from './fleet.js';

const fleet = useFleet();
const request = { prompt: 'Hello', maxOutputTokens: 100 };
const output = Output.object({ schema: z.object({ score: z.number() }) });

const breaker = (model: string) => `openai-127-0-0-1-${new URL(fleet.server.url).port}-${model}`;

const both = (ai: Durable, options?: ModelOptions) =>
  ai.model(
    [
      { model: fleet.openai().chat('small'), limit: 'openai' },
      { model: fleet.anthropic()('large'), complexity: 'high' },
    ],
    { prices: PRICES, ...options },
  );
const ask = (options?: ModelOptions, more?: object) => async (ai: Durable) =>
  (await generateText({ model: both(ai, options), ...request, ...more })).text;
const score = (options?: ModelOptions) => async (ai: Durable) =>
  (await generateText({ model: both(ai, options), ...request, output })).output;

/** The text that a reader of the task's stream ends up with. */
async function streamedText(id: string): Promise<string> {
  const entries = [];
  for await (const entry of fleet.client.stream(id)) entries.push(entry);
  return applyEntries(entries)
    .map(({ data }) => (data as { delta?: string }).delta ?? '')
    .join('');
}

describe('choice', () => {
  it('follows the complexity, and then the remaining budget', async () => {
    fleet.server.reset({ text: 'Hello', usage: { input: 10, output: 100 } });
    const { records, id } = await fleet.run(
      async (ai) => {
        for (const complexity of ['medium', 'high', 'high'] as const) await ask({ complexity })(ai);
      },
      { budget: { usd: 0.004 } },
    );
    expect(records.map(({ model, reason }) => `${model} ${reason}`)).toEqual([
      'small preferred',
      'large preferred',
      'small budget',
    ]);
    expect((await fleet.client.costs({ by: 'model', root: id })).items).toEqual([
      { key: 'large', cost: { tokens: 110, usd: 0.0021 } },
      { key: 'small', cost: { tokens: 220, usd: 0.00042 } },
    ]);
  });

  it('takes the cheaper model if a concurrent call uses up the room that it waited for', async () => {
    fleet.server.reset({ text: 'Hello', usage: { input: 10, output: 100 } });
    const high = (prompt: string) => ask({ complexity: 'high' }, { prompt });
    const { error } = await fleet.run((ai) => Promise.all([high('a')(ai), high('b')(ai)]), { budget: { usd: 0.004 } });
    expect([error, fleet.asked()]).toEqual([undefined, ['large', 'small']]);
  });

  it('is not made again on replay', async () => {
    fleet.server.reset(({ model }) => model);
    const code = async (ai: Durable, flow: { approval(name: string): Promise<boolean> }) => {
      const text = await ask({ complexity: 'high' })(ai);
      return (await flow.approval('continue')) && text;
    };
    const { id } = await fleet.submit(code, { budget: { usd: 0.001 } });
    await eventually(
      () => fleet.client.task(id),
      (task) => task?.status === 'suspended',
    );
    await fleet.client.budgets.raise(id, { usd: 10 });
    await fleet.client.approve(id);
    expect([(await fleet.ended(id)).output, fleet.asked()]).toEqual(['small', ['small']]);
  });

  it.each<[string, (ai: Durable) => unknown]>([
    ['0 entries', (ai) => ai.model([])],
    ['not a language model', (ai) => ai.model(['gpt-5' as never])],
    ['complexity', (ai) => both(ai, { complexity: 'hard' as never })],
    ['complexty', (ai) => ai.model([{ model: fleet.openai().chat('small'), complexty: 'high' } as never])],
    ['prices.small.output', (ai) => both(ai, { prices: { small: { input: 1 } as never } })],
    ['ttlMs', (ai) => both(ai, { cache: { ttlMs: 0 } })],
  ])('refuses invalid arguments: %s', async (part, make) => {
    const { error } = await fleet.run(async (ai) => make(ai));
    expect(error).toMatchObject({ code: 'INVALID_INPUT', message: expect.stringContaining(part) });
  });
});

describe('escalation', () => {
  it.each(['not JSON', '{"score":"high"}'])('replaces the answer %s, and charges both', async (invalid) => {
    fleet.server.next(invalid, '{"score":3}');
    const { output, records, spent } = await fleet.run(score());
    const cost = { tokens: 30, usd: 0.00022 };
    expect({ output, spent }).toEqual({ output: { score: 3 }, spent: cost });
    const tries = [
      { model: 'small', reason: 'preferred', outcome: 'invalid' },
      { model: 'large', reason: 'escalation', outcome: 'answered' },
    ];
    expect(records).toMatchObject([{ model: 'large', reason: 'escalation', cost, tries }]);
  });

  it('streams only the answer that counts', async () => {
    fleet.server.next('not JSON', '{"score":3}');
    const { id } = await fleet.run(
      async (ai) => streamText({ model: both(ai, { emit: true }), ...request, output }).output,
    );
    expect(await streamedText(id)).toBe('{"score":3}');
  });

  it('replaces a tool call that fails its schema, but not one that matches', async () => {
    const tools = { find: tool({ inputSchema: z.object({ id: z.number() }) }) };
    fleet.server.reset({ toolCalls: [{ name: 'find', input: { id: 1 } }] });
    fleet.server.next({ toolCalls: [{ name: 'find', input: { id: 'one' } }] });
    await fleet.run(ask({}, { tools }));
    await fleet.run(ask({}, { tools, output }));
    expect(fleet.asked()).toEqual(['small', 'large', 'small']);
  });

  it('replaces an answer in which only one of two tool calls matches its schema', async () => {
    const tools = { find: tool({ inputSchema: z.object({ id: z.number() }) }) };
    const valid = { name: 'find', input: { id: 1 } };
    fleet.server.next({ toolCalls: [valid, { name: 'find', input: { id: 'two' } }] }, { toolCalls: [valid] });
    await fleet.run(ask({}, { tools }));
    expect(fleet.asked()).toEqual(['small', 'large']);
  });

  it('does not pay for the invalid answer again when the step is retried', async () => {
    fleet.server.next('not JSON', { status: 529 }, '{"score":3}');
    const { output, records, spent } = await fleet.run(score());
    expect([output, fleet.asked()]).toEqual([{ score: 3 }, ['small', 'large', 'large']]);
    expect(records[0]!.cost).toEqual(spent);
  });

  it('checks a schema that contains a tuple', async () => {
    fleet.server.next('{"at":[1,"two"]}', '{"at":[1,2]}', '{"at":[3,4]}');
    const output = Output.object({ schema: z.object({ at: z.tuple([z.number(), z.number()]) }) });
    const place = async (ai: Durable) => (await generateText({ model: both(ai), ...request, output })).output;
    expect([(await fleet.run(place)).output, (await fleet.run(place)).output]).toEqual([
      { at: [1, 2] },
      { at: [3, 4] },
    ]);
    expect(fleet.asked()).toEqual(['small', 'large', 'small']);
  });

  it('leaves the error to the SDK if the budget covers no stronger model', async () => {
    fleet.server.reset('not JSON');
    const { error } = await fleet.run(score(), { budget: { usd: 0.001 } });
    expect(error?.message).toContain('No object generated');
    // Each attempt of the task asks again.
    expect(fleet.asked()).toEqual(['small', 'small', 'small']);
  });
});

describe('fallback', () => {
  it.each<Reply>([
    { status: 529 },
    { status: 429 },
    { status: 429, errorType: 'insufficient_quota' },
    { text: 'a b', cutAfter: 1 },
  ])('follows %j', async (reply) => {
    fleet.server.next(reply, 'The other');
    const { output, records } = await fleet.run(
      async (ai) => streamText({ model: both(ai, { emit: true }), ...request }).text,
    );
    expect({ output, records }).toMatchObject({
      output: 'The other',
      records: [{ model: 'large', reason: 'fallback' }],
    });
  });

  it("follows a timeout of the provider's client", async () => {
    fleet.server.reset(({ model }) => (model === 'small' ? new Promise(() => undefined) : 'The other'));
    const impatient = createOpenAI({
      baseURL: fleet.server.url,
      apiKey: 'test',
      fetch: (url, init) => fetch(url, { ...init, signal: AbortSignal.timeout(50) }),
    });
    const { output, id } = await fleet.run(async (ai) => {
      const model = ai.model([impatient.chat('small'), fleet.anthropic()('large')], { prices: PRICES });
      return (await generateText({ model, ...request })).text;
    });
    expect(output).toBe('The other');
    // The try that timed out costs more, because it counts with its whole output limit.
    expect((await fleet.client.costs({ by: 'model', root: id })).items.map(({ key }) => key)).toEqual([
      'small',
      'large',
    ]);
  });

  it("does not follow the caller's abort", async () => {
    const caller = new AbortController();
    fleet.server.reset(() => new Promise(() => caller.abort(new Error('Stopped'))));
    const stopped = await fleet.run((ai) =>
      ask({}, { abortSignal: caller.signal })(ai).catch(({ message }) => message),
    );
    expect([stopped.output, fleet.asked()]).toEqual(['Stopped', ['small']]);
  });

  it.each([400, 401])('does not hide status %d', async (status) => {
    fleet.server.next({ status });
    const { error, reserved } = await fleet.run(ask());
    expect([error?.code, fleet.asked(), reserved]).toEqual(['MODEL_CALL_FAILED', ['small'], []]);
  });

  it('stops calling a provider whose breaker has opened', async () => {
    fleet.server.reset(({ model }) => (model === 'small' ? { status: 529 } : 'Hello'));
    const { error } = await fleet.run(async (ai) => {
      for (let call = 0; call < 25; call++) await ask()(ai);
    });
    expect([error, fleet.asked().filter((model) => model === 'small').length]).toEqual([undefined, 20]);
    await eventually(
      () => fleet.client.instance.ports.breakers.list(),
      (open) => open.some(({ name }) => name === breaker('small')),
    );
  });

  it('keeps calling the other models of a provider while one is overloaded', async () => {
    fleet.server.reset(({ model }) => (model === 'large' ? { status: 529 } : 'Hello'));
    const { id } = await fleet.submit(async (ai) => {
      const model = ai.model([fleet.openai().chat('large'), fleet.openai().chat('small')], { prices: PRICES });
      for (let call = 0; call < 25; call++) await generateText({ model, ...request });
    });
    const task = await eventually(
      () => fleet.client.task(id),
      (task) => task?.status === 'completed' || task?.error !== undefined,
    );
    expect([task?.error?.code, task?.attempt]).toEqual([undefined, 1]);
  });

  it('defers the task, without using an attempt, while its only provider has an open breaker', async () => {
    await openBreaker(fleet.agent.instance, breaker('gpt-4o'), { by: 'operator', reason: 'an outage' });
    const { id } = await fleet.submit(
      (ai) => generateText({ model: ai.model(fleet.openai().chat('gpt-4o')), ...request }),
      { budget: { usd: 1 } },
    );
    const task = await eventually(
      () => fleet.client.task(id),
      (task) => task?.error?.code === 'CIRCUIT_OPEN',
    );
    expect([task?.status, task?.failed_attempts, fleet.asked()]).toEqual(['retrying', 0, []]);
    expect((await fleet.client.budgets.get(id)).spent).toEqual({});
  });

  it('a 429 pauses the limit, and other tasks then avoid the provider', async () => {
    fleet.server.next({ status: 429, headers: { 'retry-after': '60' } });
    await fleet.run(ask());
    await fleet.run(ask());
    expect(fleet.asked()).toEqual(['small', 'large', 'large']);
    expect((await fleet.client.instance.ports.limits.find('openai'))?.pausedMs).toBeGreaterThan(50_000);
    await fleet.client.limits.resume('openai');
    expect((await fleet.run(ask())).records).toMatchObject([{ model: 'small' }]);
  });

  it('by default, a 429 pauses only that model, for the tasks of that tenant', async () => {
    const list = (options?: ModelOptions) => (ai: Durable) => {
      const models = [fleet.openai().chat('small'), fleet.openai().chat('large')];
      return generateText({ model: ai.model(models, { prices: PRICES, ...options }), ...request }).then(() => null);
    };
    fleet.server.next({ status: 429, headers: { 'retry-after': '60' } });
    await fleet.run(list());
    await fleet.run(list());
    await fleet.run(list(), { tenant: 'acme' });
    await fleet.run(list({ limit: false }));
    expect(fleet.asked()).toEqual(['small', 'large', 'large', 'small', 'small']);
    expect(await fleet.client.limits.list()).toMatchObject([{ key: expect.stringMatching(/^model:small:\w{8}$/) }]);
  });

  it('waits for the pause that ends first', async () => {
    await fleet.client.limits.pause('openai', 3_600_000);
    fleet.server.next({ status: 429, headers: { 'retry-after-ms': '1' } });
    expect([(await fleet.run(ask())).output, fleet.asked()]).toEqual(['Hello', ['large', 'large']]);
  });

  it('reaches another server of the same provider package while the breaker of the first is open', async () => {
    const other = await modelServer('The other');
    await openBreaker(fleet.agent.instance, breaker('gpt-4o'), { by: 'operator', reason: 'an outage' });
    const models = [fleet.server, other].map(({ url }) =>
      createOpenAI({ baseURL: url, apiKey: 'test' }).chat('gpt-4o'),
    );
    const { output } = await fleet.run(
      async (ai) => (await generateText({ model: ai.model(models), ...request })).text,
    );
    await other.stop();
    expect(output).toBe('The other');
  });

  it('a single model waits for the end of the pause', async () => {
    await fleet.client.limits.pause('openai', 300);
    fleet.server.reset(async () => `paused: ${(await fleet.client.instance.ports.limits.find('openai'))?.pausedMs}`);
    const { output } = await fleet.run(async (ai) => {
      const model = ai.model(fleet.openai().chat('gpt-4o'), { limit: 'openai', retry: { max_attempts: 1 } });
      return (await generateText({ model, ...request })).text;
    });
    expect(output).toBe('paused: undefined');
  });
});

describe('the cache', () => {
  const cached = (more?: object) => ask({ cache: true }, more);
  beforeEach(() => fleet.server.reset(({ index }) => `answer ${index}`));

  it('answers an identical call, also streamed and under a small budget, and reports the savings', async () => {
    await fleet.run(cached());
    const streamed = async (ai: Durable) =>
      streamText({ model: both(ai, { cache: true, emit: true }), ...request }).text;
    expect(await streamedText((await fleet.run(streamed)).id)).toBe('answer 0');
    const hit = await fleet.run(cached(), { budget: { usd: 0.000001 } });
    const saved = { tokens: 15, usd: 0.00002 };
    expect(hit).toMatchObject({ output: 'answer 0', records: [{ saved }], spent: { tokens: 0, usd: 0 } });
    expect(fleet.asked()).toHaveLength(1);
    const twice = { tokens: 30, usd: 0.00004 };
    expect(await fleet.client.costs({ by: 'model' })).toMatchObject({
      total: saved,
      saved: twice,
      items: [{ key: 'small', cost: saved, saved: twice }],
    });
  });

  it('keeps tenants, models, prompts, settings and tools apart, and is opt-in', async () => {
    const tools = { find: tool({ inputSchema: z.object({}) }) };
    const image = (byte: number) => ({
      prompt: [{ role: 'user', content: [{ type: 'image', mediaType: 'image/png', image: new Uint8Array([byte]) }] }],
    });
    const changes = [{}, { prompt: 'Hi' }, { temperature: 1 }, { tools }, { headers: { a: 'b' } }, image(1), image(2)];
    const all = async () => [
      ...(await Promise.all(changes.map((more) => fleet.run(cached(more))))),
      await fleet.run(cached(), { tenant: 'acme' }),
      await fleet.run(cached(), { tenant: 'globex' }),
      await fleet.run(ask({ cache: true, complexity: 'high' })),
    ];
    const first = (await all()).map(({ output }) => output);
    expect(new Set(first).size).toBe(first.length);
    expect((await all()).map(({ output }) => output)).toEqual(first);
    expect(first).not.toContain((await fleet.run(ask())).output);
  });

  it.each<[string, Reply, ModelOptions['complexity']]>([
    ['truncated', { text: 'Once', ending: 'truncated' }, 'low'],
    ['refused by OpenAI', { text: 'No', ending: 'refusal' }, 'low'],
    ['refused by Anthropic', { text: 'No', ending: 'refusal' }, 'high'],
    ['invalid', { toolCalls: [{ name: 'unknown', input: {} }] }, 'high'],
  ])('does not keep an answer that is %s', async (_, reply, complexity) => {
    fleet.server.next(reply);
    await fleet.run(ask({ cache: true, complexity }));
    expect((await fleet.run(ask({ cache: true, complexity }))).output).toBe('answer 1');
  });

  it.each([
    ['OpenAI', (baseURL: string) => createOpenAI({ baseURL, apiKey: 'test' })('gpt-4o')],
    ['Anthropic', (baseURL: string) => createAnthropic({ baseURL, apiKey: 'test' })('claude-sonnet-4-5')],
  ])('keeps the endpoints of %s apart', async (_, modelAt) => {
    const answers = [];
    for (const path of ['/a', '/b', '/a']) {
      const model = modelAt(fleet.server.origin + path);
      const { output } = await fleet.run(
        async (ai) => (await generateText({ model: ai.model(model, { cache: true }), ...request })).text,
      );
      answers.push(output);
    }
    expect(answers).toEqual(['answer 0', 'answer 1', 'answer 0']);
  });

  it('forgets an answer after ttlMs', async () => {
    await eventually(
      () => fleet.run(ask({ cache: { ttlMs: 50 } })),
      ({ output }) => output === 'answer 1',
    );
  });

  it('does not fail a call if its store fails', async () => {
    const fail = () => Promise.reject(StoreUnavailable('it is down'));
    Object.assign(fleet.agent.instance.ports.answers, { get: fail, put: fail });
    expect([(await fleet.run(cached())).output, fleet.asked().length]).toEqual(['answer 0', 1]);
  });
});
