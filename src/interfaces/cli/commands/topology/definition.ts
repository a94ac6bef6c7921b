// Defines the command `muster topology apply`.
import { type Command, collect } from '../../program/command.js';

export function registerTopology(program: Command): void {
  program
    .command('topology')
    .description('manage RabbitMQ exchanges and queues')
    .command('apply')
    .description(
      'declare the exchanges and queues that Muster and its agents need; fails if one exists with different settings',
    )
    .option(
      '-c, --capability <name>',
      "also declare this capability's queues, even if no agent offers it; may be repeated",
      collect,
    )
    .option(
      '--agents <file>',
      "also declare the queues and inboxes of the agents in this file; see 'muster access apply'",
    )
    .runs(() => import('./topology.js'), 'topologyApply');
}
