// Invariant: a message is one task however often the browser runs a tool, and each call runs once.
import { setTimeout as delay } from 'node:timers/promises';
import {
  convertToModelMessages,
  generateText,
  lastAssistantMessageIsCompleteWithToolCalls,
  stepCountIs,
  streamText,
  tool,
} from 'ai';
import * as fc from 'fast-check';
import { agent, type Client, connect } from 'muster';
import { chat, chatHandler } from 'muster/chat';
import {
  checkWorkflows,
  ManualWorld,
  rehearseWorkflows,
  type ScriptedReply,
  type ScriptedRequest,
  scriptedModel,
} from 'muster/testing';
import { z } from 'zod';
import { eventually } from '../../support/eventually.js';
import { caseCount } from '../../support/seeds.js';
import { type Handler, linesOf, openTab, stored, type TabOptions } from './tab.js';

const closers: (() => unknown)[] = [];
async function closeAll(): Promise<void> {
  for (const close of closers.splice(0).reverse()) await close();
}
afterEach(closeAll);

/** 'seat+pay seat' asks for two tools in one response, and then for a third. */
function reply({ text, prompt }: ScriptedRequest): ScriptedReply {
  const own = prompt.slice(prompt.findLastIndex(({ role }) => role === 'user'));
  const round = own.filter(({ role }) => role === 'tool').length;
  const names = text === 'hello' ? undefined : text.split(' ')[round]?.split('+');
  return names ? { toolCalls: names.map((name, n) => ({ name, input: { call: `${round}.${n}` } })) } : 'Done';
}

interface Options {
  readonly client?: Client;
  readonly maxSteps?: number;
}

async function open({ client: given, maxSteps = 9 }: Options = {}) {
  const client = given ?? (await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } }));
  if (given === undefined) closers.push(() => client.close());
  const effects: string[] = [];
  const model = scriptedModel(reply);
  const inputSchema = z.object({ call: z.string() });
  const seat = tool({ inputSchema, outputSchema: z.string() });
  const pay = tool({ inputSchema, execute: ({ call }) => effects.push(call) });
  const travel = chat('travel', async ({ messages, ai, flow }) => {
    const tools = ai.tools({ seat, pay });
    // No browser sees this call, so it must end its loop.
    await generateText({ model: ai.model(scriptedModel(reply)), tools, prompt: 'seat' });
    await flow.step('charge', () => void effects.push('charge'));
    return streamText({
      model: ai.model(model),
      tools,
      messages: await convertToModelMessages(messages),
      stopWhen: stepCountIs(maxSteps),
    });
  });
  const desk = agent('desk', travel);
  let running = await desk.start(client);
  if (given === undefined) closers.push(() => running.stop());
  const handler = chatHandler(travel, { client, authorize: () => ({ user: 'ann', mayDecide: () => true }) });
  function tab(options: TabOptions = {}, route: Handler = handler) {
    const page = openTab(route, {
      sendAutomaticallyWhen: lastAssistantMessageIsCompleteWithToolCalls,
      onToolCall({ toolCall: { toolName, toolCallId, input } }) {
        if (toolName !== 'seat') return;
        effects.push(Object(input).call);
        void page.chat.addToolOutput({ tool: 'seat', toolCallId, output: `seat ${Object(input).call}` });
      },
      ...options,
    });
    closers.push(page.close);
    return page;
  }
  async function restart(): Promise<void> {
    await running.stop();
    running = await desk.start(client);
  }
  return { client, desk, effects, model, handler, tab, restart };
}

const BY_HAND = { onToolCall: undefined, sendAutomaticallyWhen: undefined };
const SEATED = 'tool-seat output-available | Done';

/** The transport of release 0.2 does not name its tab. */
const withoutTab =
  (handler: Handler): Handler =>
  (request) =>
    handler(new Request(request.url.replace(/[?&]tab=[\d-]+/, ''), request));

function answer({ chat }: ReturnType<typeof openTab>, output: string) {
  const { toolCallId } = Object(chat.messages.at(-1)!.parts.at(-1));
  return chat.addToolOutput({ tool: 'seat', toolCallId, output });
}

