// Defines the command `muster doctor`.
import type { Command } from '../../program/command.js';

export function registerDoctor(program: Command): void {
  program
    .command('doctor')
    .description('check the settings, RabbitMQ, Redis and the fleet, and suggest fixes')
    .option('--agents <file>', "compare RabbitMQ's limits also with the agents in this file; see 'muster access apply'")
    .runs(() => import('./doctor.js'), 'doctor');
}
