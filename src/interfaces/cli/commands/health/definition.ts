// Defines the command `muster health`.
import type { Command } from '../../program/command.js';

export function registerHealth(program: Command): void {
  program
    .command('health')
    .description('check whether a Muster process on this machine is alive; exit 1 if not')
    .option('--ready', 'check whether it is connected to RabbitMQ and Redis')
    .option('--url <url>', "the process's metrics address (default: MUSTER_METRICS_HOST and MUSTER_METRICS_PORT)")
    .option('--timeout <duration>', 'how long to wait for the response (default: 3s)')
    .runs(() => import('./health.js'), 'health');
}
