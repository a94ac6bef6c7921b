// Exports and imports dead letters, one per line with its body. Importing a file twice creates no duplicates.

import type { IncomingMessage } from '../../base/bus/port.js';
import { deadLetterQueue, malformedQueue } from '../../base/bus/topology.js';
import { InvalidInput } from '../../base/errors/errors.js';
import { errorRecord } from '../../base/errors/record.js';
import { linesOf, withoutLineNumber } from '../../base/files/lines.js';
import { compressionOf } from '../../base/json/body.js';
import { readJson } from '../../base/json/parse.js';
import { NAME_PATTERN } from '../../base/names.js';
import { validate } from '../../base/validation/validate.js';
import {
  type DeadLetter,
  type ExportedLetter,
  exportedLetter,
  type LetterEdit,
} from '../../core/queue/dead-letters/contract.js';
import { letterMessage, ownHeaders, readLetter, tenantIn } from '../../core/queue/dead-letters/letter.js';
import { keyOf } from '../../core/queue/dead-letters/store.js';
import type { BadLine } from './corrections.js';
import { type Correction, Corrections } from './corrections.js';
import { addToJournal, type LetterDeps, type LetterWithBody, readBodies } from './find.js';
import { withInput, withoutLargeInput } from './large-input.js';
import { createRestorer, type RestoreMessage } from './restore-message.js';

/**
 * Writes each dead letter with its body, awaiting each `write`. Dead tasks come first, a page at a time, then the
 * messages whose bodies are only in their queues. Unreadable bodies are skipped and counted as missing. Rejects if
 * `write` rejects. `of`: the total number of dead letters.
 */
export async function exportLetters(
  deps: LetterDeps,
  pages: AsyncIterable<readonly DeadLetter[]>,
  of: number,
  write: (line: ExportedLetter, of: number) => Promise<void> | void,
): Promise<{ exported: number; missing: number }> {
  let [exported, missing] = [0, 0];
  const record = (outcome: string): Promise<void> =>
    addToJournal(deps, { action: 'letter.export', object: `${of} letters`, outcome });
  const take = async ({ letter, body: stored, edited, message }: LetterWithBody): Promise<void> => {
    if (stored === undefined) {
      missing += 1;
      return;
    }
    // The file must stand alone: it may outlive the blob, or be imported into another installation.
    const body = await withInput(deps, letter, stored);
    const text = body.toString();
    const isText = Buffer.from(text).equals(body);
    // The message has these two fields.
    const { tenant: _, published_as: _published, ...portable } = letter;
    const line: ExportedLetter = {
      letter: portable,
      ...(isText ? { encoding: 'utf8', body: text } : { encoding: 'base64', body: body.toString('base64') }),
      ...(edited === undefined ? {} : { edits: [...edited.edits] }),
      ...(message && letter.death === 0 && propertiesOf(message)),
    };
    await write(line, of);
    exported += 1;
  };
  // Written first, so that the journal records the actor even if this process is killed.
  await record('begun');
  try {
    const others: DeadLetter[] = [];
    for await (const page of pages) {
      others.push(...page.filter(({ task }) => task === undefined));
      await readBodies(
        deps,
        page.filter(({ task }) => task !== undefined),
        take,
      );
    }
    await readBodies(deps, others, take);
  } catch (error) {
    await record(`${exported} exported, interrupted: ${errorRecord(error).code}`).catch(() => undefined);
    throw error;
  }
  await record(`${exported} exported`);
  return { exported, missing };
}

/** The id of a CloudEvent, the type of a report and the compression of a body are outside the body. */
function propertiesOf(message: IncomingMessage): Pick<ExportedLetter, 'message'> {
  const { traceparent: _, ...headers } = ownHeaders(message);
  const properties = {
    type: message.type,
    content_encoding: compressionOf(message),
    headers: Object.keys(headers).length === 0 ? undefined : headers,
  };
  return Object.values(properties).some((value) => value !== undefined) ? { message: properties } : {};
}

export interface Imported {
  /** Dead letters that this call added to the index and their queues. */
  readonly imported: number;
  /** Dead letters that already existed. */
  readonly known: number;
  /** How many lines had a changed body, which became an edit of their dead letter, if any. */
  readonly corrected?: number;
  /** Dead letters whose tasks have since been redriven or erased. */
  readonly refused: readonly string[];
  /** Lines that are invalid or cannot be published. */
  readonly bad: readonly BadLine[];
  /** The import ended early. This line may not have been imported; no later line was read. */
  readonly stopped?: BadLine;
}

