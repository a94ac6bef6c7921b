// Defines the most common `muster workflow ...` commands. The others are generated from operations.
import { type Command, collect } from '../../program/command.js';
import { withRootOptions } from '../../program/root-options.js';
import { registerChanges, withRecordOptions } from './change-definitions.js';

export function registerWorkflows(program: Command): void {
  const workflow = program.command('workflow').description('start, inspect and control workflows');
  const module = () => import('./workflow.js');
  const id = 'the id of the workflow';
  const step = "a step, a checkpoint or an entry number, as 'muster workflow steps' shows them; 0 is the beginning";
  workflow
    .command('start')
    .argument(
      '<type>',
      "a workflow capability; 'muster workflow list' shows the available ones until a workflow has been started",
    )
    .argument('[input]', 'the input, as with --input')
    .description('start a workflow; prints its id, or with --wait its result')
    .option('-i, --input <json>', 'the input: JSON, @file, or - for stdin (default: {})')
    .option('-p, --priority <class>', 'P0 (most urgent) to P3, critical to low, or 1-10 (default: P2)')
    .option('--idempotency-key <key>', 'repeating the command with this key returns the same workflow')
    .option('-w, --wait', 'wait for the result and show progress; exit 1 if the workflow failed')
    .option('--wait-timeout <duration>', 'how long to wait (default: 1h)')
    .use(withRootOptions, 'the workflow')
    .runs(module, 'workflowStart');
  workflow
    .command('list')
    .option('--type <name>', 'only this type')
    .option('--tenant <name>', 'only the work of this tenant')
    .option('--status <status>', 'only running, paused, completed or failed workflows')
    .option('--version <version>', 'only this version of the code')
    .option('--release <name>', 'only this release')
    .option('-n, --limit <count>', 'maximum number to list (default: 50)')
    .option('--cursor <place>', 'continue from the cursor printed at the end of the previous page')
    .runs(module, 'workflowList');
  workflow
    .command('show')
    .argument('<workflow-id>', id)
    .description('show the state of a workflow and its last steps')
    .runs(module, 'workflowShow');
  workflow
    .command('steps')
    .argument('<workflow-id>', id)
    .option('--all', 'also show the bookkeeping steps of tool calls; --json always includes them')
    .option('-n, --limit <count>', 'maximum number to print (default: 50)')
    .option('--cursor <place>', 'continue from the cursor printed at the end of the previous page')
    .runs(module, 'workflowSteps');
  workflow
    .command('send')
    .argument('<workflow-id>', id)
    .argument('<event>', 'the name of the step that waits for the event')
    .argument('[data]', "the event's data, as with --data")
    .option('-d, --data <json>', "the event's data: JSON, @file, or - for stdin")
    .runs(module, 'workflowSend');
  workflow
    .command('export')
    .description('write workflows with their histories, one JSON document per line')
    .use(withRecordOptions)
    .option(
      '--status <status>',
      'only unfinished, running, waiting, paused, completed, failed or cancelled workflows; may be repeated',
      collect,
    )
    .option('--last <count>', 'only this many of the newest')
    .option('-o, --output <file>', 'write to this file instead of stdout; compressed if it ends with .gz')
    .runs(() => import('./export.js'), 'workflowExport');
  workflow.command('cancel').argument('<workflow-id>', id).runs(module, 'workflowCancel');
  workflow.command('restore').argument('<workflow-id>', id).argument('<step>', step).runs(module, 'workflowRestore');
  workflow
    .command('fork')
    .argument('<workflow-id>', 'the id of the original, which is not changed')
    .argument('<step>', `the last step to keep: ${step}`)
    .option('--version <version>', 'the version of the code that runs the fork (default: the current one)')
    .option(
      '--budget <unit=amount>',
      "a budget for the fork, such as usd=5; may be repeated (default: the original's limits)",
      collect,
    )
    .option('--on-budget-spent <policy>', 'fail (default): tasks die; ask: they wait for an approval of more')
    .option('--idempotency-key <key>', 'repeating the command with this key returns the same fork')
    .option('-w, --wait', 'wait for the result and show progress; exit 1 if the fork failed')
    .option('--wait-timeout <duration>', 'how long to wait (default: 1h)')
    .runs(module, 'workflowFork');
  registerChanges(workflow);
}
