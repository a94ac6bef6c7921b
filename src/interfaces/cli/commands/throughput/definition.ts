// Defines the commands `muster throughput` and `muster charts`.
import { type Command, collect } from '../../program/command.js';

export function registerThroughput(program: Command): void {
  program
    .command('throughput')
    .description('show finished tasks and their durations per capability')
    .option('--since <duration>', 'the period to cover, at most 6h (default: 1h)')
    .option('-c, --capability <name>', 'only this capability; may be repeated', collect)
    .runs(() => import('./throughput.js'), 'throughput');
  program
    .command('charts')
    .description('show throughput, failures, latency, queue depth, utilization and cost')
    .option('--range <range>', 'hour, day or week', 'hour')
    .option('--by <group>', 'capability, or label:NAME', 'capability')
    .option('--only <name>', 'only this capability or label value; may be repeated', collect)
    .runs(() => import('./charts.js'), 'charts');
}
