// Errors of the archive.
import { defineError } from '../../../base/errors/muster-error.js';

/** With MUSTER_POSTGRES_URL, the stores handle this error themselves. */
export const Archived = defineError(
  'ARCHIVED',
  { status: 500, retryable: false, exit: 'usage' },
  (what: string) =>
    `${what} has been archived in PostgreSQL, which this process does not use. Nothing was changed. Next: set MUSTER_POSTGRES_URL to the database of the managers (docs/operations/storage.md).`,
);
