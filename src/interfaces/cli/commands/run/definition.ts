// Defines the commands `muster run ...`.
import type { Command } from 'commander';
import { withAction } from '../../program/command.js';

export function registerRun(program: Command): void {
  const run = program.command('run');
  withAction(
    run
      .argument('<file>', 'YAML or JSON that matches schemas/run.json, a swarm file, or - for stdin')
      .description('submit a run of tasks from a file; prints its id, or with --wait its outcome')
      .option('--tenant <name>', 'the tenant of the tasks that name none')
      .option('-w, --wait', 'wait until all tasks have finished; exit 1 if the run failed')
      .option('--wait-timeout <duration>', 'how long to wait (default: 1h)'),
    async () => (await import('./run.js')).run,
  );
  withAction(
    run
      .command('export')
      .argument('<id>', 'a run, or a standalone task')
      .description('print a run as a self-contained HTML file, with its timeline, inputs and errors'),
    async () => (await import('./export.js')).runExport,
  );
}
