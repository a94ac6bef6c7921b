// Defines the commands `muster tenant ...`. A command without a description inherits its operation's summary.
import { type Command, collect } from '../../program/command.js';

export function registerTenants(program: Command): void {
  const tenant = program.command('tenant').description('manage the customers or teams that share this installation');
  const module = () => import('./tenant.js');
  const named = (command: string) =>
    tenant.command(command).argument('<tenant>', 'the tenant, as its tasks name it with --tenant');
  const withSettings = (command: Command, none = '') =>
    command
      .option(
        '--budget <unit=amount>',
        `the budget per period, such as usd=50; may be repeated${none && "; other units stay; 'usd=none' removes one, and 'none' all"}`,
        collect,
      )
      .option('--per <period>', 'the period of the budget, in UTC: day or month (the default)')
      .option('--on-budget-spent <policy>', 'fail (default): tasks die; wait: they wait for the next period or a raise')
      .option('-c, --concurrency <count>', `maximum number of its running tasks${none}`)
      .option('-r, --rate <rate>', `maximum rate at which its attempts start, such as '100/min'${none}`)
      .option('--burst <count>', 'how many attempts may start at once after an idle period');
  named('create')
    .use(withSettings)
    .option(
      '--role <role>',
      'the role of its key: agent (default) submits and reads; operator also approves; viewer; guest',
    )
    .option('--only <capability>', "a capability that its key may start, or '*' for all; may be repeated", collect)
    .option('--expires <duration>', "the lifetime of its key, such as 30d, or 'never'; default: 90d")
    .runs(module, 'tenantCreate');
  named('set').use(withSettings, "; 'none' removes it").runs(module, 'tenantSet');
  tenant.command('list').runs(module, 'tenantList');
  named('show').runs(module, 'tenantShow');
  named('export')
    .description("write a tenant's data, one JSON document per line")
    .option('-o, --output <file>', 'write to this file instead of stdout')
    .runs(() => import('./data.js'), 'tenantExport');
  named('erase')
    .option('--dry-run', 'only count what would be erased')
    .option('-y, --yes', 'do not ask for confirmation')
    .runs(() => import('./data.js'), 'tenantErase');
}
