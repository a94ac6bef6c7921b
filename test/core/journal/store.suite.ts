// Contract tests for every Journal: entries are returned intact and in order, each with a unique id.
import type { Journal, NewJournalEntry } from '../../../src/core/journal/store.js';

const entry = (object: string, over: Partial<NewJournalEntry> = {}): NewJournalEntry => ({
  actor: 'ann@desk',
  action: 'letter.discard',
  object,
  outcome: 'done',
  ...over,
});

export function testJournal(make: () => Promise<{ journal: Journal; close(): Promise<void> }>): void {
  describe('the journal', () => {
    let world: { journal: Journal; close(): Promise<void> };
    beforeEach(async () => {
      world = await make();
    });
    afterEach(() => world.close());

    it('returns entries unchanged, oldest first', async () => {
      const full = entry('a', { reason: 'ü\n"', details: { n: 1, list: ['x'] } });
      const made = await world.journal.append(full);
      expect(made).toMatchObject(full);
      expect(Date.parse(made.at)).not.toBeNaN();
      await Promise.all(['b', 'c', 'd'].map((object) => world.journal.append(entry(object))));
      const all = await world.journal.read({ limit: 10 });
      expect(all.map(({ object }) => object)).toEqual(['a', 'b', 'c', 'd']);
      expect(all[0]).toEqual(made);
      expect(new Set(all.map(({ id }) => id)).size).toBe(4);
    });

    it('returns the latest entries, or those after a given id', async () => {
      for (const object of ['a', 'b', 'c', 'd']) await world.journal.append(entry(object));
      const last = await world.journal.read({ limit: 2 });
      expect(last.map(({ object }) => object)).toEqual(['c', 'd']);
      expect((await world.journal.read({ after: last[0]!.id, limit: 10 })).map(({ object }) => object)).toEqual(['d']);
      expect((await world.journal.read({ after: '0-0', limit: 3 })).map(({ object }) => object)).toEqual([
        'a',
        'b',
        'c',
      ]);
      expect(await world.journal.read({ after: last[1]!.id, limit: 10 })).toEqual([]);
    });

    it('returns the latest entries before a given id', async () => {
      for (const object of ['a', 'b', 'c', 'd']) await world.journal.append(entry(object));
      const [a, b, c, d] = await world.journal.read({ limit: 10 });
      expect(await world.journal.read({ before: d!.id, limit: 2 })).toEqual([b, c]);
      expect(await world.journal.read({ before: c!.id, limit: 3 })).toEqual([a, b]);
      expect(await world.journal.read({ before: a!.id, limit: 3 })).toEqual([]);
    });
  });
}
