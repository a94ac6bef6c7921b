// Defines the command `muster open`.
import type { Command } from '../../program/command.js';

export function registerOpen(program: Command): void {
  program
    .command('open')
    .argument('[id]', 'a run or a task to show')
    .description('open the dashboard in a browser and print its URL')
    .option('--print', 'only print the URL')
    .runs(() => import('./open.js'), 'open');
}
