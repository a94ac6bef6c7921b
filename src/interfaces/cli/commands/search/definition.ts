// Defines the command `muster search`.
import type { Command } from '../../program/command.js';

export function registerSearch(program: Command): void {
  program
    .command('search')
    .description('list and search the tasks, runs and workflows that no handler submitted, newest first')
    .argument(
      '[terms...]',
      'text, state:failed, label:team=a, capability:NAME, tenant:NAME, since:1h or until:2026-01-02',
    )
    .option('--tenant <name>', 'only the work of this tenant')
    .option('-n, --limit <count>', 'maximum number to list (default: 50)')
    .runs(() => import('./search.js'), 'search');
}
