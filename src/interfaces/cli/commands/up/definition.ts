/** Defines the command `muster up`. */
import { Option } from 'commander';
import type { Command } from '../../program/command.js';

export function registerUp(program: Command): void {
  program
    .command('up')
    .description('start RabbitMQ, Redis, a manager and the HTTP API for this folder, until Ctrl-C')
    .option('--agents', 'also start the sample agents')
    .option('--postgres', 'also start PostgreSQL, now and whenever this folder is started again')
    // Has no effect, since `muster up` always runs in the foreground. Accepted because service files often have it.
    .addOption(new Option('--foreground').hideHelp())
    .addHelpText(
      'after',
      '\nKeeps its data in ./.muster/data, and writes the addresses to ./.muster/env.json, where commands in other terminals find them.' +
        '\nCrashed processes are reported and restarted.' +
        '\nIf AMQP_URL and REDIS_URL are set, it uses those servers and starts none. The same applies to MUSTER_POSTGRES_URL.',
    )
    .runs(() => import('./up.js'), 'up');
}
