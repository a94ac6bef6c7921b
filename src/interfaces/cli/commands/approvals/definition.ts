// Defines the command `muster approvals`.
import { type Command, collect } from '../../program/command.js';

export function registerApprovals(program: Command): void {
  program
    .command('approvals')
    .description('list tasks and session actions awaiting approval, longest wait first')
    .option('--history', 'list past decisions instead, newest first')
    .option('--tenant <name>', 'only the work of this tenant')
    .option('-l, --label <label>', 'only with this label: name=value, or name; may be repeated', collect)
    .option('--source-id <id>', 'only the work that this message id or idempotency key has started')
    .option('-n, --limit <count>', 'maximum number to list (default: 50)')
    .runs(() => import('./approvals.js'), 'approvals');
}
