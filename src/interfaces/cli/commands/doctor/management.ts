// Collects data for `muster doctor` from RabbitMQ's management API, if MUSTER_MANAGEMENT_URL is set. Also checks the
// configured logins.

import { unescape as decoded } from 'node:querystring';
import { errorMessage } from '../../../../base/errors/record.js';
import { isLoopback } from '../../../../base/net/loopback.js';
import { passwordFileOf } from '../../../../base/net/password-file.js';
import type { Config } from '../../../../base/process/config.js';
import { parseRedisUrl, type RedisAddress } from '../../../../base/redis/address.js';
import { openManagement, vhostOf } from '../../../../modules/tenancy/server-users/management.js';
import type { PolicyInfo } from '../../../../modules/tenancy/server-users/policies.js';
import { ADDRESSES_UNCHECKED, addressFinding, type ExchangePolicy } from './address-finding.js';
import { brokerSettingsFindings } from './broker-findings.js';
import type { Finding } from './findings.js';
import { type Limits, limitFindings } from './limit-findings.js';
import type { Needs } from './needs.js';
import type { BrokerSettings } from './queue-findings.js';
import { notChecked } from './report.js';

const check = 'broker settings';
const USE_ADMINISTRATOR = 'check MUSTER_MANAGEMENT_URL: host, port, and a user with the tag administrator';

export async function checkBrokerSettings(config: Config, needs: Needs): Promise<Finding[]> {
  const { MUSTER_MANAGEMENT_URL: url, MUSTER_PREFIX: prefix, AMQP_URL } = config;
  if (url === undefined)
    return [
      notChecked(
        check,
        'MUSTER_MANAGEMENT_URL is not set, so policies, limits, cluster nodes, queue types and permissions were not checked',
        "set it to the address of RabbitMQ's management API, with an administrator's login",
      ),
      ADDRESSES_UNCHECKED,
    ];
  const management = openManagement(url);
  const vhost = vhostOf(AMQP_URL);
  const at = encodeURIComponent(vhost);
  const unread: string[] = [];
  let failure: unknown;
  /** A hosted broker may show only some lists. The others are still checked. */
  const list = async <T>(path: string, { isOptional = false } = {}): Promise<readonly T[]> => {
    const items = await management.get(path).catch((error) => {
      if (!isOptional) failure ??= error;
    });
    if (Array.isArray(items)) return items;
    unread.push(path);
    return [];
  };
  const failed = (error: unknown): Finding => ({
    ...notChecked(check, errorMessage(error), USE_ADMINISTRATOR),
    level: 'warning',
    effect: 'they were not checked',
  });
  let overview: { rabbitmq_version?: string } | undefined;
  try {
    overview = (await management.get('/overview')) as typeof overview;
  } catch (error) {
    return [failed(error), ADDRESSES_UNCHECKED];
  }
  const [nodes, queues, exchanges, policies, operatorPolicies, users, rights, topics, flags, ofVhosts, ofUsers] =
    await Promise.all([
      list<BrokerSettings['nodes'][number]>('/nodes'),
      list<BrokerSettings['queues'][number]>(`/queues/${at}`),
      list<BrokerSettings['exchanges'][number] & ExchangePolicy>(`/exchanges/${at}`),
      list<PolicyInfo>(`/policies/${at}`),
      list<PolicyInfo>(`/operator-policies/${at}`, { isOptional: true }),
      list<{ name: string }>('/users'),
      list<BrokerSettings['rights'][number]>(`/vhosts/${at}/permissions`),
      list<BrokerSettings['topics'][number]>(`/vhosts/${at}/topic-permissions`),
      list<BrokerSettings['flags'][number]>('/feature-flags'),
      list<{ value: Limits['ofVhost'] }>(`/vhost-limits/${at}`, { isOptional: true }),
      list<Limits['ofUsers'][number]>('/user-limits', { isOptional: true }),
    ]);
  const first = AMQP_URL!.split(',')[0]!;
  const login = URL.canParse(first) ? decoded(new URL(first).username) : undefined;
  const limits = {
    vhost,
    queues,
    ofVhost: ofVhosts[0]?.value ?? {},
    ofUsers: ofUsers.filter(({ user }) => user === login || user.startsWith(`${prefix}.`)),
  };
  const found = brokerSettingsFindings({
    prefix,
    vhost,
    version: overview?.rabbitmq_version ?? '',
    nodes,
    queues,
    planned: needs.planned,
    exchanges,
    policies,
    operatorPolicies,
    users: users.map(({ name }) => name),
    rights,
    topics,
    flags,
  });
  const isHidden = unread.includes(`/exchanges/${at}`) || unread.includes(`/policies/${at}`);
  const addresses = isHidden ? ADDRESSES_UNCHECKED : addressFinding(config, exchanges, policies);
  if (unread.length === 0) return [...found, addresses, ...limitFindings(limits, needs)];
  return [
    ...found.filter(({ level }) => level !== 'ok'),
    addresses,
    ...limitFindings(limits, needs),
    ...(failure === undefined ? [] : [failed(failure)]),
    notChecked(check, `the management API did not return ${unread.sort().join(', ')}`, USE_ADMINISTRATOR),
  ];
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
    if (!password && passwordFileOf(REDIS_URL!) === undefined && hosts.some((host) => !isLoopback(host))) {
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
