// Defines the command `muster doctor`.
import type { Command } from 'commander';
import { withAction } from '../../program/command.js';

export function registerDoctor(program: Command): void {
  withAction(
    program.command('doctor').description('check the settings, RabbitMQ, Redis and the fleet, and suggest fixes'),
    async () => (await import('./doctor.js')).doctor,
  );
}
