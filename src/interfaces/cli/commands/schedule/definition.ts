// Defines the commands `muster schedule ...`.
import { type Command, collect } from '../../program/command.js';
import { withRootOptions } from '../../program/root-options.js';

export function registerSchedules(program: Command): void {
  const schedule = program.command('schedule').description('submit tasks on a cron schedule or at an interval');
  const module = () => import('./schedule.js');
  schedule
    .command('add')
    .argument('<name>', "the schedule's name, which prefixes its task ids")
    .description('create a schedule; managers submit its tasks')
    .requiredOption('-c, --capability <name>', 'the capability that an agent must offer')
    .option('--cron <expression>', "'minute hour day month weekday', or with seconds as a first field, or '@daily'")
    .option('--every <duration>', 'an interval instead of --cron, such as 15m, counted from now')
    .option('--tz <zone>', 'the time zone of --cron, such as Europe/Berlin (default: UTC)')
    .option('-i, --input <json>', 'the input: JSON, @file, or - for stdin (default: {})')
    .option('-p, --priority <class>', 'P0 (most urgent) to P3, critical to low, or 1-10 (default: P2)')
    .option(
      '--overlap <policy>',
      'what to do if the previous task is unfinished: skip (default), allow, cancel_previous or queue',
    )
    .option(
      '--catch-up <policy>',
      'which occurrences missed while no manager ran to submit: none, last (default), all, or all:20 for the last 20',
    )
    .option('--jitter <duration>', 'delay each task by a random time up to this duration')
    .option('--order-key <key>', 'run each task after all earlier tasks with this key have finished')
    .option('--expiration <duration>', 'do not start a task after it has waited this long')
    .option('--timeout <duration>', 'timeout per attempt, such as 60s')
    .option('--max-attempts <count>', 'maximum attempts per task (default: 3)')
    .option('--agent <id>', 'run the tasks only on this agent')
    .option('--requires <tag>', 'run the tasks only on agents with this tag; may be repeated', collect)
    .option('--replace', 'replace an existing schedule of this name, keeping its counters')
    .use(withRootOptions, 'each task')
    .runs(module, 'scheduleAdd');
  schedule
    .command('list')
    .description('list schedules by name')
    .option('--tenant <name>', 'only the work of this tenant')
    .runs(module, 'scheduleList');
  schedule
    .command('show')
    .argument('<name>')
    .description('show all details of a schedule and its next occurrences')
    .option('-n, --next <count>', 'number of occurrences to show (default: 5)')
    .runs(module, 'scheduleShow');
  schedule
    .command('pause')
    .argument('<name>')
    .description("stop submitting a schedule's tasks")
    .runs(module, 'schedulePause');
  schedule
    .command('resume')
    .argument('<name>')
    .description('resume a schedule from its next occurrence')
    .runs(module, 'scheduleResume');
  schedule
    .command('run')
    .argument('<name>')
    .description("submit a schedule's task now and print its id")
    .option('--idempotency-key <key>', 'repeating the command with this key returns the same task')
    .runs(module, 'scheduleRun');
  schedule
    .command('remove')
    .argument('<name>')
    .description('delete a schedule, keeping tasks that were already submitted')
    .runs(module, 'scheduleRemove');
}
