// At defaults 0.3, a tool that the browser runs is a wait inside the turn of a chat.
import { convertToModelMessages, stepCountIs, streamText, tool } from 'ai';
import { chat, chatHandler } from 'muster/chat';
import { z } from 'zod';
import { openTab } from '../../integrations/chat/tab.js';
import { eventually } from '../../support/eventually.js';
import type { Scenario } from './scenario.js';
import { prices, scripted } from './scripted-model.js';
import type { Stage } from './stage.js';

const CHAT = 'browser-chat';

const tabOf = ({ client, scenario }: Stage) =>
  openTab(chatHandler(CHAT, { client, authorize: () => ({ user: 'ann', data: scenario, mayDecide: () => true }) }));

export const browserTool: Scenario = {
  name: 'a chat that waits for a tool of the browser',
  since: '0.3.0',
  offers: (scriptOf) => [
    chat(CHAT, async ({ messages, ai, data }) => {
      const { effect } = scriptOf(data as string);
      const clerk = scripted('clerk', (results) => {
        effect('model');
        const next = ['lookUp', 'seat'][results.length];
        return next === undefined ? results.join(', ') : [next, {}];
      });
      const inputSchema = z.object({});
      const tools = {
        lookUp: tool({ inputSchema, execute: () => effect('lookUp') }),
        seat: tool({ inputSchema, outputSchema: z.string() }),
      };
      return streamText({
        model: ai.model(clerk, { prices }),
        tools: ai.tools(tools),
        messages: await convertToModelMessages(messages),
        stopWhen: stepCountIs(5),
      });
    }),
  ],
  async arrange(s) {
    const tab = tabOf(s);
    await tab.say('Book a seat');
    s.notes.call = Object(tab.chat.messages.at(-1)!.parts.findLast(({ type }) => type === 'tool-seat')).toolCallId;
    tab.close();
    s.notes.id = (await s.client.tasks({ capability: CHAT }))[0]!.id;
    await s.untilStatus('suspended');
  },
  async check(s) {
    const tab = tabOf(s);
    try {
      await eventually(tab.lines, (lines) => lines.length === 2 && lines[1]!.includes('tool-seat input-available'));
      // The page first replays the stream of the answer, which would replace the output. Then it waits for changes.
      await eventually(() => tab.network.polls, Boolean);
      await tab.chat.addToolOutput({ tool: 'seat', toolCallId: s.notes.call!, output: '1A' });
      await tab.chat.sendMessage();
      await s.completes('lookUp done, 1A', ['model']);
    } finally {
      tab.close();
    }
  },
};
