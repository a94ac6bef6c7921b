// Defines `muster workflow check` and `muster workflow rehearse`.
import { type Command, collect } from '../../program/command.js';

/** Declares the options that select workflows, which `muster workflow export` also has. records.ts reads them. */
export const withRecordOptions = (command: Command): Command =>
  command
    .option('--from <path>', 'read an export instead of the servers: a file, a directory, or - for stdin')
    .option('--api <url>', 'read through the HTTP API, with the key in MUSTER_API_KEY')
    .option('--type <name>', 'only this type; may be repeated', collect)
    .option('--tenant <name>', 'only the work of this tenant')
    .option('--id <workflow-id>', 'only this workflow; may be repeated', collect);

export function registerChanges(workflow: Command): void {
  workflow
    .command('check')
    .summary('check whether new code can continue the unfinished workflows')
    .description(
      "run a file's code against the histories of unfinished workflows; exit 1 if it is not safe to deploy. No step runs, but code outside steps does run",
    )
    .argument('<file>', "the new code, as for 'muster agent run', or a Python file with an Agent")
    .use(withRecordOptions)
    .option('--release <name>', 'also check the work that is pinned to this release (default: MUSTER_RELEASE)')
    .option('--complete', 'also exit 1 if any work could not be checked')
    .option(
      '--list',
      'also print every workflow that has a finding or was checked only in part; with --json, one per line before the report',
    )
    .option('--python <path>', 'the interpreter for a Python file (default: the virtual environment, or python3)')
    .runs(() => import('./check.js'), 'workflowCheck');
  const share = 'a count, or a percentage such as 5%';
  workflow
    .command('rehearse')
    .summary('run new code on recorded requests, and compare its actions and cost')
    .description(
      "run a file's code on the requests of completed workflows, and compare its actions and cost with the records. Changed model calls are live and cost money. No step or tool runs, but code outside steps does run",
    )
    .argument('<file>', "the new code, as for 'muster agent run'")
    .requiredOption(
      '--budget <unit=amount>',
      'required: the most that all model calls may cost, such as usd=5; may be repeated',
      collect,
    )
    .option('--last <count>', 'how many of the newest requests (default: 100)')
    .use(withRecordOptions)
    .option('--baseline <file>', "also run the old code, to show the model's own variation")
    .option('--score <file>', "a module whose default export, or export 'score', rates an execution")
    .option(
      '--ignore <tool.field>',
      "an input field that may differ, such as 'refund.reason'; may be repeated",
      collect,
    )
    .option('--concurrency <count>', 'how many cases run concurrently (default: 4)')
    .option('--html <file>', 'also write a page that shows old and new side by side')
    .option('--max-refused <cases>', `exit 1 if more cases propose what a person refused: ${share}`)
    .option('--max-different <cases>', `exit 1 if more cases take different actions: ${share}`)
    .option('--max-failed <cases>', `exit 1 if more cases fail: ${share} (default with another threshold: 0)`)
    .option('--max-cost-change <percent>', 'exit 1 if the cost rises by more; -20 requires a saving of 20 %')
    .option('--min-score <number>', 'exit 1 if the mean score is lower')
    .runs(() => import('./rehearse.js'), 'workflowRehearse');
}
