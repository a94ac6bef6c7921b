// Reads WorkflowRecords from exports. Invariant: all of the input is validated before the first record is yielded, so
// that a check or a rehearsal never acts on part of a damaged export. The selected records wait in a temporary file.

import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { MusterError } from '../../../base/errors/muster-error.js';
import { errorMessage } from '../../../base/errors/record.js';
import { linesOf } from '../../../base/files/lines.js';
import { TemporaryFile } from '../../../base/files/temporary-file.js';
import { chronologicalKey } from '../../../base/paging.js';
import { UnreadableExport } from './errors.js';
import { EXPORT_AGAIN, type ReadRecord, recordsOfLines } from './export-lines.js';
import { coversUnfinished, isSelected, MAX_RECORD_BYTES, type RecordQuery, type RecordSource } from './record.js';
import type { Survey } from './survey.js';

/** Leaves room for the escapes and fields that a line has besides its values. */
const MAX_LINE_BYTES = 1.5 * MAX_RECORD_BYTES;
const EXPORT_FILE = /^[^.].*\.(jsonl|ndjson)(\.gz)?$/i;
const CHECK_PATH = "give the path of a file that 'muster workflow export' wrote";

export interface ExportInput {
  /** For errors. */
  readonly name: string;
  /** Text, or text compressed with gzip. */
  readonly chunks: AsyncIterable<Uint8Array>;
}

/** `path`: an export, or a directory of .jsonl and .jsonl.gz files. Reading rejects with INVALID_INPUT. */
export function fileRecords(path: string): RecordSource {
  return exportedRecords(async function* () {
    for (const name of await filesAt(path)) yield { name, chunks: createReadStream(name) };
  });
}

async function filesAt(path: string): Promise<string[]> {
  let names: string[];
  try {
    if (!(await stat(path)).isDirectory()) return [path];
    names = (await readdir(path)).filter((name) => EXPORT_FILE.test(name));
  } catch (cause) {
    throw UnreadableExport(path, `it cannot be read (${errorMessage(cause)})`, CHECK_PATH, { cause });
  }
  if (names.length === 0) throw UnreadableExport(path, 'the directory has no .jsonl or .jsonl.gz files', CHECK_PATH);
  return names.sort().map((name) => join(path, name));
}

/** A line that occurs several times, as in exports that overlap, counts once. */
export function exportedRecords(
  inputsOf: (query: RecordQuery) => Iterable<ExportInput> | AsyncIterable<ExportInput>,
): RecordSource {
  return async function* (query, onSurvey) {
    const select = (survey: Survey): void => {
      if (coversUnfinished(query) && (query.tenant ?? survey.tenant) === survey.tenant) onSurvey?.(survey);
    };
    const file = new TemporaryFile();
    try {
      const byDigest = new Map<string, { key: string; position: number; length: number }>();
      for await (const input of inputsOf(query))
        for await (const { record, text } of recordsIn(input, select)) {
          if (!isSelected(query, record)) continue;
          const bytes = Buffer.from(text.trim());
          const digest = createHash('sha256').update(bytes).digest('base64');
          const key = chronologicalKey({ id: record.id, openedAt: Date.parse(record.started_at ?? '') || 0 });
          if (!byDigest.has(digest)) byDigest.set(digest, { key, position: file.append(bytes), length: bytes.length });
        }
      const newestFirst = [...byDigest.values()].sort((a, b) => (a.key > b.key ? -1 : a.key < b.key ? 1 : 0));
      for (const { position, length } of newestFirst.slice(0, query.last)) {
        const record = JSON.parse(file.read(position, length).toString());
        if (query.subtasks === false) delete record.subtasks;
        yield record;
      }
    } finally {
      file.close();
    }
  };
}

async function* recordsIn(
  { name, chunks }: ExportInput,
  onSurvey: (survey: Survey) => void,
): AsyncGenerator<ReadRecord> {
  try {
    yield* recordsOfLines(name, linesOf(decompressed(chunks), MAX_LINE_BYTES), onSurvey);
  } catch (cause) {
    if (cause instanceof MusterError) throw cause;
    throw UnreadableExport(name, `it cannot be read (${errorMessage(cause)})`, EXPORT_AGAIN, { cause });
  }
}

/** By content, since stdin has no name. No text begins with the first byte of gzip. */
async function* decompressed(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  const rest = chunks[Symbol.asyncIterator]();
  const first = await rest.next();
  if (first.done === true) return;
  async function* whole(): AsyncGenerator<Buffer> {
    try {
      for (let next = first; next.done !== true; next = await rest.next()) yield Buffer.from(next.value);
    } finally {
      await rest.return?.();
    }
  }
  // The stream rejects its reader with the error that the callback gets.
  yield* first.value[0] === 0x1f ? pipeline(whole(), createGunzip(), () => undefined) : whole();
}
