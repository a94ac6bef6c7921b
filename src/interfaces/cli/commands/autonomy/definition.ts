// Defines the command `muster autonomy`.
import type { Command } from '../../program/command.js';

export function registerAutonomy(program: Command): void {
  program
    .command('autonomy')
    .description('show the share of tasks and runs that finished without human intervention')
    .option('-d, --days <count>', 'number of days to cover, including today, at most 30 (default: 7)')
    .runs(() => import('./autonomy.js'), 'autonomy');
}
