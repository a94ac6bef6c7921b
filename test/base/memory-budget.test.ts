// Input that a small heap cannot hold is refused quickly, in a process with the heap of the Compose file.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { parseJson } from '../../src/base/json/parse.js';
import { validateRunSpec } from '../../src/core/queue/submit/prepare.js';
import { validateRun } from '../../src/core/queue/submit/rules/graph.js';

const PROGRAM = `
  const { decodeRun } = require('./src/core/queue/deliver/read-message.ts');
  const task = (n) => '{"key":"k' + n + '","capability":"mail"}';
  for (const tasks of [Array.from({ length: 100000 }, (_, n) => task(n)).join(), '{},'.repeat(5e6) + '{}', task(1)])
    try {
      console.log(decodeRun({ body: Buffer.from('{"tasks":[' + tasks + ']}'), headers: {} }).tasks.length);
    } catch (error) {
      console.log(error.message);
    }
`;

it('refuses a published run that would exhaust the heap', async () => {
  const args = ['--max-old-space-size=256', '-r', './test/support/register.cjs', '-e', PROGRAM];
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: join(__dirname, '../..') });
  const refusal = expect.stringContaining('MB of memory');
  expect(stdout.trim().split('\n')).toEqual([refusal, refusal, '1']);
}, 60_000);

it.each<[string, () => unknown]>([
  ['an unknown field', () => validateRunSpec({ tasks: [{ key: 'a', capability: 'mail', ['x'.repeat(900_000)]: 1 }] })],
  [
    'a label',
    () => validateRunSpec({ tasks: [{ key: 'a', capability: 'mail' }], labels: { ['x'.repeat(900_000)]: 1 } }),
  ],
  ['the field of a rounded number', () => parseJson(`{"${'x'.repeat(200_000)}":12345678901234567891}`, 'The body')],
  [
    'a cycle',
    () => validateRun(Array.from({ length: 5000 }, (_, n) => ({ key: `k${n}`, after: [`k${(n + 1) % 5000}`] }))),
  ],
])('does not repeat %s in its refusal', (_, refuse) => {
  let refusal = '';
  try {
    refuse();
  } catch (error) {
    refusal = JSON.stringify(error);
  }
  expect([refusal.includes('"code"'), refusal.length < 3000]).toEqual([true, true]);
});
