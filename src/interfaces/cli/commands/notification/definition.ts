// Defines the commands `muster notification ...`. A command without a description inherits its operation's summary.
import type { Command } from '../../program/command.js';

export function registerNotifications(program: Command): void {
  const group = program
    .command('notification')
    .description('report approvals and failures to Slack, Linear or a webhook');
  const module = () => import('./notification.js');
  group
    .command('set')
    .argument('<name>', 'the name of the rule')
    .requiredOption('--on <events>', 'comma-separated: approval.requested, task.dead, breaker.opened, budget.spent')
    .requiredOption('--url-env <variable>', "the managers' environment variable that holds the URL")
    .option('--format <format>', 'slack, linear or webhook (default: webhook)')
    .option(
      '--secret-env <variable>',
      'the environment variable that holds the signing secret, or the API key of Linear',
    )
    .option('--team <uuid>', 'for Linear: the team that gets the issues')
    .option('--capabilities <names>', 'report only these capabilities, comma-separated')
    .option('--except-capabilities <names>', 'do not report these capabilities, comma-separated')
    .option('--group <duration>', 'the minimum interval between notifications of one event (default: 30s)')
    .runs(module, 'notificationSet');
  group.command('list').runs(module, 'notificationList');
  group.command('test').argument('<name>', 'the name of the rule').runs(module, 'notificationTest');
}
