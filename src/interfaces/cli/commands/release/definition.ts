// Defines the commands `muster release ...`.
import { type Command, collect } from '../../program/command.js';

export function registerReleases(program: Command): void {
  const release = program.command('release').description('list, promote and roll back releases, and move their work');
  const module = () => import('./release.js');
  const named = (command: string) => release.command(command).argument('<release>', 'the name of the release');
  const scoped = (command: string) =>
    named(command).option(
      '--capability <name>',
      'only the service that offers this capability (default: all services)',
    );
  release.command('list').printsWith(module, 'releaseList');
  release.command('show').printsWith(module, 'releaseShow');
  scoped('promote')
    .option('--percent <number>', 'its share of new work: 1 to 99 for a canary, or 0 to hold it back (default: 100)')
    .option('--max-extra-failures <points>', 'roll the canary back if it fails more often, by more percentage points')
    .option('--max-duration-ratio <factor>', 'roll it back if its median request takes more times as long')
    .option('--max-cost-ratio <factor>', 'roll it back if a request costs more times as much')
    .option('--min-requests <count>', 'how many requests both releases must have finished first (default: 20)')
    .runs(module, 'releasePromote');
  scoped('rollback')
    .option('--reason <text>', "the reason, shown by 'muster release list'")
    .runs(module, 'releaseRollback');
  named('move')
    .option('--to <release>', 'the target (default: the current release of each capability)')
    .option('--id <task-id>', 'only this task, with its compensation and children; may be repeated', collect)
    .option('--dry-run', 'check the tasks, and move none')
    .option('--force <reason>', 'move without a check; the tasks may repeat or skip effects')
    .option('--code <file>', 'check this Python file, which must be the code of the target; needs --to')
    .option('--python <path>', 'the interpreter for that file (default: the virtual environment, or python3)')
    .runs(module, 'releaseMove');
}
