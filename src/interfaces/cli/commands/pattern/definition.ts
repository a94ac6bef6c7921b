// Defines the commands `muster pattern ...`.
import type { Command } from '../../program/command.js';
import { withRootOptions } from '../../program/root-options.js';

export function registerPatterns(program: Command): void {
  const pattern = program.command('pattern').description('run multi-agent patterns defined in YAML');
  const module = () => import('./pattern.js');
  const which = "a built-in pattern's name, a YAML file, or - for stdin";
  pattern.command('list').description('list the built-in patterns').runs(module, 'patternList');
  pattern
    .command('show')
    .argument('<pattern>', which)
    .description('print a pattern, for example as a template')
    .runs(module, 'patternShow');
  pattern
    .command('check')
    .argument('<pattern>', which)
    .description('check that a pattern is valid and cannot deadlock')
    .runs(module, 'patternCheck');
  pattern
    .command('run')
    .argument('<pattern>', which)
    .argument('[input]', 'its input, as with --input')
    .description('run a pattern; prints the id of its workflow, or with --wait its result')
    .option('-i, --input <json>', 'its input: JSON, @file, or - for stdin (default: {})')
    .option('-w, --wait', 'wait for the result; exit 1 if it failed')
    .option('--wait-timeout <duration>', 'how long to wait (default: 1h)')
    .use(withRootOptions, 'the workflow')
    .runs(module, 'patternRun');
}
