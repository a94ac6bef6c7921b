// Run files are either submitted as their author meant them, or rejected with a line number.
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { dump } from 'js-yaml';
import { readYaml } from '../../../src/base/json/yaml.js';
import type { RunSpec } from '../../../src/core/tasks/contract.js';
import { readRunFile } from '../../../src/interfaces/cli/commands/run/run-file.js';
import type { ReadDocument } from '../../../src/interfaces/cli/input/read-document.js';

let folder: string;
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'muster-run-'));
});
afterAll(() => rmSync(folder, { recursive: true }));
const read = (content: string | Buffer, name = 'run.yaml') => {
  writeFileSync(join(folder, name), content);
  return readRunFile(join(folder, name)) as ReadDocument<RunSpec>;
};

it('applies merge keys, so that each task requests a shared approval', () => {
  const { content } = read(`
- capability: a
  constraints: &gate { timeout: 60, requires_approval: true }
- capability: b
  constraints: { <<: *gate, timeout: 90 }
`);
  expect(content.tasks[1]!.constraints).toEqual({ timeout: 90, requires_approval: true });
});

const RUN = 'tasks:\n  - capability: a\n';
it.each([
  [
    'an unknown field',
    `${RUN}    constraints:\n      requiresApproval: true\n`,
    "line 4, column 25: tasks.0.constraints: unknown 'requiresApproval' (did you mean 'requires_approval'?). Nothing was done",
  ],
  [
    'a priority that is none',
    `${RUN}    priority: urgent\n`,
    'line 3, column 15: tasks.0.priority: "urgent" is not a valid priority; use P0 to P3',
  ],
  [
    'a day that does not exist',
    `${RUN}    deadline_at: 2027-02-30T12:00:00Z\n`,
    'line 3, column 18: tasks.0.deadline_at',
  ],
  ['a name that is there twice', `${RUN}    capability: b\n`, 'line 3, column 5: duplicated mapping key'],
  [
    'a long number',
    `${RUN}    parameters: { id: 1234567890123456789 }\n`,
    'line 3, column 23: 1234567890123456789 has more digits',
  ],
  ['a long hexadecimal number', `${RUN}    parameters: { id: 0x20000000000001 }\n`, '0x20000000000001 has more digits'],
  [
    'a number with zeros before it',
    `${RUN}    parameters: { zip: 01234 }\n`,
    '01234 would become 1234; write it in quotes',
  ],
  ['what is no number', `${RUN}    parameters: { x: .nan }\n`, '.nan is not a number in JSON'],
  ['a tab', 'tasks:\n\t- capability: a\n', 'line 2, column 1: tab characters'],
  ['several documents', `${RUN}---\n${RUN}`, 'line 4, column 1: a second document (---) begins'],
  ['an alias within itself', 'tasks: &x [*x]\n', '*x is inside of &x'],
  ['no list end', 'tasks: [\n', 'line 2, column 1'],
  ['nothing', '\n', 'it is empty'],
  [
    'Latin-1',
    Buffer.from(`${RUN}    parameters: "Gr\u00fc\u00dfe"\n`, 'latin1'),
    'it is not UTF-8 (byte 0xFC at line 3, column 20)',
  ],
])('rejects %s with its line number', (_, content, message) => {
  expect(() => read(content)).toThrow(
    expect.objectContaining({ code: 'INVALID_INPUT', message: expect.stringContaining(message) }),
  );
});

it('keeps names as written, and the leading zero of an hour or month', () => {
  const { content } = read(
    `${RUN}    parameters: { 1.10: x, 007: y, 1e3: z, .inf: u, True: v, ~: w, hour: 08, month: 01 }\n`,
  );
  const names = { '1.10': 'x', '007': 'y', '1e3': 'z', '.inf': 'u', True: 'v', '~': 'w' };
  expect(content.tasks[0]!.parameters).toEqual({ ...names, hour: 8, month: 1 });
});

it('reports the position in JSON too', () => {
  const run = '{"tasks": [{"capability": "a",\n "after": "b"}]}';
  expect(() => read(run, 'run.json')).toThrow(/line 2, column 11: tasks\.0\.after/);
});

it('warns about values that other YAML parsers read as booleans', () => {
  const { content, notes } = read(`${RUN}    parameters: { on: no, land: "NO" }\n`);
  expect(content.tasks[0]!.parameters).toEqual({ on: 'no', land: 'NO' });
  expect(notes).toEqual([expect.stringContaining('line 3, column 23: no is read as the text "no"; write false')]);
});

it('immediately rejects input that is too large, too deep, or expands through aliases', () => {
  const grows = Array.from({ length: 20 }, (_, i) => `a${i}: &a${i} [${`*a${i - 1},`.repeat(i === 0 ? 0 : 9)} x]`);
  expect(readYaml(grows.join('\n'))).toEqual({
    problem: expect.stringContaining('aliases (*name) expanded, the file is too large'),
  });
  expect(readYaml('['.repeat(1_000_000))).toEqual({ problem: expect.stringContaining('nesting') });
  const film = join(folder, 'film.yaml');
  writeFileSync(film, '');
  truncateSync(film, 200_000_000);
  expect(() => readRunFile(film)).toThrow(
    /it has 200 MB, and at most 135 MB are read; check that it is the right file\. /,
  );
});

it('round-trips any JSON value through YAML', async () => {
  const value = fc.jsonValue({ maxDepth: 4 });
  await fc.assert(
    fc.property(value, fc.constantFrom(0, 2, -1), (given, flowLevel) => {
      const expected: unknown = JSON.parse(JSON.stringify(given));
      expect(readYaml(dump(expected, { flowLevel, noRefs: true }))).toEqual({ value: expected, notes: [] });
    }),
    { numRuns: 300 },
  );
});
