// The logins of `muster access apply` for one installation, and the commands that Redis has denied them.
import { randomBytes } from 'node:crypto';
import type { Redis } from 'ioredis';
import { ALL_TABLES } from '../../src/app/tables.js';
import { keyPrefix, openRedis } from '../../src/base/redis/client.js';
import { makeChanges, planAccess } from '../../src/modules/tenancy/server-users/apply.js';
import { planPostgres } from '../../src/modules/tenancy/server-users/apply-postgres.js';
import { makeRedisChanges, planRedis } from '../../src/modules/tenancy/server-users/apply-redis.js';
import { brokerUsers } from '../../src/modules/tenancy/server-users/broker-users.js';
import { openManagement, vhostOf } from '../../src/modules/tenancy/server-users/management.js';
import { postgresUsers, usersWithoutRole } from '../../src/modules/tenancy/server-users/postgres-users.js';
import { aclRules, redisUsers } from '../../src/modules/tenancy/server-users/redis-users.js';
import { type Roster, readRoster } from '../../src/modules/tenancy/server-users/roster.js';
import { sharedManagementUrl } from './shared-servers.js';
import type { Settings } from './world.js';

export const USERS = [
  { name: 'manager', role: 'manager' },
  { name: 'operator', role: 'operator' },
  { name: 'publisher', role: 'publisher', postgres: true, approvals: true, events: true },
];
const ADDRESSES = ['AMQP_URL', 'REDIS_URL', 'MUSTER_POSTGRES_URL'];

export class Logins {
  readonly #admin: Record<string, string>;
  readonly #prefix: string;
  readonly #password = randomBytes(12).toString('hex');
  /** Everything that was applied. */
  readonly #rosters: Roster[] = [];

  /** `admin`: the settings of an administrator, with the shared RabbitMQ. */
  constructor(admin: Settings) {
    this.#admin = Object.fromEntries(Object.entries(admin).map(([name, value]) => [name, String(value)]));
    this.#prefix = this.#admin.MUSTER_PREFIX!;
  }

  /** Creates or updates the logins of a roster on all servers. Others stay. */
  async apply(document: { readonly agents?: readonly object[]; readonly users?: readonly object[] }): Promise<void> {
    const roster = readRoster({ users: [], ...document });
    this.#rosters.push(roster);
    const prefix = this.#prefix;
    const { AMQP_URL, MUSTER_POSTGRES_URL: url } = this.#admin;
    const how = { prefix, vhost: vhostOf(AMQP_URL), prune: false, keepsPools: false, rotate: false };
    const atBroker = brokerUsers(prefix, roster);
    const passwords = Object.fromEntries(atBroker.map(({ name }) => [name, this.#password]));
    const management = openManagement(sharedManagementUrl(), 60_000);
    await makeChanges(management, (await planAccess(management, atBroker, passwords, how)).changes);
    await this.#withRedis(async (redis) => {
      const users = redisUsers(prefix, roster, keyPrefix(redis, prefix) !== prefix);
      await makeRedisChanges(redis, 'Redis', (await planRedis(redis, 'Redis', users, passwords, how)).changes);
    });
    if (url === undefined) return;
    const roles = { users: postgresUsers(prefix, roster), withoutRole: usersWithoutRole(prefix, roster) };
    await (await planPostgres({ ...how, ...roles, server: { url }, features: ALL_TABLES, passwords })).make();
  }

  /** The settings that the security guide prescribes for a login, such as 'agent.ann' or 'publisher'. */
  as(login: string): Record<string, string> {
    const credentials = { username: encodeURIComponent(`${this.#prefix}.${login}`), password: this.#password };
    const settings = { ...this.#admin };
    for (const name of ADDRESSES)
      if (name in settings) settings[name] = Object.assign(new URL(settings[name]!), credentials).href;
    return { ...settings, MUSTER_IDENTITY: 'required', MUSTER_TOPOLOGY: login === 'manager' ? 'create' : 'check' };
  }

  /** The users as lines of redis.conf, for a server that replaces the current one. */
  redisLines(): string[] {
    const users = new Map(
      this.#rosters.flatMap((roster) => redisUsers(this.#prefix, roster)).map((user) => [user.name, user]),
    );
    return [...users].map(([name, user]) => `user ${name} ${aclRules(user, this.#password).join(' ')}`);
  }

  /** The entries of ACL LOG for these logins, such as 'agent.ann: hscan'. */
  async denials(): Promise<string[]> {
    const log = (await this.#withRedis((redis) => redis.call('ACL', 'LOG', 1000))) as string[][];
    const field = (entry: string[], name: string): string => entry[entry.indexOf(name) + 1]!;
    return log
      .filter((entry) => field(entry, 'username').startsWith(`${this.#prefix}.`))
      .map((entry) => `${field(entry, 'username').slice(this.#prefix.length + 1)}: ${field(entry, 'object')}`);
  }

  async assertNoDenials(expected?: RegExp): Promise<void> {
    const denials = (await this.denials()).filter((denial) => !expected?.test(denial));
    if (denials.length > 0) throw new Error(`Redis has denied:\n${denials.join('\n')}`);
  }

  async #withRedis<T>(work: (redis: Redis) => Promise<T>): Promise<T> {
    const redis = await openRedis({ url: this.#admin.REDIS_URL!, prefix: this.#prefix, name: 'test' });
    return work(redis).finally(() => redis.disconnect());
  }
}
