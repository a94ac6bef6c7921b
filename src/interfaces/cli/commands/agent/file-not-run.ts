// The FILE_NOT_RUN error of commands that load an agent file: the file is missing or invalid. The exit code is 2.
import { MusterError } from '../../../../base/errors/muster-error.js';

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
