// The results and errors of steps: what comes out of the history equals what went in.
import * as fc from 'fast-check';
import { decodeValue, ErrorClasses, encodeError, encodeValue } from '../../../src/core/workflows/engine/values.js';

const stored = <T>(value: T): T => JSON.parse(JSON.stringify(value));

const { value: anyValue } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 4 },
    fc.constantFrom(null, undefined, true, Number.NaN, Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY),
    fc.integer(),
    fc.string(),
    fc.bigInt(),
    fc.uint8Array().map((bytes) => bytes.subarray(1)),
    fc.float64Array(),
    fc.array(tie('value'), { maxLength: 3 }),
    fc.array(tie('value'), { maxLength: 3 }).map((items) => new Set(items)),
    fc.array(fc.tuple(tie('value'), tie('value')), { maxLength: 3 }).map((pairs) => new Map(pairs)),
    fc
      .array(fc.tuple(fc.constantFrom('a', 'output', '__proto__', ''), tie('value')), { maxLength: 3 })
      // A field that is undefined is left out, as in JSON.
      .map((pairs) => Object.fromEntries(pairs.filter(([, field]) => field !== undefined))),
  ),
}));

it('preserves any result, and returns a new copy each time', async () => {
  await fc.assert(
    fc.property(anyValue, (value) => {
      const encoded = stored(encodeValue(value, 'The result'));
      const [first, second] = [decodeValue(encoded), decodeValue(encoded)];
      expect(first).toEqual(value);
      if (typeof value === 'object' && value !== null) expect(second).not.toBe(first);
    }),
    { numRuns: 500 },
  );
  expect(decodeValue(stored(encodeValue(undefined, 'The result')))).toBeUndefined();
});

it('converts dates to strings, and rejects a circular result', () => {
  const at = new Date(0);
  expect(decodeValue(encodeValue({ at, all: new Set([at]) }, 'The result'))).toEqual({
    at: at.toISOString(),
    all: new Set([at.toISOString()]),
  });
  const cycle: Record<string, unknown> = {};
  cycle.self = cycle;
  expect(() => encodeValue(cycle, 'The result')).toThrow(/The result .*holds itself/);
});

it('keeps the data of an error in a result, even if its cause is circular', () => {
  const cause: Record<string, unknown> = { at: new Date(0) };
  cause.self = cause;
  const error = Object.assign(new TypeError('no', { cause }), { status: 503 });
  const [copy] = decodeValue(stored(encodeValue([error], 'The result'))) as [typeof error];
  expect(copy).toBeInstanceOf(TypeError);
  expect([copy.message, copy.cause, { ...copy }]).toEqual(['no', { at: new Date(0).toISOString() }, { status: 503 }]);
});

it.each<[string, unknown]>([
  ['a Buffer', Buffer.from('ab')],
  ['boxed primitives', [Object('a'), Object(1)]],
  ['a map with toJSON', Object.assign(new Map(), { toJSON: () => 'map' })],
  ['an error with toJSON', Object.assign(new Error('no'), { toJSON: () => 'error' })],
  ['a deeply nested value', Array.from({ length: 1000 }).reduce((inner) => ({ inner }), 1)],
])('stores %s as JSON does', (_, value) => {
  expect(JSON.stringify(decodeValue(encodeValue(value, 'The result')))).toBe(JSON.stringify(value));
});

describe('an error', () => {
  class Declined extends Error {
    readonly status = 402;
    get code(): string {
      return 'DECLINED';
    }
  }
  class Expired extends Declined {}
  /** As another process decodes it. */
  const elsewhere = (thrown: unknown, declared: (typeof Declined)[] = []) =>
    decodeValue(stored(encodeError(thrown, new ErrorClasses())), new ErrorClasses(declared)) as Declined;

  it('keeps any field, and its cause', async () => {
    await fc.assert(
      fc.property(anyValue, fc.date({ noInvalidDate: true }), (field, at) => {
        const error = Object.assign(new Expired('no', { cause: new TypeError('why') }), { field, at, name: 'Card' });
        const copy = elsewhere(error);
        expect({ ...copy }).toEqual({ ...error });
        expect([copy.message, copy.code, copy.stack]).toEqual(['no', 'DECLINED', error.stack]);
        expect(copy.cause).toBeInstanceOf(TypeError);
      }),
      { numRuns: 100 },
    );
  });

  it('is an instance of its nearest declared class', () => {
    expect(elsewhere(new Expired('no'), [Declined])).toBeInstanceOf(Declined);
    expect(elsewhere(new Expired('no'), [Declined, Expired])).toBeInstanceOf(Expired);
    expect(elsewhere(new Expired('no'))).not.toBeInstanceOf(Declined);
  });

  it('is stored even if it refers to itself, or reading it throws', () => {
    const error = Object.assign(new Error('no'), { response: { status: 503, request: {} } });
    error.response.request = error.response;
    Object.defineProperty(error, 'broken', {
      enumerable: true,
      get() {
        throw new Error('unreadable');
      },
    });
    expect({ ...elsewhere(error) }).toEqual({ response: { status: 503 } });
  });

  it('keeps the values of getters that read private fields', () => {
    class Limited extends Declined {
      readonly #limits: Record<string, number> = { daily: 5 };
      get daily() {
        return this.#limits.daily;
      }
      get weekly() {
        return this.#limits.weekly;
      }
    }
    for (const declared of [[], [Limited]]) {
      const copy = elsewhere(new Limited('no'), declared) as Limited;
      expect([copy.daily, copy.weekly, Object.keys(copy)]).toEqual([5, undefined, ['status']]);
    }
  });

  it('keeps headers, URLs and the status of a response', () => {
    const response = new Response(null, { status: 429, headers: { 'Retry-After': '5' } });
    const error = Object.assign(new Error('no'), { response, headers: response.headers, url: new URL('a://b/c') });
    const copy = elsewhere(error) as unknown as typeof error;
    expect([copy.headers.get('retry-after'), copy.response.headers.get('retry-after')]).toEqual(['5', '5']);
    expect([copy.response.status, copy.response.ok, copy.url.pathname]).toEqual([429, false, '/c']);
  });

  it.each(['a string', 7, null, undefined, { code: 5 }])('may be %p', (thrown) => {
    expect(elsewhere(thrown)).toEqual(thrown);
  });
});
