// Contract tests for every ThreadStore, in memory and on Redis.

import type {
  MessageContent,
  ThreadStore,
  UnreadCursor,
} from '../../../../src/modules/collaboration/threads/redis-store.js';
import { IDLE_MS } from '../../../../src/modules/collaboration/threads/rules.js';
import type { NewThread } from '../../../../src/modules/collaboration/threads/store.js';
import { eventually } from '../../../support/eventually.js';

export interface ThreadStoreWorld {
  readonly store: ThreadStore;
  /** A second process that shares the same threads. */
  another(): Promise<ThreadStore>;
  now(): number;
  pass(ms: number): void;
  /** Everything that is stored for threads. */
  stored(): Promise<readonly string[]>;
  close(): Promise<void>;
}

export const RETENTION_MS = 60_000;

export function testThreadStore(make: () => Promise<ThreadStoreWorld>): void {
  let world: ThreadStoreWorld;
  let store: ThreadStore;
  beforeEach(async () => {
    world = await make();
    store = world.store;
  });
  afterEach(() => world.close());

  const aThread = (over: Partial<NewThread> = {}): NewThread => ({
    id: 'release',
    subject: 'Release 42 🐎 "quoted"',
    participants: ['ann', 'bob', 'cy@desk'],
    ...over,
  });
  const aMessage = (over: Partial<MessageContent> = {}): MessageContent => ({
    from: 'ann',
    type: 'message',
    text: 'Grüße,\nall "tests" are green 🐎',
    ...over,
  });
  const unreadOf = async (who: string, limit = 100): Promise<string[]> =>
    (await store.unread(who, limit)).messages.map(({ thread, number }) => `${thread}.${number}`);

  it('stores a thread as opened, and opens it once', async () => {
    const thread = aThread({ task: 'run.deploy', ticket: 'OPS: 42' });
    expect(await store.open({ ...thread, digest: 'd1' })).toBe('opened');
    expect(await (await world.another()).find('release')).toEqual({
      ...thread,
      status: 'open',
      messages: 0,
      openedBy: 'ann',
      openedAt: world.now(),
    });
    expect(await store.open({ ...thread, digest: 'd1' })).toBe('repeated');
    expect(await store.open({ ...thread, digest: 'd2' })).toBe('conflict');
    expect(await store.open(thread)).toBe('conflict');
    expect(await store.find('other')).toBeUndefined();
  });

  it('returns messages in order, page by page', async () => {
    await store.open(aThread());
    const metadata = { commit: 'c0ffee', list: [], nested: { no: null } };
    expect(await store.send('release', aMessage({ metadata }))).toEqual({ outcome: 'sent', number: 1 });
    world.pass(5);
    await store.send('release', aMessage({ from: 'bob', to: 'ann', type: 'question', text: 'Sure?' }));
    await store.send('release', aMessage({ text: 'Yes.' }));
    const first = await store.messages('release', 0, 2);
    expect(first).toEqual([
      { ...aMessage({ metadata }), thread: 'release', number: 1, sentAt: world.now() - 5, readBy: [] },
      {
        from: 'bob',
        to: 'ann',
        type: 'question',
        text: 'Sure?',
        thread: 'release',
        number: 2,
        sentAt: world.now(),
        readBy: [],
      },
    ]);
    expect((await store.messages('release', 2, 2)).map(({ text }) => text)).toEqual(['Yes.']);
    expect(await store.messages('release', 3, 2)).toEqual([]);
    expect(await store.find('release')).toMatchObject({ messages: 3, lastMessageAt: world.now() });
  });

  it('a message is unread for its recipient, or for everyone but its sender if it has none', async () => {
    await store.open(aThread());
    await store.send('release', aMessage());
    await store.send('release', aMessage({ to: 'bob' }));
    expect(await Promise.all(['ann', 'bob', 'cy@desk', 'dan'].map((who) => unreadOf(who)))).toEqual([
      [],
      ['release.1', 'release.2'],
      ['release.1'],
      [],
    ]);
  });

  it('a sender becomes a participant, but a recipient must already be one', async () => {
    await store.open(aThread());
    await store.send('release', aMessage());
    expect(await store.send('release', aMessage({ to: 'dan' }))).toEqual({ outcome: 'stranger' });
    expect(await store.send('release', aMessage({ from: 'dan' }))).toMatchObject({ number: 2 });
    expect((await store.find('release'))!.participants).toEqual(['ann', 'bob', 'cy@desk', 'dan']);
    await store.send('release', aMessage({ to: 'dan' }));
    expect(await unreadOf('dan')).toEqual(['release.3']);
    expect((await store.list({ agent: 'dan', limit: 10 })).threads).toHaveLength(1);
  });

  it('a receipt is stored once, and only from recipients', async () => {
    await store.open(aThread());
    await store.send('release', aMessage());
    await store.send('release', aMessage({ to: 'bob' }));
    expect(await store.read('release', 1, 'bob')).toBe('read');
    world.pass(7);
    expect(await store.read('release', 1, 'bob')).toBe('repeated');
    expect(await store.read('release', 1, 'cy@desk')).toBe('read');
    for (const who of ['ann', 'cy@desk', 'dan', 'bo']) expect(await store.read('release', 2, who)).toBe('stranger');
    expect(await store.read('release', 3, 'bob')).toBe('unknown');
    expect(await store.read('other', 1, 'bob')).toBe('unknown');
    const [message] = await store.messages('release', 0, 1);
    expect(message!.readBy).toEqual([
      { by: 'bob', at: world.now() - 7 },
      { by: 'cy@desk', at: world.now() },
    ]);
    expect(await unreadOf('bob')).toEqual(['release.2']);
    expect(await unreadOf('cy@desk')).toEqual([]);
  });

  it('unread messages come from all threads, the oldest thread first, page by page', async () => {
    for (const id of ['c', 'a', 'b']) {
      await store.open(aThread({ id }));
      world.pass(1);
    }
    for (let n = 0; n < 3; n++) for (const id of ['a', 'b', 'c']) await store.send(id, aMessage());
    await store.read('c', 2, 'bob');
    const pages: string[][] = [];
    for (let after: UnreadCursor | undefined; ;) {
      const { messages, next } = await store.unread('bob', 3, after);
      pages.push(messages.map(({ thread, number }) => `${thread}.${number}`));
      if (next === undefined) break;
      after = next;
    }
    expect(pages).toEqual([
      ['c.1', 'c.3', 'a.1'],
      ['a.2', 'a.3', 'b.1'],
      ['b.2', 'b.3'],
    ]);
  });

  it('lists threads by agent, task, ticket and status, the newest first, page by page', async () => {
    const about = { a: { task: 'run.x' }, b: { ticket: 'T1' }, c: { task: 'run.x', ticket: 'T1' }, d: {}, e: {} };
    for (const [id, more] of Object.entries(about)) {
      await store.open(aThread({ id, ...more, participants: id < 'd' ? ['ann', 'bob'] : ['ann'] }));
      if (id !== 'b') world.pass(1);
    }
    await store.close('c', 'ann');
    const list = async (query: object) =>
      (await store.list({ limit: 100, ...query })).threads.map(({ id }) => id).join('');
    expect(await list({})).toBe('edcba');
    expect(await list({ agent: 'bob' })).toBe('cba');
    expect(await list({ task: 'run.x' })).toBe('ca');
    expect(await list({ ticket: 'T1' })).toBe('cb');
    expect(await list({ ticket: 'T1', task: 'run.x' })).toBe('c');
    expect(await list({ status: 'open', agent: 'bob' })).toBe('ba');
    expect(await list({ status: 'closed' })).toBe('c');
    expect(await list({ agent: 'nobody' })).toBe('');
    const first = await store.list({ agent: 'ann', status: 'open', limit: 3 });
    const second = await store.list({ agent: 'ann', status: 'open', limit: 3, after: first.next! });
    expect([first, second].map(({ threads }) => threads.map(({ id }) => id).join(''))).toEqual(['edb', 'a']);
    expect(second.next).toBeUndefined();
  });

  it('a closed thread rejects messages, but can be read', async () => {
    await store.open(aThread());
    await store.send('release', aMessage());
    expect(await store.close('release', 'bob')).toBe(true);
    expect(await store.close('release', 'ann')).toBe(false);
    expect(await store.close('other', 'ann')).toBeUndefined();
    expect(await store.find('release')).toMatchObject({ status: 'closed', endedBy: 'bob', endedAt: world.now() });
    expect(await store.send('release', aMessage())).toEqual({ outcome: 'ended' });
    expect(await store.send('other', aMessage())).toEqual({ outcome: 'unknown' });
    expect(await store.read('release', 1, 'bob')).toBe('read');
  });

  it('deduplicates a message by idempotency key, even after the thread is closed', async () => {
    await store.open(aThread());
    expect(await store.send('release', aMessage(), 'k')).toEqual({ outcome: 'sent', number: 1 });
    expect(await store.send('release', aMessage(), 'k')).toEqual({ outcome: 'repeated', number: 1 });
    expect(await store.send('release', aMessage({ text: 'no' }), 'k')).toEqual({ outcome: 'conflict' });
    expect(await store.send('release', aMessage(), 'l')).toEqual({ outcome: 'sent', number: 2 });
    await store.close('release', 'ann');
    expect(await store.send('release', aMessage(), 'k')).toEqual({ outcome: 'repeated', number: 1 });
    expect(await unreadOf('bob')).toEqual(['release.1', 'release.2']);
  });

  it('a thread has at most 100 participants', async () => {
    await store.open(aThread({ participants: Array.from({ length: 100 }, (_, i) => `agent-${i}`) }));
    expect(await store.send('release', aMessage({ from: 'one-more' }))).toEqual({ outcome: 'crowded' });
    expect(await store.send('release', aMessage({ from: 'agent-7' }))).toMatchObject({ outcome: 'sent' });
  });

  it('a thread has at most 32 MiB of messages', async () => {
    await store.open(aThread());
    const large = aMessage({ text: 'x'.repeat(4_000_000) });
    const outcomes: string[] = [];
    for (let n = 0; n < 9; n++) outcomes.push((await store.send('release', large)).outcome);
    expect(outcomes).toEqual([...Array.from({ length: 8 }, () => 'sent'), 'full']);
    expect(await store.send('release', aMessage())).toMatchObject({ outcome: 'sent', number: 9 });
  });

  it('notifies recipients in every process of new messages only', async () => {
    await store.open(aThread());
    const heard: string[] = [];
    const other = await world.another();
    const offs = await Promise.all(
      ['ann', 'bob', 'cy@desk'].map((who) =>
        other.onMessage(who, (thread, number) => heard.push(`${who} ${thread}.${number}`)),
      ),
    );
    await store.send('release', aMessage());
    await store.read('release', 1, 'bob');
    await store.close('release', 'ann');
    await store.open(aThread({ id: 'last' }));
    await store.send('last', aMessage({ to: 'ann', from: 'bob' }));
    await eventually(
      () => heard,
      (all) => all.includes('ann last.1'),
    );
    expect(heard.sort()).toEqual(['ann last.1', 'bob release.1', 'cy@desk release.1']);
    for (const off of offs) off();
  });

  it('archives a thread once, a week after its last message, and deletes it after its retention period', async () => {
    await store.open(aThread({ task: 'run.x', ticket: 'T1' }));
    world.pass(IDLE_MS - 1);
    await store.send('release', aMessage(), 'k');
    await store.read('release', 1, 'cy@desk');
    world.pass(IDLE_MS - 1);
    expect(await store.sweep(10)).toEqual({ examined: 0, archived: [] });
    world.pass(1);
    const swept = await Promise.all([store.sweep(10), (await world.another()).sweep(10)]);
    const archived = swept.flatMap((one) => one.archived);
    expect(archived).toEqual([await store.find('release')]);
    expect(archived[0]).toMatchObject({ status: 'archived', endedAt: world.now() });
    expect(await store.send('release', aMessage())).toEqual({ outcome: 'ended' });
    expect(await unreadOf('bob')).toEqual(['release.1']);
    world.pass(RETENTION_MS);
    expect(await store.sweep(10)).toEqual({ examined: 1, archived: [] });
    expect(await store.find('release')).toBeUndefined();
    expect(await unreadOf('bob')).toEqual([]);
    expect(await world.stored()).toEqual([]);
  });
}
