// What every Journal promises: entries come back whole, in the order they were made, each with an id of its own.
import type { Journal, NewJournalEntry } from '../../../src/features/journal/store.js';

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

    it('gives entries back as they were made, the oldest first', async () => {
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

    it('gives the last ones, or those after one that is known', async () => {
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

    it('gives the last ones before one that is known', async () => {
      for (const object of ['a', 'b', 'c', 'd']) await world.journal.append(entry(object));
      const [a, b, c, d] = await world.journal.read({ limit: 10 });
      expect(await world.journal.read({ before: d!.id, limit: 2 })).toEqual([b, c]);
      expect(await world.journal.read({ before: c!.id, limit: 3 })).toEqual([a, b]);
      expect(await world.journal.read({ before: a!.id, limit: 3 })).toEqual([]);
    });
  });
}
