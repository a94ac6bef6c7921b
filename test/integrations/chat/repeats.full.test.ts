// Invariant: neither Regenerate nor a message after Stop repeats an effect.

import { convertToModelMessages, generateText, stepCountIs, streamText, tool } from 'ai';
import * as fc from 'fast-check';
import { capability, workflow } from 'muster';
import { durable } from 'muster/ai';
import { type ChatTurn, chat, chatUser } from 'muster/chat';
import { scriptedModel } from 'muster/testing';
import { z } from 'zod';
import { caseCount } from '../../support/seeds.js';
import { withChat } from './manual.js';
import { openTab } from './tab.js';

const KINDS = ['step', 'task', 'all', 'once', 'subtask', 'loop', 'sub-agent', 'direct call', 'checked draft'] as const;
type Kind = (typeof KINDS)[number];

const inputSchema = z.object({ what: z.string() });
const stopWhen = stepCountIs(3);

/** Like a real model, it never writes the same input twice. */
function caller() {
  const model = scriptedModel(({ text, tools, toolResults }) => {
    const what = `${text}#${++requests}`;
    return tools.length === 0 || toolResults.length > 0 ? what : { toolCalls: [{ name: tools[0]!, input: { what } }] };
  });
  let requests = 0;
  return model;
}

function office() {
  const effects: string[] = [];
  const act = ({ what }: { what: string }): Date => new Date(effects.push(what.split('#')[0]!));
  const clerk = capability('clerk', { input: inputSchema });
  const book = tool({ inputSchema, execute: act });
  const model = caller();
  async function work({ ai, flow }: ChatTurn, kind: Kind, what: string): Promise<unknown> {
    const ask = (tools = {}) => generateText({ model: ai.model(model), tools, prompt: what, stopWhen });
    if (kind === 'step') return flow.step(what, () => act({ what }));
    if (kind === 'task') return flow.task(what, clerk, { what });
    if (kind === 'all') return flow.all(what, [[clerk, { what }]]);
    if (kind === 'once') return flow.context.once(what, () => act({ what }));
    if (kind === 'subtask') return flow.context.subtask(what, clerk, { what });
    if (kind === 'loop') return ask(ai.tools({ book }));
    if (kind === 'sub-agent') return ask(ai.tools({}, { capabilities: [clerk] }));
    if (kind === 'direct call')
      return (
        (await ai.tools({ book }).book.execute!({ what }, { toolCallId: what, messages: [], context: {} })) as Date
      ).getTime();
    const { text } = await ask();
    return expect(await flow.step(what, () => act({ what }) && text)).toBe(text);
  }
  return { effects, clerk: workflow(clerk, (input, flow) => flow.step('act', () => void act(input))), book, work };
}

it('runs the steps of a regenerated answer once', async () => {
  const kinds = fc.array(fc.constantFrom(...KINDS), { maxLength: 4 });
  const property = fc.property(kinds, kinds, async (before, after) => {
    const { effects, clerk, work } = office();
    const model = caller();
    const desk = chat('desk', async (turn) => {
      for (const [n, kind] of before.entries()) await work(turn, kind, `before ${n}`);
      return streamText({
        model: turn.ai.model(model),
        messages: await convertToModelMessages(turn.messages),
        async onFinish() {
          for (const [n, kind] of after.entries()) await work(turn, kind, `after ${n}`);
        },
      });
    });
    await withChat([desk, clerk], async ({ world, page }) => {
      await world.until(page.say('hi'));
      for (const _ of [1, 2]) await world.until(page.chat.regenerate());
      expect(page.lines()).toEqual(['hi', 'hi#3']);
    });
    const ofAnswer = [...before.map((_, n) => `before ${n}`), ...after.map((_, n) => `after ${n}`)];
    expect(effects).toEqual(ofAnswer);
  });
  await fc.assert(property, { numRuns: caseCount(6), endOnFailure: true, examples: [[[...KINDS], [...KINDS]]] });
});

