// Settings as they come from files, shells and people: unambiguous values are accepted, and ambiguous ones are rejected
// with the setting's name.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { loadConfig } from '../../src/base/process/config.js';

const NOWHERE = tmpdir();
const config = (environment: Record<string, string>) => loadConfig(environment, NOWHERE);

it.each(['', '\r', ' ', '\t\r\n', '""', "''\r", '" "'])('an empty value, %j, counts as unset', (empty) => {
  const plain = config({});
  expect(config(Object.fromEntries(Object.keys(plain).map((name) => [name, empty])))).toEqual(plain);
});

it('ignores the whitespace and quotes that files put around values', async () => {
  const around = fc.constantFrom(['', ''], ['', '\r'], [' ', ' \r\n'], ['"', '"'], ["'", "'\r"], ['" ', ' "']);
  const [amqp, redis] = ['amqp://u:p@127.0.0.1:1,amqp://u:p@127.0.0.1:2', 'redis://127.0.0.1:2'];
  const given = { AMQP_URL: amqp, REDIS_URL: redis, MUSTER_API_RATE: '5000', MUSTER_TOPOLOGY: 'check' };
  const plain = config(given);
  await fc.assert(
    fc.property(fc.array(around, { minLength: 4, maxLength: 4 }), (edges) => {
      const written = Object.entries(given).map(([name, value], i) => [name, edges[i]!.join(value)]);
      expect(config(Object.fromEntries(written))).toEqual(plain);
    }),
    { numRuns: 50 },
  );
  expect(config({ ...given, AMQP_URL: amqp.replace(',', ', ') })).toEqual(plain);
});

it('keeps spaces and quotes in passwords, but not the line ending', () => {
  const given = { MUSTER_USER: 'shop', MUSTER_PASSWORD: '" x"\r' };
  expect(config(given).MUSTER_PASSWORD).toBe('" x"');
});

it.each([
  ['5_000', 5000],
  ['1e3', 1000],
  [' 5000 ', 5000],
  ['10_000_000', 10_000_000],
])('reads the number %j as %d', (written, read) => {
  expect(config({ MUSTER_API_RATE: written }).MUSTER_API_RATE).toBe(read);
});

it.each(['5,000', '5.000,0', '5 000', '50_00', '1.5', 'many', '5000/min', 'Infinity', '-'])(
  'rejects the number %j, and shows the correct format',
  (written) => {
    const said = { code: 'INVALID_CONFIG', message: expect.stringMatching(/MUSTER_API_RATE: .*such as 6000/) };
    expect(() => config({ MUSTER_API_RATE: written })).toThrow(expect.objectContaining(said));
  },
);

describe('[describe] the file that muster up writes', () => {
  let folder: string;
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'muster-settings-'));
    mkdirSync(join(folder, '.muster'));
  });
  afterEach(() => rmSync(folder, { recursive: true }));
  const left = (content: string | Buffer) => {
    writeFileSync(join(folder, '.muster/env.json'), content);
    return loadConfig({ MUSTER_API_RATE: '\r' }, folder);
  };

  it('is named in an error only if it contains the invalid value', () => {
    expect(() => left('{"MUSTER_PREFIX":"a b"}')).toThrow('env.json');
    left('{}');
    expect(() => loadConfig({ MUSTER_SPREAD: 'a b' }, folder)).toThrow('comma-separated list of capabilities. Nothing');
  });

  it('is read when saved by a Windows editor', () => {
    const text =
      '{\r\n "AMQP_URL": "amqp://127.0.0.1:1\\r",\r\n "REDIS_URL": "redis://127.0.0.1:2", "MUSTER_PREFIX": ""\r\n}';
    const read = { AMQP_URL: 'amqp://127.0.0.1:1', MUSTER_PREFIX: 'muster', MUSTER_API_RATE: 6000, source: 'file' };
    expect(left(`\ufeff${text}`)).toMatchObject(read);
    expect(() => left(Buffer.from(`\ufeff${text}`, 'utf16le'))).toThrow('save or send it as UTF-8');
  });

  it.each(['[]', '{', '', '{"AMQP_URL":"a","AMQP_URL":"b"}'])(
    'is rejected with its name when it contains %j',
    (content) => {
      expect(() => left(content)).toThrow(/env\.json cannot be used: .*; correct it, or remove it/);
    },
  );
});