const MAX_CONCURRENT_IMPORTS = 32;
/** With more bad lines than this, the file is not an export. */
const MAX_BAD_LINES = 1000;
/** Errors that affect only one line and do not stop the import. */
const LINE_ERRORS: ReadonlySet<string> = new Set(['INVALID_INPUT', 'MALFORMED', 'PAYLOAD_TOO_LARGE']);

/**
 * Imports exported dead letters. Discarded ones are restored; redriven ones are not. Invalid lines are skipped and
 * listed. Any other error, or the signal, ends the import early, and repeating it skips what already exists. Rejects if
 * there was an error and no line succeeded.
 */
export async function importLetters(
  deps: LetterDeps,
  source: AsyncIterable<Buffer | string>,
  signal?: AbortSignal,
): Promise<Imported> {
  const done = { imported: 0, known: 0, refused: [] as string[], bad: [] as BadLine[] };
  const importLine = createImporter(deps);
  const corrections = new Corrections(deps, done.bad);
  // Base64 makes a binary body a third longer, and the metadata needs space too.
  const lines = linesOf(source, (await deps.values.maxBytes()) * 2 + 262_144);
  let [at, stopped, problem]: [number, BadLine | undefined, unknown] = [0, undefined, undefined];
  const begin = (text: string | Error, line: number): Promise<ImportedLine> | undefined => {
    signal?.throwIfAborted();
    return typeof text === 'string' && text.trim() === '' ? undefined : importLine(text, line);
  };
  try {
    for await (const { line, end, isLast } of resultsInOrder(lines, begin)) {
      at = line;
      if (end.status === 'fulfilled') {
        const { became, letter, body, edits } = end.value;
        if (became === 'refused') done.refused.push(letter.id);
        else done[became] += 1;
        // The body of a restored task comes from its record, and not from the imported message.
        if (became === 'known' || (became === 'imported' && letter.task !== undefined))
          await corrections.add({ line, letter, body, edits });
        continue;
      }
      const { code, message } = errorRecord(end.reason);
      if (isLast || !LINE_ERRORS.has(code) || done.bad.length >= MAX_BAD_LINES) throw end.reason;
      problem ??= end.reason;
      done.bad.push({ line, code, why: message });
    }
    await corrections.flush();
  } catch (error) {
    const { code, message } = errorRecord(error);
    problem = error;
    stopped =
      signal?.aborted === true
        ? { line: at, code: 'INTERRUPTED', why: 'it was interrupted' }
        : { line: at, code, why: message };
  }
  const { imported, known, refused, bad } = done;
  // If no line succeeded, throw the error instead of returning a report.
  if (problem !== undefined && imported + known + refused.length === 0 && signal?.aborted !== true) throw problem;
  const words = [`${imported} imported`, `${known} known`, `${refused.length} refused`, `${bad.length} bad`];
  if (stopped !== undefined) words.push(`stopped at line ${stopped.line}: ${stopped.code}`);
  const record = addToJournal(deps, {
    action: 'letter.import',
    object: `${stopped === undefined ? at : at - 1} lines`,
    outcome: words.join(', '),
  });
  // The store may be unavailable for the journal too. The report is returned anyway.
  await (stopped === undefined ? record : record.catch(() => undefined));
  return { ...done, ...(corrections.count > 0 && { corrected: corrections.count }), stopped };
}

interface LineResult<T> {
  /** Counted from 1. */
  readonly line: number;
  readonly end: PromiseSettledResult<T>;
  /** The line could not be read or started, so no more follow. */
  readonly isLast: boolean;
}

/** Processes lines concurrently and yields their results in order. Skips lines for which `begin` returns nothing. */
async function* resultsInOrder<T>(
  lines: AsyncGenerator<string | Error>,
  begin: (text: string | Error, line: number) => Promise<T> | undefined,
): AsyncGenerator<LineResult<T>> {
  const inFlight: Promise<LineResult<T>>[] = [];
  const ending = async (line: number, work: Promise<T>, isLast: boolean): Promise<LineResult<T>> => ({
    line,
    end: (await Promise.allSettled([work]))[0],
    isLast,
  });
  let line = 0;
  try {
    for (let isExhausted = false; !isExhausted || inFlight.length > 0;) {
      while (!isExhausted && inFlight.length < MAX_CONCURRENT_IMPORTS) {
        line += 1;
        try {
          // Not `for await`: leaving that loop early would destroy the source, which is the socket for the response.
          const { value, done } = await lines.next();
          isExhausted = done === true;
          const work = isExhausted ? undefined : begin(value as string | Error, line);
          if (work !== undefined) inFlight.push(ending(line, work, false));
        } catch (error) {
          isExhausted = true;
          inFlight.push(ending(line, Promise.reject(error), true));
        }
      }
      const oldest = inFlight.shift();
      if (oldest !== undefined) yield await oldest;
    }
  } finally {
    await Promise.all(inFlight);
  }
}

