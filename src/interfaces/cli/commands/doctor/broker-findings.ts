// `muster doctor` findings from RabbitMQ's management API: settings that can lose, duplicate or expose tasks. Pure
// functions; management.ts collects the data.
import { list } from '../../../../base/wording.js';
import { isAgentUser } from '../../../../core/access/identity.js';
import { patternOf } from '../../../../modules/tenancy/server-users/policies.js';
import { policyProblems, withPolicies } from '../../../../modules/views/overview/policy-rules.js';
import type { Finding } from './findings.js';
import type { BrokerSettings, PermissionInfo } from './queue-findings.js';
import { queueFindings, quotedNames, shellQuoted } from './queue-findings.js';
import { notChecked } from './report.js';

/** The name of the default exchange in permissions; in AMQP it is ''. */
const DEFAULT_EXCHANGE = 'amq.default';
/** The exchanges that need an alternate exchange. */
const WITH_ALTERNATE = ['task', 'dlx', 'rescue', 'delay.deliver'];

export function brokerSettingsFindings(reported: BrokerSettings): Finding[] {
  const settings = withPolicies(reported);
  const found = [
    ...queueFindings(settings),
    ...policyFindings(settings),
    ...exchanges(settings),
    ...policies(settings),
    ...users(settings),
    ...flags(settings),
  ];
  return found.length > 0
    ? found
    : [{ check: 'broker settings', level: 'ok', cause: 'no settings that can lose tasks' }];
}

function policyFindings(settings: BrokerSettings): Finding[] {
  const { policies, operatorPolicies = [] } = settings;
  const unread = [...policies, ...operatorPolicies].filter((policy) => patternOf(policy) === undefined);
  const next = "run 'muster topology apply', and then 'muster doctor' again, which checks the existing queues";
  return [
    ...policyProblems(settings).map(({ losesWork, ...problem }): Finding => ({ ...problem, level: 'warning' })),
    ...unread.map(({ name }) => notChecked('policy', `it is unknown which new queues '${name}' will match`, next)),
  ];
}

function exchanges({ prefix, vhost, exchanges: all }: BrokerSettings): Finding[] {
  const bare = all.filter(
    ({ name, arguments: given }) =>
      WITH_ALTERNATE.some((kind) => name === `${prefix}.${kind}`) && given['alternate-exchange'] === undefined,
  );
  if (bare.length === 0) return [];
  return [
    {
      check: 'alternate exchange',
      level: 'warning',
      cause: `${quotedNames(bare)} without an alternate exchange`,
      effect: 'unroutable messages are lost, or block the messages behind them',
      // curl, since rabbitmqctl cannot delete exchanges, and the two versions of rabbitmqadmin have different syntax.
      next: `stop everything, then: curl -fsS -X DELETE "$MUSTER_MANAGEMENT_URL/api/exchanges/${encodeURIComponent(vhost)}/${encodeURIComponent(bare[0]!.name)}"; the next manager that starts declares it correctly`,
    },
  ];
}

function policies({ policies: all, version, vhost }: BrokerSettings): Finding[] {
  const mirrored = all.filter(({ definition }) => Object.keys(definition).some((key) => key.startsWith('ha-')));
  if (mirrored.length === 0) return [];
  const isGone = Number.parseInt(version, 10) >= 4;
  return [
    {
      check: 'mirroring',
      level: 'warning',
      cause: `policy ${mirrored.map(({ name }) => `'${name}'`).join(', ')} requests mirrored classic queues (ha-*)`,
      effect: isGone
        ? 'RabbitMQ 4 does not support them: the queues are not replicated'
        : 'quorum queues ignore such a policy, and RabbitMQ 4 does not support it',
      next: `rabbitmqctl -p ${shellQuoted(vhost)} clear_policy ${shellQuoted(mirrored[0]!.name)}`,
    },
  ];
}

function users({ prefix, users: all, rights, topics }: BrokerSettings): Finding[] {
  const found: Finding[] = [];
  if (all.includes('guest')) {
    found.push({
      check: 'guest',
      level: 'warning',
      cause: "the user 'guest' exists, whose default password is well known",
      effect:
        "anyone on the broker's machine has full access, as does anyone who can reach it if loopback_users was changed",
      next: 'rabbitmqctl delete_user guest',
    });
  }
  const apply = 'muster access apply --agents <file> --secrets <file>';
  const agents = rights.filter(({ user }) => isAgentUser(prefix, user));
  const add = (some: readonly PermissionInfo[], may: string, effect: string): void => {
    if (some.length === 0) return;
    const who = list(some.map(({ user }) => `'${user}'`));
    found.push({ check: 'permissions', level: 'warning', cause: `${who} may ${may}`, effect, next: apply });
  };
  add(
    agents.filter(({ write }) => matches(write, DEFAULT_EXCHANGE)),
    'publish to the default exchange',
    'it can put messages into any queue, whatever its other permissions are',
  );
  add(
    agents.filter(({ read }) => matches(read, `${prefix}.agent`)),
    `bind to ${prefix}.agent`,
    'it can get copies of tasks that are assigned to other agents',
  );
  add(
    agents.filter(({ read }) => matches(read, `${prefix}.broadcast`)),
    `bind to ${prefix}.broadcast`,
    'through such a binding it can publish with any routing key to an exchange that it may write to',
  );
  add(
    agents.filter(
      ({ configure }) => matches(configure, `${prefix}.task.any.p0`) || matches(configure, `${prefix}.task`),
    ),
    'declare and delete shared exchanges and queues',
    'it can delete queues together with their tasks',
  );
  add(
    agents.filter(
      ({ user, write }) =>
        matches(write, `${prefix}.task`) &&
        !topics.some((right) => right.user === user && right.exchange === `${prefix}.task`),
    ),
    'publish with any routing key, since it has no topic permissions',
    'without topic permissions RabbitMQ allows every routing key',
  );
  return found;
}

function flags({ flags: all }: BrokerSettings): Finding[] {
  const off = all.filter(({ name, state }) => ['stream_queue', 'quorum_queue'].includes(name) && state !== 'enabled');
  if (off.length === 0) return [];
  return [
    {
      check: 'feature flags',
      level: 'warning',
      cause: `${off.map(({ name }) => name).join(', ')} not enabled`,
      effect: 'quorum queues may lose messages on the way to a dead-letter queue',
      next: 'rabbitmqctl enable_feature_flag all',
    },
  ];
}

/** Whether a permission allows the name. An invalid pattern allows nothing. */
function matches(pattern: string, name: string): boolean {
  try {
    return new RegExp(pattern).test(name);
  } catch {
    return false;
  }
}
