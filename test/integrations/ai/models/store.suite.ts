// Contract tests for every AnswerCache.
import * as fc from 'fast-check';
import { type AnswerCache, MAX_ANSWER_BYTES, sizeOf } from '../../../../src/integrations/ai/models/store.js';
import { eventually } from '../../../support/eventually.js';

export interface CacheWorld {
  readonly cache: AnswerCache;
  close(): Promise<void>;
}

const HOUR_MS = 3_600_000;

export function testAnswerCache(make: (capacity?: number) => Promise<CacheWorld>): void {
  it('keeps the answers that expire last, within its capacity', async () => {
    const capacity = 10_000;
    const keys = [...'abcdefgh'];
    const anyPut = fc.record({
      key: fc.constantFrom(...keys),
      length: fc.nat(3000),
      hours: fc.integer({ min: 1, max: 99 }),
    });
    const puts = fc.uniqueArray(anyPut, { selector: ({ hours }) => hours, minLength: 5, maxLength: 30 });
    const property = fc.property(puts, async (drawn) => {
      const { cache, close } = await make(capacity);
      let model: { key: string; answer: string; hours: number }[] = [];
      for (const { key, length, hours } of drawn) {
        const answer = `${hours}${'ü'.repeat(length)}`;
        await cache.put(key, answer, hours * HOUR_MS);
        model = model.filter((entry) => entry.key !== key).sort((a, b) => a.hours - b.hours);
        model.push({ key, answer, hours });
        while (model.reduce((sum, entry) => sum + sizeOf(entry.answer), 0) > capacity) model.shift();
      }
      const stored = await Promise.all(keys.map((key) => cache.get(key)));
      await close();
      expect(stored).toEqual(keys.map((key) => model.find((entry) => entry.key === key)?.answer));
    });
    await fc.assert(property, { numRuns: 25 });
  });

  it('forgets an answer after its time, and ignores one that is too large', async () => {
    const { cache, close } = await make();
    await cache.put('brief', 'a', 20);
    await cache.put('largest', 'b'.repeat(MAX_ANSWER_BYTES), HOUR_MS);
    await cache.put('larger', 'c'.repeat(MAX_ANSWER_BYTES + 1), HOUR_MS);
    await eventually(
      () => cache.get('brief'),
      (answer) => answer === undefined,
    );
    const lengths = [(await cache.get('largest'))?.length, (await cache.get('larger'))?.length];
    await close();
    expect(lengths).toEqual([MAX_ANSWER_BYTES, undefined]);
  });
}
