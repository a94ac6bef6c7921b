// Defines the commands `muster queue ...`.
import type { Command } from '../../program/command.js';

export function registerQueues(program: Command): void {
  const queue = program.command('queue').description('inspect, pause, resume and cap capability queues');
  const module = () => import('./queue.js');
  queue
    .command('list')
    .description('list ready tasks, messages in RabbitMQ and consumers, for each capability and priority')
    .runs(module, 'queueList');
  queue
    .command('pause')
    .argument('<capability>')
    .description('stop starting tasks of a capability')
    .option('--reason <text>', "the reason, shown by 'muster queue list', 'muster task why' and 'muster status'")
    .runs(module, 'queuePause');
  queue
    .command('resume')
    .argument('<capability>')
    .description('resume starting tasks of a capability')
    .runs(module, 'queueResume');
  const caps = () => import('./caps.js');
  const NAME = 'capability:NAME or tenant:NAME';
  queue
    .command('cap')
    .argument('<name>', NAME)
    .argument('<max>', 'the number of waiting tasks from which new work is refused')
    .description('cap the backlog of a capability or a tenant')
    .runs(caps, 'queueCap');
  queue.command('uncap').argument('<name>', NAME).description('remove a cap').runs(caps, 'queueUncap');
  queue.command('caps').description('list the caps, with their waiting tasks').runs(caps, 'queueCaps');
}
