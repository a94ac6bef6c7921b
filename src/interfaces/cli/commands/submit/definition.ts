// Defines the command `muster submit`.

import { type Command, collect } from '../../program/command.js';
import { withRootOptions } from '../../program/root-options.js';

export function registerSubmit(program: Command): void {
  program
    .command('submit')
    .argument('<capability>', 'the capability that an agent must offer')
    .argument('[input]', 'the input, as with --input')
    .description('submit a task; prints its id, or with --wait its result')
    .option('-i, --input <json>', 'the input: JSON, @file, or - for stdin (default: {})')
    .option('-p, --priority <class>', 'P0 (most urgent) to P3, critical to low, or 1-10 (default: P2)')
    .option('-a, --after <id>', 'wait for this task and join its run; may be repeated', collect)
    .option('-k, --key <name>', "the task's name within the run it joins")
    .option('--idempotency-key <key>', 'repeating the command with this key and input returns the same task')
    .option('--unique <key>', 'if an unfinished task of this capability has the same key, return that one instead')
    .option(
      '--unique-for <span>',
      'how long the key stays unique: until_started, until_finished (default), or a duration',
    )
    .option('--unique-replace', 'with --unique: cancel the task that has the key, and start when it has stopped')
    .option('--debounce <duration>', 'with --unique: start this long after the latest submission, with its input')
    .option('--max-wait <duration>', 'with --debounce: the maximum delay after the first submission')
    .option('--order-key <key>', 'run after all earlier tasks with this key have finished')
    .option('--timeout <duration>', 'timeout per attempt, such as 60s')
    .option('--deadline <moment>', 'do not run the task after this time: ISO 8601, or a duration from now')
    .option('--expiration <duration>', 'do not start the task after it has waited this long')
    .option('--delay <duration>', 'wait this long before running the task')
    .option('--max-attempts <count>', 'maximum attempts, including the first (default: 3)')
    .option('--retry-base <duration>', 'maximum backoff before the second attempt (default: 1s)')
    .option('--retry-factor <number>', 'backoff multiplier per failure (default: 2)')
    .option('--retry-cap <duration>', 'maximum backoff between attempts (default: 5m)')
    .option('--retry-on <code>', 'retry after this error even if it is not retryable; may be repeated', collect)
    .option('--never-retry <code>', 'never retry after this error; may be repeated', collect)
    .option('--max-rate-limited <count>', 'rate-limit responses that cost no attempt (default: 50)')
    .option('--pause-limit <key>', 'the limit to pause after a rate-limit response')
    .option('--agent <id>', 'run the task only on this agent')
    .option('--requires <tag>', 'run the task only on an agent with this tag; may be repeated', collect)
    .option(
      '--limit <key>',
      "a limit to apply, with a weight as openai=1200; may be repeated; see 'muster limit set'",
      collect,
    )
    .option('--lock <name>', 'a lock to acquire before starting, such as db:orders; may be repeated', collect)
    .option('--parent <id>', 'submit a child of this task, which shares its budget and labels')
    .option('--step <name>', "the task's name in its tree")
    .option('--detached', 'keep the task running when the tree above it is cancelled')
    .option('--least-connections', 'route the task to the least loaded free agent')
    .option('--approval', "hold the task until 'muster task approve'")
    .option('--risk <number>', "with --approval: the risk, from 0 to 1; see 'muster autonomy allow'")
    .option('-w, --wait', 'wait for the task and print its result; exit 1 if it did not complete')
    .option('--stream', 'like --wait, but print what the task emits; the result is printed only if it emits nothing')
    .option('--wait-timeout <duration>', 'how long to wait (default: 5m)')
    .use(withRootOptions, 'the task')
    .runs(() => import('./submit.js'), 'submit');
}
