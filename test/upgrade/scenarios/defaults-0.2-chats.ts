// Chats that began at defaults 0.2, where an answer has no key, and a turn ends at a tool of the browser.
import { randomUUID } from 'node:crypto';
import { convertToModelMessages, stepCountIs, streamText, tool } from 'ai';
import { chat, chatHandler } from 'muster/chat';
import { z } from 'zod';
import { openTab, stored } from '../../integrations/chat/tab.js';
import { eventually } from '../../support/eventually.js';
import type { AfterUpgrade } from './after-upgrade.js';
import type { Scenario } from './scenario.js';
import { prices, scripted } from './scripted-model.js';
import type { Stage } from './stage.js';

const CHAT = 'dated-chat';

/** Its instructions differ in every replay. The user's message lists the tools to call. */
const offers: Scenario['offers'] = (scriptOf) => [
  chat(CHAT, async ({ messages, ai, data }) => {
    const { effect, hangs } = scriptOf(data as string);
    const [first, second, ending] = String(Object(messages[0]!.parts[0]).text).split(' ');
    const clerk = scripted('clerk', (results) => {
      effect('model');
      const next = [first, second][results.length];
      return next === undefined ? results.join(', ') : [next, {}];
    });
    const inputSchema = z.object({});
    const tools = {
      lookUp: tool({ inputSchema, execute: () => effect('lookUp') }),
      refund: tool({ inputSchema, execute: () => effect('refund') }),
      seat: tool({ inputSchema, outputSchema: z.string() }),
    };
    return streamText({
      model: ai.model(clerk, { prices }),
      tools: ai.tools(tools, { approve: ['refund'] }),
      system: `Request ${randomUUID()}`,
      messages: await convertToModelMessages(messages),
      stopWhen: stepCountIs(5),
      onFinish: async () => void (ending === 'hang' && messages.length === 1 && (await hangs('finish'))),
    });
  }),
];

const routeOf = ({ client, scenario }: Stage) =>
  chatHandler(CHAT, { client, authorize: () => ({ user: scenario, data: scenario, mayDecide: () => true }) });

const untilClosed = (s: Stage) =>
  eventually(
    () => stored(routeOf(s)),
    ({ isOpen, messages }) => !isOpen && messages.length > 0,
    { withinMs: 90_000 },
  );

/** The recorded page has taken the call, so this one is told of the delay. It may still send the result. */
async function sendsSeat(s: AfterUpgrade): Promise<void> {
  const { messages } = await untilClosed(s);
  const { toolCallId } = Object(messages.at(-1)!.parts.findLast(({ type }) => type === 'tool-seat'));
  const tab = openTab(routeOf(s));
  try {
    await tab.shows(/^lookUp seat/, /tool-seat input-available \| data-delay$/);
    await tab.chat.addToolOutput({ tool: 'seat', toolCallId, output: '1A' });
    await tab.chat.sendMessage();
    await tab.shows(/^lookUp seat/, /tool-seat output-available \| lookUp done, 1A$/);
  } finally {
    tab.close();
  }
}

export const chatsAt02: Scenario[] = [
  {
    name: 'a chat whose instructions differ in every replay, and whose turn waits for approval',
    offers,
    async arrange(s) {
      const tab = openTab(routeOf(s));
      void tab.say('lookUp refund');
      s.notes.id = (await tab.asked()).task;
      tab.close();
      await s.untilStatus('suspended');
    },
    async check(s) {
      await s.client.approve(s.id);
      await s.completes('lookUp done, refund done', ['refund', 'model']);
    },
  },
  {
    name: 'a chat whose turn has ended at a tool of the browser',
    async arrange(s) {
      const tab = openTab(routeOf(s));
      await tab.say('lookUp seat');
      tab.close();
      await untilClosed(s);
    },
    async check(s) {
      await sendsSeat(s);
      expect(s.effects).toEqual(['model']);
    },
  },
  {
    name: 'a chat that was killed while its turn ended at a tool of the browser',
    async arrange(s) {
      const tab = openTab(routeOf(s));
      void tab.say('lookUp seat hang');
      await s.untilEffect('finish');
      tab.close();
    },
    async check(s) {
      await sendsSeat(s);
      expect(s.effects).toEqual(['finish', 'model']);
    },
  },
];
