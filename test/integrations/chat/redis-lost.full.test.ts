// Redis loses all its data, including the streams of open turns. With PostgreSQL, their conversations continue.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { convertToModelMessages, createUIMessageStream, stepCountIs, streamText, tool } from 'ai';
import { type Answering, chat, chatHandler } from 'muster/chat';
import { scriptedModel } from 'muster/testing';
import { z } from 'zod';
import { startServices } from '../../../src/interfaces/local/services.js';
import { eventually } from '../../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../../support/postgres.js';
import { world } from '../../support/world.js';
import { shop } from './shop.js';
import { linesOf, openTab, stored, type Tab } from './tab.js';

const REFUNDED = 'One moment. | tool-refund output-available | data-approval approved | refund gave: done';

/** Its first tool writes data, and its second waits for an approval. */
const drafting: Answering = ({ messages, ai }) => {
  const model = scriptedModel(({ toolResults: { length } }) =>
    length === 2 ? 'Sent.' : { toolCalls: [{ name: length === 1 ? 'send' : 'draft', input: {} }] },
  );
  return createUIMessageStream({
    async execute({ writer }) {
      const inputSchema = z.object({});
      const draft = tool({ inputSchema, execute: async () => writer.write({ type: 'data-draft', data: {} }) ?? 'ok' });
      const tools = ai.tools({ draft, send: tool({ inputSchema, execute: async () => 'ok' }) }, { approve: ['send'] });
      const prompt = await convertToModelMessages(messages);
      writer.merge(streamText({ model: ai.model(model), tools, prompt, stopWhen: stepCountIs(5) }).toUIMessageStream());
    },
  });
};

/** The browser runs its tool. */
const seating: Answering = ({ ai }) => {
  const model = scriptedModel(({ toolResults: [result] }) =>
    result ? `Seat ${result.output}` : { toolCalls: [{ name: 'seat', input: {} }] },
  );
  const tools = ai.tools({ seat: tool({ inputSchema: z.object({}), outputSchema: z.string() }) });
  return streamText({ model: ai.model(model), tools, prompt: 'Choose.', stopWhen: stepCountIs(2) });
};

