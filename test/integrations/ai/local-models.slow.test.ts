// Servers with a small context, their own format of errors, and no usage.
import { generateText, streamText } from 'ai';
import type { Durable } from 'muster/ai';
import { configuredModel } from '../../../src/integrations/ai/configured.js';
import type { Wire } from '../../support/model-protocols.js';
import { useFleet } from './fleet.js';
import { chat, providers } from './wire.js';

const fleet = useFleet();
const BUDGET = { budget: { tokens: 100_000 } };
const USAGE = { prompt_tokens: 224, completion_tokens: 32 };

function server(respond: (body: Wire) => unknown, id = 'small') {
  const { compatible, bodies } = providers(respond, 'http://127.0.0.1:8080/v1');
  return { model: compatible('local')(id), limits: () => bodies.map((body) => body.max_tokens) };
}
const reject = (error: unknown, status = 400) => Response.json({ error }, { status });
const answering = () => server((body) => chat(body, USAGE), 'large');
const cutOff = (usage?: object) => {
  const choices = [{ index: 0, finish_reason: 'length', message: { role: 'assistant', content: 'I am so' } }];
  return { id: '1', usage, choices };
};
const full = () => server(() => cutOff(USAGE));
const ask = (models: Parameters<Durable['model']>[0], maxOutputTokens?: number) => async (ai: Durable) =>
  (await generateText({ model: ai.model(models) as never, prompt: 'Hi', maxOutputTokens })).text;
async function logOf(id: string): Promise<string> {
  const entries: unknown[] = [];
  for await (const entry of fleet.client.logs(id)) entries.push(entry);
  return JSON.stringify(entries);
}

describe('a budget keeps a call valid', () => {
  it.each([
    "This model's maximum context length is 4096 tokens. However, you requested 8192 output tokens.",
    'The request needs 12092 tokens, but the context size is 4096.',
  ])('if the context has less room than any default limit: %s', async (message) => {
    const small = server((body) => (body.max_tokens > 100 ? reject({ message }) : chat(body, USAGE)));
    expect(await fleet.run(ask(small.model), BUDGET)).toMatchObject({ output: 'Done', reserved: [] });
    expect(small.limits()).toEqual([8192, undefined]);
  });

  it('if the rejection only repeats the limit', async () => {
    const small = server((body) => (body.max_tokens > 4096 ? reject('8,192 is out of range', 422) : chat(body, USAGE)));
    expect((await fleet.run(ask(small.model), BUDGET)).output).toBe('Done');
    expect(small.limits()).toEqual([8192, 4096]);
  });

  it('if the server needs a limit that fits', async () => {
    const small = server((body) =>
      body.max_tokens <= 4096 ? chat(body, USAGE) : reject({ message: 'max_tokens exceeds the context window' }),
    );
    expect((await fleet.run(ask(small.model), BUDGET)).output).toBe('Done');
    expect(small.limits()).toEqual([8192, undefined, 4096]);
  });
});

