// Defines the command `muster test-server`.
import type { Command } from '../../program/command.js';

export function registerTestServer(program: Command): void {
  program
    .command('test-server')
    .description('run the API and a manager in memory; the pytest fixture starts it')
    .runs(() => import('./test-server.js'), 'testServer');
}