describeWithPostgres('after Redis has lost everything', () => {
  const effects: string[] = [];
  const tabs = new Map<string, Tab>();
  const cleanups: (() => unknown)[] = [];
  const queued = ['q1', 'q2', 'q3', 'q4'];
  let isLost = false;
  let handlerOf: (id: string) => ReturnType<typeof chatHandler>;
  let open: (id: string) => Tab;
  let recovered: () => Promise<unknown>;
  let decide: (tab: Tab) => Promise<void>;
  let approveAsStaff: (tab: Tab) => Promise<unknown>;

  // One loss for all conversations, since the recovery takes seconds.
  beforeAll(async () => {
    const directory = mkdtempSync(join(tmpdir(), 'muster-chat-'));
    const services = await startServices({ directory, rabbitmq: false });
    cleanups.push(() => rmSync(directory, { recursive: true, force: true }), services.stop);
    const w = await world({ redisUrl: services.redisUrl, settings: { MUSTER_POSTGRES_URL: await postgresUrl() } });
    cleanups.push(() => w.close());
    const slow = chat('slow', ({ ai }) => {
      const model = scriptedModel(() => (isLost ? 'one two three' : { text: 'one two three', hold: 2 }));
      return streamText({ model: ai.model(model), prompt: 'Count.', onError: () => undefined });
    });
    const { offers } = shop({ onEffect: (effect) => effects.push(effect) });
    await w.manager();
    await w.join('desk', [...offers, chat('notes', drafting), slow], { concurrency: 16 });
    await w.join('seating', [chat('seat', seating)]);
    const leaving = await w.join('leaving', [chat('left', drafting)]);
    handlerOf = (id) =>
      chatHandler(['notes', 'slow', 'left', 'seat'].includes(id) ? id : 'support', {
        client: w.client,
        authorize: () => ({ user: 'ann', mayDecide: () => !queued.includes(id) }),
      });
    open = (id) => {
      const tab = openTab(handlerOf(id), { id });
      cleanups.push(tab.close);
      return tab;
    };
    const storedText = (id: string) => stored(handlerOf(id), id).then(({ messages }) => linesOf(messages).join());
    decide = async (tab) => {
      await eventually(
        () => storedText(tab.chat.id),
        (lines) => lines.includes('waiting'),
      );
      await tab.transport.approve(await tab.asked());
    };
    approveAsStaff = async (tab) => {
      await eventually(
        () => storedText(tab.chat.id),
        (lines) => lines.includes('waiting'),
      );
      const { task, key } = await tab.asked();
      return eventually(() => w.client.approve(task, { key }), Boolean);
    };
    const begin = async (id: string, text: string) => {
      const tab = tabs.set(id, open(id)).get(id)!;
      const answered = tab.say(text);
      if (id === 'slow') return tab.shows(text, /one/);
      if (id === 'seat') return answered;
      const { task } = await tab.asked();
      await eventually(
        () => w.client.task(task),
        (found) => found?.status === 'suspended',
      );
      if (!queued.includes(id)) return;
      void tab.say('thanks');
      return eventually(
        () => storedText(id),
        (lines) => lines.includes('thanks'),
      );
    };
    await Promise.all([
      begin('own', 'refund A1'),
      begin('sub', 'billing B1'),
      begin('notes', 'write'),
      begin('left', 'write'),
      begin('slow', 'count'),
      begin('seat', 'choose'),
      ...queued.map((id) => begin(id, `refund ${id}`)),
    ]);
    const { task } = await tabs.get('left')!.asked();
    recovered = () => eventually(() => w.client.task(task), Boolean);
    await leaving.stop();
    isLost = true;
    await w.redis.flushall();
  });

  afterAll(async () => {
    for (const cleanup of cleanups.reverse()) await cleanup();
  });

  it('shows a waiting approval again, in open and new tabs, and stores the whole answer', async () => {
    const both = [tabs.get('own')!, open('own')];
    await decide(both[1]!);
    for (const tab of both) await tab.shows('refund A1', `${REFUNDED} A1`);
    expect(effects.filter((effect) => effect === 'refund A1')).toHaveLength(1);
  });

  it("shows a sub-agent's approval again, and marks its lost text", async () => {
    const tab = tabs.get('sub')!;
    await decide(tab);
    await tab.shows('billing B1', /tool-billing output-available.*data-approval approved.*billing gave: .*done B1/);
    expect(tab.lines()[1]!.match(/data-omitted/g)).toHaveLength(1);
  });

  it('marks the data that a finished tool wrote, and keeps its call', async () => {
    const tab = tabs.get('notes')!;
    await decide(tab);
    const calls = 'tool-draft output-available | tool-send output-available';
    await tab.shows('write', `data-omitted | ${calls} | data-approval approved | Sent.`);
  });

  it("continues a turn that waits for a browser's tool", async () => {
    const tab = tabs.get('seat')!;
    await tab.shows('choose', 'tool-seat input-available');
    const { toolCallId } = Object(tab.chat.messages[1]!.parts.at(-1));
    await tab.chat.addToolOutput({ tool: 'seat', toolCallId, output: '1A' });
    await tab.chat.sendMessage();
    await tab.shows('choose', 'tool-seat output-available | Seat 1A');
  });

  it('completes an answer that the model was writing', async () => {
    await tabs.get('slow')!.shows('count', 'one two three');
  });

  it('marks the answer of a turn that is stopped before any agent has replayed it', async () => {
    const tab = tabs.get('left')!;
    await recovered();
    await tab.transport.stop();
    await tab.shows('write', 'data-omitted | data-ending stopped');
  });

  it('answers queued turns in their order', async () => {
    for (const id of queued) await approveAsStaff(tabs.get(id)!);
    for (const id of queued)
      await tabs.get(id)!.shows(`refund ${id}`, `${REFUNDED} ${id}`, 'thanks', 'You said: thanks');
  });
});
