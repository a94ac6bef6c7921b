// The contract of every ConversationStore.
import type { ConversationStore } from '../../../../src/integrations/chat/conversations/store.js';
import { testSeeds } from '../../../support/seeds.js';
import { compareWithModel, idsWithOpenTurns, type Time } from './model.js';
import { addAnswered, completed, DAY_MS, KEPT, named, newTurn, said } from './stored.js';

export interface Subject {
  readonly store: ConversationStore;
  /** The store of another process. */
  readonly other: ConversationStore;
  readonly clock: Time;
  /** Its keys or rows. */
  stored(): Promise<readonly unknown[]>;
  close(): Promise<void>;
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);

export function testConversationStore(open: () => Promise<Subject>): void {
  let subject: Subject;
  let store: ConversationStore;
  const either = (i: number): ConversationStore => (i % 2 === 0 ? store : subject.other);
  beforeEach(async () => {
    subject = await open();
    ({ store } = subject);
  });
  afterEach(() => subject.close());

  it.each(testSeeds(3))('agrees with the model, seed %d', (seed) => compareWithModel(seed, subject.clock, either));

  it('returns large messages unchanged, with the order of their fields', async () => {
    const part = { zeta: 1e21, type: 'data-x', data: { b: [], a: {}, 'nul\0': '\udc00' }, text: 'é\0'.repeat(500_000) };
    const turn = { ...newTurn('t'), question: { parts: [part], role: 'user' as const, id: 'q' } };
    const change = completed('t', part);
    await store.append(named('c'), turn, KEPT);
    await store.change('c', 1, 'open', change);
    const [read] = await subject.other.turns('c', { limit: 1 });
    expect(JSON.stringify([read!.question, read!.answer]) === JSON.stringify([turn.question, change.answer])).toBe(
      true,
    );
  });

  it('numbers concurrent turns without gaps, and stores each task once', async () => {
    const tasks = upTo(40).map((i) => `t${Math.ceil(i / 2)}`);
    const added = await Promise.all(tasks.map((task, i) => either(i).append(named('c'), newTurn(task), KEPT)));
    const turns = await store.turns('c', { limit: 100 });
    expect(turns.map(({ number }) => number)).toEqual(upTo(20));
    expect(added).toEqual(tasks.map((task) => turns.find((turn) => turn.task === task)));
    expect(await store.find('c')).toMatchObject({ turns: 20, revision: 20 });
  });

  it('keeps only the last of concurrent replacements', async () => {
    await Promise.all(upTo(20).map((i) => either(i).append(named('c'), newTurn(`t${i}`), { ...KEPT, replaces: 1 })));
    expect(await store.turns('c', { limit: 100 })).toMatchObject([{ number: 20 }]);
  });

  it('applies one of the concurrent changes of each turn', async () => {
    for (const i of upTo(4)) await store.append(named('c'), newTurn(`t${i}`), KEPT);
    const change = (i: number) => either(i).change('c', Math.ceil(i / 5), 'open', completed('t', said(`by ${i}`)));
    const changed = await Promise.all(upTo(20).map(change));
    const turns = await store.turns('c', { limit: 4 });
    expect(changed).toEqual(upTo(20).map((i) => turns[Math.ceil(i / 5) - 1]));
    expect([await idsWithOpenTurns(store), (await store.find('c'))?.revision]).toEqual([[], 8]);
  });

  it('lists more conversations than it reads at a time', async () => {
    const ids = upTo(1001).map((i) => `c${1000 + i}`);
    const add = (id: string, i: number) =>
      store.append(named(id, { chat: i < 2 ? 'rare' : 'usual' }), newTurn('t'), KEPT);
    await Promise.all(ids.map(add));
    expect(await idsWithOpenTurns(store)).toEqual(ids);
    const { items } = await store.list({ owner: 'ann', chat: 'rare', limit: 5 });
    expect(items.map(({ id }) => id)).toEqual([ids[1], ids[0]]);
  });

  it('leaves nothing of a deleted or expired conversation, even if a turn ends later', async () => {
    for (const id of ['a', 'b', 'c']) await addAnswered(store, named(id, { tenant: 'acme' }), 't');
    await store.append(named('a'), newTurn('late'), KEPT);
    await store.delete('a');
    expect(await store.change('a', 2, 'open', completed('late'))).toBeUndefined();
    await subject.clock.advance(DAY_MS);
    expect([await store.sweep(1), await store.sweep(5), await subject.stored()]).toEqual([1, 1, []]);
  });

  it('notifies other processes of every change, and of nothing else', async () => {
    const seen: string[] = [];
    let cancel = (): void => undefined;
    const end = new Promise<void>((resolve) => {
      cancel = resolve;
    });
    const off = await subject.other.onChange((id) => (id === 'end' ? cancel() : void seen.push(id)));
    for (const _ of [1, 2]) await addAnswered(store, named('a'), 't');
    for (const _ of [1, 2]) await store.delete('a');
    await addAnswered(store, named('b'), 't');
    await subject.clock.advance(DAY_MS);
    await store.sweep(5);
    await store.append(named('end'), newTurn('t'), KEPT);
    await end;
    off();
    expect(seen).toEqual(['a', 'a', 'a', 'b', 'b', 'b']);
  });

  it('refuses the cursor of another list', async () => {
    await expect(store.list({ limit: 1, cursor: 'other' })).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  });
}
