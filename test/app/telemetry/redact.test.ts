// Secrets are hidden in every output, in any spelling of their name and any format.
import * as fc from 'fast-check';
import { redactorFor } from '../../../src/base/telemetry/own-secrets.js';
import { redact, redactPayload, redactText } from '../../../src/base/telemetry/redact.js';
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import { createEmitter } from '../../../src/core/emitter.js';

const NAMES = [
  'aws secret access key',
  'secret key base',
  'client secret',
  'credentials',
  'private key',
  'account key',
  'db password prod',
  'github token 2',
  'x api key',
  'passwd',
];
const capitalized = (word: string): string => word[0]!.toUpperCase() + word.slice(1);
const SPELLINGS: readonly ((words: string[]) => string)[] = [
  (words) => words.join('_'),
  (words) => words.join('-'),
  (words) => words.join(''),
  (words) => words.join('_').toUpperCase(),
  (words) => words.map(capitalized).join(''),
];
const FORMS: readonly ((name: string, secret: string) => string)[] = [
  (name, secret) => `${name}=${secret}`,
  (name, secret) => `${name}: ${secret}`,
  (name, secret) => `--${name}='two ${secret}'`,
  (name, secret) => `'${name}' => '${secret}'`,
  (name, secret) => `https://example.test/a?b=1&${name}=${secret}&c=2`,
  (name, secret) => JSON.stringify({ [name]: `a"${secret}` }),
  (name, secret) => JSON.stringify({ [name]: ['first', secret] }),
  (name, secret) => JSON.stringify({ body: JSON.stringify({ [name]: secret }) }),
];
const name = fc
  .tuple(fc.constantFrom(...NAMES), fc.constantFrom(...SPELLINGS))
  .map(([words, spell]) => spell(words.split(' ')));
const secret = fc.stringMatching(/^Z9[A-Za-z0-9/+]{6,20}$/);

it('hides a named secret in text and in objects, and keeps the text around it', async () => {
  await fc.assert(
    fc.property(name, secret, fc.constantFrom(...FORMS), (name, secret, form) => {
      const shown = redactText(`login failed with ${form(name, secret)} after 3 attempts`);
      expect(shown).not.toContain(secret);
      expect(shown).toMatch(/^login failed with .* after 3 attempts$/);
      expect(redactText(shown)).toBe(shown);
      for (const hide of [redact, redactPayload])
        expect(hide({ inner: [{ [name]: secret, user: 'ann' }] })).toEqual({
          inner: [{ [name]: '[redacted]', user: 'ann' }],
        });
    }),
    { numRuns: 1000 },
  );
});

it.each([
  'GET https://example.test/b?sv=1&sig=hunter2',
  'https://example.test/b?X-Amz-Signature=hunter2',
  'SMTP_PASS=hunter2',
  'Server=db;Uid=app;Pwd=hunter2;',
  'key: -----BEGIN RSA PRIVATE KEY-----\nabc\nhunter2\n-----END RSA PRIVATE KEY-----',
  'a truncated message: {"password": "hunter2',
  'TokenError: password=hunter2',
  'CredentialsError: password: "hunter2"',
  'Authorization: Token hunter2',
  'authorization=ApiKey hunter2',
  'Cookie: theme=dark; session=hunter2',
  'Command failed: mysql --password hunter2 -h db',
  "Command failed: vault login --client-secret 'two hunter2'",
  'Command failed: curl -s -u admin:hunter2 https://example.test',
  'OPENAI_KEY=hunter2',
  'Ocp-Apim-Subscription-Key: hunter2',
  'Invalid API key: hunter2',
  'Incorrect API key provided: sk-proj-hunter2hunter2hunter2',
  '{"user":"ann","pass":"hunter2"}',
  '{"auth":"ann:hunter2"}',
  "credentials: { user: 'ann', key: 'hunter2' }",
  '<Password>hunter2</Password>',
  'rejected eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJhbm4ifQ.hunter2',
  ...['hf_', 'gsk_', 'xai-', 'AIza', 'whsec_', 'mst_0123456789_'].map(
    (prefix) => `with ${prefix}${'Ahunter2'.repeat(5)}`,
  ),
])('hides the secret in %j', (text) => {
  const shown = redactText(text);
  expect(shown).not.toContain('hunter2');
  expect(redactText(shown)).toBe(shown);
});

it.each([
  'TokenExpiredError: jwt expired',
  'max_tokens: 4096 is above the limit',
  'muster budget raise run-1 tokens=AMOUNT --replay',
  'at verify (/app/src/tokens.js:12:5)',
  'tokenizer: unknown model',
  'invalid signature: wrong length',
  'Basic authentication failed',
  'A basic introduction to bearer instruments.',
  'docker login --password-stdin registry.example.test',
  '# pass: 12, bypass: none, author: ann',
  'PARTITION_KEY=orders',
  'npm_package_devDependencies_typescript_eslint_parser',
  'docker run -u 1000:1000 image',
  '{"tokens":{"spent":1,"limit":10}}',
])('keeps %j', (text) => {
  expect(redactText(text)).toBe(text);
  expect(redactPayload({ text })).toEqual({ text });
});

