import { brotliCompressSync, deflateRawSync, deflateSync, gzipSync } from 'node:zlib';
import { readBody, readMessageBody } from '../../src/base/json/body.js';

const value = { order: 7, city: 'Zürich' };
const plain = Buffer.from(JSON.stringify(value));
const read = (body: Buffer, contentEncoding?: string) => readBody(body, { contentEncoding, maxBytes: 1000 });

describe('readBody', () => {
  it.each([
    [undefined, plain],
    ['utf-8', plain],
    ['binary', plain],
    ['gzip', gzipSync(plain)],
    ['X-GZIP', gzipSync(plain)],
    ['gzip:UTF-8', gzipSync(plain)],
    ['gzip, UTF-8', gzipSync(plain)],
    ['deflate', deflateSync(plain)],
    ['deflate', deflateRawSync(plain)],
  ])('reads a body with the content encoding %s', (encoding, body) => {
    expect(read(body, encoding)).toEqual({ value });
  });

  it.each(['gzip', 'deflate', 'br', 'application/json'])('reads plain JSON that is labelled %s', (encoding) => {
    expect(read(plain, encoding)).toEqual({ value });
  });

  it.each(['utf8', 'utf16le'] as const)('strips the byte-order mark of %s, also after decompressing', (charset) => {
    const marked = Buffer.from(`\ufeff${plain}`, charset);
    expect([read(marked), read(gzipSync(marked), 'gzip')]).toEqual([{ value }, { value }]);
  });

  it('reads a stored body in UTF-16 with the big end first', () => {
    expect(read(Buffer.from(`\ufeff${plain}`, 'utf16le').swap16())).toEqual({ value });
  });

  it.each([
    [[0x22, 0xfc, 0x22], 'it is not UTF-8 (byte 0xFC at line 1, column 2); save or send it as UTF-8'],
    [[0xff, 0xfe, 0x22], 'it is not UTF-16LE'],
    [[0xfe, 0xff, 0x22], 'it is not UTF-16BE'],
  ])('keeps the problem of the bytes %j, which dead-letter fingerprints hash', (bytes, problem) => {
    expect(read(Buffer.from(bytes))).toEqual({ problem });
  });

  it('refuses a number that parsing would round, also after decompressing', () => {
    const long = Buffer.from('{"order":1152921504606846977}');
    expect(read(long)).toEqual({ problem: expect.stringContaining('1152921504606846977 has more digits') });
    expect(read(gzipSync(long), 'gzip')).toEqual(read(long));
  });

  it('accepts a body that decompresses to exactly the limit', () => {
    expect(read(gzipSync(`"${'a'.repeat(998)}"`), 'gzip')).toEqual({ value: 'a'.repeat(998) });
  });

  it('stops decompressing at the limit, before it reaches a damaged end', () => {
    const damaged = gzipSync(Buffer.alloc(8_000_000, 0x20)).subarray(0, -20);
    expect(read(damaged, 'gzip')).toEqual({ problem: 'it has more than 1000 bytes when decompressed; send less' });
  });

  it.each([
    ['an undeclared gzip', gzipSync(plain), 'utf-8', 'compressed with gzip, but does not declare that'],
    ['an unsupported encoding', brotliCompressSync(plain), 'br', "content encoding 'br' is not supported"],
    ['a truncated gzip', gzipSync(plain).subarray(0, 20), 'gzip', 'declares gzip, but cannot be decompressed'],
  ])('names %s', (_, body, encoding, problem) => {
    expect(read(body, encoding)).toEqual({ problem: expect.stringContaining(problem) });
  });
});

describe('readMessageBody', () => {
  const ofKombu = (body: Buffer, compression: string) =>
    readMessageBody({ body, contentEncoding: 'utf-8', headers: { compression } }, 1000);

  it("reads the zlib data that kombu declares as 'application/x-gzip'", () => {
    expect(ofKombu(deflateSync(plain), 'application/x-gzip')).toEqual({ value });
  });

  it('names another compression of kombu', () => {
    expect(ofKombu(Buffer.from('BZh91AY'), 'application/x-bz2')).toEqual({ problem: expect.stringContaining("'bz2'") });
  });

  it("reads Spring's content encoding", () => {
    const message = { body: gzipSync(plain), contentEncoding: 'gzip, UTF-8', headers: {} };
    expect(readMessageBody(message, 1000)).toEqual({ value });
  });
});
