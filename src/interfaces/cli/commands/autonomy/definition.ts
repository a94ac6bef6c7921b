// Defines the command `muster autonomy`.
import type { Command } from 'commander';
import { withAction } from '../../program/command.js';

export function registerAutonomy(program: Command): void {
  withAction(
    program
      .command('autonomy')
      .description('show the share of tasks and runs that finished without human intervention')
      .option('-d, --days <count>', 'number of days to cover, including today, at most 30 (default: 7)'),
    async () => (await import('./autonomy.js')).autonomy,
  );
}
