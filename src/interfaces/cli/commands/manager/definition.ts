// Defines the command `muster manager`.
import type { Command } from '../../program/command.js';

export function registerManager(program: Command): void {
  program
    .command('manager')
    .description('run a manager until Ctrl-C; any number of instances can run')
    .option('--metrics-port <port>', 'serve /metrics on this port; 0 disables it')
    .runs(() => import('./manager.js'), 'manager');
}
