// Errors of a process that cannot rely on PostgreSQL, or on Redis agreeing with it.
import { defineError } from '../../../base/errors/muster-error.js';

export const Recovering = defineError(
  'STORE_UNAVAILABLE',
  { status: 503, retryable: true },
  (why: string) =>
    `Redis may have lost data, and is being recovered from PostgreSQL: ${why}. Nothing was changed. Next: try again; 'muster status' shows the progress.`,
);
export const WrongDatabase = defineError(
  'STORE_UNAVAILABLE',
  { status: 503, retryable: true },
  (problem: string) =>
    `This installation keeps its workflows in PostgreSQL, but ${problem}. Next: set MUSTER_POSTGRES_URL to the database of the managers. If that is lost, see docs/operations/storage.md#the-installations-database.`,
);
export const OnReplica = defineError(
  'STORE_UNAVAILABLE',
  { status: 503, retryable: true },
  (where: string) =>
    `PostgreSQL at ${where} is a replica, which may lack the latest changes. Nothing was stored. Next: wait for the end of a failover, or set MUSTER_POSTGRES_URL to its primary.`,
);
export const HistoryDeleted = defineError(
  'HISTORY_DELETED',
  { status: 410, retryable: false },
  (id: string) =>
    `Redis has returned to a state that is older than what PostgreSQL remembers. Task '${id}' may have ended and been deleted since, so it was not run. Next: discard its dead letter, or replay it by its id with --force to run the task from the start.`,
);
export const ChangeLost = defineError(
  'CHANGE_LOST',
  { status: 410, retryable: false },
  (changes: string) =>
    `Redis may have lost ${changes} of this dead letter, so its work may be done, or its input outdated. Next: see 'muster journal', and discard it, or repeat any edit and replay it by its id with --force.`,
);
export const CommitsLost = defineError(
  'COMMITS_LOST',
  { status: 410, retryable: false },
  (subject: string) =>
    `PostgreSQL has lost the latest records of ${subject}, whose effects may have happened. Nothing was added. Next: check what is missing. To continue without it, repeat the call, or replay the task by its id with --force.`,
);
/** Defers a task without using up an attempt. */
export const DatabaseUnavailable = defineError(
  'DATABASE_UNAVAILABLE',
  { status: 503, retryable: true },
  (why: string) => `The task waits for an agent that can use PostgreSQL. ${why}`,
);
