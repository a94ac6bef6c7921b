// Conversations of several messages between the class behind useChat and a durable tool loop.
import {
  AbstractChat,
  type ChatState,
  convertToModelMessages,
  DefaultChatTransport,
  stepCountIs,
  streamText,
  tool,
  type UIMessage,
  validateUIMessages,
} from 'ai';
import { z } from 'zod';
import { eventually } from '../../support/eventually.js';
import { useFleet } from './fleet.js';
import { type Asked, type Reply, scripted } from './scripted.js';

const fleet = useFleet();

const tools = {
  refund: tool({ inputSchema: z.object({ usd: z.number() }), execute: async () => 'refunded', needsApproval: true }),
  // The page runs it.
  locate: tool({ inputSchema: z.object({}), outputSchema: z.string() }),
};

function chatWith(script: (asked: Asked) => Reply) {
  const route = async (body: string): Promise<Response> => {
    const messages = await validateUIMessages({ messages: JSON.parse(body).messages });
    const task = await fleet.submit(async (ai) => {
      const model = ai.model(scripted(script), { emit: true });
      const loop = { model, tools: ai.tools(tools), stopWhen: stepCountIs(5), onError: () => undefined };
      return streamText({ ...loop, messages: await convertToModelMessages(messages) }).text;
    });
    const last = messages.at(-1)!;
    return fleet.client.streamResponse(task, {
      format: 'ai-sdk',
      ...(last.role === 'assistant' && { continues: last.id }),
    });
  };
  const state: ChatState<UIMessage> = {
    status: 'ready',
    error: undefined,
    messages: [],
    snapshot: structuredClone,
    pushMessage: (message) => state.replaceMessage(state.messages.length, message),
    popMessage: () => state.messages.pop(),
    replaceMessage: (index, message) => state.messages.splice(index, 1, structuredClone(message)),
  };
  const transport = new DefaultChatTransport({ fetch: (_, init) => route(init!.body as string) });
  const chat = new (class extends AbstractChat<UIMessage> {})({ state, transport });
  const shown = () => [
    ...chat.messages.map(({ parts }) =>
      parts
        .filter(({ type }) => type !== 'step-start')
        .map((part) => (part.type === 'text' ? part.text : `${part.type} ${(Object(part).data ?? part).state}`)),
    ),
    chat.error?.message ?? chat.status,
  ];
  return { chat, shown };
}

it.each([
  ['approved', 'output-available'],
  ['refused', 'output-error'],
])('continues after a tool call that was %s', async (decision, state) => {
  const { chat, shown } = chatWith(({ results }) => (results.length > 0 ? 'done' : [['refund', { usd: 5 }]]));
  const answered = chat.sendMessage({ text: 'first' });
  await eventually(
    async () => shown()[1],
    (parts) => String(parts) === 'tool-refund input-available,data-approval waiting',
  );
  const { client } = fleet;
  const [call, { data }] = Object(chat.lastMessage!.parts.slice(-2));
  const { toolCallId, task, key } = data;
  expect(toolCallId).toBe(call.toolCallId);
  await eventually(
    () => (decision === 'approved' ? client.approve(task, { key }) : client.refuse(task, { key, reason: 'no' })),
    Boolean,
  );
  await answered;
  await chat.sendMessage({ text: 'second' });
  const answer = [`tool-refund ${state}`, `data-approval ${decision}`, 'done'];
  expect(shown()).toEqual([['first'], answer, ['second'], ['done'], 'ready']);
});

it.each([
  ['an invalid input', 'refund'],
  ['an unknown tool', 'missing'],
])('continues after a call with %s, which the SDK does not execute', async (_, name) => {
  const { chat, shown } = chatWith(({ results }) => (results.length > 0 ? 'done' : [[name, { usd: 'five' }]]));
  await chat.sendMessage({ text: 'first' });
  await chat.sendMessage({ text: 'second' });
  expect(shown()).toEqual([['first'], [`tool-${name} output-error`, 'done'], ['second'], ['done'], 'ready']);
});

it('continues the same message after a tool that the page runs', async () => {
  const { chat, shown } = chatWith(({ results }) => (results.length > 0 ? `in ${results}` : [['locate', {}]]));
  await chat.sendMessage({ text: 'where' });
  const { toolCallId } = chat.lastMessage!.parts.at(-1) as { toolCallId: string };
  await chat.addToolOutput({ tool: 'locate', toolCallId, output: 'Oslo' });
  await chat.sendMessage();
  expect(shown()).toEqual([['where'], ['tool-locate output-available', 'in Oslo'], 'ready']);
});

describe('the ids of tool calls, which a chat sends back to the provider', () => {
  /** The ids in a chat of two messages, each of which is answered with one call. */
  async function idsFor(id: string): Promise<string[]> {
    const { chat } = chatWith(() => [['locate', {}, id]]);
    const ids: string[] = [];
    for (const text of ['first', 'second']) {
      await chat.sendMessage({ text });
      const { toolCallId } = chat.lastMessage!.parts.at(-1) as { toolCallId: string };
      await chat.addToolOutput({ tool: 'locate', toolCallId, output: 'Oslo' });
      ids.push(toolCallId);
    }
    return ids;
  }

  it.each([
    'call_Qm3vXk81LpZr7TnB2cYd9HsA',
    'srvtoolu_01Bq7Wd2KxLm9RfT4vNc8ZpE',
    `ws_${'5e0c'.repeat(12)}`,
    'h7Kd2Lq9X',
  ])('stay if they are random, as %s', async (id) => expect(await idsFor(id)).toEqual([id, id]));

  it.each(['call_0', 'functions.locateTheCustomerOfThisOrder:0'])('become unique and valid for %s', async (id) => {
    const ids = await idsFor(id);
    expect(ids.join(' ')).toMatch(/^[\w-]{1,40} [\w-]{1,40}$/);
    expect(ids[0]).not.toBe(ids[1]);
  });
});
