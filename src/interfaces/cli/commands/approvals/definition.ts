// Defines the command `muster approvals`.
import type { Command } from '../../program/command.js';

export function registerApprovals(program: Command): void {
  program
    .command('approvals')
    .description('list tasks and session actions awaiting approval, longest wait first')
    .option('--history', 'list past decisions instead, newest first')
    .option('--tenant <name>', 'only the work of this tenant')
    .option('-n, --limit <count>', 'maximum number to list (default: 50)')
    .runs(() => import('./approvals.js'), 'approvals');
}
