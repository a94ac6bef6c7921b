// Compares a ConversationStore with the simplest implementation of its contract, on seeded random calls.
import type { Conversation, Turn } from '../../../../src/integrations/chat/conversations/contract.js';
import { TURN_STATES } from '../../../../src/integrations/chat/conversations/contract.js';
import type { ConversationQuery, ConversationStore } from '../../../../src/integrations/chat/conversations/store.js';
import { Chance } from '../../../../src/interfaces/testing/index.js';
import { completed, named, newTurn, said } from './stored.js';

const TEXTS = ['plain', 'nul\0', 'nul\ufffd', 'half \ud83d', '"quoted" \\u0000 😀'];
const NAMES = Array.from({ length: 8 }, (_, i) =>
  named(`${i % 2 ? 'C' : 'c'}${i}`, {
    chat: i < 5 ? 'support' : 'sales',
    owner: TEXTS[i % 4]!,
    ...(i % 3 > 0 && { tenant: `t${i % 3}` }),
  }),
);

export async function idsWithOpenTurns(store: ConversationStore): Promise<string[]> {
  const ids: string[] = [];
  for await (const page of store.withOpenTurns()) ids.push(...page);
  return ids.sort();
}

async function listAll(store: ConversationStore, query: ConversationQuery): Promise<Conversation[]> {
  const { items, next } = await store.list(query);
  expect(next === undefined ? items.length <= query.limit : items.length === query.limit).toBe(true);
  return [...items, ...(next === undefined ? [] : await listAll(store, { ...query, cursor: next }))];
}

export interface Time {
  now(): number;
  advance(ms: number): unknown;
}

/** `storeAt`: the store for each of the 400 steps. */
export async function compareWithModel(seed: number, clock: Time, storeAt: (step: number) => ConversationStore) {
  const chance = new Chance(seed);
  const maybe = <T>(value: T): T | undefined => (chance.hit(0.4) ? value : undefined);
  const model = new Map<string, { conversation: Conversation; turns: Turn[]; retentionMs: number }>();
  const time = (ms = 0): string => new Date(clock.now() + ms).toISOString();
  const isOpen = ({ state }: Turn): boolean => state === 'open';
  const touch = (id: string): void => {
    const { conversation, turns, retentionMs } = model.get(id)!;
    const times = { updated_at: time(), expires_at: time(retentionMs) };
    Object.assign(conversation, { turns: turns.length, revision: conversation.revision + 1, ...times });
  };

  for (let step = 0; step < 400; step++) {
    const store = storeAt(step);
    const name = chance.one(NAMES);
    const { id } = name;
    const turns = model.get(id)?.turns ?? [];
    const [task, text, number] = [`t${chance.below(15)}`, chance.one(TEXTS), chance.from(1, turns.length + 1)];
    const ofTask = () => turns.find((turn) => turn.task === task);
    const same = (actual: unknown, expected: unknown) => expect([step, actual]).toEqual([step, expected]);

    const append = async () => {
      const options = { title: text, retentionMs: chance.from(1, 3000), replaces: maybe(number) };
      if (ofTask() === undefined) {
        const times = { started_at: time(), updated_at: '', expires_at: '' };
        const conversation = model.get(id)?.conversation ?? { ...name, title: text, turns: 0, revision: 0, ...times };
        for (const turn of turns) if (turn.number >= (options.replaces ?? 1e9)) turn.replaced = true;
        turns.push({ ...newTurn(task, text), number: turns.length + 1, at: time(), state: 'open' });
        model.set(id, { conversation, turns, retentionMs: options.retentionMs });
        touch(id);
      }
      same(await store.append(name, newTurn(task, text), options), ofTask());
    };
    const change = async () => {
      const from = chance.hit(0.8) ? 'open' : chance.one(TURN_STATES);
      const error = maybe({ code: 'BROKEN', message: text });
      const next = { ...completed(task, said(text)), state: chance.one(TURN_STATES), error };
      const turn = turns[number - 1];
      if (turn?.state === from) {
        Object.assign(turn, next);
        touch(id);
      }
      same(await store.change(id, number, from, next), turn);
    };
    const read = async () => {
      const query = { before: maybe(number), limit: chance.from(1, 5), withReplaced: chance.hit(0.5) };
      const shown = turns.filter((one) => one.number < (query.before ?? 1e9) && (query.withReplaced || !one.replaced));
      same(await store.turns(id, query), shown.slice(-query.limit));
      same(await store.openTurns(id), turns.filter(isOpen));
      same(await store.turnOf(id, task), ofTask());
      same(await store.find(id), model.get(id)?.conversation);
    };
    const list = async () => {
      const filter = { chat: maybe(name.chat), tenant: maybe(name.tenant), owner: maybe(name.owner) };
      const expected = [...model.values()]
        .map(({ conversation }) => conversation)
        .filter((one) => Object.entries(filter).every(([field, value]) => !value || Object(one)[field] === value))
        .sort((a, b) => (a.updated_at + a.id < b.updated_at + b.id ? 1 : -1));
      same(await listAll(store, { ...filter, limit: chance.from(1, 3) }), expected);
      same(await idsWithOpenTurns(store), [...model.keys()].filter((one) => model.get(one)!.turns.some(isOpen)).sort());
    };
    const remove = async () => {
      if (chance.hit(0.3)) return same(await store.delete(id), model.delete(id));
      const expired = [...model].filter(([, one]) => one.conversation.expires_at <= time() && !one.turns.some(isOpen));
      for (const [one] of expired) model.delete(one);
      same(await store.sweep(100), expired.length);
    };
    if (chance.hit(0.3)) await clock.advance(chance.below(500));
    await chance.one([append, append, change, change, change, change, read, read, list, remove])();
  }
}
