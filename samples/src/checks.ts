// Runs one checker on the changed files, and reports what it found and what it left unchecked.
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ReferenceFailure } from 'muster/repositories';
import type { Dependencies } from './dependencies.js';
import type { Finding } from './risk-rules.js';
import { fileList } from './source-files.js';

export interface CheckOptions {
  readonly checkout: string;
  /** A directory for temporary files, outside the checkout. */
  readonly scratch: string;
  /** The changed files that exist at the new commit, relative to the checkout. */
  readonly files: readonly string[];
  /** Provides the packages on the first call, since most checkers need none. */
  dependencies(): Promise<Dependencies>;
  /** Whether code from the commit may run. */
  readonly execute: boolean;
  isChanged(file: string, line: number): boolean;
  readonly signal: AbortSignal;
}

export interface Checker {
  readonly name: string;
  readonly reads: RegExp;
  /** Its configuration files, each with a string that the file must contain. Default: no configuration is needed. */
  readonly configs?: Readonly<Record<string, string>>;
  /** Run even if none of its files changed, since deleting a file or updating a package can break them. */
  readonly wholeProject?: true;
  /** `left` lists the files that could not be checked. Throws `NotRun` if there is no result. */
  run(files: string[], options: CheckOptions): Promise<{ note: string; findings: Finding[]; left: string[] }>;
}

export interface CheckReport {
  readonly name: string;
  readonly status: 'done' | 'skipped';
  readonly note: string;
  readonly findings: readonly Finding[];
  /** A sentence for each gap. Empty if the checker read all its files, or does not apply. */
  readonly unchecked: readonly string[];
}

export class NotRun extends Error {}

export async function runChecker(checker: Checker, options: CheckOptions): Promise<CheckReport> {
  const { name } = checker;
  const skipped = (note: string, ...unchecked: string[]) =>
    ({ name, status: 'skipped', note, findings: [], unchecked }) as const;
  const files: string[] = [];
  for (const file of options.files.filter((each) => checker.reads.test(each)))
    if (await isConfigured(checker, options.checkout, dirname(file))) files.push(file);
  if (files.length === 0) {
    if (!(await isConfigured(checker, options.checkout, '.'))) return skipped('The repository does not configure it.');
    if (!checker.wholeProject) return skipped('None of its files changed.');
  }
  try {
    const { note, findings, left } = await checker.run(files, options);
    const unchecked = left.length === 0 ? [] : [`${name} did not check ${fileList(left)}.`];
    return { name, status: 'done', note, findings, unchecked };
  } catch (error) {
    if (!(error instanceof NotRun || error instanceof ReferenceFailure)) throw error;
    const why = error instanceof NotRun ? error.message : `It is not on the PATH of the agent.`;
    return skipped(why, `${name} did not run. ${why}`);
  }
}

/** Whether the folder or one of its parents in the checkout configures the checker. */
async function isConfigured(checker: Checker, checkout: string, folder: string): Promise<boolean> {
  if (checker.configs === undefined) return true;
  for (const [name, marker] of Object.entries(checker.configs))
    if ((await readFile(join(checkout, folder, name), 'utf8').catch(() => null))?.includes(marker)) return true;
  return folder !== '.' && isConfigured(checker, checkout, dirname(folder));
}
