// mapBounded() keeps the order, and its bounds.
import * as fc from 'fast-check';
import { mapBounded } from '../../src/base/async/map-bounded.js';

it('holds no more than its bounds allow, except one large item', () =>
  fc.assert(
    fc.property(fc.array(fc.nat(14), { maxLength: 40 }), async (sizes) => {
      async function* items() {
        yield* sizes;
      }
      const held: number[] = [];
      const results: number[] = [];
      const hold = async (size: number) => {
        held.push(size);
        expect(held.length).toBeLessThanOrEqual(4);
        if (held.length > 1) expect(held.reduce((sum, one) => sum + one)).toBeLessThanOrEqual(10);
        return size;
      };
      for await (const size of mapBounded(items(), { maxItems: 4, maxBytes: 10, bytesOf: (one) => one }, hold)) {
        results.push(size);
        held.shift();
      }
      expect(results).toEqual(sizes);
    }),
  ));