it('tells a loop whose request has changed what its tool has already done', async () => {
  const { effects, book } = office();
  const model = caller();
  const desk = chat('desk', async ({ ai, flow }) => {
    await generateText({ model: ai.model(model), tools: ai.tools({ book }), prompt: `room#${flow.id}`, stopWhen });
    return streamText({ model: ai.model(caller()), prompt: 'hi' });
  });
  await withChat([desk], async ({ world, page }) => {
    await world.until(page.say('hi'));
    await world.until(page.chat.regenerate());
  });
  expect(effects).toEqual(['room']);
  expect(JSON.stringify(model.requests.at(-1)!.toolResults)).toMatch(/already run.*1970/);
});

it('does not repeat a call that the first step of an answer forces', async () => {
  const { effects, book } = office();
  const model = caller();
  const desk = chat('desk', ({ ai, flow }) =>
    streamText({ model: ai.model(model), tools: ai.tools({ book }), prompt: `room#${flow.id}`, stopWhen }),
  );
  await withChat([desk], async ({ world, page }) => {
    await world.until(page.say('hi'));
    for (const _ of [1, 2]) await world.until(page.chat.regenerate());
    expect(JSON.stringify(page.chat.messages)).toContain('has already run for this message."');
  });
  expect(effects).toEqual(['room']);
});

it.each(['Stop', 'Stop in a loop', 'a timeout'])(
  'calls a tool again without delay once %s has ended it',
  async (end) => {
    let runs = 0;
    const slow = tool({ inputSchema, execute: (_, { abortSignal }) => (++runs > 1 ? 'done' : aborted(abortSignal!)) });
    const desk = chat(
      'desk',
      ({ ai }) => {
        const loop = (tools: object) => ({
          model: ai.model(caller()),
          tools: ai.tools({ ...tools }),
          prompt: 'hi',
          stopWhen,
        });
        const inline = tool({ inputSchema, execute: async () => (await generateText(loop({ slow }))).text });
        return streamText(loop(end === 'Stop in a loop' ? { inline } : { slow }));
      },
      { timeoutMs: 60_000, retry: { max_attempts: 1 } },
    );
    await withChat([desk], async ({ world, page, until }) => {
      const answered = page.say('hi');
      await until(() => runs === 1);
      await (end === 'a timeout' ? world.advance(61_000) : world.until(page.transport.stop()));
      await world.until(answered);
      void page.say('again');
      await world.advance(10_000);
      expect(runs).toBe(2);
    });
  },
);

it('keeps a call that the provider has made to an MCP server', async () => {
  const prompts: unknown[] = [];
  const call = { toolCallId: 'mcp', dynamic: true, providerExecuted: true };
  const desk = chat('desk', async function* ({ messages }) {
    yield { type: 'start-step' };
    if (prompts.push(await convertToModelMessages(messages)) > 1) return;
    yield { type: 'tool-input-available', ...call, toolName: 'book', input: {} };
    yield { type: 'tool-output-available', ...call, output: 'booked' };
    yield* ['start', 'delta', 'end'].map((phase) => ({ type: `text-${phase}`, id: 'text', delta: 'Done' }));
  });
  await withChat([desk], async ({ world, page }) => {
    await world.until(page.say('hi'));
    await world.until(page.chat.regenerate());
  });
  expect(prompts[1]).toMatchObject([
    { role: 'user' },
    { content: [{ type: 'tool-call' }] },
    { role: 'tool', content: [{ output: { value: 'booked' } }] },
  ]);
});

