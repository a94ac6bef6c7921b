// Defines the command `muster topology apply`.
import type { Command } from 'commander';
import { collect, withAction } from '../../program/command.js';

export function registerTopology(program: Command): void {
  withAction(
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
      ),
    async () => (await import('../../runtime/setup-step.js')).setupStep((await import('./topology.js')).topologyApply),
  );
}
