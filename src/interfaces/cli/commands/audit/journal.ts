// `muster audit verify|export`: verifies and exports the journal's hash chain. Each entry contains the hash of the
// previous one, so a changed or missing entry is detected.

import { InvalidInput } from '../../../../base/errors/errors.js';
import { linesOf, withoutLineNumber } from '../../../../base/files/lines.js';
import { readJson } from '../../../../base/json/parse.js';
import { type Head, readPlace } from '../../../../core/journal/chain.js';
import { chunksOf } from '../../input/option-values.js';
import { type Output, paint, progressBar } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { withRedis } from '../../runtime/connections.js';

/** Far larger than any journal entry. */
const MAX_LINE_BYTES = 16_777_216;

export async function auditVerify(output: Output, _: Args, options: Options): Promise<number> {
  const file = text(options, 'anchor');
  const anchors = file === undefined ? [] : await anchorsIn(file);
  return withRedis(async ({ journal }) => {
    const verdict = await journal.verify(anchors, progressOf(output));
    const { whole, entries, first, last, head, anchored, forgotten, broken } = verdict;
    output.result(verdict, () => [
      whole
        ? `${paint.green('intact')}: ${entries} entries${entries === 0 ? '' : `, ${first} to ${last}`}, each contains the hash of the previous one`
        : `${paint.red('broken')} at entry ${broken!.n}${broken!.id === undefined ? '' : ` (${broken!.id})`}: ${broken!.why}`,
      ...(head === undefined ? [] : [`head: ${head.n} ${head.hash}`]),
      anchors.length === 0
        ? 'Without --anchor, this does not show whether the last entries were removed. See docs/operations/security.md.'
        : `${anchored} of ${anchors.length} anchors agree${forgotten === 0 ? '' : `, ${forgotten} are older than the retained entries`}`,
    ]);
    return (whole ? EXITS.ok : EXITS.failed).code;
  });
}

/**
 * Prints one line per entry, then a line with the newest hash. The output can be verified without Muster: `hash` is the
 * SHA-256 of `text`. Damaged entries are marked and cannot serve as anchors.
 */
export async function auditExport(output: Output): Promise<number> {
  return withRedis(async ({ journal }) => {
    let head: Head | undefined;
    let damaged = 0;
    for await (const { id, text: entry, hash, content } of journal.links(progressOf(output))) {
      const n = readPlace(entry)?.n;
      const isWhole = n !== undefined && hash !== undefined;
      if (isWhole) head = { n, hash };
      else damaged += 1;
      const line = isWhole ? { n, hash, id, text: entry, content } : { damaged: true, hash, id, text: entry, content };
      output.item(line, () => JSON.stringify(line));
    }
    if (head !== undefined) output.item({ head }, () => JSON.stringify({ head }));
    if (damaged === 0) return EXITS.ok.code;
    output.note(
      `${damaged} ${damaged === 1 ? 'entry is' : 'entries are'} damaged. Next: 'muster audit verify' shows where the chain is broken.`,
    );
    return EXITS.failed.code;
  });
}

const progressOf = (output: Output) => (read: number, of: number) =>
  output.progress(progressBar(read, of, 'journal entries'));

/** Reads anchors from a file with lines of an export, or lines such as `{"n":7,"hash":"..."}`. */
async function anchorsIn(file: string): Promise<Head[]> {
  const anchors: Head[] = [];
  let at = 0;
  for await (const line of linesOf(chunksOf(file), MAX_LINE_BYTES)) {
    at += 1;
    if (line instanceof Error) throw line;
    if (line.trim() === '') continue;
    const read = readJson(line);
    if ('problem' in read) throw InvalidInput('--anchor', `${file}, line ${at}, ${withoutLineNumber(read.problem)}`);
    const { head, damaged, ...own } = (read.value ?? {}) as { head?: Head; damaged?: boolean } & Partial<Head>;
    if (damaged === true) continue;
    const { n, hash } = head ?? own;
    if (n === undefined || !Number.isSafeInteger(n) || hash === undefined || !/^[0-9a-f]{64}$/.test(hash))
      throw InvalidInput('--anchor', `line ${at} of ${file} is not from 'muster audit export'`);
    anchors.push({ n, hash });
  }
  if (anchors.length > 0) return anchors;
  throw InvalidInput('--anchor', `${file} has no lines from 'muster audit export'`);
}
