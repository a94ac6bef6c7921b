// `muster access apply` in cases that could lock a user out or leave a stale login.
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { loadConfig } from '../../src/base/process/config.js';
import { openManagement } from '../../src/modules/tenancy/server-users/management.js';
import { type Environment, json, muster } from '../interfaces/cli/terminal.js';
import { strangerAt } from '../support/amqp.js';
import { eventually } from '../support/eventually.js';
import { RedisCluster } from '../support/redis-cluster.js';
import { SentinelGroup } from '../support/sentinel-group.js';
import { LockedWorld, ROSTER } from './locked-world.js';

jest.setTimeout(300_000);

const folder = mkdtempSync(join(tmpdir(), 'muster-apply-'));
const file = (name: string): string => join(folder, name);
const secrets = file('secrets.json');
let locked: LockedWorld;
let env: Environment;
beforeAll(async () => {
  locked = await LockedWorld.start();
  env = locked.environment;
  writeFileSync(file('all.json'), JSON.stringify(ROSTER));
  writeFileSync(file('fewer.json'), JSON.stringify({ agents: ROSTER.agents.filter(({ id }) => id !== 'bob') }));
  writeFileSync(file('none.json'), '{}');
});
afterAll(() => locked.stop());

const words = (roster: string, ...more: string[]): string[] => {
  const from = roster === 'registry' ? ['--from-registry'] : ['--agents', file(`${roster}.json`)];
  return ['access', 'apply', ...from, '--secrets', secrets, ...more];
};
const apply = async (roster: string, ...more: string[]) => {
  const { code, document } = await json(words(roster, ...more), env);
  const { changes, notes } = document as { changes: { what: string }[]; notes: string[] };
  return { code, changes: changes.map(({ what }) => what), notes };
};
const refused = async (roster: string, ...more: string[]): Promise<string> => {
  const { code, err } = await muster(words(roster, ...more), env);
  expect(code).toBe(2);
  return err;
};
const agentsIn = async (redis: Redis): Promise<string[]> => {
  const all = (await redis.call('ACL', 'USERS')) as string[];
  return all.filter((name) => name.startsWith(`${locked.prefix}.agent.`)).sort();
};
const agentsOf = async (management: string): Promise<string[]> => {
  const all = (await openManagement(management).get('/users')) as { name: string }[];
  return all.map(({ name }) => name).filter((name) => name.startsWith(`${locked.prefix}.agent.`));
};

it('a dry run writes no file, and a real run warns that Redis users are not persisted without an ACL file', async () => {
  const dry = await apply('all', '--redis', '--dry-run');
  expect(dry.changes.length).toBeGreaterThan(10);
  expect(existsSync(secrets)).toBe(false);
  const made = await apply('all', '--redis');
  expect(made.changes).toEqual(dry.changes);
  // No manager has declared it yet, and RabbitMQ 4.3 rejects permissions on a missing exchange.
  expect(made.changes).toContain(`+ exchange ${locked.prefix}.delay.0`);
  expect(made.notes).toEqual([
    expect.stringMatching(/^The users of Redis were changed in memory, but not saved .*aclfile/),
  ]);
  expect(existsSync(secrets)).toBe(true);
  const ann = `${locked.prefix}.agent.ann`;
  const { document: entries } = await json(['journal', '--object', ann], env);
  // The dry run leaves no journal entry.
  expect(entries).toMatchObject([{ action: 'access.apply', outcome: 'done' }]);
  const changes = entries[0].details.changes as { what: string }[];
  expect(changes.map(({ what }) => what)).toEqual(made.changes.filter((what) => what.includes(ann)));
  const { [ann]: password } = JSON.parse(readFileSync(secrets, 'utf8')) as Record<string, string>;
  expect(JSON.stringify(entries)).not.toMatch(new RegExp(`${password}|password_hash|[0-9a-f]{64}|"acl"|"body"`));
});

describe('passwords that do not match the users', () => {
  it('are not written if the file was lost, and are not reported as up to date', async () => {
    const before = readFileSync(secrets, 'utf8');
    rmSync(secrets);
    for (const more of [[], ['--dry-run'], ['--redis']]) {
      expect(await refused('all', ...more)).toMatch(/agent\.ann.* a password different from .*--rotate/);
      expect(existsSync(secrets)).toBe(false);
    }
    writeFileSync(secrets, before);
    expect(await apply('all', '--redis')).toMatchObject({ code: 0, changes: [] });
  });

  it('are detected if another program recreated the file', async () => {
    const before = readFileSync(secrets, 'utf8');
    writeFileSync(secrets, before.replace(/(agent\.bus": ")\w+/, '$1other'));
    expect(await refused('all')).toMatch(/agent\.bus exists with a password different from/);
    writeFileSync(secrets, before.replace(/(agent\.ann": ")\w+/, '$1other'));
    expect(await refused('all', '--redis')).toMatch(/agent\.ann exists with a password different from/);
    writeFileSync(secrets, before);
  });

  it('are applied with --rotate', async () => {
    rmSync(secrets);
    const { changes } = await apply('all', '--redis', '--rotate');
    expect(changes).toEqual(
      expect.arrayContaining([
        `~ password of ${locked.prefix}.agent.ann`,
        `~ password of ${locked.prefix}.agent.ann (Redis)`,
      ]),
    );
    expect(await apply('all', '--redis')).toMatchObject({ changes: [] });
  });
});

