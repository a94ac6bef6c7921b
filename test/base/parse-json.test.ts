// Input that JSON.parse would silently alter is rejected with its position. All other JSON is parsed unchanged.
import * as fc from 'fast-check';
import { readText } from '../../src/base/files/read-text.js';
import { changesNumber, indentedJson, readJson } from '../../src/base/json/parse.js';
import { charsetOf } from '../../src/base/net/media-type.js';

const problemOf = (given: string | Uint8Array): string => {
  const read = readJson(given);
  return 'problem' in read ? read.problem : `read as ${JSON.stringify(read.value)}`;
};

it.each([
  [
    'two fields of one name',
    '{"a": 1,\n "b": {"a": 2},\n "a": 3}',
    'line 3, column 2: the name "a" is there twice, first at line 1, column 2',
  ],
  ['the same name, escaped', '{"a":1,"\\u0061":2}', 'line 1, column 8: the name "a" is there twice'],
  [
    'a long integer',
    '{"customer": 1234567890123456789}',
    'line 1, column 14: customer: 1234567890123456789 has more digits',
  ],
  [
    'one further inside',
    '{"a":[{"b":1},\n{"b":-9007199254740993}]}',
    'line 2, column 6: a.1.b: -9007199254740993 has more',
  ],
  ['a number above all', '[1e999]', 'it would become Infinity'],
  ['a line break in a text', '"a\nb"', 'line 1, column 1: expected a value'],
  ['73 levels', `${'['.repeat(73)}1${']'.repeat(73)}`, 'line 1, column 73: it is nested too deep: at most 72 levels'],
  ['ten million levels', '['.repeat(10_000_000), 'it is nested too deep'],
  ['a long text without its end', `"${'\\n'.repeat(5_000_000)}`, 'line 1, column 1: expected a value'],
])('rejects %s with its position', (_, text, problem) => {
  expect(problemOf(text)).toContain(problem);
  expect(problemOf(Buffer.from(text))).toContain(problem);
});

it.each([
  ['9007199254740991', false],
  ['9007199254740993', true],
  // A double, but JSON.stringify writes it as 1152921504606847000.
  ['1152921504606846976', true],
  ['100000000000000000000000', false],
  ['0.30000000000000004', false],
  // How C prints 0.1 with %.17g, and how Java prints its smallest double.
  ['0.10000000000000001', false],
  ['4.9E-324', false],
  ['1764230000.1234567', false],
  ['12.500000000000000000000', false],
  ['0.00000000000000000000', false],
  ['-0', false],
  ['0.1234567890123456789', true],
  ['1e-400', true],
  ['12345678901234567.89', true],
])('the number literal %s is altered: %s', (written, changes) => {
  expect(changesNumber(written)).toBe(changes);
});

describe('a document with every kind of value, whitespace and escape', () => {
  /** JSON with arbitrary whitespace and escapes. */
  const written = (value: unknown, space: string): string => {
    if (Array.isArray(value)) return `[${space}${value.map((item) => written(item, space)).join(`,${space}`)}${space}]`;
    if (typeof value === 'object' && value !== null)
      return `{${space}${Object.entries(value)
        .map(([name, item]) => `${written(name, space)}${space}:${space}${written(item, space)}`)
        .join(`${space},`)}}`;
    return JSON.stringify(value).replace(/[/é]/g, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`);
  };
  const text = fc.oneof(fc.string(), fc.constantFrom('"', '\\', '{"a":1}', '\\"', 'é/', '":'));
  const json = fc.letrec<{ value: unknown }>((tie) => ({
    value: fc.oneof(
      { depthSize: 'small' },
      ...[text, fc.double({ noDefaultInfinity: true, noNaN: true }), fc.maxSafeInteger(), fc.constantFrom(null, true)],
      fc.array(tie('value'), { maxLength: 4 }),
      fc.dictionary(text, tie('value'), { maxKeys: 4 }),
    ),
  })).value;
  const space = fc.constantFrom('', ' ', '\r\n\t');

  it('is parsed as JSON.parse parses it', async () => {
    await fc.assert(
      fc.property(json, space, (value, between) => {
        const given = written(value, between);
        expect(readJson(Buffer.from(given))).toEqual({ value: JSON.parse(given) });
      }),
      { numRuns: 500 },
    );
  });

  it('is rejected if it has a duplicate key at any depth', async () => {
    await fc.assert(
      fc.property(json, json, json, space, (one, other, around, between) => {
        const twice = `{"x\\"":${written(one, between)},${between}"y":0,"x\\""${between}:${written(other, between)}}`;
        const given = `[${written(around, between)},${twice}]`;
        expect(problemOf(given)).toContain('is there twice');
      }),
      { numRuns: 200 },
    );
  });
});

it('pretty-prints JSON, unless that would change a number or drop a field', () => {
  expect(indentedJson('{"a":1}')).toBe('{\n  "a": 1\n}');
  for (const text of ['{"id":1234567890123456789}', '{"a":1,"a":2}', 'no JSON']) expect(indentedJson(text)).toBe(text);
});

describe('bytes', () => {
  it('with the byte-order mark of UTF-8 are read', () => {
    expect(readJson(Buffer.from('\ufeff{"a":"ü"}'))).toEqual({ value: { a: 'ü' } });
  });

  it.each([
    ['Latin-1', Buffer.from('{"a":\n"Gr\u00fc\u00dfe"}', 'latin1'), 'it is not UTF-8 (byte 0xFC at line 2, column 4)'],
    ['UTF-16', Buffer.from('\ufeff{"a":"ü"}', 'utf16le'), 'save or send it as UTF-8'],
    ['cut in a character', Buffer.from([0x22, 0xc3, 0xbc, 0xe2, 0x82]), 'byte 0xE2 at line 1, column 3'],
    ['cut in the replacement character', Buffer.from([0xef, 0xbf]), 'it is not UTF-8'],
  ])('that are not UTF-8 are rejected with the position: %s', (_, bytes, problem) => {
    expect(problemOf(bytes)).toContain(problem);
  });

  it('are decoded in the declared charset, or rejected', () => {
    const latin1 = Buffer.from('"Gr\u00fc\u00dfe"', 'latin1');
    const read = (contentType: string) => readText(latin1, charsetOf(contentType));
    expect(read('application/json; charset=ISO-8859-1')).toEqual({ text: '"Grüße"' });
    expect(read('text/plain; charset=binary')).toEqual({
      problem: 'the charset "binary" is not known; send it as UTF-8',
    });
    for (const type of ['application/json;Charset="utf-8"; x=y', 'application/json', 'json'])
      expect(read(type)).toEqual({ problem: expect.stringContaining('0xFC') });
  });

  it('are always either decoded to one string or rejected', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
        const read = readText(bytes, 'utf-8');
        const lossy = Buffer.from(bytes).toString();
        const isUtf8 = Buffer.from(lossy).equals(bytes);
        expect('text' in read).toBe(isUtf8);
      }),
      { numRuns: 2000 },
    );
  });
});
