// Defines the commands `muster trigger ...`. A command without a description inherits its operation's summary.
import { type Command, collect } from '../../program/command.js';
import { withRootOptions } from '../../program/root-options.js';

export function registerTriggers(program: Command): void {
  const trigger = program.command('trigger').description('start work on failures, webhooks, events or messages');
  const module = () => import('./trigger.js');
  trigger
    .command('set')
    .argument('<name>', 'the name of the trigger')
    .option('-c, --capability <name>', 'the capability of the task to submit')
    .option('--pattern <name>', 'instead of --capability: a built-in pattern to run')
    .option('--webhook <format>', 'fire on signed deliveries to /hooks/NAME: github, gitlab, stripe, slack or standard')
    .option(
      '--secret-env <variable>',
      "the API's variable with the webhook's secret; repeat it for a rotation",
      collect,
    )
    .option('--type <type>', 'accept only this event type, such as pull_request; may be repeated', collect)
    .option('--same-body <outcome>', 'for a known GitHub body with a new delivery id: start or duplicate')
    .option('--trusted', 'do not mark the work of the webhook or queue as untrusted')
    .option('--topic <topic>', "fire on the events of a topic; '*' is one word, '#' any number")
    .option('--queue <name>', "fire on the messages in another application's existing queue")
    .option('--id <template>', 'with --queue: the id that identifies duplicates (default: the message_id)')
    .option('--match <filter>', 'JSON with paths and their values, or a condition with templates')
    .option('--unmatched <action>', 'with --queue and --match: dead_letter (default) or drop the other messages')
    .option('--send <json>', 'send to a running workflow of --capability instead of starting one')
    .option('--reply', "with --queue: send the outcome to the message's reply_to")
    .option('--reply-to <destination>', 'send the outcome to this granted queue, or to exchange:NAME/KEY')
    .option('--reply-body <template>', 'the body of the reply: JSON, or text with --reply-type')
    .option('--reply-type <type>', 'the content type of --reply-body (default: application/json)')
    .option('--most-per-minute <count>', 'the rate limit of a webhook, topic or queue (default: 600)')
    .option('--url <url>', 'a URL that managers poll; any status outside 200 to 299 is a failure')
    .option('--fails <count>', 'fire after this many consecutive failures (default: 3)')
    .option('--every <duration>', 'the polling interval (default: 10s)')
    .option('--failing <capability>', 'instead of --url: a capability whose failure rate is monitored')
    .option('--percent <number>', 'fire when more than this percentage of attempts failed (default: 20)')
    .option('--within <duration>', 'the measurement window, 1m to 1h (default: 5m)')
    .option('--at-least <count>', 'minimum number of attempts in the window (default: 10)')
    .option('-i, --input <json>', 'the input of the task: JSON, @file, or - for stdin (default: {}, or the event)')
    .option(
      '-p, --priority <class>',
      "P0 (most urgent) to P3, critical to low, 1-10, or a template (default: the message's, or P2)",
    )
    .option('--expiration <duration>', 'do not start a task after it has waited this long')
    .option('--order-key <key>', 'run each task after all earlier tasks with this key have finished')
    .option('--requires <tag>', 'run the tasks only on agents with this tag; may be repeated', collect)
    .option('--lock <name>', 'a lock that the task needs; may hold templates and be repeated', collect)
    .option('--limit <key>', 'a limit to apply; may hold templates and be repeated', collect)
    .option('--unique <key>', 'start nothing while an unfinished task has this key; may hold templates')
    .option(
      '--unique-for <span>',
      'how long the key stays unique: until_started, until_finished (default), or a duration',
    )
    .option('--unique-replace', 'with --unique: cancel the task that has the key, and start when it has stopped')
    .option('--debounce <duration>', 'with --unique: start this long after the latest delivery, with its input')
    .option('--max-wait <duration>', 'with --debounce: the maximum delay after the first delivery')
    .option('--most-per-hour <count>', 'stop the trigger after this many tasks in an hour (default: 3)')
    .use(withRootOptions, 'each task')
    .runs(module, 'triggerSet');
  trigger.command('list').runs(module, 'triggerList');
  trigger.command('show').printsWith(module, 'triggerShow');
  trigger
    .command('test')
    .argument('<name>', 'the name of the trigger')
    .argument('<file>', 'the JSON body of a webhook or message, the data of an event, or - for stdin')
    .option('--type <type>', "GitHub's event type, or the topic (default: the trigger's first)")
    .option('--delivery <json>', "for a queue: the message's headers, properties, routing_key and exchange")
    .runs(module, 'triggerTest');
}