describe('a tool of the browser', () => {
  const desk = chat('desk', ({ ai, flow }) => {
    const tools = ai.tools({ sign: tool({ inputSchema, outputSchema: z.string() }) });
    return streamText({ model: ai.model(caller()), tools, prompt: flow.id, stopWhen });
  });

  it('does not run again if the model of a regenerated answer asks for it', async () => {
    await withChat([desk], async ({ world, handler }) => {
      const calls: string[] = [];
      const page = openTab(handler, {
        follows: false,
        onToolCall: ({ toolCall }) => void calls.push(toolCall.toolCallId),
      });
      await world.until(page.say('hi'));
      await page.chat.addToolOutput({ tool: 'sign', toolCallId: calls[0]!, output: 'signed' });
      await world.until(page.chat.sendMessage());
      await world.until(page.chat.regenerate());
      expect(calls).toHaveLength(1);
      expect(page.lines()[1]).toMatch(/^tool-sign output-available \| tool-sign output-error \| \w+#/);
    });
  });
});

describe('after Stop', () => {
  it('gives a new sub-agent the results of the one that was stopped', async () => {
    const { effects, book } = office();
    const model = scriptedModel(({ tools, toolResults }) => {
      const name = tools[toolResults.length];
      return name === undefined ? 'Done' : { toolCalls: [{ name, input: { what: name } }] };
    });
    const hotel = workflow(capability('hotel', { input: inputSchema }), async (_, flow) => {
      await chatUser(flow);
      const ai = durable(flow);
      const tools = ai.tools({ book, pay: book }, { approve: ['pay'] });
      return (await generateText({ model: ai.model(model), tools, prompt: flow.id, stopWhen })).text;
    });
    const desk = chat('desk', ({ ai, flow }) =>
      streamText({ model: ai.model(model), tools: ai.tools({}, { capabilities: [hotel] }), prompt: flow.id, stopWhen }),
    );
    await withChat([desk, hotel], async ({ world, page, until }) => {
      const stopped = page.say('hi');
      await until(() => page.approvals().length > 0);
      await world.until(Promise.all([page.transport.stop(), stopped]));
      const answered = page.chat.regenerate();
      await until(() => page.approvals().length > 0);
      await world.advance(5000);
      await world.until(Promise.all([page.transport.approve(page.approvals()[0]!), answered]));
    });
    expect(effects).toEqual(['book', 'pay']);
  });

  it('gives an interrupted step the same idempotency key', async () => {
    const keys: string[] = [];
    const desk = chat('desk', async ({ ai, flow }) => {
      await flow.step('charge', (key) => keys.push(key) === 1 && aborted(flow.context.signal));
      return streamText({ model: ai.model(caller()), prompt: 'hi' });
    });
    await withChat([desk], async ({ world, page, until }) => {
      const answered = page.say('hi');
      await until(() => keys.length > 0);
      await world.until(Promise.all([page.transport.stop(), answered]));
      await world.until(page.chat.regenerate());
    });
    expect(keys).toEqual([keys[0], keys[0]]);
  });

  it.each(['write', 'regenerate', 'edit'])('does not call a tool that still runs when users %s', async (retry) => {
    const payments: ((receipt: string) => void)[] = [];
    const pay = tool({
      inputSchema,
      execute: () => new Promise<string>((resolve) => payments.push(resolve) > 1 && resolve('again')),
    });
    const model = scriptedModel(({ prompt }) => {
      if (JSON.stringify(prompt).includes('RECEIPT')) return 'Paid.';
      if (JSON.stringify(prompt.at(-1)).includes('still running')) return 'Please wait.';
      return { toolCalls: [{ name: 'pay', input: { what: 'room' } }] };
    });
    const desk = chat('desk', async ({ ai, messages }) =>
      streamText({
        model: ai.model(model),
        tools: ai.tools({ pay }),
        messages: await convertToModelMessages(messages),
        stopWhen,
      }),
    );
    await withChat([desk], async ({ world, page, until }) => {
      const answered = page.say('pay');
      await until(() => payments.length > 0);
      await world.until(Promise.all([page.transport.stop(), answered]));
      await world.advance(15 * 60_000);
      const messageId = retry === 'edit' ? page.chat.messages[0]!.id : undefined;
      await world.until(
        retry === 'regenerate' ? page.chat.regenerate() : page.chat.sendMessage({ text: 'pay', messageId }),
      );
      payments[0]!('RECEIPT');
      expect([payments.length, page.lines().at(-1)]).toEqual([1, expect.stringMatching(/Please wait.$/)]);
      // An edit removes the call from the conversation.
      if (retry === 'edit') return;
      await world.advance(1000);
      await world.until(page.say('pay'));
      expect(page.lines().at(-1)).toBe('Paid.');
    });
  });
});

const aborted = (signal: AbortSignal): Promise<never> =>
  new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