it('hides credentials in the options of HTTP and mail clients', () => {
  for (const hide of [redact, redactPayload])
    expect(JSON.stringify(hide({ auth: 'ann:hunter2', smtp: { user: 'ann', pass: 'hunter2' } }))).not.toContain(
      'hunter2',
    );
  expect(redact({ pass: 12, fail: 0 })).toEqual({ pass: 12, fail: 0 });
});

it.each<[string, unknown]>([
  ['a Map', new Map([['password', 'hunter2']])],
  ['a Set', new Set(['password=hunter2'])],
  ['Headers', new Headers({ authorization: 'hunter2' })],
  ['a list of headers', [['x-api-key', 'hunter2']]],
  ['a list of variables', [{ name: 'DB_PASSWORD', value: 'hunter2' }]],
  ['the name of a field', { 'https://ann:hunter2@example.test': 1 }],
  ['a field named __proto__', JSON.parse('{"__proto__":{"secret":"hunter2"}}')],
  ['a field named tokens', { tokens: { refresh: 'hunter2' } }],
])('hides the secret in %s', (_, value) => {
  const shown = JSON.stringify(redact({ value }));
  expect(shown).not.toContain('hunter2');
  expect(shown).toContain('[redacted]');
});

it('shows only the size of binary data', () => {
  expect(redact({ body: Buffer.from('password=hunter2') })).toEqual({ body: '[16 bytes]' });
});

it('hides the secrets of the process by value, in any spelling', async () => {
  const value = fc.stringMatching(/^Z9[A-Za-z0-9/+"\\%$&@ ]{6,20}z$/);
  await fc.assert(
    fc.property(value, fc.constantFrom('STRIPE_KEY', 'MUSTER_PASSWORD', 'GH_TOKEN', 'DB'), (value, name) => {
      const hide = redactorFor({ [name]: name === 'DB' ? `pg://ann:${encodeURIComponent(value)}@db/a` : value });
      for (const spelt of [value, encodeURIComponent(value), JSON.stringify(value).slice(1, -1)])
        for (const before of ['sent ', 'password='])
          expect(hide(`${before}${spelt} twice`)).toBe(`${before}[redacted] twice`);
    }),
  );
});

it('keeps the values of variables that only resemble secrets', () => {
  const variables = {
    PWD: __dirname,
    SECRET_NAME: 'production',
    MAX_TOKENS: '10000000',
    AMQP_URL: 'amqp://guest:guest@localhost',
  };
  const text = `a guest in production read 10000000 files of ${__dirname}`;
  expect(redactorFor(variables)(text)).toBe(text);
});

it('takes linear time for a long list of URLs with ports', () => {
  const text = 'http://a:1,'.repeat(20_000);
  const before = process.cpuUsage();
  expect(redactText(text) === text).toBe(true);
  expect(process.cpuUsage(before).user).toBeLessThan(2_000_000);
});

it('keeps counts in payloads and log fields', () => {
  const usage = { max_tokens: 5, tokens: { spent: 1, limit: 10 } };
  expect(redactPayload(usage)).toEqual(usage);
  expect(redact({ ...usage, token: 123456 })).toEqual({ ...usage, token: '[redacted]' });
});

it('hides secrets in the text of events before any listener gets them', () => {
  const emitter = createEmitter('ann', new ManualClock());
  const seen: unknown[] = [];
  emitter.on((record) => seen.push(record));
  emitter.emit('loop.failed', { loop: 'token:refresh', error: 'SECRET_KEY=hunter2' });
  expect(seen).toMatchObject([{ loop: 'token:refresh', error: 'SECRET_KEY=[redacted]' }]);
});

it('keeps JSON embedded in a payload string valid, at any depth', () => {
  expect(redactPayload({ body: '{"password":"hunter2"}' })).toEqual({ body: '{"password":"[redacted]"}' });
  const nested = (inner: string) => `${'['.repeat(50_000)}"${inner}"${']'.repeat(50_000)}`;
  expect(redactPayload(nested('password=hunter2'))).toBe(nested('password=[redacted]'));
});

it('shows the question of an approval whose key only looks like a secret', () => {
  const waiting = (question: string) => ({ approvals: ['rotate-token'], questions: { 'rotate-token': question } });
  expect(redactPayload(waiting('Replace token=hunter2 now?'))).toEqual(waiting('Replace token=[redacted] now?'));
  expect(redactPayload({ questions: { secret: 'hunter2' } })).toEqual({ questions: { secret: '[redacted]' } });
});

it.each(['token: "', 'token: {', 'pass: "'])('hides a value of 20 MB after %s', (name) => {
  expect(redactText(name + 'word '.repeat(4_000_000))).toBe(`${name.slice(0, -1)}[redacted]`);
});

it('shows the names of the variables that hold secrets, and no value in their place', () => {
  const named = [{ secret_env: 'MUSTER_SECRET_A', url_env: 'MUSTER_SECRET_URL' }, { secret_env: ['OLD', 'NEW'] }];
  expect(redactPayload(named)).toEqual(named);
  for (const value of [{ secret_env: 'hunter2' }, { secret_env: ['OLD', 'hunter2'] }, { secret: 'HUNTER2' }])
    expect(JSON.stringify(redactPayload(value))).not.toMatch(/hunter2/i);
});
