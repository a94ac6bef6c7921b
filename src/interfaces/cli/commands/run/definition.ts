// Defines the commands `muster run ...`.
import type { Command } from '../../program/command.js';

export function registerRun(program: Command): void {
  const run = program.command('run');
  run
    .argument('<file>', 'YAML or JSON that matches schemas/run.json, a swarm file, or - for stdin')
    .description('submit a run of tasks from a file; prints its id, or with --wait its outcome')
    .option('--tenant <name>', 'the tenant of the tasks that name none')
    .option('-w, --wait', 'wait until all tasks have finished; exit 1 if the run failed')
    .option('--wait-timeout <duration>', 'how long to wait (default: 1h)')
    .runs(() => import('./run.js'), 'run');
  run
    .command('export')
    .argument('<id>', 'a run, or a standalone task')
    .description('print a run as a self-contained HTML file, with its timeline, inputs and errors')
    .runs(() => import('./export.js'), 'runExport');
}
