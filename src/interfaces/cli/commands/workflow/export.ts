// `muster workflow export`.
import { closeSync, writeFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { InvalidInput } from '../../../../base/errors/errors.js';
import { systemClock } from '../../../../base/time/clock.js';
import { digits } from '../../../../base/wording.js';
import { PHASES, type Phase } from '../../../../core/workflows/histories/contract.js';
import { exportLines } from '../../../../core/workflows/histories/export-lines.js';
import { UNFINISHED } from '../../../../core/workflows/histories/record.js';
import { quote, readCount } from '../../input/option-values.js';
import { openForWriting } from '../../output/file.js';
import { type Output, printableJson, write } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { openRecords, recordQueryOf } from './records.js';

/** Lines are written, and compressed, in parts of this many characters. */
const PART = 256 * 1024;
const MAX_NAMED = 5;

export async function workflowExport(output: Output, _: Args, options: Options): Promise<number> {
  const [file, last] = [text(options, 'output'), text(options, 'last')];
  const query = {
    ...recordQueryOf(options),
    phases: (options.status as string[] | undefined)?.flatMap(readPhases),
    last: last === undefined ? undefined : readCount(last, '--last', 1_000_000_000),
  };
  const counts = { workflows: 0, unreadable: 0, redacted: 0 };
  const problems: string[] = [];
  const { source, description, close } = await openRecords(options);
  const sink = sinkOf(file === '-' ? undefined : file);
  try {
    for await (const line of exportLines(source, query, systemClock)) {
      sink.add(`${printableJson(line)}\n`);
      if ('kind' in line) continue;
      counts.workflows += 1;
      if ('redacted' in line) counts.redacted += 1;
      if ('unreadable' in line && ++counts.unreadable <= MAX_NAMED) problems.push(`${line.id}: ${line.unreadable}`);
      output.progress(`export: ${digits(counts.workflows)} workflows so far`);
    }
    sink.end();
  } finally {
    await close();
  }
  const { workflows, unreadable, redacted } = counts;
  const summary = (to: string): string[] => [
    `Exported ${digits(workflows)} ${workflows === 1 ? 'workflow' : 'workflows'} from ${description}${to}.`,
    ...(redacted === 0 ? [] : [`Secrets are redacted in ${digits(redacted)} of them.`]),
    ...(unreadable === 0 ? [] : [`${digits(unreadable)} of them could not be read whole:`]),
    ...problems.map((problem) => `  ${problem}`),
  ];
  if (file === undefined || file === '-') for (const line of summary('')) output.note(line);
  else output.result({ file, ...counts }, () => summary(` to ${file}`));
  return (unreadable === 0 ? EXITS.ok : EXITS.failed).code;
}

function readPhases(given: string): readonly Phase[] {
  return given.split(',').flatMap((name) => {
    if (name === 'unfinished') return UNFINISHED;
    if (PHASES.includes(name as Phase)) return name as Phase;
    throw InvalidInput('--status', `${quote(name)} is not one of unfinished, ${PHASES.join(', ')}`);
  });
}

/** Opens the file with its first part, so that a source that cannot be read leaves an earlier export intact. */
function sinkOf(file: string | undefined): { add(line: string): void; end(): void } {
  let descriptor: number | undefined;
  let part = '';
  const flush = (): void => {
    if (file === undefined) write(1, part);
    else {
      descriptor ??= openForWriting(file);
      writeFileSync(descriptor, file.endsWith('.gz') ? gzipSync(part) : part);
    }
    part = '';
  };
  return {
    add(line) {
      part += line;
      if (part.length >= PART) flush();
    },
    end() {
      flush();
      if (descriptor !== undefined) closeSync(descriptor);
    },
  };
}
