// Defines the command `muster ask`.
import { type Command, collect } from '../../program/command.js';
import { withRootOptions } from '../../program/root-options.js';

export function registerAsk(program: Command): void {
  program
    .command('ask')
    .argument('[request]', 'what to do, in plain language')
    .description('have a language model plan a request, then approve and run the plan; exit 1 unless it completed')
    .option('-y, --yes', 'approve every plan without a prompt, including new plans after a failure')
    .option('--dry-run', 'print the plan without running it')
    .option('-c, --capability <name>', 'a capability that plans may use; may be repeated (default: all)', collect)
    .option('--max-replans <count>', 'the maximum number of new plans after a task has failed, 0 to 5 (default: 2)')
    .option('--resume <id>', 'follow an earlier request instead, and show and answer its plan')
    .option('--wait-timeout <duration>', 'how long to wait (default: 1h)')
    .use(withRootOptions, 'the request')
    .runs(() => import('./ask.js'), 'ask');
}
