// Defines the commands `muster queue ...`.
import type { Command } from 'commander';
import { withAction } from '../../program/command.js';

export function registerQueues(program: Command): void {
  const queue = program.command('queue').description('inspect, pause and resume capability queues');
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
}
