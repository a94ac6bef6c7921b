// Defines the command `muster test-server`.
import type { Command } from 'commander';
import { withAction } from '../../program/command.js';

export function registerTestServer(program: Command): void {
  withAction(
    program.command('test-server').description('run the API and a manager in memory; the pytest fixture starts it'),
    async () => (await import('./test-server.js')).testServer,
  );
}
