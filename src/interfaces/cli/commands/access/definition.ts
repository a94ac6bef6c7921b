// Defines the commands `muster access ...`.
import { Option } from 'commander';
import { type Command, collect } from '../../program/command.js';

export function registerAccess(program: Command): void {
  const access = program
    .command('access')
    .description('manage API keys, and the users of RabbitMQ, Redis and PostgreSQL');
  const keys = access.command('keys').description('manage keys for the HTTP API');
  const module = () => import('./keys.js');
  keys
    .command('create')
    .description('create a key and print it; it is shown only once')
    .requiredOption('--role <role>', 'guest, viewer, agent, operator or admin')
    .requiredOption('--label <text>', 'what the key is for')
    .option('--agent <id>', "with the role 'agent': the id of the agent that may use the key")
    .option(
      '--capability <name>',
      "with the role 'agent': a capability that the agent may offer, or '*' for all; may be repeated",
      collect,
    )
    .option('--tenant <name>', 'restrict the key to the work of this tenant; may be repeated', collect)
    .option(
      '--only <capability>',
      "the key reaches the tasks of this capability, or '*' for all; may be repeated",
      collect,
    )
    .option('--may-leave', 'with --tenant: the key may export and erase its tenant')
    .option('--expires <duration>', "validity period, or 'never' (default: 90d)")
    .runs(module, 'keysCreate');
  keys.command('list').description('list keys without their secrets, oldest first').runs(module, 'keysList');
  keys
    .command('rotate')
    .argument('<id>')
    .description('issue and print a new secret for a key; the old one stays valid for a grace period')
    .option('--grace <duration>', 'how long the old secret stays valid (default: 24h)')
    .runs(module, 'keysRotate');
  keys
    .command('revoke')
    .argument('<id>')
    .description('revoke a key; all API processes reject it within 5 s')
    .requiredOption('--reason <text>', 'the reason, for the journal')
    .runs(module, 'keysRevoke');
  registerUsers(access);
}

/** Commands for RabbitMQ and Redis users. Users are derived from a roster: a file of agents, or the registry. */
function registerUsers(access: Command): void {
  const module = () => import('./users.js');
  access
    .command('render')
    .description('print the RabbitMQ and Redis users with their permissions')
    .use(withRoster)
    .option('--format <format>', 'definitions (RabbitMQ, JSON), script (rabbitmqctl), redis (ACL file) or passwords')
    .option('--out <directory>', 'write all formats to this directory instead of printing one')
    .runs(module, 'accessRender');
  access
    .command('apply')
    .description("create or update the users through RabbitMQ's management API, and print what changed")
    .use(withRoster)
    .option('--management <url>', "the management API's URL, with credentials (default: MUSTER_MANAGEMENT_URL)")
    .option('--redis', 'also update Redis users, with ACL SETUSER')
    .option('--postgres', "also create PostgreSQL's roles and tables, as the administrator in MUSTER_POSTGRES_URL")
    // Has no effect, since the policy is always set. Accepted because deployment files have it.
    .addOption(new Option('--address-policy <when>').hideHelp())
    .option('--dry-run', 'print the changes without applying them')
    .option('--prune', 'remove users of agents that are not in the roster')
    .option('--force', 'also remove rights that are in use, which cuts off the processes that use them')
    .option('--rotate', 'also set the passwords of existing users')
    .runs(module, 'accessApply');
}

function withRoster(command: Command): Command {
  return command
    .option('--agents <file>', 'the roster: a YAML or JSON file that lists the agents; see docs/operations/security.md')
    .option('--from-registry', 'use the registered agents instead, and one user of each role')
    .option(
      '--secrets <file>',
      'a password file; missing passwords are generated and added (default: environment variables such as MUSTER_POOL_WEB_PASSWORD)',
    )
    .option('--vhost <name>', 'the virtual host (default: from AMQP_URL)');
}
