// Defines the commands `muster limit ...`. A command without a description inherits its operation's summary.
import type { Command } from '../../program/command.js';

export function registerLimits(program: Command): void {
  const limit = program.command('limit').description('manage concurrency and rate limits');
  const module = () => import('./limit.js');
  const key = "the limit's key, which tasks name with --limit, such as model:large";
  const keyOrPattern = `${key}; or a pattern such as 'customer:*'`;
  limit
    .command('set')
    .argument('<key>', keyOrPattern)
    .option('-c, --concurrency <count>', 'maximum number of running tasks; 0 blocks all')
    .option('-r, --rate <rate>', "maximum rate at which attempts start, such as '100/min', '20/s' or '5/10s'")
    .option(
      '--burst <count>',
      'how many attempts may start at once after an idle period; default: the number in the rate',
    )
    .runs(module, 'limitSet');
  limit.command('list').runs(module, 'limitList');
  limit.command('show').argument('<key>', keyOrPattern).runs(module, 'limitShow');
  limit.command('clear').argument('<key>', keyOrPattern).runs(module, 'limitClear');
  limit
    .command('pause')
    .argument('<key>', key)
    .argument('<duration>', 'how long, such as 60s or 2h; at most 7d')
    .runs(module, 'limitPause');
  limit.command('resume').argument('<key>', key).runs(module, 'limitResume');
}
