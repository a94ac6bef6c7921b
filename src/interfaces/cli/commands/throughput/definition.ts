// Defines the commands `muster throughput` and `muster charts`.
import type { Command } from 'commander';
import { collect, withAction } from '../../program/command.js';

export function registerThroughput(program: Command): void {
  withAction(
    program
      .command('throughput')
      .description('show finished tasks and their durations per capability')
      .option('--since <duration>', 'the period to cover, at most 6h (default: 1h)')
      .option('-c, --capability <name>', 'only this capability; may be repeated', collect),
    async () => (await import('./throughput.js')).throughput,
  );
  withAction(
    program
      .command('charts')
      .description('show throughput, failures, latency, queue depth, utilization and cost')
      .option('--range <range>', 'hour, day or week', 'hour')
      .option('--by <group>', 'capability, or label:NAME', 'capability')
      .option('--only <name>', 'only this capability or label value; may be repeated', collect),
    async () => (await import('./charts.js')).charts,
  );
}
