// Defines the commands `muster breaker ...`.
import type { Command } from 'commander';
import { withAction } from '../../program/command.js';

export function registerBreakers(program: Command): void {
  const breaker = program
    .command('breaker')
    .description('manage circuit breakers, which block calls that keep failing');
  const module = () => import('./breaker.js');
  const name = "'<name>', 'capability:<name>', '<capability>@<agent>' or 'tenant:<capability>:<tenant>'";
  withAction(
    breaker
      .command('list')
      .description('list breakers that are open or half open')
      .option('-a, --all', 'also list closed ones that were open within the last day'),
    async () => (await module()).breakerList,
  );
  withAction(
    breaker
      .command('show')
      .argument('<breaker>', name)
      .description('show all details of a breaker that was open within the last day'),
    async () => (await module()).breakerShow,
  );
  withAction(
    breaker
      .command('open')
      .argument('<breaker>', name)
      .description('open a breaker, blocking its calls across the fleet until it is closed')
      .requiredOption('--reason <text>', 'the reason, shown to rejected callers')
      .option('--for <duration>', 'probe for recovery after this time (default: stay open until closed manually)'),
    async () => (await module()).breakerOpen,
  );
  withAction(
    breaker
      .command('close')
      .argument('<breaker>', name)
      .description('close a breaker, allowing calls again and resetting its trip count')
      .requiredOption('--reason <text>', 'the reason, for the journal'),
    async () => (await module()).breakerClose,
  );
}
