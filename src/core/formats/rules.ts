// Explains to an operator which processes keep a format from being written.
import { list } from '../../base/wording.js';
import { ARCHIVE_FORMAT, type Reader } from './store.js';

export interface FormatProblem {
  readonly check: string;
  readonly cause: string;
  readonly effect: string;
  readonly next: string;
}

/** `hasPostgres`: whether the caller has MUSTER_POSTGRES_URL. An installation without it has no archive to delay. */
export function formatProblems(readers: readonly Reader[] | undefined, hasPostgres: boolean): FormatProblem[] {
  const isArchiving = hasPostgres || readers?.some(({ formats }) => formats.includes(ARCHIVE_FORMAT)) === true;
  if (!isArchiving) return [];
  const problem = (cause: string, next: string): FormatProblem => ({
    check: 'stored format',
    cause,
    effect: 'finished work is not archived, and stays in Redis',
    next,
  });
  if (readers === undefined)
    return [problem('This Redis user may not list the connected processes (PUBSUB CHANNELS)', 'muster access apply')];
  const unaware = readers.filter(({ formats }) => !formats.includes(ARCHIVE_FORMAT)).map(({ name }) => name);
  if (unaware.length === 0) return [];
  return [
    problem(
      `${list(unaware)} started without MUSTER_POSTGRES_URL`,
      "restart them with this setting; a publisher also needs 'postgres: true' in the roster",
    ),
  ];
}
