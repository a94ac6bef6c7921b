// Defines the command `muster erase`.
import { type Command, collect } from '../../program/command.js';

export function registerErase(program: Command): void {
  program
    .command('erase')
    .description('permanently delete a finished tree with all its data, or all trees with some labels')
    .argument('[id]', 'the task, run or workflow at the top of the tree')
    .option('-l, --label <label>', 'every tree with this label: name=value; may be repeated', collect)
    .option('--dry-run', 'only show what would be erased')
    .option('-y, --yes', 'do not ask for confirmation')
    .runs(() => import('./erase.js'), 'erase');
}