it('a publisher loses its access to Redis with redis: false', async () => {
  const user = `${locked.prefix}.hooks`;
  const tryToRead = async (fields: object): Promise<unknown> => {
    writeFileSync(file('hooks.json'), JSON.stringify({ users: [{ name: 'hooks', role: 'publisher', ...fields }] }));
    await apply('hooks', '--redis');
    return locked.w.redis.call('ACL', 'DRYRUN', user, 'HGETALL', `${locked.prefix}:task:a`);
  };
  expect(await tryToRead({})).toBe('OK');
  expect(await tryToRead({ redis: false })).toMatch(/no permissions/);
});

describe('a right that leaves the roster', () => {
  const rosterWith = (capabilities: string[], events: boolean) => {
    const users = [{ name: 'watcher', role: 'publisher', events }];
    writeFileSync(file('shop.json'), JSON.stringify({ agents: [{ id: 'shop', capabilities }], users }));
  };
  const connect = (name: string) => {
    const user = `${locked.prefix}.${name}`;
    const password = (JSON.parse(readFileSync(secrets, 'utf8')) as Record<string, string>)[user];
    return strangerAt(Object.assign(new URL(locked.services.amqpUrl!), { username: user, password }).href);
  };
  beforeEach(async () => {
    rosterWith(['pack', 'ship'], true);
    await apply('shop');
    expect(await muster(['topology', 'apply', '--agents', file('shop.json')], env)).toMatchObject({ code: 0 });
  });

  afterAll(() => openManagement(locked.services.managementUrl!).delete(`/users/${locked.prefix}.agent.shop`));

  it('is named', async () => {
    rosterWith(['pack'], true);
    expect((await apply('shop', '--dry-run')).notes).toEqual([
      expect.stringMatching(/agent\.shop may no longer read from .*task\.ship\.p0/),
    ]);
  });

  it('costs an agent that may submit anything one change, since each may disconnect it', async () => {
    rosterWith(['pack'], true);
    expect((await apply('shop')).changes).toEqual([`~ permissions of ${locked.prefix}.agent.shop`]);
  });

  it('stays while its login consumes by it, unless the change is forced', async () => {
    const model = await connect('agent.shop');
    await (await model.createChannel()).consume(`${locked.prefix}.task.ship.p2`, () => undefined);
    rosterWith(['pack'], true);
    await eventually(
      () => muster(words('shop', '--dry-run'), env),
      ({ code }) => code === 2,
    );
    expect(await refused('shop')).toMatch(/agent\.shop consumes .*task\.ship\.p2.*--force/);
    expect(await refused('fewer', '--prune')).toMatch(/agent\.shop is connected/);
    expect(await apply('shop', '--force')).toMatchObject({ code: 0 });
    await model.close().catch(() => undefined);
  });

  it('stays while its login would need it to subscribe again', async () => {
    const password = (JSON.parse(readFileSync(secrets, 'utf8')) as Record<string, string>)[`${locked.prefix}.watcher`];
    const login = { username: `${locked.prefix}.watcher`, password };
    const AMQP_URL = Object.assign(new URL(locked.services.amqpUrl!), login).href;
    const client = await locked.w.connect('client', { AMQP_URL, MUSTER_TOPOLOGY: 'check' });
    await client.subscribe('order.paid', () => undefined);
    rosterWith(['pack', 'ship'], false);
    expect(await refused('shop')).toMatch(/watcher receives 'event\.order\.paid'.*events: true/);
    await client.close();
    await eventually(
      () => muster(words('shop'), env),
      ({ code }) => code === 0,
    );
  });
});

describe('--prune', () => {
  it('removes users that left the roster from both servers', async () => {
    const bob = `${locked.prefix}.agent.bob`;
    expect(await agentsIn(locked.w.redis)).toContain(bob);
    expect(await apply('fewer', '--redis', '--prune', '--dry-run')).toMatchObject({
      changes: [`- user ${bob}`, `- user ${bob} (Redis)`],
    });
    expect(await agentsIn(locked.w.redis)).toContain(bob);
    await apply('fewer', '--redis', '--prune');
    expect(await agentsIn(locked.w.redis)).not.toContain(bob);
    expect(await agentsOf(locked.services.managementUrl!)).not.toContain(bob);
  });

  it.each(['registry', 'none'])('removes no users if the roster is empty (%s)', async (roster) => {
    const before = await agentsOf(locked.services.managementUrl!);
    expect(before.length).toBeGreaterThan(2);
    expect(await refused(roster, '--prune')).toContain('all agents would lose their logins');
    expect(await agentsOf(locked.services.managementUrl!)).toEqual(before);
  });
});

