// Conversations of `muster/chat`, as a browser shows them. Each request to the model and each tool call is an effect.
import { convertToModelMessages, stepCountIs, streamText, tool } from 'ai';
import type { Offer } from 'muster';
import { chat, chatHandler } from 'muster/chat';
import { z } from 'zod';
import { linesOf, openTab, stored, type Tab } from '../../integrations/chat/tab.js';
import { eventually } from '../../support/eventually.js';
import type { Scenario, Script } from './scenario.js';
import { type Prompt, prices, type Reply, scripted } from './scripted-model.js';
import type { Stage } from './stage.js';

const textsOf = ({ content }: Prompt[number]): string[] =>
  typeof content === 'string' ? [] : content.flatMap((part) => (part.type === 'text' ? [part.text] : []));

/** A message lists the tools to call. The answer to 'recap' quotes all earlier texts, and then all tool results. */
function replyTo(prompt: Prompt, results: readonly unknown[]): Reply {
  const at = prompt.findLastIndex(({ role }) => role === 'user');
  const message = textsOf(prompt[at]!).join();
  if (message === 'recap') return [...prompt.slice(0, at).flatMap(textsOf), ...results].join(', ');
  const next = message.split(' ')[prompt.slice(at).filter(({ role }) => role === 'tool').length];
  return next === undefined ? 'Done' : [next, { order: 7 }];
}

export const chatOffer = (scriptOf: (scenario: string) => Script): Offer =>
  chat('chat', async ({ messages, ai, data }) => {
    const { effect, hangs } = scriptOf(data as string);
    const clerk = scripted('clerk', (results, prompt) => {
      effect('model');
      return replyTo(prompt, results);
    });
    const inputSchema = z.object({ order: z.number() });
    const tools = {
      lookUp: tool({ inputSchema, execute: () => effect('lookUp') }),
      refund: tool({ inputSchema, execute: ({ order }) => effect(`refund ${order}`) }),
      book: tool({
        inputSchema,
        execute(_, options) {
          effect(`key ${Reflect.get(options, 'idempotencyKey')}`);
          return hangs('book');
        },
      }),
    };
    return streamText({
      model: ai.model(clerk, { prices }),
      tools: ai.tools(tools, { approve: ['refund'] }),
      messages: await convertToModelMessages(messages),
      stopWhen: stepCountIs(5),
    });
  });

/** All scenarios use the same conversation id, each as its own user. */
const routeOf = ({ client, scenario }: Stage, tenant = 'shop') =>
  chatHandler('chat', { client, authorize: () => ({ user: scenario, tenant, data: scenario, mayDecide: () => true }) });

const inTab =
  <S extends Stage>(visit: (s: S, tab: Tab) => Promise<unknown>) =>
  async (s: S): Promise<void> => {
    const tab = openTab(routeOf(s));
    try {
      await eventually(() => tab.transport.isLoaded, Boolean);
      await visit(s, tab);
    } finally {
      tab.close();
    }
  };

/** What a reloaded page shows once no turn is open. */
async function transcript(s: Stage): Promise<string[]> {
  const { messages } = await eventually(
    () => stored(routeOf(s)),
    ({ isOpen }) => !isOpen,
  );
  return linesOf(messages);
}

async function recap(s: Stage, tab: Tab): Promise<string | undefined> {
  await tab.say('recap');
  return (await transcript(s)).at(-1);
}

const LOOKED_UP = 'tool-lookUp output-available';
const FIRST_TURN = ['lookUp', `${LOOKED_UP} | Done`];

const untilAsking = inTab(async (s, tab) => {
  await tab.say('lookUp');
  void tab.say('lookUp refund');
  s.notes.id = (await tab.asked()).task;
  await s.untilStatus('suspended');
});

export const finishedChat: Scenario = {
  name: 'a chat whose answer is regenerated after the upgrade',
  arrange: inTab(async (s, tab) => {
    await tab.say('lookUp');
    await transcript(s);
  }),
  check: inTab(async (s, tab) => {
    await tab.shows(...FIRST_TURN);
    expect((await stored(routeOf(s, 'rival'))).messages).toEqual([]);
    await tab.chat.regenerate();
    expect(await transcript(s)).toEqual(FIRST_TURN);
    expect(await recap(s, tab)).toBe('lookUp, Done, lookUp done');
    expect(s.effects).toEqual(['model', 'model']);
  }),
};

export const chats: Scenario[] = [
  finishedChat,
  {
    name: 'a chat whose second turn waits for approval',
    arrange: untilAsking,
    check: inTab(async (s, tab) => {
      const approval = await tab.asked();
      expect(approval).toMatchObject({ task: s.id, toolName: 'refund', input: { order: 7 } });
      await tab.transport.approve(approval);
      const answer = `${LOOKED_UP} | tool-refund output-available | data-approval approved | Done`;
      await tab.shows(...FIRST_TURN, 'lookUp refund', answer);
      await s.completes('Done', ['refund 7', 'model']);
      expect(await transcript(s)).toEqual(tab.lines());
      expect(await s.client.task(s.id)).toMatchObject({ tenant: 'shop', cost: { tokens: 300 } });
      expect(await recap(s, tab)).toBe('lookUp, Done, lookUp refund, Done, lookUp done, lookUp done, refund 7 done');
    }),
  },
  {
    name: 'a chat whose user writes instead of approving',
    arrange: untilAsking,
    check: inTab(async (s, tab) => {
      await tab.asked();
      expect(await recap(s, tab)).toMatch(/^lookUp, Done, lookUp refund, .*lookUp done, lookUp done/);
      expect((await transcript(s))[3]).toContain('data-approval refused');
      expect(s.effects.filter((name) => name !== 'model')).toEqual([]);
    }),
  },
  {
    name: 'a chat that was killed in a tool, with a message behind that turn',
    arrange: inTab(async (s, tab) => {
      void tab.say('lookUp book');
      await s.untilEffect('book');
      void tab.say('recap');
      await eventually(
        () => stored(routeOf(s)),
        ({ messages }) => linesOf(messages).includes('recap'),
      );
    }),
    async check(s) {
      expect(await transcript(s)).toEqual([
        'lookUp book',
        `${LOOKED_UP} | tool-book output-available | Done`,
        'recap',
        'lookUp book, Done, lookUp done, book done',
      ]);
      expect(s.effects).toEqual([s.recordedKey, 'book', 'model', 'model']);
    },
  },
  {
    name: 'a chat with a stopped answer',
    arrange: inTab(async (s, tab) => {
      void tab.say('lookUp refund');
      await tab.asked();
      await tab.transport.stop();
      await transcript(s);
    }),
    check: inTab(async (s, tab) => {
      await tab.shows('lookUp refund', /^tool-lookUp output-available .* data-ending stopped$/);
      expect(await recap(s, tab)).toMatch(/^lookUp refund, .*lookUp done/);
      expect(s.effects).toEqual(['model']);
    }),
  },
];
