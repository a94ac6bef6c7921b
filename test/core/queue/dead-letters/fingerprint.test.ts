// Equivalent failures share a fingerprint, and different failures do not.
import { PayloadTooLarge } from '../../../../src/base/errors/errors.js';
import {
  fingerprintText,
  innermost,
  normalizeMessage,
} from '../../../../src/core/queue/dead-letters/rules/fingerprint.js';

describe('normalized error messages', () => {
  it('are the same for PAYLOAD_TOO_LARGE as in the first release', () => {
    expect(normalizeMessage(PayloadTooLarge('The result', 2, 1).message)).toBe(
      'The result is <n> bytes, above the limit of <n>. It was not sent; send a reference (a URL or path), or raise MUSTER_MAX_PAYLOAD.',
    );
  });

  it.each([
    ['order 4711 not found', 'order 12 not found', 'order <n> not found'],
    ['user user-17 is locked', 'user k3j9x2 is locked', 'user <id> is locked'],
    ['no such branch: "main"', 'no such branch: "topic/x"', 'no such branch: <text>'],
    ["can't read 'a b'", "can't read 'c'", "can't read <text>"],
    [
      'task 0b1c2d3e-0000-4000-8000-000000000001 failed',
      'task ffffffff-0000-4000-8000-00000000000f failed',
      'task <id> failed',
    ],
    ['GET https://a.example/x?y=1 answered 503', 'GET http://b.example answered 502', 'GET <url> answered <n>'],
    ['ENOENT: open /tmp/a/b.json', 'ENOENT: open ./c.txt', 'ENOENT: open <path>'],
    ['ENOENT: open C:\\x\\y', 'ENOENT: open /y', 'ENOENT: open <path>'],
    ['connect ECONNREFUSED 127.0.0.1:5672', 'connect ECONNREFUSED 10.0.0.7:80', 'connect ECONNREFUSED <address>'],
    ['late since 2026-01-02T03:04:05.678Z', 'late since 2027-11-12', 'late since <time>'],
    ['took 350ms, the limit is 1.5s', 'took 2s, the limit is 10s', 'took <n>, the limit is <n>'],
    ['rows 1, 2, 3 are bad', 'rows 5 are bad', 'rows <n> are bad'],
    ['commit deadbeefcafe is gone', 'commit abcdefabcdefabcdef is gone', 'commit <id> is gone'],
    ['pointer 0xdeadbeef', 'pointer 0x1', 'pointer <id>'],
    ['mail for ann@a.example bounced', 'mail for b.c+d@mail.b.example bounced', 'mail for <email> bounced'],
    ['\u001b[31mred\u001b[0m  alert\n', 'red alert', 'red alert'],
  ])('%j matches %j', (one, other, common) => {
    expect([normalizeMessage(one), normalizeMessage(other)]).toEqual([common, common]);
  });

  it.each([
    ['the disk is full', 'the disk is gone'],
    ['not utf8', 'not utf16'],
    ['no sha256 here', 'no md5 here'],
    ['ipv4 only', 'ipv6 only'],
  ])('%j does not match %j', (one, other) => {
    expect(normalizeMessage(one)).not.toBe(normalizeMessage(other));
  });

  it('are computed in bounded time for any message', () => {
    for (const hostile of [
      '"'.repeat(100_000),
      "'a ".repeat(50_000),
      '/'.repeat(100_000),
      '1.'.repeat(50_000),
      'a@'.repeat(50_000),
    ]) {
      const before = process.cpuUsage();
      expect(normalizeMessage(hostile).length).toBeLessThanOrEqual(300);
      // Quadratic time would take far longer.
      expect(process.cpuUsage(before).user / 1e6).toBeLessThan(5);
    }
  });
});

describe('the innermost stack frames', () => {
  it('are parsed from JavaScript stacks, without files, lines, aliases or Node internals', () => {
    const stack = `Error: no
    at readFile (/app/dist/files.js:10:5)
    at Object.openSync (node:fs:573:18)
    at async Loader.load [as run] (/app/dist/loader.js:7:1)
    at /app/dist/x.js:1:1
    at outer (/app/dist/y.js:2:2)`;
    expect(innermost(stack)).toEqual(['readFile', 'Loader.load', '<anonymous>']);
  });

  it('are parsed from Python tracebacks, which list them last', () => {
    const stack = `Traceback (most recent call last):
  File "/app/main.py", line 3, in main
    run()
  File "/app/run.py", line 9, in run
    raise ValueError()`;
    expect(innermost(stack)).toEqual(['run', 'main']);
  });

  it('are empty for a missing or invalid stack', () => {
    expect([innermost(undefined), innermost(''), innermost('boom')]).toEqual([[], [], []]);
  });
});

it('distinguishes failures with the same message by reason, code and location', () => {
  const error = { code: 'X', message: 'm', stack: 'Error\n    at a (/x.js:1:1)' };
  const texts = [
    fingerprintText('timeout', error),
    fingerprintText('not_retryable', error),
    fingerprintText('timeout', { ...error, code: 'Y' }),
    fingerprintText('timeout', { ...error, stack: 'Error\n    at b (/x.js:1:1)' }),
  ];
  expect(new Set(texts).size).toBe(4);
  expect(fingerprintText('timeout', { ...error, stack: 'Error\n    at a (/y.js:90:1)' })).toBe(texts[0]);
});

describe('the cause of a failure', () => {
  const causeOf = (message: string) => fingerprintText('not_retryable', { code: 'Error', message });

  it.each([
    ['HTTP 401 for order 7', 'HTTP 503 for order 7'],
    ['ORA-00001: failed', 'ORA-12541: failed'],
    ['Request failed with status code 404', 'Request failed with status code 500'],
    ['GET https://a.example/x answered 403', 'GET https://a.example/x answered 502'],
    ['Error code: 429 - {}', 'Error code: 400 - {}'],
    ['401 status from the provider', '529 status from the provider'],
    ['the command exited with code 1', 'the command exited with code 137'],
    ['[Errno 2] failed', '[Errno 13] failed'],
    ['"STRIPE_KEY" is not set', '"SMTP_HOST" is not set'],
    ['set S3_BUCKET first', 'set EC2_REGION first'],
    ["missing setting 'smtp.host'", "missing setting 'stripe.key'"],
    ['column "email" does not exist', 'column "phone" does not exist'],
    ['refused: {"code":"card_declined"}', 'refused: {"code":"expired_card"}'],
  ])('differs between %j and %j', (one, other) => {
    expect(causeOf(one)).not.toBe(causeOf(other));
  });

  it.each([
    ['HTTP 503 for order 401', 'HTTP 503 for order 48210'],
    ['order 404 not found', 'order 503 not found'],
    ['a refund of 401 exceeds 500', 'a refund of 503 exceeds 20'],
    ['the query returned 404 rows', 'the query returned 512 rows'],
    ['no customer "ORD_12345"', 'no customer "ORD_99999"'],
    ['no user "ann"', 'no user "bob"'],
    ['no city has the zip code 94107', 'no city has the zip code 10115'],
  ])('is the same for %j and %j', (one, other) => {
    expect(causeOf(one)).toBe(causeOf(other));
  });
});