describe('a full context', () => {
  it.each([
    ['under a budget', BUDGET, undefined],
    ["below the caller's limit", {}, 500],
    ['without a limit', {}, undefined],
  ])('falls back %s', async (_, options, limit) => {
    const { output, records } = await fleet.run(ask([full().model, answering().model], limit), options);
    expect(output).toBe('Done');
    expect(records).toMatchObject([{ model: 'large', reason: 'fallback', cost: { tokens: 512 } }]);
  });

  it("is not assumed if the answer has reached the caller's limit", async () => {
    const { output, records } = await fleet.run(ask([full().model, answering().model], 32));
    expect([output, records[0]!.model]).toEqual(['I am so', expect.not.stringMatching('large')]);
  });

  it('is not assumed from an estimate that misses hidden reasoning', async () => {
    const reasoning = server(() => cutOff(), 'gemini-2.5-flash');
    const large = answering();
    expect((await fleet.run(ask([reasoning.model, large.model], 120))).output).toBe('I am so');
    expect((await fleet.run(ask(reasoning.model), BUDGET)).error!.message).toContain('longer than 8192 tokens');
    expect(large.limits()).toEqual([]);
  });

  it('is recognized just below the limit, if the answer ends at the size of a context', async () => {
    const small = server(() => cutOff({ prompt_tokens: 100, completion_tokens: 8092 }));
    expect((await fleet.run(ask([small.model, answering().model]), BUDGET)).output).toBe('Done');
  });

  it("is recognized in FastAPI's form of a rejection", async () => {
    const small = server(() => Response.json({ detail: 'The prompt exceeds the context length.' }, { status: 400 }));
    expect((await fleet.run(ask([small.model, answering().model]))).output).toBe('Done');
  });

  it.each([
    ['under a budget', BUDGET, undefined],
    ["below the caller's limit", {}, 500],
    ['without a limit', {}, undefined],
  ])('of the only model fails the call %s, and is charged', async (_, options, limit) => {
    const { id, error } = await fleet.run(ask(full().model, limit), options);
    expect(error).toMatchObject({ code: 'MODEL_CALL_FAILED' });
    expect(error!.message).toContain('its context was full after 224 input and 32 output tokens');
    expect((await fleet.client.task(id))?.cost?.tokens).toBe(256);
  });

  it("is not the only failure: so is a provider's own limit", async () => {
    const long = server(() => cutOff({ prompt_tokens: 100, completion_tokens: 16_000 }));
    expect((await fleet.run(ask(long.model))).error!.message).toContain('a limit that the call did not set');
  });

  describe('that has no room for the default limit', () => {
    const overflow = { message: "This model's maximum context length is 8192 tokens." };
    const filling = () =>
      server((body) => (body.max_tokens ? reject(overflow) : cutOff({ prompt_tokens: 100, completion_tokens: 8092 })));

    it('is recognized however long the answer is', async () => {
      const { error } = await fleet.run(ask(filling().model), BUDGET);
      expect(error!.message).toContain('its context was full');
    });

    it('is not filled again while the fallback is retried', async () => {
      const small = filling();
      const failures = [reject('Loading model', 503)];
      const large = server((body) => failures.pop() ?? chat(body, USAGE), 'large');
      const { output, spent } = await fleet.run(ask([small.model, large.model]), BUDGET);
      expect([output, spent.tokens]).toEqual(['Done', 8192 + 256]);
      expect(small.limits()).toEqual([8192, undefined]);
    });
  });

  it('that breaks a stream is not paid for twice', async () => {
    const error = { code: 400, message: 'the request exceeds the available context size' };
    const small = server(() => [{ id: '1', choices: [{ index: 0, delta: { content: 'I am so' } }] }, { error }]);
    const models = [small.model, answering().model];
    const { output } = await fleet.run(
      async (ai) => streamText({ model: ai.model(models), prompt: 'Hi' }).text,
      BUDGET,
    );
    expect([output, small.limits()]).toEqual(['Done', [8192]]);
  });

  it('falls back after a rejection in any format', async () => {
    const small = server(() => reject('The prompt has 6547 tokens, and at most 4096 fit'));
    expect((await fleet.run(ask([small.model, answering().model]), BUDGET)).output).toBe('Done');
    expect(small.limits()).toEqual([8192, undefined]);
  });
});

it('a failed call shows its status, address, tries and redacted explanation', async () => {
  const { model } = server(() => reject(`No models loaded. password=hunter2 ${'More. '.repeat(500)}`, 503));
  const { id, error } = await fleet.run(ask(model));
  const shown = /No models loaded\..*… \(HTTP 503 from http:\/\/127\.0\.0\.1:8080\/v1\/chat\/completions\)/;
  expect(error!.message).toMatch(new RegExp(`${shown.source}, after 3 tries$`));
  expect(error!.message).not.toContain('hunter2');
  expect((await fleet.client.workflows.steps(id))[0]!.error!.message).toMatch(shown);
  expect((await logOf(id)).match(/A try of model 'small' failed/g)).toHaveLength(3);
});

it.each(['chat/completions', 'messages'])('a failed call shows the path of MUSTER_LLM_URL: %s', async (path) => {
  const url = `${fleet.server.url}/${path}`;
  const config = { ...fleet.client.instance.config, MUSTER_LLM_URL: `${url}?code=hunter2`, MUSTER_LLM_MODEL: 'small' };
  fleet.server.next({ status: 404 });
  const request = { prompt: [{ role: 'user', content: [{ type: 'text', text: 'Hello' }] }] };
  const { error } = await fleet.run(async (ai) =>
    ai.model(configuredModel(config, 60_000)!).doGenerate(request as never),
  );
  expect(error!.message).toContain(`(HTTP 404 from ${url})`);
});

it.each([
  ['a string', 'Unknown key Zq81localKey77x'],
  ['an object', { message: 'Unknown key Zq81localKey77x' }],
])('a refused key is hidden if the server repeats it in %s', async (_, refusal) => {
  const { id, error } = await fleet.run(ask(server(() => reject(refusal, 401)).model));
  expect(error!.message).toContain('Unknown key [redacted]');
  expect(JSON.stringify([error, await logOf(id), await fleet.client.workflows.steps(id)])).not.toContain('Zq81');
});

it('the remedy for estimated usage is named once', async () => {
  const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  const { model } = server((body) => chat(body, undefined as never), 'without-usage');
  for (let i = 0; i < 2; i++) {
    const { records } = await fleet.run(async (ai) => streamText({ model: ai.model(model), prompt: 'Hi' }).text);
    expect(records[0]!.tokens.estimated).toBe(true);
  }
  expect(warn.mock.calls.filter(([text]) => String(text).includes('includeUsage'))).toHaveLength(1);
});
