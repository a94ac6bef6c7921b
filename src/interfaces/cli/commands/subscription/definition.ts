// Defines the commands `muster subscription ...`. A command without a description inherits its operation's summary.
import type { Command } from '../../program/command.js';

export function registerSubscriptions(program: Command): void {
  const subscription = program.command('subscription').description('list and delete durable subscriptions to events');
  const module = () => import('./subscription.js');
  const name = "the name of the subscription, from 'muster subscription list'";
  subscription.command('list').runs(module, 'subscriptionList');
  subscription
    .command('unbind')
    .argument('<name>', name)
    .argument('<pattern>', 'the pattern to remove')
    .runs(module, 'subscriptionUnbind');
  subscription
    .command('delete')
    .argument('<name>', name)
    .option('--force', 'also delete the events in its backlog')
    .runs(module, 'subscriptionDelete');
}
