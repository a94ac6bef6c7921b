// Defines the commands `muster tenant ...`. A command without a description inherits its operation's summary.
import type { Command } from 'commander';
import { collect, withAction } from '../../program/command.js';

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
  withAction(
    withSettings(named('create'))
      .option(
        '--role <role>',
        'the role of its key: agent (default) submits and reads; operator also approves; viewer; guest',
      )
      .option('--only <capability>', "a capability that its key may start, or '*' for all; may be repeated", collect)
      .option('--expires <duration>', "the lifetime of its key, such as 30d, or 'never'; default: 90d"),
    async () => (await module()).tenantCreate,
  );
  withAction(withSettings(named('set'), "; 'none' removes it"), async () => (await module()).tenantSet);
  withAction(tenant.command('list'), async () => (await module()).tenantList);
  withAction(named('show'), async () => (await module()).tenantShow);
  withAction(
    named('export')
      .description("write a tenant's data, one JSON document per line")
      .option('-o, --output <file>', 'write to this file instead of stdout'),
    async () => (await import('./data.js')).tenantExport,
  );
  withAction(
    named('erase')
      .option('--dry-run', 'only count what would be erased')
      .option('-y, --yes', 'do not ask for confirmation'),
    async () => (await import('./data.js')).tenantErase,
  );
}
