// Defines the command `muster api`.
import type { Command } from '../../program/command.js';

export function registerApi(program: Command): void {
  program
    .command('api')
    .description('serve the HTTP API and the dashboard until Ctrl-C; any number of instances can run')
    .option('-p, --port <port>', 'listen on this port; 0 picks a free one (default: 8009)')
    .option('--host <host>', 'listen on this address (default: 127.0.0.1)')
    .runs(() => import('./api.js'), 'api');
}
