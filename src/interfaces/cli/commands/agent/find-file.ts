// Finds a file with user code. If it is missing or invalid, the command fails with FILE_NOT_RUN and the exit code 2.

import { existsSync, readdirSync, statSync } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { MusterError } from '../../../../base/errors/muster-error.js';
import { similarNames } from '../../../../base/validation/similar-names.js';

export const FILE_NOT_RUN = 'FILE_NOT_RUN';

export function fileNotRun(file: string, why: string, next: string, cause?: unknown): MusterError {
  return new MusterError(
    FILE_NOT_RUN,
    { status: 422, retryable: false },
    `${file} was not run: ${why}. Next: ${next}.`,
    cause === undefined ? {} : { cause },
  );
}

export const exitedWhileLoading = (file: string): MusterError =>
  fileNotRun(file, 'its process exited while loading it; see the output above', 'correct the file');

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
