// Defines the commands `muster breaker ...`.
import type { Command } from '../../program/command.js';

export function registerBreakers(program: Command): void {
  const breaker = program
    .command('breaker')
    .description('manage circuit breakers, which block calls that keep failing');
  const module = () => import('./breaker.js');
  const name = "'<name>', 'capability:<name>', '<capability>@<agent>' or 'tenant:<capability>:<tenant>'";
  breaker
    .command('list')
    .description('list breakers that are open or half open')
    .option('-a, --all', 'also list closed ones that were open within the last day')
    .runs(module, 'breakerList');
  breaker
    .command('show')
    .argument('<breaker>', name)
    .description('show all details of a breaker that was open within the last day')
    .runs(module, 'breakerShow');
  breaker
    .command('open')
    .argument('<breaker>', name)
    .description('open a breaker, blocking its calls across the fleet until it is closed')
    .requiredOption('--reason <text>', 'the reason, shown to rejected callers')
    .option('--for <duration>', 'probe for recovery after this time (default: stay open until closed manually)')
    .runs(module, 'breakerOpen');
  breaker
    .command('close')
    .argument('<breaker>', name)
    .description('close a breaker, allowing calls again and resetting its trip count')
    .requiredOption('--reason <text>', 'the reason, for the journal')
    .runs(module, 'breakerClose');
}
