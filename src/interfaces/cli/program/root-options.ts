// Declares the options of commands that start a tree of tasks. input/task-options.ts reads them.
import { type Command, collect } from './command.js';

/** `what`: the root, such as 'the workflow'. */
export const withRootOptions = (command: Command, what: string): Command =>
  command
    .option('--tenant <name>', `the tenant of ${what} and its descendants`)
    .option(
      '--budget <unit=amount>',
      `a budget for ${what} and its descendants, such as usd=5; may be repeated`,
      collect,
    )
    .option('--on-budget-spent <policy>', 'fail (default): tasks die; ask: they wait for an approval of more')
    .option('-l, --label <name=value>', `a label of ${what} and its descendants; may be repeated`, collect);