describe('passwords from the environment, as deploy/ provides them', () => {
  const pools = (...ids: string[]): string[] => {
    const agents = ids.map((id) => ({ id, pool: true, capabilities: ['watch'] }));
    writeFileSync(file('pools.json'), JSON.stringify({ agents, users: [] }));
    return ['access', 'apply', '--agents', file('pools.json'), '--redis', '--rotate'];
  };
  const variable = (pool: string): string =>
    `${locked.prefix.toUpperCase().replaceAll('-', '_')}_POOL_${pool}_PASSWORD`;

  it('reports a pool without a password, and two pools with the same password', async () => {
    const missing = await muster(pools('night-shift'), env);
    expect(missing).toMatchObject({ code: 2, err: expect.stringContaining(`${variable('NIGHT_SHIFT')} not set`) });
    const same = await muster(pools('night-shift', 'night_shift'), env);
    expect(same).toMatchObject({
      code: 2,
      err: expect.stringContaining(`would both be in ${variable('NIGHT_SHIFT')}`),
    });
  });

  it('change only what differs, and admit agents whose URLs have no user', async () => {
    const user = `${locked.prefix}.pool.night-shift`;
    const changes = async (password: string) => {
      const { document } = await json(pools('night-shift'), { ...env, [variable('NIGHT_SHIFT')]: password });
      return (document as { changes: { what: string }[] }).changes.map(({ what }) => what);
    };
    expect(await changes('first')).toEqual(expect.arrayContaining([`+ user ${user}`, `+ user ${user} (Redis)`]));
    expect(await changes('first')).toEqual([]);
    expect(await changes('second')).toEqual([`~ password of ${user}`, `~ password of ${user} (Redis)`]);

    const bare = (url: unknown): string => String(url).replace(/\/\/.*@/, '//');
    const login = { MUSTER_USER: user, MUSTER_PASSWORD: 'second' };
    const { AMQP_URL, REDIS_URL } = loadConfig({
      AMQP_URL: bare(env.AMQP_URL),
      REDIS_URL: bare(env.REDIS_URL),
      ...login,
    });
    await (await strangerAt(AMQP_URL!)).close();
    const redis = new Redis(REDIS_URL!, { maxRetriesPerRequest: 1 });
    expect(await redis.ping()).toBe('PONG');
    redis.disconnect();
  });
});

const everywhere = ['ann', 'cut', 'ops/cy'].map((id) => expect.stringMatching(`[.]agent[.]${id}$`));

describe('in a Redis Cluster', () => {
  let cluster: RedisCluster;
  beforeAll(async () => {
    cluster = await RedisCluster.open({ aclFile: true });
    env = { ...env, REDIS_URL: cluster.url() };
  });
  afterAll(() => cluster.stop());

  it("creates the users on every node, with the cluster's key names", async () => {
    expect(await apply('fewer', '--redis')).toMatchObject({ code: 0, notes: [] });
    for (const port of cluster.ports) {
      expect(await cluster.ask(port, agentsIn)).toEqual(everywhere);
      const ann = await cluster.ask(port, (redis) => redis.call('ACL', 'GETUSER', `${locked.prefix}.agent.ann`));
      expect(JSON.stringify(ann)).toContain(`~{${locked.prefix}}:task:*`);
    }
    expect(await apply('fewer', '--redis')).toMatchObject({ code: 0, changes: [] });
  });
});

describe('behind Sentinels', () => {
  let group: SentinelGroup;
  beforeAll(async () => {
    group = await SentinelGroup.open({ aclFile: true });
    env = { ...env, REDIS_URL: group.url };
  });
  afterAll(() => group.stop());

  const usersOf = async (port: number): Promise<string[]> => {
    const redis = group.pinned(port);
    try {
      return await agentsIn(redis);
    } finally {
      redis.disconnect();
    }
  };

  it('creates the users on every server, and they survive a restart', async () => {
    expect(await apply('fewer', '--redis')).toMatchObject({ code: 0, notes: [] });
    for (const port of group.servers) expect(await usersOf(port)).toEqual(everywhere);
    const replica = group.servers.at(-1)!;
    await group.kill(replica);
    group.start(replica);
    expect(
      await eventually(
        () => usersOf(replica),
        (users) => users.length > 0,
      ),
    ).toEqual(everywhere);
    await group.whole();
    expect(await apply('fewer', '--redis')).toMatchObject({ code: 0, changes: [] });
  });

  it('reports an unavailable replica with the next step, and does not block on it', async () => {
    const replica = group.servers.at(-1)!;
    await group.kill(replica);
    const { code, notes } = await apply('all', '--redis');
    expect(code).toBe(0);
    expect(notes).toEqual([
      expect.stringMatching(`^Redis 127[.]0[.]0[.]1:${replica} could not be reached .*muster access apply --redis`),
    ]);
    expect((await usersOf(group.servers[0]!)).length).toBe(everywhere.length + 1);
  });
});
