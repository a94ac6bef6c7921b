// What a replay takes from the history instead of deriving it again, and what it asks again.
import {
  generateText,
  type ModelMessage,
  Output,
  smoothStream,
  stepCountIs,
  streamText,
  tool,
  wrapLanguageModel,
} from 'ai';
import { type Flow, workflow } from 'muster';
import { durable, type ModelOptions, type ModelRecord } from 'muster/ai';
import { z } from 'zod';
import {
  delay,
  final,
  HOUR,
  offer,
  outcome,
  replay,
  result,
  start,
  useManualWorld,
  world,
} from '../../core/worker/manual-workflows.js';
import { scripted, toolOf } from './scripted.js';
import { AI_VERSION } from './version.js';

useManualWorld();

const stopWhen = stepCountIs(10);
/** A conversation needs a key to continue after its first request has changed. */
const KEYED = { key: 'refund' };
const refunder = () => scripted(({ results }) => (results.length === 0 ? [['refund', { usd: 5 }]] : results.join()));

it('withdraws the approval of a call that a new schema rejects, and tells the model', async () => {
  let [inputSchema, paid]: [z.ZodObject, number] = [z.object({ usd: z.number() }), 0];
  await offer(
    workflow('support', async (_, flow) => {
      const ai = durable(flow);
      const tools = ai.tools({ refund: tool({ inputSchema, execute: () => ++paid }) }, { approve: ['refund'] });
      const { text } = await generateText({ model: ai.model(refunder(), KEYED), tools, stopWhen, prompt: 'go' });
      return text;
    }),
  );
  const id = await start('support');
  inputSchema = z.object({ cents: z.number() });
  await world.until(world.client.approve(id));
  expect(await result(id)).toMatch(/Invalid input for tool refund/);
  expect([paid, await world.until(world.client.approvals())]).toEqual([0, []]);
});

it('calls a tool with the generated value that its approver saw', async () => {
  let ids = 0;
  const inputSchema = z.object({ usd: z.number(), id: z.number().default(() => ++ids) });
  await offer(
    workflow('support', async (_, flow) => {
      const ai = durable(flow);
      const tools = ai.tools({ refund: tool({ inputSchema, execute: ({ id }) => id }) }, { approve: ['refund'] });
      return (await generateText({ model: ai.model(refunder(), KEYED), tools, stopWhen, prompt: 'go' })).text;
    }),
  );
  const id = await start('support');
  const [{ questions }] = Object(await world.until(world.client.approvals()));
  await world.until(world.client.approve(id));
  expect(Object.values(questions)).toEqual([`Call refund with {"usd":5,"id":${await result(id)}}?`]);
});

it.each([
  ['removed', z.number(), 5],
  ['changed', z.number().transform((usd) => usd * 1000), 5000],
])('asks again if a deployment has %s the conversion of a value', async (_, converted, amount) => {
  const amounts: number[] = [];
  const inCents = z.object({ usd: z.number().transform((usd) => usd * 100) });
  let refund = tool({ inputSchema: inCents, execute: ({ usd: cents }) => amounts.push(cents) });
  await offer(
    workflow('support', async (_, flow) => {
      const tools = durable(flow).tools({ refund }, { approve: ['refund'] });
      await generateText({ model: durable(flow).model(refunder()), tools, prompt: 'go' });
    }),
  );
  const id = await start('support');
  refund = tool({ inputSchema: z.object({ usd: converted }), execute: ({ usd }) => amounts.push(usd) }) as never;
  await world.until(world.client.approve(id));
  await world.advance(10_000);
  const [{ questions }] = Object(await world.until(world.client.approvals()));
  expect([amounts, Object.values(questions)]).toEqual([[], [`Call refund with {"usd":${amount}}?`]]);
  await world.until(world.client.approve(id, { key: Object.keys(questions)[0] }));
  await result(id);
  expect(amounts).toEqual([amount]);
});

it('shows an approver what a schema has put into a set', async () => {
  const inputSchema = z.object({ usd: z.number().transform((usd) => new Set([usd])) });
  await offer(
    workflow('support', async (_, flow) => {
      const tools = durable(flow).tools({ refund: tool({ inputSchema, execute: () => 1 }) }, { approve: ['refund'] });
      await generateText({ model: durable(flow).model(refunder()), tools, prompt: 'go' });
    }),
  );
  await start('support');
  const [{ questions }] = Object(await world.until(world.client.approvals()));
  expect(Object.values(questions)).toEqual(['Call refund with { usd: Set(1) { 5 } }, made from {"usd":5}?']);
});

it('replays a chat whose tool has changed its input and failed', async () => {
  const model = scripted(({ results }) => (results.length === 0 ? [['find', { ids: [2, 1] }]] : 'sorry'));
  const find = toolOf(({ ids }) => Promise.reject(new Error(`no ${(ids as number[]).sort()}`)));
  await offer(
    workflow('chat', async (_, flow) => {
      const ai = durable(flow);
      const messages: ModelMessage[] = [];
      for (const content of ['find', 'thanks']) {
        messages.push({ role: 'user', content });
        const { steps } = await generateText({ model: ai.model(model), tools: ai.tools({ find }), messages });
        messages.push(...steps[0]!.response.messages);
      }
      await flow.sleep('replay', HOUR);
    }),
  );
  await result(await start('chat'));
  expect(model.calls).toHaveLength(2);
});

