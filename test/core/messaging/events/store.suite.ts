// Contract tests for every FeedStore: gapless sequence numbers, no duplicates, reported losses, and a cursor from which
// a reader can resume.
import type { FeedEntry, FeedStore, NewFeedEvent } from '../../../../src/core/messaging/events/redis-store.js';

export interface FeedWorld {
  /** Retains exactly this many entries. */
  readonly feed: FeedStore;
  /** Rewinds the store to just after entry `seq`, like a restore from an older backup. */
  rewind(seq: number): Promise<void>;
  close(): Promise<void>;
}

const from = (source: string, number: number, over: Partial<NewFeedEvent> = {}): NewFeedEvent => ({
  event: 'task.ready',
  text: JSON.stringify({ event: 'task.ready', source, number }),
  source,
  number,
  redelivered: false,
  ...over,
});
const stranger = (text: string, over: Partial<NewFeedEvent> = {}): NewFeedEvent => ({
  event: 'weather.changed',
  text: JSON.stringify({ text }),
  digest: text,
  redelivered: false,
  ...over,
});

export function testFeedStore(make: (length: number) => Promise<FeedWorld>): void {
  describe('the stored feed', () => {
    let world: FeedWorld;
    let feed: FeedStore;
    const open = async (length = 1000) => {
      world = await make(length);
      feed = world.feed;
    };
    afterEach(() => world.close());
    const all = async (): Promise<readonly FeedEntry[]> => {
      const found = await feed.read('0', 10_000);
      if (found === 'lost') throw new Error('unreachable');
      return found;
    };
    const said = (entries: readonly FeedEntry[]) => entries.map(({ text }) => JSON.parse(text) as object);
    const numbers = (entries: readonly FeedEntry[]) =>
      said(entries).map((event) => (event as { number?: unknown }).number);

    it('deletes old events without disturbing the numbering or a reader at the end', async () => {
      await open();
      await feed.append([from('a', 1), from('a', 2), from('a', 3)]);
      const { id } = (await all()).at(-1)!;
      const storedAt = Number(id.split('-')[1]);
      expect([await feed.trim(storedAt), await feed.trim(storedAt + 1, true)]).toEqual([0, 3]);
      expect([await feed.trim(storedAt + 1), await feed.trim(storedAt + 1)]).toEqual([3, 0]);
      expect(said(await all())).toEqual([{ event: 'gap', reason: 'trimmed', from: 3, to: 3 }]);
      expect(await feed.place('0')).toEqual({ after: '2', gap: { reason: 'trimmed', from: 1, to: 2 } });
      await feed.append([from('a', 4)]);
      expect(await feed.read(id, 10)).toMatchObject([{ seq: 4 }]);
    });

    it('returns events in order with gapless sequence numbers', async () => {
      await open();
      await feed.append([from('a', 1), from('b', 7, { event: 'x.y', text: '{"ü":"\\n\\u2028"}' })]);
      await feed.append([from('a', 2)]);
      const entries = await all();
      expect(entries.map(({ seq, event }) => [seq, event])).toEqual([
        [1, 'task.ready'],
        [2, 'x.y'],
        [3, 'task.ready'],
      ]);
      expect(entries[1]!.text).toBe('{"ü":"\\n\\u2028"}');
      for (const { id, seq } of entries) expect(id).toMatch(new RegExp(`^${seq}-\\d{13}$`));
      expect(await feed.read(entries[0]!.id, 1)).toEqual([entries[1]]);
      expect(await feed.read('1', 10)).toEqual(entries.slice(1));
      expect(await feed.read(entries[2]!.id, 10)).toEqual([]);
    });

    it('deduplicates a fully or partly repeated batch', async () => {
      await open();
      const events = [from('a', 1), stranger('x'), from('a', 2), stranger('x')];
      await feed.append(events);
      await feed.append([...events.slice(2).map((event) => ({ ...event, redelivered: true })), from('a', 3)]);
      expect(await all()).toHaveLength(5);
    });

    it('reports how many events of a source are missing, before its next event', async () => {
      await open();
      await feed.append([from('a', 5), from('b', 1)]);
      await feed.append([from('a', 6), from('a', 9), from('b', 2)]);
      const entries = await all();
      expect(entries.map(({ event }) => event)).toEqual([
        'task.ready',
        'task.ready',
        'task.ready',
        'gap',
        'task.ready',
        'task.ready',
      ]);
      expect(said(entries)[3]).toEqual({ event: 'gap', reason: 'lost', source: 'a', lost: 2 });
    });

    it('stores a late event once after reporting it missing', async () => {
      await open();
      await feed.append([from('a', 1), from('a', 4)]);
      await feed.append([from('a', 3), from('a', 2), from('a', 5)]);
      await feed.append([from('a', 3, { redelivered: true }), from('a', 4, { redelivered: true })]);
      const entries = await all();
      expect(numbers(entries)).toEqual([1, undefined, 4, 3, 2, 5]);
    });

    it('stores a late event from a long gap if it is among the last 32', async () => {
      await open();
      await feed.append([from('a', 1), from('a', 41)]);
      const late = [from('a', 8, { redelivered: true }), from('a', 9, { redelivered: true })];
      await feed.append([...late, ...late]);
      const entries = await all();
      expect(said(entries)[1]).toMatchObject({ event: 'gap', lost: 39 });
      expect(numbers(entries)).toEqual([1, undefined, 41, 9]);
    });

    it('evicts old sources, gaps and third-party state', async () => {
      await open(100_000);
      const again = { redelivered: true };
      await feed.append([from('a', 1), from('b', 1), stranger('x'), stranger('y')]);
      // Of 63 gaps the last 62 and a half are remembered.
      await feed.append(Array.from({ length: 64 }, (_, i) => from('c', 1 + 33 * i)));
      await feed.append(Array.from({ length: 1999 }, (_, i) => stranger(`x${i}`)));
      for (let i = 0; i < 10; i++)
        await feed.append(Array.from({ length: i < 9 ? 1000 : 998 }, (_, j) => from(`s${i * 1000 + j}`, 1)));
      const { after } = await feed.place('now');
      const late = [from('c', 2, again), from('c', 1 + 33 * 63 - 1, again)];
      await feed.append([
        stranger('y', again),
        stranger('x', again),
        from('b', 1, again),
        from('a', 1, again),
        ...late,
      ]);
      const kept = (await feed.read(after, 10)) as readonly FeedEntry[];
      expect(kept.map(({ text }) => text)).toEqual([stranger('x').text, from('a', 1).text, late[1]!.text]);
    });

    describe('a forged sequence number', () => {
      it('does not suppress events that arrive for the first time', async () => {
        await open();
        await feed.append([from('a', 1), from('a', 3, { text: '{"number":"forged"}' })]);
        await feed.append([from('a', 2), from('a', 3), from('a', 4)]);
        expect(numbers(await all())).toEqual([1, undefined, 'forged', 2, 3, 4]);
      });

      it('far ahead starts a separate series, and the real series still detects gaps and duplicates', async () => {
        await open();
        await feed.append([from('a', 100), from('a', 50_000), from('a', 101)]);
        await feed.append([from('a', 101, { redelivered: true }), from('a', 50_000, { redelivered: true })]);
        await feed.append([from('a', 104), from('a', 50_001), from('a', 105)]);
        const entries = await all();
        expect(numbers(entries)).toEqual([100, undefined, 50_000, 101, undefined, 104, 50_001, 105]);
        expect(said(entries)[1]).toMatchObject({ event: 'gap', lost: 49_899 });
        expect(said(entries)[4]).toMatchObject({ event: 'gap', lost: 2 });
      });

      it('extremely far ahead is not reported as a gap', async () => {
        await open();
        await feed.append([from('a', 1), from('a', Number.MAX_SAFE_INTEGER), from('a', 2), from('a', 4)]);
        expect(numbers(await all())).toEqual([1, Number.MAX_SAFE_INTEGER, 2, undefined, 4]);
      });

      it('from another broker user belongs to another source', async () => {
        await open();
        const mallory = from('t.agent.mallory ann-000000', 9);
        await feed.append([from('t.agent.ann ann-000000', 1), mallory, from('t.agent.ann ann-000000', 2)]);
        await feed.append([from('t.agent.ann ann-000000', 5)]);
        const entries = await all();
        expect(numbers(entries)).toEqual([1, 9, 2, undefined, 5]);
        expect(said(entries)[3]).toEqual({ event: 'gap', reason: 'lost', source: 'ann-000000', lost: 2 });
      });
    });

    it('reports trimmed entries to a lagging reader, and continues with the oldest', async () => {
      await open(100);
      const first = from('a', 1);
      await feed.append([first]);
      const [seen] = await all();
      await feed.append(Array.from({ length: 400 }, (_, i) => from('a', i + 2)));
      const [oldest] = await all();
      expect(oldest!.seq).toBeGreaterThan(200);
      expect(await feed.read(seen!.id, 10)).toBe('lost');
      const place = await feed.place(seen!.id);
      expect(place).toEqual({
        after: String(oldest!.seq - 1),
        gap: { reason: 'trimmed', from: 2, to: oldest!.seq - 1 },
      });
      expect(await feed.read(place.after, 1)).toEqual([oldest]);
      expect(await feed.place(String(oldest!.seq - 1))).toEqual({ after: String(oldest!.seq - 1) });
    });

    it('reports a rewind to a reader whose cursor is past the end or names a different event', async () => {
      await open();
      await feed.append([from('a', 1), from('a', 2), from('a', 3), from('a', 4)]);
      const seen = (await all())[3]!;
      await world.rewind(2);
      expect(await feed.read(seen.id, 10)).toBe('lost');
      expect(await feed.place(seen.id)).toMatchObject({ gap: { reason: 'rewound', to: 2 } });
      await feed.append([from('a', 5), from('a', 6), from('a', 7)]);
      const place = await feed.place(seen.id);
      const last = (await all()).at(-1)!;
      expect(place).toEqual({ after: last.id, gap: { reason: 'rewound', to: last.seq } });
    });

    it('returns a cursor for an empty feed, and for a reader that wants only new events', async () => {
      await open();
      expect(await feed.place('now')).toEqual({ after: '0' });
      expect(await feed.place('0')).toEqual({ after: '0' });
      expect(await feed.place('7-1700000000000')).toEqual({ after: '0', gap: { reason: 'rewound', to: 0 } });
      await feed.append([from('a', 1), from('a', 2)]);
      const [one, two] = await all();
      expect(await feed.place('now')).toEqual({ after: two!.id });
      expect(await feed.place('1')).toEqual({ after: one!.id });
      expect(await feed.place(one!.id)).toEqual({ after: one!.id });
    });

    it('wakes waiting readers', async () => {
      await open();
      await feed.append([from('a', 1)]);
      const [one] = await all();
      const waiting = feed.wait(one!.id, new AbortController().signal);
      await feed.append([from('a', 2)]);
      await waiting;
      expect(await feed.read(one!.id, 10)).toHaveLength(1);
      // An entry already exists.
      await feed.wait(one!.id, new AbortController().signal);
      await feed.wait('2', AbortSignal.abort());
    });
  });
}
