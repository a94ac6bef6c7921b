// What the customer and the model learn about a tool call that cannot take its usual course.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { convertToModelMessages, generateText, stepCountIs, streamText, type ToolSet, tool } from 'ai';
import { capability, workflow } from 'muster';
import { type Durable, durable } from 'muster/ai';
import { chat } from 'muster/chat';
import { scriptedModel } from 'muster/testing';
import { z } from 'zod';
import { AI_VERSION } from '../ai/version.js';
import { httpError } from './agency.js';
import { withChat } from './manual.js';
import { openTab } from './tab.js';

const inputSchema = z.object({ ask: z.string() });

/** `text`: the tool to call, and then the one that its sub-agent calls. A second message follows. */
async function outcomeOf(text: string, policy?: object) {
  const model = scriptedModel((request) => {
    const [name = '', ask = ''] = request.text.split(' ');
    if (name === 'outage') return httpError(402, 'INTERNAL');
    return name === 'bye' || request.prompt.at(-1)!.role === 'tool'
      ? 'Done'
      : { toolCalls: [{ name, input: { ask } }] };
  });
  const hotel = capability('hotel', { input: inputSchema });
  const tools = (ai: Durable): ToolSet => ({
    locate: tool({ inputSchema, outputSchema: z.string() }),
    sign: tool({ inputSchema, outputSchema: z.string(), needsApproval: true }),
    spend: tool({ inputSchema, outputSchema: z.string(), needsApproval: ({ ask }) => nextTurn(ask === 'much') }),
    count: tool({ inputSchema, execute: () => ({ rows: 2n ** 64n }) }),
    crash: tool({ inputSchema, execute: (): Promise<string> => Promise.reject(new Error('INTERNAL')) }),
    inline: tool({ inputSchema, execute: async ({ ask }) => (await generateText({ ...loop(ai), prompt: ask })).text }),
    streamed: tool({ inputSchema, execute: ({ ask }) => ai.stream(() => streamText({ ...loop(ai), prompt: ask })) }),
  });
  const loop = (ai: Durable) => ({
    model: ai.model(model),
    tools: ai.tools(tools(ai), { capabilities: [hotel] }),
    stopWhen: stepCountIs(3),
    onError: () => undefined,
    ...(policy && { toolApproval: ai.toolApproval(policy) }),
  });
  const offers = [
    chat('desk', async ({ ai, messages }) =>
      streamText({ ...loop(ai), messages: await convertToModelMessages(messages) }),
    ),
    workflow(hotel, ({ ask }, flow) => durable(flow).stream(() => streamText({ ...loop(durable(flow)), prompt: ask }))),
  ];
  const outcome = { ran: [] as string[], answer: '', shown: '', told: '', remembered: '' };
  await withChat(offers, async ({ world, handler }) => {
    const page = openTab(handler, {
      follows: false,
      onToolCall: ({ toolCall }) => void outcome.ran.push(toolCall.toolName),
    });
    await world.until(page.say(text));
    outcome.answer = page.lines()[1]!;
    outcome.shown = JSON.stringify(page.chat.messages);
    outcome.told = JSON.stringify(model.requests.map(({ prompt }) => prompt));
    await world.until(page.say('bye'));
    outcome.remembered = JSON.stringify(model.requests.at(-1)!.prompt);
  });
  return outcome;
}

it.each([
  ['crash', 'INTERNAL'],
  ['unknown', 'Available tools'],
  ['hotel unknown', 'Available tools'],
  ['hotel locate', 'runs no tools for a sub-agent'],
  ['streamed locate', 'runs no tools for a sub-agent'],
  ['inline outage', 'The tool failed.'],
  ['streamed outage', 'The tool failed.'],
])("answers '%s', and shows the customer only a neutral error", async (text, cause) => {
  const { answer, shown, told, remembered } = await outcomeOf(text);
  expect(answer).toMatch(/Done$/);
  expect(shown.match(/(?<="errorText":")[^"]*/g)).toEqual(['The tool failed.']);
  expect(text.includes(' ') ? told : remembered).toContain(cause);
});

it('passes a BigInt on as its digits', async () => {
  const { shown, told, remembered } = await outcomeOf('count');
  for (const each of [shown, told, remembered]) expect(each).toContain('{"rows":"18446744073709551616"}');
});

describe('the browser', () => {
  it('does not run a tool that needs approval', async () => {
    const { ran, answer, told } = await outcomeOf('sign');
    expect([ran, answer]).toEqual([[], 'tool-sign output-error | Done']);
    expect(told).toContain('before its approval');
  });

  it('runs a tool only with the input that needs no approval', async () => {
    expect((await outcomeOf('spend little')).ran).toEqual(['spend']);
    expect(await outcomeOf('spend much')).toMatchObject({
      ran: [],
      answer: expect.stringMatching(/^tool-spend output-error/),
    });
  });

  if (AI_VERSION === 7)
    it.each([
      ['user-approval', []],
      ['denied', []],
      ['not-applicable', ['locate']],
    ])("follows the status '%s' of toolApproval", async (status, expected) => {
      const policy = () => new Promise((resolve) => setImmediate(resolve, status));
      expect((await outcomeOf('locate', policy)).ran).toEqual(expected);
    });
});
