import { jsonLoss } from '../../src/base/json/loss.js';

const deep = (levels: number): unknown => (levels === 0 ? 1 : { a: deep(levels - 1) });
const cyclic: Record<string, unknown> = { name: 'a' };
cyclic.self = cyclic;

describe('jsonLoss', () => {
  it.each([
    ['plain values', { a: [1, 'b', null, true, { c: undefined }] }],
    ['a valid Date', { at: new Date(0) }],
    ['an object that defines its JSON', { a: { toJSON: () => 1, b: new Map() } }],
    ['a toJSON that returns a Date', { toJSON: () => ({ at: new Date(0) }) }],
    [
      'a toJSON that copies its methods',
      {
        a: 1,
        toJSON() {
          return { ...this };
        },
      },
    ],
    ['a Buffer and a URL', [Buffer.from('a'), new URL('http://a')]],
    ['an object without a prototype', Object.assign(Object.create(null), { a: 1 })],
    ['64 levels', deep(64)],
  ])('finds nothing in %s', (_, value) => {
    expect(jsonLoss(value)).toBeUndefined();
  });

  it.each([
    [{ a: [0, { b: new Map() }] }, /^a\.1\.b: a Map is \{\} in JSON/],
    [[new Set()], /^0: a Set/],
    [{ a: { toJSON: () => new Map() } }, /^a: a Map/],
    [{ toJSON: () => ({ a: new Set() }) }, /^a: a Set/],
    [{ a: 1n }, /^a: a BigInt/],
    [{ a: Number.NaN }, /^a: NaN is null/],
    [{ toJSON: 'a field of this name', a: new Set() }, /^a: a Set/],
    [Object.assign(Object.create(null), { a: 1n }), /^a: a BigInt/],
    [{ a: new Date(Number.NaN) }, /^a: an invalid Date/],
    [cyclic, /it holds itself/],
    [deep(100), /nested more than 64 levels deep/],
  ])('reports values that JSON loses (%#)', (value, why) => {
    expect(jsonLoss(value)).toMatch(why);
  });
});
