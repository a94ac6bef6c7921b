// Defines the command `muster status`.
import type { Command } from 'commander';
import { withAction } from '../../program/command.js';

export function registerStatus(program: Command): void {
  withAction(
    program
      .command('status')
      .description("show problems that need attention, the commands that fix them, and the fleet's load"),
    async () => (await import('./status.js')).status,
  );
}
