// The CLI and the HTTP API are equivalent: every command has a route or a stated exception, and
// docs/integrations/http.md maps them.
import type { Command } from 'commander';
import { ROUTES } from '../../src/interfaces/api/routes.js';
import { createProgram } from '../../src/interfaces/cli/main.js';
import { FEATURES, operationsOf } from '../../src/interfaces/operations/catalog.js';
import { generated, table } from '../support/generated.js';

const OPERATIONS = FEATURES.flatMap(operationsOf);

/** Routes that are not operations of a feature, with their equivalent commands. */
const OTHER_ROUTES: Readonly<Record<string, string>> = {
  taskResult: 'submit',
  streamTask: 'task stream',
  followLogs: 'task logs',
  runResult: 'run',
  exportRun: 'run export',
  askAgent: 'request',
  downloadArtifact: 'task artifacts',
  exportDeadLetters: 'dlq export',
  importDeadLetters: 'dlq import',
  exportTenant: 'tenant export',
  exportWorkflows: 'workflow export',
  streamEvents: 'events',
  socketOfEvents: 'events',
  isAlive: 'health',
  isReady: 'health',
};

const ALONE: Readonly<Record<string, string>> = {
  init: 'writes files on the machine it runs on',
  up: 'starts the servers of this machine',
  demo: 'starts the servers of this machine',
  manager: 'is a process of its own',
  'agent run': 'is a process of its own',
  'agent remote': 'is a process of its own',
  api: 'is the process that serves HTTP',
  mcp: 'is a process of its own',
  'test-server': 'is a process of its own',
  ask: 'follows the workflow plan-and-run, which the routes of workflows start, show and approve',
  open: 'starts a browser on the machine it runs on',
  doctor: 'looks at the settings and servers of the machine it runs on',
  'pattern check': 'reads a file of the machine it runs on',
  'task try': 'runs a file of the machine it runs on',
  'workflow check': 'runs a file of the machine it runs on',
  'workflow rehearse': 'runs a file of the machine it runs on',
  'topology apply': 'declares what the machines it runs on may; as `up`',
  'audit verify': 'asks the store itself: an API that was taken over would say that all is well',
  'audit export': 'as audit verify',
  'access render': 'writes files for the servers of this machine',
  'access apply': 'acts with the administrator of the broker, whom no API has',
  'access keys create': 'gives out credentials: only to whoever holds the store, never over what they open',
  'access keys list': 'as access keys create',
  'access keys rotate': 'as access keys create',
  'access keys revoke': 'as access keys create',
};

/** Routes without a command, which only programs call. An operation indicates this by omitting its command. */
const FOR_PROGRAMS: readonly string[] = [
  'callMcp',
  'showA2aCard',
  'showMcpOauthMetadata',
  'showOauthMetadata',
  'callA2a',
  'downloadA2aArtifact',
  'claimTasks',
  'claimRequests',
  'gatherReplies',
  'uploadArtifact',
  'receiveWebhook',
  'metrics',
  'showCaller',
  ...OPERATIONS.filter(({ command }) => command === undefined).map(({ id }) => id),
];

function commands(command: Command, words: readonly string[] = []): string[] {
  if (command.commands.length === 0) return [words.join(' ')];
  // A command with both an action and subcommands, such as `audit`.
  const does = words.length > 0 && command.options.some((option) => option.long === '--json');
  const below = command.commands.flatMap((one) => commands(one, [...words, one.name()]));
  return does ? [words.join(' '), ...below] : below;
}

const known = commands(createProgram());
const commandOf = (id: string): string | undefined =>
  OTHER_ROUTES[id] ?? OPERATIONS.find((operation) => operation.id === id)?.command;

it('every command has a route or a stated exception', () => {
  const served = new Set(ROUTES.map(({ id }) => commandOf(id)));
  expect(known.filter((name) => !served.has(name) && !(name in ALONE))).toEqual([]);
  expect(Object.keys(ALONE).filter((name) => served.has(name) || !known.includes(name))).toEqual([]);
});

it('every route has a command, or is for programs', () => {
  const ids = ROUTES.map(({ id }) => id).filter((id) => !FOR_PROGRAMS.includes(id));
  expect(ids.filter((id) => !known.includes(commandOf(id) ?? ''))).toEqual([]);
});

it('docs/reference/http-routes.md lists commands and routes side by side', () => {
  const rows = known.flatMap((command) => {
    const routes = ROUTES.filter(({ id }) => commandOf(id) === command);
    const paths = routes.map(({ method, path }) => `\`${method} ${path}\``);
    return paths.length === 0 ? [] : [[`\`muster ${command}\``, paths.join(', ')]];
  });
  generated('docs/reference/http-routes.md', 'commands', table(['Command', 'Over HTTP'], rows));
});
