// Defines the command `muster status`.
import type { Command } from '../../program/command.js';

export function registerStatus(program: Command): void {
  program
    .command('status')
    .description("show problems that need attention, the commands that fix them, and the fleet's load")
    .runs(() => import('./status.js'), 'status');
}