it('repeats no tool after compensation, and asks again only what names an undone result', async () => {
  const model = scripted(({ question, results }) =>
    question === 'refund' && results.length === 0 ? [['refund', {}]] : `about ${question}`,
  );
  let [seats, paid] = [0, 0];
  await offer(
    workflow('trip', async (_, flow) => {
      const ai = durable(flow);
      const tools = ai.tools({ refund: toolOf(() => ++paid) });
      const ask = async (prompt: string, system?: string) =>
        (await generateText({ model: ai.model(model), tools, stopWhen, system, prompt })).text;
      const seat = await flow.step('book', () => `seat ${++seats}`, { undo() {} });
      const texts = [await ask(seat), await ask('refund'), await ask('ticket', seat)];
      if (seats === 1) throw final('declined');
      return texts;
    }),
  );
  const id = await start('trip');
  await result(`${id}.undo-1`);
  await replay(id);
  expect([await result(id), paid]).toEqual([['about seat 2', 'about refund', 'about ticket'], 1]);
  expect(model.calls.slice(4).map(({ question }) => question)).toEqual(['seat 2', 'ticket']);
});

it('defers a loop whose instructions named an undone result', async () => {
  let seats = 0;
  await offer(
    workflow('trip', async (_, flow) => {
      const ai = durable(flow);
      const system = await flow.step('book', () => `seat ${++seats}`, { undo() {} });
      const tools = ai.tools({ refund: toolOf(() => 'paid') });
      await generateText({ model: ai.model(refunder()), tools, stopWhen, system, prompt: 'go' });
      if (seats === 1) throw final('declined');
    }),
  );
  const id = await start('trip');
  await result(`${id}.undo-1`);
  await replay(id);
  await world.advance(60_000);
  expect((await world.until(world.client.task(id)))?.error?.message).toContain('changed since compensation');
});

it('sends once if a step is retried after it has drafted and sent a reply', async () => {
  const model = scripted(({ question, results }) =>
    question === 'draft' ? `reply ${model.calls.length}` : results.length === 0 ? [['send', { question }]] : 'sent',
  );
  const sent: unknown[] = [];
  let tries = 0;
  await offer(
    workflow('answer', (_, flow) => {
      const ai = durable(flow);
      const answer = async () => {
        const { text } = await generateText({ model: ai.model(model, { name: 'writer' }), prompt: 'draft' });
        const tools = ai.tools({ send: toolOf(({ question }) => sent.push(question)) });
        await generateText({ model: ai.model(model, KEYED), tools, stopWhen, prompt: text });
        if (++tries === 1) throw new Error('unavailable');
      };
      return flow.step('answer', answer, { retry: { base_ms: 1 } });
    }),
  );
  await result(await start('answer'));
  expect([tries, sent]).toEqual([2, ['reply 1']]);
});

it('records the instructions whenever they change', async () => {
  let system = 'Be brief';
  const model = scripted(({ results }) => (results.length < 2 ? [['refund', { n: results.length }]] : 'done'));
  await offer(
    workflow('support', async (_, flow) => {
      const ai = durable(flow);
      const tools = ai.tools({ refund: toolOf(() => 'paid', { needsApproval: ({ n }: { n: number }) => n === 1 }) });
      await generateText({ model: ai.model(model, KEYED), tools, stopWhen, system, prompt: 'go' });
    }),
  );
  const id = await start('support');
  system = 'Be polite';
  await world.until(world.client.approve(id));
  await result(id);
  const shown = (await world.until(world.client.workflows.steps(id)))
    .filter(({ name }) => name?.startsWith('model'))
    .map(({ output }) => (output as unknown as ModelRecord).messages.find(({ role }) => role === 'system')?.text);
  expect(shown).toEqual(['Be brief', undefined, 'Be polite']);
});

describe('an answer that does not fit its schema', () => {
  async function score(...answers: string[]) {
    const model = scripted(() => answers[model.calls.length - 1] ?? answers.at(-1)!);
    const output = Output.object({ schema: z.object({ score: z.number().refine((score) => score <= 10) }) });
    const ask = async (flow: Flow) =>
      (await generateText({ model: durable(flow).model(model, { cache: true }), output, prompt: 'rate' })).output;
    await offer(workflow('score', (_, flow) => ask(flow)));
    return { ...(await outcome(await start('score'))), calls: model.calls.length };
  }

  it('is asked again, past the cache', async () => {
    expect(await score('{"score":11}', '{"score":7}')).toMatchObject({ output: { score: 7 }, calls: 2 });
  });

  it('is asked once in each attempt', async () => {
    expect(await score('{"score":11}')).toMatchObject({ status: 'dead', calls: 3 });
  });
});