it('runs each call once, in any order of tools', async () => {
  const round = fc.array(fc.constantFrom('seat', 'seat', 'pay'), { minLength: 1, maxLength: 3 });
  const plans = fc.array(round, { minLength: 1, maxLength: 3 });
  const browsers = fc.constantFrom('two tabs', 'released', 'not following');
  const property = fc.property(plans, browsers, async (rounds, browser) => {
    const { client, effects, model, handler, tab } = await open();
    const pages = [
      tab({ follows: browser !== 'not following' }, browser === 'released' ? withoutTab(handler) : handler),
    ];
    if (browser === 'two tabs') pages.push(tab());
    await eventually(() => pages[1]?.transport.isLoaded ?? true, Boolean);
    const text = rounds.map((names) => names.join('+')).join(' ');
    await pages[0]!.say(text);
    const calls = rounds.flatMap((names, r) => names.map((name, n) => ({ name, call: `${r}.${n}` })));
    const shown = [...calls.map(({ name }) => `tool-${name} output-available`), 'Done'].join(' | ');
    for (const page of pages) await page.shows(text, shown);
    expect(effects.toSorted()).toEqual([...calls.map(({ call }) => call), 'charge']);
    expect(model.requests).toHaveLength(rounds.length + 1);
    const told = JSON.stringify(model.requests.at(-1)!.prompt).match(/(?<="seat )\d\.\d/g) ?? [];
    expect(told).toEqual(calls.flatMap(({ name, call }) => (name === 'seat' ? call : [])));
    expect(await client.tasks()).toHaveLength(1);
  });
  await fc.assert(property, { plugins: [fc.afterEach(closeAll)], numRuns: caseCount(8), endOnFailure: true });
});

it('waits without an agent, through a deployment and a reload', async () => {
  const { client, desk, effects, handler, tab, restart } = await open();
  const first = tab(BY_HAND);
  await first.say('seat seat');
  await answer(first, '1A');
  await first.chat.sendMessage();
  first.close();
  await restart();
  expect(await client.tasks()).toMatchObject([{ status: 'suspended' }]);
  expect(await checkWorkflows(desk, { from: client })).toMatchObject({ safe: true, checked: 1 });
  await tab({}, withoutTab(handler)).shows('seat seat', `tool-seat output-available | ${SEATED}`);
  const [task, ...others] = await client.tasks();
  await client.result(task!.id);
  expect([effects, others]).toEqual([['charge', '1.0'], []]);
  const { cases } = await rehearseWorkflows(desk, { from: client, budget: { usd: 1 } });
  expect(cases.map(({ rehearsed }) => rehearsed.group)).toEqual(['same']);
});

it.each(['before the call', 'instead of a result', 'with a result'])('ends if the user writes %s', async (when) => {
  const { client, model, tab } = await open();
  const page = tab(BY_HAND);
  const asked = page.say('pay+seat');
  if (when !== 'before the call') await asked;
  if (when === 'with a result') await answer(page, '1A');
  await page.say('hello');
  const state = when === 'with a result' ? 'output-available' : 'output-error';
  await page.shows('pay+seat', `tool-pay output-available | tool-seat ${state}`, 'hello', 'Done');
  expect(model.requests).toHaveLength(2);
  expect(await client.tasks()).toMatchObject([{ status: 'completed' }, { status: 'completed' }]);
});

it.each([
  ['its loop stops at the call', 1, '1A'],
  ['the result is too large for a step', 9, 'x'.repeat(2_000_000)],
])('continues the answer although %s', async (_, maxSteps, output) => {
  const { effects, tab } = await open({ maxSteps });
  const page = tab({ onToolCall: undefined });
  await page.say('seat');
  await answer(page, output);
  await page.shows('seat', SEATED);
  expect(effects).toEqual(['charge']);
});

it('ends its task if the user stays away, and still continues the answer', async () => {
  const world = await ManualWorld.open();
  closers.push(() => world.close());
  const { client, effects, handler, tab } = await open({ client: world.client });
  const page = tab({ ...BY_HAND, follows: false });
  await world.until(page.say('seat'));
  await world.advance(3_700_000);
  expect(await client.tasks()).toMatchObject([{ status: 'completed' }]);
  await answer(page, '1A');
  await world.until(page.chat.sendMessage());
  expect([linesOf((await world.until(stored(handler))).messages), effects]).toEqual([['seat', SEATED], ['charge']]);
});

describe('Stop while the browser runs a tool', () => {
  it.each(['chat', 'transport'] as const)('ends the answer with %s.stop(), although the result follows', async (by) => {
    const { effects, tab } = await open();
    const page = tab(BY_HAND);
    await page.say('seat pay');
    const { toolCallId } = Object(page.chat.messages.at(-1)!.parts.at(-1));
    await eventually(() => page.network.polls, Boolean);
    await page[by].stop();
    await page.shows('seat pay', /stopped$/);
    await page.chat.addToolOutput({ tool: 'seat', toolCallId, output: '1A' });
    await page.chat.sendMessage();
    await page.shows('seat pay', 'tool-seat output-error | data-ending stopped');
    expect(effects).toEqual(['charge']);
  });
});

it('explains the wait for a call that began before a reload', async () => {
  const { effects, tab } = await open();
  const first = tab(BY_HAND);
  await first.say('seat');
  first.close();
  await tab().shows('seat', 'tool-seat input-available | data-delay');
  expect(effects).toEqual(['charge']);
});

describe('the output of a page that was reloaded during a call', () => {
  const isAsking = ({ lines }: ReturnType<typeof openTab>): boolean => lines().at(-1) === 'tool-seat input-available';

  it.each([0, 1, 5])('reaches the model once if it is given %i ms after the call appears', async (ms) => {
    const { tab, model, handler } = await open();
    await tab(BY_HAND).say('seat');
    // The replay of the stream is slow to begin, and slow to end.
    const slow: Handler = async (request) => {
      const response = await handler(request);
      if (!request.url.includes('turn=')) return response;
      const delayed = new TransformStream({ transform: (bytes, out) => delay(20).then(() => out.enqueue(bytes)) });
      return new Response(response.body?.pipeThrough(delayed), response);
    };
    const reloaded = tab({ onToolCall: undefined }, slow);
    await eventually(() => isAsking(reloaded) || reloaded.lines().at(-1)?.includes('data-delay'), Boolean, {
      everyMs: 1,
    });
    await delay(ms);
    const { toolCallId } = Object(reloaded.chat.messages.at(-1)!.parts.find(({ type }) => type === 'tool-seat'));
    await reloaded.chat.addToolOutput({ tool: 'seat', toolCallId, output: '7A' });
    await reloaded.shows('seat', SEATED);
    expect(model.requests.map(({ toolResults }) => toolResults.map(({ output }) => output))).toEqual([[], ['7A']]);
  });
});
