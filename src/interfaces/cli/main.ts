// The `muster` program. Each folder in commands/ has a definition.ts, which is loaded at startup, and implementations,
// which are loaded when their command runs. Results go to stdout, everything else to stderr.

import { CommanderError } from 'commander';
import { MusterError } from '../../base/errors/muster-error.js';
import { errorRecord } from '../../base/errors/record.js';
import { VERSION } from '../../base/process/version.js';
import { registerAccess } from './commands/access/definition.js';
import { registerAgents } from './commands/agent/definition.js';
import { registerApi } from './commands/api/definition.js';
import { registerApprovals } from './commands/approvals/definition.js';
import { registerAsk } from './commands/ask/definition.js';
import { registerAudit } from './commands/audit/definition.js';
import { registerAutonomy } from './commands/autonomy/definition.js';
import { registerBreakers } from './commands/breaker/definition.js';
import { registerBudgets } from './commands/budget/definition.js';
import { registerConversations } from './commands/conversation/definition.js';
import { registerCost } from './commands/cost/definition.js';
import { registerDemo } from './commands/demo/definition.js';
import { registerDeadLetters } from './commands/dlq/definition.js';
import { registerDoctor } from './commands/doctor/definition.js';
import { registerErase } from './commands/erase/definition.js';
import { registerEvents } from './commands/events/definition.js';
import { registerHealth } from './commands/health/definition.js';
import { registerHistory } from './commands/history/definition.js';
import { registerInit } from './commands/init/definition.js';
import { registerJournal } from './commands/journal/definition.js';
import { registerLimits } from './commands/limit/definition.js';
import { registerLocks } from './commands/lock/definition.js';
import { registerManager } from './commands/manager/definition.js';
import { registerMcp } from './commands/mcp/definition.js';
import { registerNotifications } from './commands/notification/definition.js';
import { registerOpen } from './commands/open/definition.js';
import { registerPatterns } from './commands/pattern/definition.js';
import { registerPurge } from './commands/purge/definition.js';
import { registerQueues } from './commands/queue/definition.js';
import { registerReleases } from './commands/release/definition.js';
import { registerRequest } from './commands/request/definition.js';
import { registerRun } from './commands/run/definition.js';
import { registerRuns } from './commands/runs/definition.js';
import { registerSchedules } from './commands/schedule/definition.js';
import { registerSearch } from './commands/search/definition.js';
import { registerSessions } from './commands/session/definition.js';
import { registerStatus } from './commands/status/definition.js';
import { registerSubmit } from './commands/submit/definition.js';
import { registerSubscriptions } from './commands/subscription/definition.js';
import { registerTasks } from './commands/task/definition.js';
import { registerTenants } from './commands/tenant/definition.js';
import { registerTestServer } from './commands/test-server/definition.js';
import { registerThreads } from './commands/thread/definition.js';
import { registerThroughput } from './commands/throughput/definition.js';
import { registerTopology } from './commands/topology/definition.js';
import { registerTriggers } from './commands/trigger/definition.js';
import { registerUp } from './commands/up/definition.js';
import { registerVotes } from './commands/vote/definition.js';
import { registerWorkflows } from './commands/workflow/definition.js';
import { Output, write } from './output/output.js';
import { Command } from './program/command.js';
import { EXITS, exitOf } from './program/exits.js';
import { registerOperationCommands } from './program/operation-commands.js';
import { shortenHelp } from './program/short-help.js';

/** By the name of a command: the function that registers it. */
type Registrations = Readonly<Record<string, (program: Command) => void>>;

