// Defines the `muster session ...` commands that have custom output. The others are generated from operations.
import type { Command } from '../../program/command.js';

export function registerSessions(program: Command): void {
  const session = program.command('session').description('follow shared investigations and decide on proposed actions');
  const module = () => import('./session.js');
  const cursor = 'continue from the cursor printed at the end of the previous page';
  session
    .command('list')
    .option('-n, --limit <count>', 'maximum number to list (default: 50)')
    .option('--cursor <place>', cursor)
    .runs(module, 'sessionList');
  session.command('show').printsWith(module, 'sessionShow');
  session
    .command('findings')
    .argument('<session-id>', 'the id of the session')
    .option('-c, --category <name>', 'only observation, hypothesis or conclusion')
    .option('-n, --limit <count>', 'maximum number to print (default: 50)')
    .option('--cursor <place>', cursor)
    .runs(module, 'sessionFindings');
}
