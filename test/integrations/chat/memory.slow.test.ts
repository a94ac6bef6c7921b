// Invariant: whatever ends a turn, no effect repeats, the conversation agrees with the bank, and neither a provider
// nor a browser receives what is not meant for it.
import { isToolUIPart, lastAssistantMessageIsCompleteWithToolCalls, validateUIMessages } from 'ai';
import * as fc from 'fast-check';
import { type Client, connect } from 'muster';
import { chatHandler } from 'muster/chat';
import { Ancestry } from '../../../src/core/tasks/replay/ancestry.js';
import { findSupersededTask } from '../../../src/core/tasks/replay/superseded.js';
import { eventually } from '../../support/eventually.js';
import { caseCount } from '../../support/seeds.js';
import { agency, CARD, INTERNAL, type Moment, VERBS } from './agency.js';
import { type Handler, linesOf, openTab, stored } from './tab.js';

const request = fc.record({
  verb: fc.constantFrom(...VERBS),
  stopAt: fc.constantFrom<Moment | undefined>(undefined, undefined, 'asked', 'paying', 'paying', 'answering'),
  isDown: fc.boolean(),
  decision: fc.constantFrom('approve', 'staff refuses'),
  retry: fc.constantFrom('write', 'regenerate'),
});
type Request = typeof request extends fc.Arbitrary<infer T> ? T : never;

/** Keeps a copy of every response. */
const recording =
  (handler: Handler, received: string[]): Handler =>
  async (sent) => {
    const response = await handler(sent);
    const copy = new TransformStream<Uint8Array, Uint8Array>({
      transform(bytes, out) {
        received.push(Buffer.from(bytes).toString());
        out.enqueue(bytes);
      },
    });
    return response.body ? new Response(response.body.pipeThrough(copy), response) : response;
  };

async function checkRequests(client: Client, id: string, requests: readonly Request[]): Promise<void> {
  let current: Partial<Request> = {};
  let resume: (() => void) | undefined;
  const { model, effects, users, agent } = agency({
    isDown: () => current.isDown === true,
    async reach(moment) {
      if (moment !== current.stopAt) return;
      current = { ...current, stopAt: undefined };
      await tabs[0]!.transport.stop();
      // The user tries again while the bank is still working.
      if (moment === 'paying') await new Promise<void>((resolve) => (resume = resolve));
    },
  });
  const running = await agent.start(client);
  const received: string[] = [];
  const handler = recording(
    chatHandler('travel', { client, authorize: () => ({ user: 'ann', mayDecide: () => true }) }),
    received,
  );
  const tabs = [0, 1].map(() => {
    const tab = openTab(handler, {
      id,
      sendAutomaticallyWhen: ({ messages }) =>
        lastAssistantMessageIsCompleteWithToolCalls({ messages }) &&
        messages.at(-1)!.parts.at(-1)!.type === 'tool-locate',
      onToolCall({ toolCall: { toolName, toolCallId } }) {
        if (toolName !== 'locate') return;
        effects.push(`locate ${toolCallId}`);
        void tab.chat.addToolOutput({ tool: 'locate', toolCallId, output: 'Paris' });
      },
    });
    return tab;
  });
  const [{ chat, transport, approvals }] = tabs as [(typeof tabs)[number]];
  const turns = async () => {
    const { items } = await client.conversations.list();
    return (await client.conversations.get(items.find(({ key }) => key === id)?.id ?? 'none'))?.items ?? [];
  };

  async function answered(send: () => Promise<void>): Promise<void> {
    const before = (await turns()).length;
    const release = resume;
    resume = undefined;
    void send();
    await eventually(turns, ({ length }) => length > before, { everyMs: 2 });
    release?.();
    const hasEnded = async (): Promise<boolean> => {
      const [approval] = approvals();
      if (approval && current.decision === 'approve') await transport.approve(approval);
      else if (approval) await client.refuse(approval.task, { key: approval.key, by: 'sam', reason: INTERNAL });
      const { messages, isOpen } = await stored(handler, id);
      const lines = linesOf(messages);
      const isResting = !isOpen && !lines.at(-1)!.endsWith('tool-locate input-available');
      return isResting && ['ready', 'error'].includes(chat.status) && tabs[0]!.lines().join() === lines.join();
    };
    await eventually(hasEnded, Boolean, { everyMs: 5 });
  }

  try {
    for (const [n, each] of requests.entries()) {
      const text = `${each.verb} ${n}`;
      current = each;
      await answered(() => chat.sendMessage({ text }));
      current = { decision: 'approve' };
      const messageId = chat.messages.findLast(({ role }) => role === 'user')!.id;
      await answered(() => (each.retry === 'write' ? chat.sendMessage({ text }) : chat.regenerate({ messageId })));
      await answered(() => chat.sendMessage({ text: 'hello' }));
      expect(tabs[0]!.lines().at(-1)).toBe('Nothing to do.');
    }
    for (const { id: task } of await client.tasks({ states: ['dead'] }))
      expect(await findSupersededTask(new Ancestry(client.instance.ports), task)).toBeDefined();
    await eventually(
      () => client.tasks({ states: ['ready', 'running', 'suspended'] }),
      ({ length }) => length === 0,
    );

    expect(effects).toEqual([...new Set(effects)]);
    expect(JSON.stringify(model.requests)).not.toMatch(new RegExp(`${CARD}|${INTERNAL}`));
    const reachesHotel = requests.some(({ verb, stopAt }) => ['hotel', 'broker'].includes(verb) && !stopAt);
    if (reachesHotel || users.size > 0) expect([...users]).toEqual(['ann']);
    expect(received.join('')).not.toContain(INTERNAL);
    const { messages } = await stored(handler, id);
    await validateUIMessages({ messages });
    const calls = messages.flatMap(({ parts }) => parts.filter(isToolUIPart));
    for (const [n, { verb }] of requests.entries()) {
      if (verb !== 'pay' && verb !== 'refund') continue;
      const paid = calls.filter(({ input, state }) => Object(input).order === `${n}` && state === 'output-available');
      expect(paid).toHaveLength(effects.includes(`pay ${n}`) ? 1 : 0);
    }
  } finally {
    resume?.();
    for (const tab of tabs) tab.close();
    await running.stop();
  }
}

it('remembers what happened, whatever ends a turn', async () => {
  const property = fc.property(fc.array(request, { minLength: 1, maxLength: 3 }), async (requests) => {
    const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', MUSTER_DRAIN_MS: 1 } });
    await checkRequests(client, 'trip', requests).finally(() => client.close());
  });
  await fc.assert(property, { numRuns: Number(process.env.MUSTER_TEST_RUNS ?? caseCount(12)), endOnFailure: true });
});
