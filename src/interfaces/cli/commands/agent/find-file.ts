// Resolves the path of a file with user code.
import { existsSync, readdirSync, statSync } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { similarNames } from '../../../../base/validation/similar-names.js';
import { fileNotRun } from './file-not-run.js';

/** The file's absolute path. Throws FILE_NOT_RUN if it does not exist, suggesting a similar name if possible. */
export function findFile(given: string): string {
  const file = resolve(given);
  const stats = statSync(file, { throwIfNoEntry: false });
  if (stats === undefined) {
    const others = existsSync(dirname(file))
      ? readdirSync(dirname(file)).filter((name) => /\.[cm]?[jt]s$/.test(name))
      : [];
    const [meant] = similarNames(basename(file), others);
    throw fileNotRun(
      file,
      'it does not exist',
      meant === undefined ? 'correct the path' : `check whether you meant ${meant}`,
    );
  }
  if (!stats.isFile()) throw fileNotRun(file, 'it is not a file', 'specify the file that exports the agent');
  return file;
}
