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
  const isArchiving = hasPostgres || readers?.some(({ format = 0 }) => format >= ARCHIVE_FORMAT) === true;
  if (!isArchiving) return [];
  const problem = (cause: string, next: string): FormatProblem => ({
    check: 'stored format',
    cause,
    effect: 'finished work is not archived, and stays in Redis',
    next,
  });
  if (readers === undefined)
    return [problem('This Redis user may not list the connected processes (PUBSUB CHANNELS)', 'muster access apply')];
  const older = readers.filter(({ format }) => format === undefined).map(({ name }) => name);
  const unaware = readers.filter(({ format = ARCHIVE_FORMAT }) => format < ARCHIVE_FORMAT).map(({ name }) => name);
  const problems: FormatProblem[] = [];
  if (older.length > 0)
    problems.push(problem(`${list(older)} ${older.length === 1 ? 'runs' : 'run'} an earlier version`, 'upgrade them'));
  if (unaware.length > 0)
    problems.push(
      problem(
        `${list(unaware)} started without MUSTER_POSTGRES_URL`,
        "restart them with this setting; a publisher also needs 'postgres: true' in the roster",
      ),
    );
  return problems;
}
