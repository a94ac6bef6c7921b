// `muster workflow rehearse FILE`: runs the file's code on recorded requests, and compares it with the records.
import { accessSync, constants, statSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { InvalidInput } from '../../../../base/errors/errors.js';
import { errorMessage } from '../../../../base/errors/record.js';
import { redactPayload } from '../../../../base/telemetry/redact.js';
import { count } from '../../../../base/wording.js';
import { rehearsalPage } from '../../../../integrations/changes/rehearsal-page.js';
import { spentText } from '../../../../integrations/changes/rehearsal-summary.js';
import { rehearsalText } from '../../../../integrations/changes/rehearsal-text.js';
import { judgeRehearsal, type Share, type Thresholds } from '../../../../integrations/changes/thresholds.js';
import { quote, readCount } from '../../input/option-values.js';
import { readAmounts } from '../../input/task-options.js';
import type { Output } from '../../output/output.js';
import { progressOf } from '../../output/progress.js';
import { type Args, type Options, optional, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { fileNotRun, findFile } from '../agent/find-file.js';
import type { RehearseJob } from './job.js';
import { runJob } from './run-job.js';

/** The report holds every case in memory. */
const MAX_CASES = 10_000;
const MAX_CONCURRENCY = 100;

export async function workflowRehearse(output: Output, [file = '']: Args, options: Options): Promise<number> {
  // A rehearsal costs money, so every option is validated before it starts.
  const job = readJob(file, options);
  const thresholds = readThresholds(options);
  const page = optional(options, 'html', writableFile);

  const show = progressOf(output);
  let ended = 0;
  const report = await runJob(job, (spent) => {
    ended += 1;
    show(() => `Rehearsed ${count(ended, 'request')} of at most ${job.last}, spent ${spentText(spent, job.budget)}`);
  });

  const verdict = judgeRehearsal(report, thresholds);
  const isSaved = page === undefined || save(output, page, rehearsalPage(report, verdict));
  const { code } = verdict.passed && isSaved ? EXITS.ok : EXITS.failed;
  process.exitCode = code;
  output.result(redactPayload({ ...verdict, ...report }), () => rehearsalText(report, verdict));
  return code;
}

function readJob(file: string, options: Options): RehearseJob {
  return {
    kind: 'rehearse',
    file: findScript(file),
    options,
    budget: readAmounts(options.budget as string[], '--budget'),
    last: readCount(text(options, 'last') ?? '100', '--last', MAX_CASES),
    baseline: optional(options, 'baseline', findScript),
    score: optional(options, 'score', findScript),
    ignore: options.ignore as string[] | undefined,
    concurrency: optional(options, 'concurrency', (value) => readCount(value, '--concurrency', MAX_CONCURRENCY)),
  };
}

function findScript(path: string): string {
  const file = findFile(path);
  if (!file.endsWith('.py')) return file;
  throw fileNotRun(
    file,
    'a rehearsal runs only JavaScript and TypeScript',
    "use 'muster workflow check' for Python workflows",
  );
}

function readThresholds(options: Options): Thresholds {
  if (options.minScore !== undefined && options.score === undefined)
    throw InvalidInput('--min-score', 'it needs --score');
  const share = (name: string): Share | undefined =>
    optional(options, name, (value, flag) => {
      if (/^\d+$/.test(value)) return Number(value);
      if (/^\d+(\.\d+)?%$/.test(value) && Number.parseFloat(value) <= 100) return value as Share;
      throw InvalidInput(flag, `${quote(value)} is neither a count, such as 3, nor a percentage, such as 5%`);
    });
  const number = (name: string, form: RegExp, example: string): number | undefined =>
    optional(options, name, (value, flag) => {
      if (form.test(value)) return Number.parseFloat(value);
      throw InvalidInput(flag, `${quote(value)} is not ${example}`);
    });
  return {
    maxRefused: share('maxRefused'),
    maxDifferent: share('maxDifferent'),
    maxFailed: share('maxFailed'),
    maxCostChange: number('maxCostChange', /^[+-]?\d+(\.\d+)?%?$/, 'a percentage, such as 10%'),
    minScore: number('minScore', /^-?\d*\.?\d+$/, 'a number, such as 0.9'),
  };
}

/** Does not touch the file, so that a failed rehearsal leaves an earlier page intact. */
function writableFile(path: string): string {
  const file = resolve(path);
  let isFolder: boolean;
  try {
    const stats = statSync(file, { throwIfNoEntry: false });
    isFolder = stats?.isDirectory() === true;
    accessSync(stats === undefined ? dirname(file) : file, constants.W_OK);
  } catch (error) {
    throw InvalidInput('--html', `${file} cannot be written (${errorMessage(error)})`);
  }
  if (isFolder) throw InvalidInput('--html', `${file} is a folder`);
  return file;
}

/** Does not throw, because the result has been paid for and must still be printed. */
function save(output: Output, file: string, page: string): boolean {
  try {
    // Owner-only, like an export, because it shows users' requests.
    writeFileSync(file, page, { mode: 0o600 });
    output.note(`Wrote ${file}`);
    return true;
  } catch (error) {
    output.note(`The page was not written to ${file}: ${errorMessage(error)}`);
    return false;
  }
}
