// The password file: unrecognized content is rejected by name, and never overwritten.
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { withSecrets } from '../../../src/interfaces/cli/commands/access/secrets-file.js';

let folder: string;
let file: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'muster-secrets-'));
  file = join(folder, 'secrets.json');
});
afterEach(() => rmSync(folder, { recursive: true }));
const users = [{ name: 'muster.shop' }, { name: 'muster.new' }];
const save = (path: string) =>
  withSecrets(path, users, { isDryRun: false }, async ({ passwords, saveNew }) => {
    await new Promise(setImmediate);
    saveNew();
    return passwords;
  });

it.each([
  ['{"muster.shop": 12345678}', 'muster.shop: must be a quoted string'],
  ['{"muster.shop": ""}', 'muster.shop: must not be empty'],
  ['{"muster.shop": " "}', 'muster.shop: must not be empty'],
  ['{"muster.shop": null}', 'muster.shop: must be a quoted string'],
  ['{"muster.shop": "a", "muster.shop": "b"}', 'is there twice'],
  ['["a"]', 'secrets.json is not valid'],
  ['', 'expected a value'],
])('rejects %j and leaves the file unchanged', async (content, message) => {
  writeFileSync(file, content);
  await expect(save(file)).rejects.toEqual(
    expect.objectContaining({ code: 'INVALID_INPUT', message: expect.stringContaining(message) }),
  );
  expect(readFileSync(file, 'utf8')).toBe(content);
});

it('adds missing entries, and preserves other content, permissions and the link', async () => {
  writeFileSync(file, '\ufeff{"muster.shop": "pass wörd"}');
  chmodSync(file, 0o640);
  const link = join(folder, 'link.json');
  symlinkSync(file, link);
  await save(link);
  const kept = JSON.parse(readFileSync(file, 'utf8'));
  expect(kept).toEqual({ 'muster.shop': 'pass wörd', 'muster.new': expect.stringMatching(/^[0-9a-f]{48}$/) });
  expect(statSync(file).mode & 0o777).toBe(0o640);
  expect(readdirSync(folder).sort()).toEqual(['link.json', 'secrets.json']);
});

it('strips a trailing newline from a password, as MUSTER_PASSWORD does', async () => {
  writeFileSync(file, JSON.stringify({ 'muster.shop': ' pass word \r\n' }));
  expect((await save(file))['muster.shop']).toBe(' pass word ');
});

it('creates a new file with owner-only permissions', async () => {
  await save(file);
  expect(statSync(file).mode & 0o777).toBe(0o600);
});

it('gives concurrent commands the same passwords', async () => {
  const used = await Promise.all([save(file), save(file), save(file)]);
  expect(used).toEqual(Array(3).fill(JSON.parse(readFileSync(file, 'utf8'))));
});

it('takes over the lock of a killed command', async () => {
  mkdirSync(`${file}.lock`);
  utimesSync(`${file}.lock`, 0, 0);
  await save(file);
  expect(readdirSync(folder)).toEqual(['secrets.json']);
});
