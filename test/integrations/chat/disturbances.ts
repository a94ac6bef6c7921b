// Generated visits to a chat, in two tabs, while agents are killed and replaced.
//
// Invariant: every page ends up equal to the stored conversation, the next turn works, and no finished tool repeats.
import { isDeepStrictEqual } from 'node:util';
import { isToolUIPart, validateUIMessages } from 'ai';
import * as fc from 'fast-check';
import { eventually } from '../../support/eventually.js';
import { type Handler, openTab, stored, type Tab } from './tab.js';

export interface Shop {
  readonly handler: Handler;
  /** Every run of a tool so far, with its idempotency key. */
  effects(): readonly (readonly [effect: string, key: string])[];
  kill(): Promise<void>;
  deploy(): Promise<void>;
}

const MESSAGES = ['hello', 'long', 'find', 'refund', 'refund', 'billing'] as const;
const OTHERS = [
  'stop',
  'reload',
  'approve',
  'approve',
  'refuse',
  'regenerate',
  'edit',
  'disconnect',
  'kill',
  'deploy',
] as const;

export const visits = fc.array(
  fc.record({
    act: fc.constantFrom(...MESSAGES, ...OTHERS),
    tab: fc.constantFrom(0, 0, 1),
    /** What the user waits for first. */
    after: fc.constantFrom('nothing', 'change', 'change', 'pause'),
  }),
  { minLength: 4, maxLength: 9 },
);
export type Visit = typeof visits extends fc.Arbitrary<infer T> ? T : never;

export async function checkVisit(shop: Shop, id: string, visit: Visit): Promise<void> {
  const open = () => openTab(shop.handler, { id });
  const tabs: Tab[] = [open(), open()];
  const read = () => stored(shop.handler, id);
  const isResting = async () => {
    const { isOpen, messages } = await read();
    return !isOpen || JSON.stringify(messages).includes('"state":"waiting"');
  };
  const approved = new Set<string>();
  /** Every message that no edit or new answer can have replaced. */
  let sent: string[] = [];
  let kills = 0;
  try {
    for (const [n, { act, tab: index, after }] of visit.entries()) {
      const tab = tabs[index]!;
      const before = JSON.stringify(tab.lines());
      if (after === 'pause') await eventually(isResting, Boolean, { everyMs: 5 });
      if (after === 'change')
        await eventually(async () => JSON.stringify(tab.lines()) !== before || isResting(), Boolean, { everyMs: 2 });
      const [approval] = tab.approvals();
      const question = tab.chat.messages.findLast(({ role }) => role === 'user');
      // Another tab, or Stop, may have been first.
      const closed = (error: { code?: string }) => expect(error.code).toBe('APPROVAL_CLOSED');
      if (act === 'stop') await tab.chat.stop();
      else if (act === 'disconnect') tab.disconnect();
      else if (act === 'reload') tabs.splice(index, 1, open())[0]!.close();
      else if (act === 'kill' || act === 'deploy') {
        kills += 1;
        await shop[act]();
      } else if (act === 'refuse') await (approval && tab.transport.refuse(approval).catch(closed));
      else if (act === 'approve') {
        if (approval === undefined) continue;
        await tab.transport
          .approve(approval)
          .then(() => approved.add(`refund ${Object(approval.input).order}`), closed);
      } else {
        const { sends } = tab.network;
        const isNew = act !== 'regenerate' && act !== 'edit';
        if (!isNew && question === undefined) continue;
        sent = isNew ? [...sent, `${act} ${id}-${n}`] : [];
        if (isNew) void tab.say(`${act} ${id}-${n}`);
        else if (act === 'edit') void tab.chat.sendMessage({ text: `find ${id}-${n}`, messageId: question!.id });
        else void tab.chat.regenerate({ messageId: question!.id });
        await eventually(() => tab.network.sends > sends, Boolean, { everyMs: 2 });
      }
    }
    await converge(tabs, read);
    void tabs[1]!.say('bye');
    await eventually(read, ({ messages }) => JSON.stringify(messages).includes('"bye"'));
    const messages = await converge(tabs, read);
    await validateUIMessages({ messages });
    const lines = tabs[0]!.lines();
    expect(lines.at(-1)).toBe('You said: bye');
    expect(lines.filter((line) => sent.includes(line))).toEqual(sent);
    expect(lines.filter((line) => /ending failed|waiting|input-|omitted/.test(line))).toEqual([]);
    const effects = shop.effects().filter(([effect]) => effect.includes(` ${id}-`));
    for (const [effect] of effects) {
      const keys = effects.flatMap(([other, key]) => (other === effect ? [key] : []));
      expect([effect, new Set(keys).size, keys.length <= 1 + kills]).toEqual([effect, 1, true]);
      if (effect.startsWith('refund')) expect(approved).toContain(effect);
    }
    // What the user and the model are told about a call is true.
    for (const part of messages.flatMap(({ parts }) => parts.filter(isToolUIPart))) {
      const hasRun = effects.some(([effect]) => effect === `${part.type.slice(5)} ${Object(part.input).order}`);
      if (part.state === 'output-available' && part.type !== 'tool-billing') expect(hasRun).toBe(true);
      if (/not (called|approved)/.test(part.errorText ?? '')) expect(hasRun).toBe(false);
    }
  } finally {
    for (const tab of tabs) tab.close();
  }
}

/** Refuses what is still asked, and waits until no answer is open and all pages show the stored messages. */
async function converge(tabs: readonly Tab[], read: () => ReturnType<typeof stored>) {
  const look = async () => {
    const [approval] = tabs[0]!.approvals();
    await (approval &&
      tabs[0]!.transport.refuse(approval).catch((error) => expect(error.code).toBe('APPROVAL_CLOSED')));
    const pages = tabs.map(({ chat }) => ({ messages: chat.messages, status: chat.error?.message ?? chat.status }));
    return { pages: JSON.parse(JSON.stringify(pages)) as typeof pages, ...JSON.parse(JSON.stringify(await read())) };
  };
  const { messages } = await eventually(
    look,
    ({ pages, messages, isOpen }) =>
      !isOpen &&
      pages.every((page: object) => isDeepStrictEqual(page, JSON.parse(JSON.stringify({ messages, status: 'ready' })))),
    { everyMs: 10 },
  );
  return messages as Awaited<ReturnType<typeof read>>['messages'];
}
