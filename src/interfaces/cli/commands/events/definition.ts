// Defines the command `muster events`.
import type { Command } from '../../program/command.js';

export function registerEvents(program: Command): void {
  program
    .command('events')
    .argument('[pattern]', "event names, such as 'task.*': '*' matches one word, '#' any number (default: all)")
    .description('print events as they happen, until Ctrl-C')
    .option('--root <id>', 'only events of the tree that this task or run belongs to')
    .option('-n, --count <number>', 'stop after this many events')
    .option(
      '--after <id>',
      'first print the stored events after this id, or all with 0. Events are stored only while an API is running',
    )
    .runs(() => import('./events.js'), 'events');
}