/** The headings of `muster --help --all`, and their commands, in order. Add new ones here. */
const HELP_GROUPS: Readonly<Record<string, Registrations>> = {
  Start: { init: registerInit, up: registerUp, demo: registerDemo },
  Work: {
    submit: registerSubmit,
    ask: registerAsk,
    run: registerRun,
    request: registerRequest,
    schedule: registerSchedules,
    trigger: registerTriggers,
  },
  'Inspect and manage': {
    open: registerOpen,
    status: registerStatus,
    throughput: registerThroughput,
    cost: registerCost,
    autonomy: registerAutonomy,
    notification: registerNotifications,
    task: registerTasks,
    runs: registerRuns,
    history: registerHistory,
    search: registerSearch,
    approvals: registerApprovals,
    agent: registerAgents,
    release: registerReleases,
    queue: registerQueues,
    events: registerEvents,
    subscription: registerSubscriptions,
    limit: registerLimits,
    budget: registerBudgets,
    tenant: registerTenants,
    lock: registerLocks,
    pattern: registerPatterns,
    session: registerSessions,
    vote: registerVotes,
    workflow: registerWorkflows,
    conversation: registerConversations,
    thread: registerThreads,
    breaker: registerBreakers,
    dlq: registerDeadLetters,
    journal: registerJournal,
  },
  Operate: {
    manager: registerManager,
    health: registerHealth,
    api: registerApi,
    mcp: registerMcp,
    'test-server': registerTestServer,
    topology: registerTopology,
    doctor: registerDoctor,
    audit: registerAudit,
    purge: registerPurge,
    erase: registerErase,
    access: registerAccess,
  },
};

/** If `words`, the command line, is given, commands that it does not need may be omitted. */
export function createProgram(words?: readonly string[]): Command {
  const typed = (words ?? []).filter((word) => word !== '--json');
  // An option of the program would hide the option of the same name that these commands have.
  const hasOwnVersion = /^(workflow (fork|update|list)|session update) /.test(typed.join(' '));
  const program = new Command('muster')
    .description('A message bus for fleets of agents, on RabbitMQ and Redis.')
    .version(VERSION, hasOwnVersion ? '-V' : '-V, --version')
    .option('--json', 'print JSON: one document, or one per line for streams')
    .showHelpAfterError("(see '--help')")
    .exitOverride()
    .configureOutput({ writeOut: (text) => write(1, text), writeErr: (text) => write(2, text) });
  registerCommands(program, typed[0] ?? '');
  registerOperationCommands(program, words);
  if (!words?.includes('--all')) shortenHelp(program);
  program.addHelpText(
    'after',
    '\nCommands connect to the servers in AMQP_URL and REDIS_URL, or to those of a `muster up` in this folder or a parent.',
  );
  return program;
}

/** Registers the command `first`. Any other word needs all commands, for the help or a suggestion. */
function registerCommands(program: Command, first: string): void {
  const isKnown = Object.values(HELP_GROUPS).some((registrations) => Object.hasOwn(registrations, first));
  for (const [heading, registrations] of Object.entries(HELP_GROUPS)) {
    program.commandsGroup(heading);
    for (const [name, register] of Object.entries(registrations)) if (!isKnown || name === first) register(program);
  }
}

export async function main(words: readonly string[] = process.argv.slice(2)): Promise<void> {
  process.once('SIGINT', () => {
    // Commands that must stop cleanly have their own listener.
    if (process.listenerCount('SIGINT') === 0) process.exit(EXITS.interrupted.code);
  });
  const program = createProgram(words);
  try {
    await program.parseAsync(words, { from: 'user' });
    process.exit(program.exitCode);
  } catch (error) {
    process.exit(printError(error, words));
  }
}

/** Prints an error, and returns the exit code for it. */
function printError(error: unknown, words: readonly string[]): number {
  const output = new Output(words.includes('--json'));
  if (error instanceof CommanderError) {
    // --help and --version also throw, with exit code 0. For errors, commander has already printed the message.
    if (error.exitCode === 0) return EXITS.ok.code;
    // For a group without a command, such as `muster queue`, commander has printed the help.
    const message = error.code === 'commander.help' ? "a command is missing: '--help' lists them" : error.message;
    if (output.json) output.item({ error: { code: 'USAGE', message } }, () => '');
    return EXITS.usage.code;
  }
  const known = error instanceof MusterError;
  const record = errorRecord(error);
  output.error(record.message, known ? error.toJSON() : { code: record.code, message: record.message });
  // An unexpected error is a bug in Muster, so print the stack.
  if (!known && record.stack !== undefined) output.note(record.stack);
  return exitOf(error);
}

if (require.main === module) void main();
