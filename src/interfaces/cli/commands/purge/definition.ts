// Defines the command `muster purge`.
import type { Command } from '../../program/command.js';

export function registerPurge(program: Command): void {
  program
    .command('purge')
    .description('permanently delete work that finished before a time, with its results, output and events')
    .requiredOption('--before <time>', 'an age such as 7d, a date in UTC such as 2026-01-31, an ISO 8601 time, or now')
    .option('--dry-run', 'only count what would be deleted')
    .runs(() => import('./purge.js'), 'purge');
}
