// The error of a failed command shows the end of its output, and that output separates the causes of dead letters.
import { execFile, execFileSync } from 'node:child_process';
import { promisify } from 'node:util';
import { failureOf } from '../../../../src/core/queue/attempt/settle.js';
import { fingerprintText } from '../../../../src/core/queue/dead-letters/rules/fingerprint.js';

const SCRIPT = ['-c', 'printf %s "$OUT"; printf %s "$ERR" >&2; exit 1'];
const printing = (OUT: string, ERR = '') => ({ env: { ...process.env, OUT, ERR }, stdio: 'pipe' }) as const;
const stored = (thrown: unknown) => failureOf(thrown, 0).error;
const run = (out: string, err?: string) => promisify(execFile)('sh', SCRIPT, printing(out, err)).then(stored, stored);
const cause = (error: { code: string; message: string }) => fingerprintText('attempts_exhausted', error);

it('keeps the end of both streams, without colours and secrets', async () => {
  const { message } = await run(
    `${'ok\n'.repeat(5000)}\u001b[31mnot ok: 2 != 3\u001b[0m\n`,
    `${'warning\n'.repeat(5000)}fatal: https://ann:hunter2@forge.invalid refused\n`,
  );
  expect(message).toMatch(/^Command failed: sh .*\nstdout:\n(ok\n)+not ok: 2 != 3\nstderr:\n(warning\n)+fatal: /);
  expect(message).toMatch(/\[redacted\]@forge.invalid refused$/);
});

it.each([
  ['kill -9 $$', {}, /^Killed by SIGKILL: Command failed: sh /],
  ['echo started; exec sleep 60', { timeout: 50 }, /^Killed by SIGTERM: Command failed: sh /],
])('names the signal that has ended `%s`', async (script, options, message) => {
  expect((await promisify(execFile)('sh', ['-c', script], options).then(stored, stored)).message).toMatch(message);
});

it('hides a private key whose beginning is cut off', async () => {
  const key = `-----BEGIN PRIVATE KEY-----\n${'c2VjcmV0\n'.repeat(500)}-----END PRIVATE KEY-----`;
  expect((await run(`${key}\ndone`)).message).toMatch(/stdout:\n\[redacted\]\ndone$/);
});

it('shows the output of a wrapped command, and the frames of the application first', () => {
  function runSuite(): void {
    execFileSync('sh', SCRIPT, printing('not ok: 2 != 3', 'warning\n'.repeat(5000)));
  }
  try {
    runSuite();
  } catch (error) {
    expect(stored(error).stack!.split('\n')[1]).toContain('at runSuite');
    expect(stored(new Error('The suite is red', { cause: error })).message).toContain('not ok: 2 != 3');
  }
  expect.assertions(2);
});

it('groups commands by the failure that they report', async () => {
  const suite = async (passed: number, failure: string) =>
    cause(await run(`${'ok a test\n'.repeat(passed)}AssertionError: ${failure}\n${passed} passed in ${passed} ms`));
  expect(await suite(3, 'the total is wrong')).toBe(await suite(900, 'the total is wrong'));
  expect(await suite(900, 'the total is wrong')).not.toBe(await suite(900, 'the user is missing'));
});

it.each([
  ['Request failed: {"error":"rate limit exceeded"}', 'Request failed: {"error":"card declined"}', false],
  ['Got {"error":{"message":"No such price"}}', 'Got {"error":{"message":"Key expired"}}', false],
  ["Got {'detail': 'Not found'}", "Got {'detail': 'Locked'}", false],
  ['Upstream said "insufficient funds"', 'Upstream said "api key revoked"', false],
  ['Charge failed: "card has expired"', 'Charge failed: "insufficient funds"', false],
  ['Got {"error":"order 17 is locked","id":"a"}', 'Got {"error":"order 942 is locked","id":"b"}', true],
  ['No customer "Ann Lee"', 'No customer "Bob Ray"', true],
])('takes %s and %s for one cause: %s', (one, other, isSame) => {
  expect(cause({ code: 'Error', message: one }) === cause({ code: 'Error', message: other })).toBe(isSame);
});