interface ImportedLine extends Omit<Correction, 'line'> {
  readonly became: 'imported' | 'known' | 'refused';
}

/**
 * Returns a function that imports one line. It serializes lines for the same dead letter.
 */
function createImporter(deps: LetterDeps): (text: string | Error, line: number) => Promise<ImportedLine> {
  const restore = createRestorer(deps);
  const inFlight = new Map<string, Promise<ImportedLine>>();
  return async (text, line) => {
    if (text instanceof Error) throw text;
    const exported = readLine(text, line);
    const { id } = exported.letter;
    const before = inFlight.get(id);
    const work = (async () => {
      await before?.catch(() => undefined);
      return importLetter(deps, exported, restore);
    })();
    inFlight.set(id, work);
    try {
      return await work;
    } finally {
      if (inFlight.get(id) === work) inFlight.delete(id);
    }
  };
}

async function importLetter(
  deps: LetterDeps,
  { letter: given, body: text, encoding, edits = [], message = {} }: ExportedLetter,
  restore: RestoreMessage,
): Promise<ImportedLine> {
  const { letters, prefix, emitter } = deps;
  const isOfTask = NAME_PATTERN.test(given.capability) && given.task !== undefined;
  const queue = isOfTask ? deadLetterQueue(prefix, given.capability) : malformedQueue(prefix);
  const whole = Buffer.from(text, encoding);
  const tenant = given.task === undefined ? undefined : tenantIn(whole);
  const { tenant: _, published_as: _published, ...rest } = given;
  const letter = { ...rest, queue, ...(tenant !== undefined && { tenant }) };
  const { id, capability, reason } = letter;
  const line = { letter, body: whole, edits: edits.length };
  await letters.restore([keyOf(letter)]);
  const [status] = await letters.check([keyOf(letter)]);
  const body = await withoutLargeInput(deps, letter, whole);
  // An earlier import was interrupted before it restored the edit.
  if (status === 'known') await restoreEdit(deps, letter, body, edits);
  if (status !== 'missing') return { became: status === 'gone' ? 'refused' : 'known', ...line };
  const original = edits.length > 0 && letter.task !== undefined ? await deps.tasks.body(letter.task) : undefined;
  const outgoing = letterMessage(prefix, letter, {
    body: original === undefined ? body : Buffer.from(original),
    type: message.type,
    contentEncoding: message.content_encoding,
    headers: message.headers ?? {},
  });
  // Publish first: the index must never have a dead letter without a body.
  await restore(outgoing);
  const { published_as } = readLetter({ ...outgoing, headers: outgoing.headers!, queue, redelivered: false }, queue);
  const indexed = { ...letter, ...(published_as && { published_as }) };
  const [kept] = await letters.keep([indexed]);
  if (kept === 'kept') emitter.emit('letter.kept', { letter: id, capability, reason, queue });
  if (kept === 'gone') return { became: 'refused', ...line };
  await restoreEdit(deps, letter, body, edits);
  return { became: 'imported', ...line };
}

/** Restores a dead letter's edits, unless it has been edited since. */
async function restoreEdit(
  { letters }: LetterDeps,
  letter: DeadLetter,
  body: Buffer,
  edits: readonly LetterEdit[],
): Promise<void> {
  if (edits.length > 0) await letters.edit(keyOf(letter), { body: body.toString(), edits }, 0);
}

function readLine(line: string, at: number): ExportedLetter {
  const what = `Line ${at} of the import`;
  const read = readJson(line);
  const problem =
    'problem' in read ? withoutLineNumber(read.problem) : Array.isArray(read.value) ? 'it is a list' : undefined;
  if ('problem' in read || problem !== undefined)
    throw InvalidInput(
      what,
      `${problem}; each line must be one dead letter, as 'muster dlq export' and 'jq -c' write them`,
    );
  return validate(exportedLetter, read.value, what);
}
