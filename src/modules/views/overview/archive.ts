// Tells an operator that finished work is not leaving Redis.
import { sum } from '../../../base/counts.js';
import type { OverviewStores } from './ports.js';
import type { ServerProblem } from './server-rules.js';

/** Archiving normally lags by a second or two. */
const TOLERATED_MS = 60_000;

export async function archiveProblems({ archives = [] }: Pick<OverviewStores, 'archives'>): Promise<ServerProblem[]> {
  const counts = await Promise.all(archives.map((archive) => archive.overdue(TOLERATED_MS)));
  const overdue = sum(counts);
  if (overdue === 0) return [];
  return [
    {
      check: 'archive',
      cause: `${overdue.toLocaleString('en-US')} finished ${overdue === 1 ? 'run is' : 'runs are'} overdue for the archive`,
      effect: 'Redis keeps them, and grows',
      next: 'check that a manager runs and reaches PostgreSQL; if the number falls, it is catching up',
    },
  ];
}
