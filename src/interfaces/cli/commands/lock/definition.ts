// Defines the commands `muster lock ...`. A command without a description inherits its operation's summary.
import type { Command } from '../../program/command.js';

export function registerLocks(program: Command): void {
  const lock = program.command('lock').description('inspect and force-release locks');
  const module = () => import('./lock.js');
  const name = "the name of the lock: '<type>:<id>', such as env:production";
  lock
    .command('list')
    .option('--type <type>', "only locks of this type: 'env' for env:production")
    .option('--agent <id>', 'only locks that this agent or client holds or waits for')
    .option('--task <id>', 'only locks that this task holds or waits for')
    .option('-n, --limit <count>', 'maximum number to list (default: 50)')
    .runs(module, 'lockList');
  lock.command('show').argument('<lock>', name).runs(module, 'lockShow');
  lock
    .command('free')
    .description('force-release a lock, or all locks of an agent or task')
    .argument('[lock]', name)
    .option('--agent <id>', 'free all locks of this agent or client')
    .option('--task <id>', 'free all locks of this task')
    .requiredOption('-r, --reason <text>', 'the reason, for the holder and the journal')
    .runs(module, 'lockFree');
}
