// Collects data for `muster doctor` from RabbitMQ's management API, if MUSTER_MANAGEMENT_URL is set. Also checks the
// configured logins.

import { errorMessage } from '../../../../base/errors/record.js';
import { isLoopback } from '../../../../base/net/loopback.js';
import type { Config } from '../../../../base/process/config.js';
import { parseRedisUrl, type RedisAddress } from '../../../../base/redis/address.js';
import { openManagement, vhostOf } from '../../../../modules/tenancy/server-users/management.js';
import { type BrokerSettings, brokerSettingsFindings } from './broker-findings.js';
import type { Finding } from './findings.js';

export async function checkBrokerSettings(config: Config): Promise<Finding[]> {
  const { MUSTER_MANAGEMENT_URL: url, MUSTER_PREFIX: prefix, AMQP_URL } = config;
  if (url === undefined) {
    return [
      {
        check: 'broker settings',
        level: 'note',
        cause:
          'MUSTER_MANAGEMENT_URL is not set, so cluster nodes and queue types, limits, members and permissions were not checked',
      },
    ];
  }
  const management = openManagement(url);
  const vhost = vhostOf(AMQP_URL);
  const at = encodeURIComponent(vhost);
  const list = async <T>(path: string): Promise<readonly T[]> => ((await management.get(path)) ?? []) as readonly T[];
  try {
    const overview = (await management.get('/overview')) as { rabbitmq_version?: string } | undefined;
    const [nodes, queues, exchanges, policies, users, rights, topics, flags] = await Promise.all([
      list<BrokerSettings['nodes'][number]>('/nodes'),
      list<BrokerSettings['queues'][number]>(`/queues/${at}`),
      list<BrokerSettings['exchanges'][number]>(`/exchanges/${at}`),
      list<BrokerSettings['policies'][number]>(`/policies/${at}`),
      list<{ name: string }>('/users'),
      list<BrokerSettings['rights'][number]>(`/vhosts/${at}/permissions`),
      list<BrokerSettings['topics'][number]>(`/vhosts/${at}/topic-permissions`),
      list<BrokerSettings['flags'][number]>('/feature-flags'),
    ]);
    const version = overview?.rabbitmq_version ?? '';
    const names = users.map(({ name }) => name);
    return brokerSettingsFindings({
      prefix,
      vhost,
      version,
      nodes,
      queues,
      exchanges,
      policies,
      users: names,
      rights,
      topics,
      flags,
    });
  } catch (error) {
    const cause = errorMessage(error);
    const next = 'check MUSTER_MANAGEMENT_URL: host, port, and a user with the tag administrator';
    return [{ check: 'broker settings', level: 'warning', cause, effect: 'they were not checked', next }];
  }
}

/** Findings about logins that are safe only for servers on this machine. */
export function loginFindings({ AMQP_URL, REDIS_URL, MUSTER_IDENTITY }: Config): Finding[] {
  const found: Finding[] = [];
  const guests = (AMQP_URL ?? '').split(',').filter((url) => {
    if (!URL.canParse(url)) return false;
    const { username, hostname } = new URL(url);
    return (username === '' || username === 'guest') && !isLoopback(hostname);
  });
  if (guests.length > 0) {
    found.push({
      check: 'guest',
      level: 'warning',
      cause: "AMQP_URL uses the login 'guest' for a RabbitMQ on another machine",
      effect: 'this default login is well known, so anyone who can reach that RabbitMQ can use it',
      next: "create users with 'muster access apply', and set one of them in AMQP_URL",
    });
  }
  const store = parseRedisUrl(REDIS_URL ?? '');
  if (typeof store !== 'string') {
    const { password, hosts } = loginOf(store);
    if (!password && hosts.some((host) => !isLoopback(host))) {
      found.push({
        check: 'store login',
        level: 'warning',
        cause: 'REDIS_URL has no password, and Redis is on another machine',
        effect: 'anyone who can reach Redis can change tasks and results',
        next: "save the output of 'muster access render --format redis' to a file, and set it as aclfile in redis.conf",
      });
    }
  }
  if (MUSTER_IDENTITY === 'off') {
    found.push({
      check: 'identity',
      level: 'warning',
      cause: 'MUSTER_IDENTITY is off',
      effect: 'every program that may publish reports can end the tasks of all agents',
      next: 'set it to required once each agent has its own user',
    });
  }
  return found;
}

/** The Redis password and hosts. With Sentinel these are the Sentinels' hosts: if one is remote, Redis may be too. */
function loginOf(address: RedisAddress): { password: string | undefined; hosts: readonly string[] } {
  if (address.kind === 'single') {
    const { password, hostname } = new URL(address.url);
    return { password, hosts: [hostname] };
  }
  const places = address.kind === 'sentinel' ? address.sentinels : address.nodes;
  return { password: address.password, hosts: places.map(({ host }) => host) };
}
