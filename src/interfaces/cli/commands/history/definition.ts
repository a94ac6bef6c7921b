// Defines the command `muster history`.
import { type Command, collect } from '../../program/command.js';

export function registerHistory(program: Command): void {
  program
    .command('history [id]')
    .description('tell what has happened to a task, run, workflow or label, and what is still open')
    .option(
      '-l, --label <label>',
      'instead of an id: all work with this label, as name=value; may be repeated',
      collect,
    )
    .option('--since <time>', 'with --label: only work submitted since this time: a duration such as 2d, or ISO 8601')
    .option('--tenant <name>', 'only the work of this tenant')
    .option('-n, --limit <count>', 'maximum number of tasks (default: 500)')
    .addHelpText('after', '\nThe id may also be a message id or an idempotency key.')
    .runs(() => import('./history.js'), 'history');
}
