// Defines the command `muster request`.
import type { Command } from '../../program/command.js';

export function registerRequest(program: Command): void {
  program
    .command('request')
    .argument('<target>', "an agent, a capability, or 'any' for any agent that offers the action")
    .argument('<action>', 'the capability that the agent should run')
    .argument('[input]', 'the input, as with --input')
    .description('send a request to an agent and print its reply; it is not stored')
    .option('-i, --input <json>', 'the input: JSON, @file, or - for stdin (default: {})')
    .option('--tenant <name>', 'the tenant for which the agent works')
    .option('--timeout <duration>', 'how long to wait for the reply (default: 60s)')
    .option(
      '--strategy <name>',
      'how to choose an agent: round-robin, least-connections (default), weighted or latency-aware',
    )
    .runs(() => import('./request.js'), 'request');
}
