// Exports are read as people save them, and never in part.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { fileRecords } from '../../../../src/core/workflows/histories/file-records.js';
import type { WorkflowRecord } from '../../../../src/core/workflows/histories/record.js';
import { idsOf, recordsOf } from './recorded.js';

const folder = mkdtempSync(join(tmpdir(), 'muster-exports-'));
afterAll(() => rmSync(folder, { recursive: true }));

const record = (n: number, more: Partial<WorkflowRecord> = {}): WorkflowRecord => ({
  format: 1,
  id: `w${n}`,
  type: 'order',
  phase: 'waiting',
  started_at: `2026-01-0${n}T00:00:00.000Z`,
  input: { text: 'naïve 😀 \u2028' },
  state: {},
  doing: {},
  entries: [{ at: 1, entry: { kind: 'step', name: 'note', output: n } }],
  ...more,
});
const linesOf = (...lines: object[]): string => lines.map((line) => `${JSON.stringify(line)}\n`).join('');
const HEADER = { kind: 'workflow-export', format: 1 };
const exportOf = (...records: object[]): string => linesOf(HEADER, ...records, { kind: 'end' });
function sourceOf(content: string | Buffer) {
  writeFileSync(join(folder, 'w.jsonl'), content);
  return fileRecords(join(folder, 'w.jsonl'));
}
const TWO = [record(2), record(1)];
const TEXT = exportOf(...TWO);

it.each<[string, string | Buffer]>([
  ['as it was written', TEXT],
  ['with a byte-order mark and CRLF', `\ufeff${TEXT.replaceAll('\n', '\r\n')}`],
  ['with blank lines and no final newline', `\n${TEXT.replaceAll('\n', '\n \n')}`.trimEnd()],
  ['compressed in parts', Buffer.concat([gzipSync(TEXT.slice(0, 99)), gzipSync(TEXT.slice(99))])],
  ['concatenated with an overlapping one', `\ufeff${exportOf(record(1))}\ufeff${TEXT}${exportOf()}`],
  ['filtered down to its records', linesOf(...TWO)],
])('reads an export %s', async (_, content) => {
  expect(await recordsOf(sourceOf(content))).toEqual(TWO);
});

it('reads an export of no workflows', async () => {
  expect(await recordsOf(sourceOf(exportOf()))).toEqual([]);
});

it.each([
  ['text', Buffer.from(TEXT.trimEnd())],
  ['gzip', gzipSync(TEXT)],
])('yields nothing of %s that is cut off at any byte', async (_, whole) => {
  for (let length = 0; length < whole.length; length++) {
    const first = sourceOf(whole.subarray(0, length))({ last: 1 })[Symbol.asyncIterator]().next();
    await expect(first).rejects.toThrow(/w\.jsonl.*Next: create the export again/);
  }
});

it.each<[string, string | Buffer]>([
  ['line 3: the export that begins at line 1 has no end line', linesOf(HEADER, record(1)) + TEXT],
  ['line 2: this end line has no header', linesOf(record(1), { kind: 'end' })],
  [
    'line 1: it has format 2, and this version of Muster reads format 1. Next: upgrade',
    linesOf({ ...HEADER, format: 2 }),
  ],
  ['line 2: it has format 2', exportOf({ format: 2 })],
  ["Next: use 'muster workflow export --tenant NAME'", linesOf({ kind: 'export', format: 1, tenant: 'acme' })],
  ['line 2: the export failed (Redis is unavailable)', linesOf(HEADER, { error: { message: 'Redis is unavailable' } })],
  ['line 1: it is not a line of a workflow export', linesOf({ workflow_id: 'w1' })],
  ['line 1: it is not one whole JSON document', JSON.stringify(record(1), undefined, 2)],
  [
    'line 2: entries.0.entry: a step needs a name',
    exportOf({ ...record(1), entries: [{ at: 1, entry: { kind: 'step' } }] }),
  ],
  ['line 2: entries.0.entry.kind', exportOf({ ...record(1), entries: [{ at: 1, entry: { kind: 'Step' } }] })],
  ['line 2: input', exportOf({ ...record(1), input: undefined })],
  ['save it as UTF-8', Buffer.from(`\ufeff${TEXT}`, 'utf16le')],
  ['line 2: it is not UTF-8', Buffer.from(TEXT, 'latin1')],
])('refuses a file with the message: %s', async (message, content) => {
  await expect(recordsOf(sourceOf(content))).rejects.toThrow(message);
});

it('selects the newest among the files of a directory', async () => {
  const directory = join(folder, 'all');
  mkdirSync(directory);
  const source = fileRecords(directory);
  await expect(recordsOf(source)).rejects.toThrow('the directory has no .jsonl');
  await expect(recordsOf(fileRecords(join(directory, 'missing')))).rejects.toThrow('it cannot be read (ENOENT');
  const lost = { format: 1, id: 'w0', type: 'order', phase: 'waiting', unreadable: 'Lost.' };
  const subtasks = { a: { capability: 'echo', input: 1 } };
  writeFileSync(join(directory, 'a.jsonl'), exportOf(record(3, { tenant: 'acme', subtasks }), record(1), lost));
  const others = exportOf(record(4, { type: 'other' }), record(2, { phase: 'completed' }));
  writeFileSync(join(directory, 'b.jsonl.gz'), gzipSync(others));
  writeFileSync(join(directory, 'README.md'), 'Exports.');

  expect(await idsOf(source)).toEqual(['w4', 'w3', 'w2', 'w1', 'w0']);
  expect(await idsOf(source, { types: ['order'], last: 2 })).toEqual(['w3', 'w2']);
  expect(await idsOf(source, { phases: ['waiting'], ids: ['w0', 'w1', 'w2'] })).toEqual(['w1', 'w0']);
  expect(await recordsOf(source, { tenant: 'acme', subtasks: false })).toEqual([record(3, { tenant: 'acme' })]);
});
