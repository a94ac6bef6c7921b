// Defines the commands `muster task ...`.
import { type Command, collect } from '../../program/command.js';

/** Without --run, which takes no value in `task cancel`. */
const withFilters = (command: Command): Command =>
  command
    .option('-s, --state <state>', 'only in this state; may be repeated or comma-separated', collect)
    .option('--status <state>', 'the same as --state', collect)
    .option('-c, --capability <name>', 'only this capability')
    .option('--id <id>', 'only this task; may be repeated', collect)
    .option('--source-id <id>', 'only with this message id or idempotency key')
    .option('--root <id>', 'only this tree: the id of its root or of any member')
    .option('--parent <id>', 'only tasks that this task submitted')
    .option('-l, --label <label>', 'only with this label: name=value, or name; may be repeated', collect)
    .option('--tenant <name>', 'only the work of this tenant')
    .option('--since <age>', 'only submitted since this time: a duration such as 2h, or ISO 8601')
    .option('--until <age>', 'only submitted up to this time')
    .option('-a, --agent <id>', 'only tasks that this agent is running or ran last')
    .option('--assigned-to <agent>', 'only tasks that are addressed to this agent')
    .option('--pinned-to <release>', 'only tasks that are pinned to this release')
    .option('--requires <tag>', 'only tasks that require this tag; may be repeated', collect)
    .option('--search <text>', 'only with this text in the id, the capability or the error');

const inBulk = (command: Command): Command =>
  withFilters(command)
    .option('--all', 'every task; required if there is no filter')
    .option('-n, --limit <count>', 'change at most this many tasks')
    .option('--dry-run', 'show what would happen, and change nothing')
    .option('-y, --yes', 'do not ask for confirmation');

const asRepair = (command: Command): Command =>
  inBulk(command).option('--reason <text>', 'the reason, for the journal');

const asDecision = (command: Command): Command =>
  inBulk(command)
    .argument('[id]', 'a task; omit it to select by filter, and see the questions first')
    .option('-r, --run <id>', 'only this run, or this standalone task');