describe('the cache', () => {
  /** Each user asks twice. Resolves to the answers, and the number of requests. */
  async function balances(wraps: 'inside' | 'outside', options: (user: string) => ModelOptions) {
    const provider = scripted((_, { prompt }) => `balance of ${prompt[0]!.content}`);
    await offer(
      workflow('balance', async (input, flow) => {
        const { user } = input as { user: string };
        const informed = (model: typeof provider) =>
          wrapLanguageModel({
            model,
            middleware: {
              specificationVersion: 'v3',
              transformParams: async ({ params }) => ({
                ...params,
                prompt: [{ role: 'system', content: user }, ...params.prompt],
              }),
            },
          });
        const ai = durable(flow);
        const model =
          wraps === 'inside'
            ? ai.model(informed(provider), options(user))
            : informed(ai.model(provider, options(user)) as never);
        return (await generateText({ model, prompt: 'my balance' })).text;
      }),
    );
    const answers = [];
    for (const user of ['a', 'b', 'a', 'b']) answers.push(await result(await start('balance', { user })));
    return [...answers, provider.calls.length];
  }
  const OWN = ['a', 'b', 'a', 'b'].map((user) => `balance of ${user}`);

  it('does not answer for a model whose middleware it cannot see', async () => {
    expect(await balances('inside', () => ({ cache: true }))).toEqual([...OWN, 4]);
  });

  it('answers if a key stands for what the middleware adds', async () => {
    expect(await balances('inside', (key) => ({ cache: { key } }))).toEqual([...OWN, 2]);
  });

  it('answers behind middleware', async () => {
    expect(await balances('outside', () => ({ cache: true }))).toEqual([...OWN, 2]);
  });
});

it('passes on a URL that every model of a list accepts, without downloading it', async () => {
  const model = scripted((_, { prompt }) => JSON.stringify(prompt));
  const accepting = (modelId: string, supportedUrls: Record<string, RegExp[]>) => ({
    ...model,
    modelId,
    supportedUrls,
  });
  const list = [accepting('gpt-4o', { 'image/*': [/^https:/] }), accepting('gpt-4o-mini', { '*/*': [/./] })];
  const accepted: boolean[] = [];
  await offer(
    workflow('look', async (_, flow) => {
      const data = new URL('https://example.com/a.png');
      const { text } = await generateText({
        model: durable(flow).model(list),
        messages: [{ role: 'user', content: [{ type: 'file', mediaType: 'image/png', data }] }],
        experimental_download: async (files) =>
          files.map(({ isUrlSupportedByModel }) => (accepted.push(isUrlSupportedByModel) && null) || null),
      });
      return text;
    }),
  );
  expect(await result(await start('look'))).toContain('https://example.com/a.png');
  expect(accepted).toEqual([true]);
});

it('finds the undo of a step that follows a slowly read stream', async () => {
  const undone: unknown[] = [];
  await offer(
    workflow('book', async (_, flow) => {
      const { text } = streamText({
        model: durable(flow).model(scripted(() => 'word '.repeat(30))),
        prompt: 'where',
        experimental_transform: smoothStream({ delayInMs: 1000, _internal: { delay: (ms) => delay(ms!) } }),
      });
      await text;
      await flow.step('book', () => 'seat', { undo: (booked) => undone.push(booked) });
      await flow.event('never');
    }),
  );
  const id = await start('book');
  await world.advance(60_000);
  await world.until(world.client.cancel(id));
  await world.advance(HOUR);
  expect(undone).toEqual(['seat']);
});

if (AI_VERSION === 7)
  describe.each(['generateText', 'streamText'])('toolApproval with %s', (how) => {
    async function run(policy: () => object) {
      const paid: unknown[] = [];
      await offer(
        workflow('support', async (_, flow) => {
          const ai = durable(flow);
          const settings = {
            model: ai.model(refunder()),
            tools: ai.tools({ refund: toolOf((input) => `paid ${paid.push(input)}`) }),
            toolApproval: ai.toolApproval(policy()),
            stopWhen,
            prompt: 'go',
          };
          const text = how === 'streamText' ? await streamText(settings).text : (await generateText(settings)).text;
          await flow.sleep('replay', HOUR);
          return text;
        }),
      );
      return { id: await start('support'), paid };
    }

    it('waits for a person, even if the policy changes meanwhile', async () => {
      let status = 'user-approval';
      const { id, paid } = await run(() => ({ refund: () => status }));
      expect([paid, await world.until(world.client.approvals())]).toMatchObject([[], [{ task: id }]]);
      status = 'denied';
      await world.until(world.client.approve(id));
      expect([await result(id), paid]).toEqual(['paid 1', [{ usd: 5 }]]);
    });

    it('does not run a denied call when the policy later allows it', async () => {
      let status = 'denied';
      const { id, paid } = await run(() => () => status);
      status = 'approved';
      await result(id);
      expect(paid).toEqual([]);
    });
  });
