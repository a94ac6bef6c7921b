// Errors of the operations on releases.
import { defineError } from '../../../base/errors/muster-error.js';

export const ReleaseNotFound = defineError(
  'RELEASE_NOT_FOUND',
  { status: 404, retryable: false },
  (name: string, capability?: string) =>
    `No release${capability === undefined ? '' : ` of '${capability}'`} is named '${name}'. 'muster release list' shows the releases.`,
);

export const ReleaseNotReady = defineError(
  'RELEASE_NOT_READY',
  { status: 409, retryable: false },
  (cause: string, next: string) => `${cause}, so nothing was changed. Next: ${next}.`,
);
