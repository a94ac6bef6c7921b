// Validation against untrusted schemas: their constraints apply, but a pathological schema cannot block the process.

import type { AgentRecord } from '../../../src/core/registry/contract.js';
import { schemaChecks } from '../../../src/modules/dead-letters/schema.js';

function problems(pattern: string, ref: string): readonly string[] {
  const parameters = { type: 'object', properties: { ref: { type: 'string', pattern }, at: { pattern: '^[0-9]$' } } };
  return checking(parameters)({ ref, at: '7' });
}

function checking(parameters: object): (payload: unknown) => readonly string[] {
  const agents = [{ status: 'online', capabilities: [{ name: 'build', parameters }] }];
  const check = schemaChecks(agents as never as AgentRecord[]);
  return (payload) => check('build', payload);
}

/** Each schema references the next one twice. */
function doubling(steps: number): object {
  const twice = (i: number) => ({ allOf: [{ $ref: `#/$defs/${i + 1}` }, { $ref: `#/$defs/${i + 1}` }] });
  return Object.fromEntries(Array.from({ length: steps + 1 }, (_, i) => [i, i < steps ? twice(i) : {}]));
}

it('enforces a pattern', () => {
  expect(problems('^[a-z]+/\\d{2}$', 'main/07')).toEqual([]);
  expect(problems('^[a-z]+/\\d{2}$', 'main/7')).toEqual([expect.stringContaining('ref must match pattern')]);
});

it('enforces a pattern even if the process is starved of CPU for longer than the time limit', () => {
  let stands = true;
  const payload = {
    get ref() {
      if (stands) {
        stands = false;
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 30_000);
      }
      return 'main/7';
    },
  };
  const check = checking({ type: 'object', properties: { ref: { type: 'string', pattern: '^[a-z]+/\\d{2}$' } } });
  expect(check(payload)).toEqual([expect.stringContaining('ref must match pattern')]);
});

it.each([
  ['a pattern that would try for years', { properties: { ref: { pattern: '^(a+)+$' } } }],
  ['references that double at each step', { $ref: '#/$defs/0', $defs: doubling(60) }],
  ['one that refers to itself', { allOf: [{ $ref: '#' }] }],
])('%s refuses the batch, and is evaluated once', (_, parameters) => {
  const check = checking(parameters);
  const before = process.cpuUsage();
  for (let letter = 0; letter < 50; letter++)
    expect(check({ ref: `${'a'.repeat(60)}!` })).toEqual([expect.stringContaining('could not be checked')]);
  // Each evaluation takes a second.
  expect(process.cpuUsage(before).user / 1e6).toBeLessThan(10);
});