export function registerTasks(program: Command): void {
  const task = program.command('task').description('inspect, cancel and approve tasks and runs');
  const module = () => import('./task.js');
  task
    .command('list')
    .use(withFilters)
    .description('list tasks, newest runs first')
    .option('-r, --run <id>', 'only this run')
    .option('-n, --limit <count>', 'maximum number to list (default: 50)')
    .runs(module, 'taskList');
  task
    .command('ready')
    .description('list ready tasks that no agent has started, most urgent first')
    .option('-l, --label <label>', 'only with this label: name=value, or name; may be repeated', collect)
    .option('-n, --limit <count>', 'maximum number to list (default: 50)')
    .runs(module, 'taskReady');
  task
    .command('show')
    .argument('<id>', 'a task, a run, or the id of its message or its idempotency key')
    .description('show all details of a task, or a run and its tasks')
    .option('--tenant <name>', 'the tenant whose message id or idempotency key is meant')
    .option('-t, --trace', 'show how long each task of the run waited and ran, as a chart')
    .option('--summary', 'count the tasks of the run by capability and state')
    .runs(module, 'taskShow');
  task
    .command('tree')
    .argument('<id>', 'any task or run of the tree')
    .description('draw the tree of tasks that one submission caused, with their states, durations and costs')
    .option('--all', 'list every task, instead of folding large fan-outs; implied by --json')
    .runs(() => import('./tree.js'), 'taskTree');
  task
    .command('artifacts')
    .argument('<id>', 'a task')
    .argument('[name]', 'save the artifact with this name')
    .description('list the files that a task has stored, or save one')
    .option('-o, --output <file>', 'a new file, or - for stdout (default: the name of the artifact)')
    .runs(() => import('./artifacts.js'), 'taskArtifacts');
  task
    .command('stream')
    .argument('<id>', 'a task, or with --tree a run')
    .description('print what a task emits until it ends; exit 1 if it did not complete')
    .option('--tree', 'also print what its descendants emit')
    .option('--after <cursor>', 'start after this entry; --json prints the cursors')
    .runs(() => import('./stream.js'), 'taskStream');
  task
    .command('why')
    .argument('<id>', 'a task, a run, or the id of its message or its idempotency key')
    .description('explain in one sentence why a task is waiting, is running or has failed')
    .option('--tenant <name>', 'the tenant whose message id or idempotency key is meant')
    .runs(module, 'taskWhy');
  task
    .command('try')
    .summary('run a stored task on local code, and change nothing in the installation')
    .description(
      "run a stored task once on a file's code, in memory, with its input and its dependencies' results; exit 1 if it fails or keeps waiting. Nothing changes in the installation, but the code's calls to other services are real",
    )
    .argument('<id>', 'a task, or the id of its message or its idempotency key')
    .argument('<file>', "the code, as for 'muster agent run', or a Python file with an Agent")
    .option('--approve', 'give every approval that the code requests')
    .option('--tenant <name>', 'the tenant whose message id or idempotency key is meant')
    .option('--python <path>', 'the interpreter for a Python file (default: the virtual environment, or python3)')
    .runs(() => import('./try.js'), 'taskTry');
  task
    .command('logs')
    .argument('<id>', 'a task, or a run')
    .description('print the lines that the handler of a task has logged')
    .option('-f, --follow', 'print new lines until the task or tree has ended')
    .option('--tree', 'include its descendants')
    .option('--level <level>', 'only this level and above: debug, info, warn or error')
    .option('--after <cursor>', 'only after the line with this cursor, which --json prints')
    .runs(() => import('./logs.js'), 'taskLogs');
  task
    .command('cancel')
    .use(asRepair)
    .argument('[id]', 'a task or a run; omit it to select by filter')
    .description(
      'cancel a task, a run, or all that match a filter, with their descendants; dependents follow their failure rules',
    )
    .option('--tree', 'succeed if the task has finished')
    .option('--run', 'cancel all unfinished tasks of its run, and their descendants')
    .runs(() => import('./repair.js'), 'taskCancel');
  task
    .command('move')
    .use(asRepair)
    .description('move the unstarted tasks that match a filter to another capability')
    .option('-r, --run <id>', 'only this run, or this standalone task')
    .requiredOption('--to <capability>', 'the new capability')
    .runs(() => import('./repair.js'), 'taskMove');
  task
    .command('run-now')
    .use(asRepair)
    .description('end the delay of the scheduled and retrying tasks that match a filter')
    .option('-r, --run <id>', 'only this run, or this standalone task')
    .runs(() => import('./repair.js'), 'taskRunNow');
  task
    .command('priority')
    .argument('<id>', 'a task or a run')
    .argument('<priority>', 'P0 to P3, critical, high, medium, low, or 1 to 10')
    .description('change the priority of a task that has not started or is between attempts, or of a whole run')
    .runs(module, 'taskPriority');
  task
    .command('skip')
    .argument('<id>', 'an unfinished or dead task')
    .description('skip a task; its dependents run without its result, and its run does not fail')
    .requiredOption('--reason <text>', 'the reason, for the task and the journal')
    .runs(() => import('./resolve.js'), 'taskSkip');
  task
    .command('complete')
    .argument('<id>', 'an unfinished or dead task')
    .description('complete a task with a result, in place of its handler')
    .requiredOption('--result <json>', 'the result: JSON, @file, or - for stdin')
    .requiredOption('--reason <text>', 'the reason, for the journal')
    .runs(() => import('./resolve.js'), 'taskComplete');
  task
    .command('approve')
    .use(asDecision)
    .description('approve a task that is awaiting approval, or all that match a filter')
    .option('--key <text>', 'only the approval that the handler requested with this key')
    .option('--note <text>', 'a comment, recorded in the journal and in the decision')
    .option('--data <json>', 'data that the handler requested: JSON, @file, or - for stdin')
    .option('--question <text>', 'only if its handler still asks this question')
    .runs(() => import('./decide.js'), 'taskApprove');
  task
    .command('refuse')
    .use(asDecision)
    .description('refuse an approval; the task is cancelled, or its handler continues without the approval')
    .requiredOption('--reason <text>', 'the reason, for the task and the journal')
    .option('--key <text>', 'only the approval that the handler requested with this key')
    .option('--question <text>', 'only if its handler still asks this question')
    .runs(() => import('./decide.js'), 'taskRefuse');
}
