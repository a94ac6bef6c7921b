// Defines the commands `muster queue ...`.
import type { Command } from 'commander';
import { withAction } from '../../program/command.js';

export function registerQueues(program: Command): void {
  const queue = program.command('queue').description('inspect, pause, resume and cap capability queues');
  const module = () => import('./queue.js');
  withAction(
    queue
      .command('list')
      .description('list ready tasks, messages in RabbitMQ and consumers, for each capability and priority'),
    async () => (await module()).queueList,
  );
  withAction(
    queue
      .command('pause')
      .argument('<capability>')
      .description('stop starting tasks of a capability')
      .option('--reason <text>', "the reason, shown by 'muster queue list', 'muster task why' and 'muster status'"),
    async () => (await module()).queuePause,
  );
  withAction(
    queue.command('resume').argument('<capability>').description('resume starting tasks of a capability'),
    async () => (await module()).queueResume,
  );
  const caps = () => import('./caps.js');
  const NAME = 'capability:NAME or tenant:NAME';
  withAction(
    queue
      .command('cap')
      .argument('<name>', NAME)
      .argument('<max>', 'the number of waiting tasks from which new work is refused')
      .description('cap the backlog of a capability or a tenant'),
    async () => (await caps()).queueCap,
  );
  withAction(
    queue.command('uncap').argument('<name>', NAME).description('remove a cap'),
    async () => (await caps()).queueUncap,
  );
  withAction(
    queue.command('caps').description('list the caps, with their waiting tasks'),
    async () => (await caps()).queueCaps,
  );
}
