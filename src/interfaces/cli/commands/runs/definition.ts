// Defines the command `muster runs`.
import { type Command, collect } from '../../program/command.js';

export function registerRuns(program: Command): void {
  program
    .command('runs')
    .description('list runs, newest first')
    .option(
      '-s, --status <status>',
      'only with this status: open (unfinished), running, completed or failed; may be repeated',
      collect,
    )
    .option('-l, --label <label>', 'only with this label: name=value, or name; may be repeated', collect)
    .option('--source-id <id>', 'only with this message id or idempotency key')
    .option('--tenant <name>', 'only the work of this tenant')
    .option('--no-alone', 'omit standalone tasks')
    .option('-n, --limit <count>', 'maximum number to list (default: 50)')
    .runs(() => import('./runs.js'), 'runs');
}
