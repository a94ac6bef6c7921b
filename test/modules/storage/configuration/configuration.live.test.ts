// With PostgreSQL, configuration survives the loss of Redis and the restore of an older backup.

import { keysFor } from '../../../../src/app/catalog.js';
import { openRedis } from '../../../../src/base/redis/client.js';
import { RedisKeyStore } from '../../../../src/core/access/redis-store.js';
import { capability } from '../../../../src/core/worker/capability.js';
import { Chance } from '../../../../src/interfaces/testing/simulation/seeded-random.js';
import { ALL_KINDS } from '../../../../src/modules/storage/configuration/kinds.js';
import type { Kind } from '../../../../src/modules/storage/configuration/store.js';
import { durableKeys } from '../../../../src/modules/storage/recovery/configured.js';
import { aclRules, redisUsers } from '../../../../src/modules/tenancy/server-users/redis-users.js';
import { eventually } from '../../../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import { caseCount, testSeeds } from '../../../support/seeds.js';
import { sharedRedisUrl } from '../../../support/shared-servers.js';
import { type Settings, type World, world } from '../../../support/world.js';
import { DRIVERS, type Operator } from './kinds.js';

/** Nothing listens on this port. */
const POSTGRES_DOWN = { MUSTER_POSTGRES_URL: 'postgres://muster@127.0.0.1:1/muster' };
/** Such a process changes Redis alone, as the released version does. */
const WITHOUT_POSTGRES = { MUSTER_POSTGRES_URL: undefined };

type Backup = readonly (readonly [string, Buffer])[];

describeWithPostgres('configuration', () => {
  let w: World;
  beforeEach(async () => {
    w = await world({ settings: { MUSTER_POSTGRES_URL: await postgresUrl() } });
  });
  afterEach(() => w.close());

  async function operator(settings: Settings = {}): Promise<Operator> {
    const client = await w.connect('operator', settings);
    const keys = new RedisKeyStore(w.redis, keysFor(w.keyPrefix));
    return { client, keys: durableKeys(keys, client.instance.ports) };
  }

  async function backUp(): Promise<Backup> {
    const keys = await w.redis.keys(`${w.keyPrefix}:*`);
    const dumps = await Promise.all(keys.map((key) => w.redis.dumpBuffer(key)));
    return keys.flatMap((key, i) => (dumps[i] === null ? [] : [[key, dumps[i]!] as const]));
  }

  /** Atomically replaces the data of this world. Without a backup, all of it is lost. */
  async function restore(backup: Backup = []): Promise<void> {
    const drop = "for _, key in ipairs(redis.call('KEYS', ARGV[1])) do redis.call('DEL', key) end";
    const all = w.redis.multi().eval(drop, 0, `${w.keyPrefix}:*`);
    for (const [key, dump] of backup) all.restore(key, 0, dump);
    await all.exec();
  }

  it.each(testSeeds(caseCount(3)))(
    'keeps every acknowledged change through losses and restores (seed %i)',
    async (seed) => {
      const chance = new Chance(seed);
      const [current, cutOff, released] = [
        await operator(),
        await operator(POSTGRES_DOWN),
        await operator(WITHOUT_POSTGRES),
      ];
      const manager = w.client.instance.ports.configuration!;
      // Other processes would leave each recovery to a manager at first.
      const { instance } = current.client;
      await instance.ports.recovery!.lead(instance, instance.ending);
      const expected = new Map<`${Kind} ${string}`, number | undefined>();
      const backups: Backup[] = [];
      let revoked = 0;
      let value = 0;
      const change = async (by: Operator): Promise<void> => {
        const kind = chance.one(ALL_KINDS);
        const name = kind === 'key' ? `key${revoked}` : chance.one(['a', 'b']);
        const removes = expected.get(`${kind} ${name}`) !== undefined && chance.hit(0.5);
        value += 1;
        await (removes ? DRIVERS[kind].remove(by, name) : DRIVERS[kind].set(by, name, value));
        expected.set(`${kind} ${name}`, removes ? undefined : value);
        if (kind === 'key' && removes) revoked += 1;
      };
      const read = async (by: Operator) => {
        const found = new Map<string, number | undefined>();
        for (const item of expected.keys()) {
          const [kind, name] = item.split(' ') as [Kind, string];
          found.set(item, await DRIVERS[kind].read(by, name));
        }
        return found;
      };
      for (let round = 0; round < 8; round++) {
        for (let steps = chance.from(2, 10); steps > 0; steps--) {
          const by = chance.one([current, current, cutOff, released]);
          await change(by);
          // Also with changes that PostgreSQL lacks.
          if (chance.hit(0.3)) backups.push(await backUp());
          if (by !== current) await manager.adopt();
        }
        await restore(backups.length > 0 && chance.hit(0.7) ? chance.one(backups) : []);
        // Changes may come before a manager has noticed.
        if (chance.hit(0.5)) await change(current);
        await (chance.hit(0.5) ? manager.restore() : manager.adopt());
        expect(await read(released)).toEqual(expected);
        await manager.adopt();
        expect(await read(current)).toEqual(expected);
      }
    },
  );

  it.each(ALL_KINDS)('restores a %s when it is read, without a manager', async (kind) => {
    await DRIVERS[kind].set(await operator(), 'a', 3);
    await restore();
    expect(await DRIVERS[kind].read(await operator(), 'a')).toBe(3);
  });

  it('keeps a change that was made in an emptied Redis while PostgreSQL was down, and says that it is unsaved', async () => {
    await w.client.limits.set('provider', { concurrency: 1 });
    await w.client.limits.set('other', { concurrency: 7 });
    await restore();
    await (await operator(POSTGRES_DOWN)).client.limits.set('provider', { concurrency: 2 });
    await w.until('loop.failed', ({ error }) => error.startsWith("The limit 'provider' is only in Redis"));
    await w.client.instance.ports.configuration!.adopt();
    await restore();
    const limits = await w.client.instance.ports.limits.list();
    expect(limits.map(({ definition }) => definition?.concurrency)).toEqual([7, 2]);
  });

  it('keeps a key revoked that was changed in a restored Redis while PostgreSQL was down', async () => {
    const by = await operator();
    await DRIVERS.key.set(by, 'shop', 1);
    const backup = await backUp();
    await DRIVERS.key.remove(by, 'shop');
    await restore(backup);
    await DRIVERS.key.set(await operator(POSTGRES_DOWN), 'shop', 2);
    // A restore starts another Redis process.
    await w.redis.hset(`${w.keyPrefix}:waiters:#recovery`, 'process', 'previous');
    expect(await DRIVERS.key.read(by, 'shop')).toBeUndefined();
  });

  it('saves again what an older backup of PostgreSQL lacks', async () => {
    const { configuration, postgres } = w.client.instance.ports;
    const table = `${postgres!.schema}.configuration`;
    await w.client.limits.set('provider', { concurrency: 1 });
    await postgres!.query(`CREATE TABLE ${table}_dump AS TABLE ${table}`);
    await w.client.limits.set('provider', { concurrency: 2 });
    await postgres!.query(`TRUNCATE ${table}; INSERT INTO ${table} TABLE ${table}_dump`);
    await configuration!.adopt();
    await restore();
    expect(await DRIVERS.limit.read(await operator(), 'provider')).toBe(2);
  });

  it('does not fire an occurrence again after the restore of an older backup', async () => {
    const manager = await w.manager();
    await w.client.schedules.add({
      name: 'tick',
      every_ms: 1000,
      catch_up: 'all',
      overlap: 'allow',
      task: { capability: 'report' },
    });
    const backup = await backUp();
    const fired = () => w.seen('schedule.fired').map(({ task }) => task);
    await eventually(fired, ({ length }) => length >= 2);
    await manager.stop();
    const before = fired().length;
    await restore(backup);
    await w.manager();
    await eventually(fired, ({ length }) => length > before);
    expect(fired()).toEqual([...new Set(fired())]);
  });

  it('starts no paused or limited task after a loss, without a manager', async () => {
    const started: string[] = [];
    const offer = (name: string) =>
      capability(name).handle((_, { id }) => {
        started.push(id);
      });
    await w.join('ann', ['deploy', 'call', 'plain'].map(offer), { concurrency: 4 });
    await w.client.limits.pause('provider', 60_000);
    await w.client.instance.ports.agents.setPaused('deploy', true);
    await restore();
    const { client } = await operator(WITHOUT_POSTGRES);
    const paused = await client.submit('deploy');
    const limited = await client.submit('call', {}, { limits: ['provider'] });
    const plain = await client.submit('plain');
    await client.result(plain);
    await eventually(
      () => client.task(limited.id),
      (task) => task?.status === 'limited',
    );
    expect(await client.instance.ports.agents.paused()).toEqual(['deploy']);
    expect(started).toEqual([plain.id]);
    await w.client.instance.ports.agents.setPaused('deploy', false);
    await w.manager();
    await client.result(paused);
  });

  it('claims while PostgreSQL is down, until Redis has lost the controls', async () => {
    const { tasks } = (await operator(POSTGRES_DOWN)).client.instance.ports;
    const claim = () => tasks.claim({ id: 'unknown', holder: 'ann-abc123', redelivered: false });
    expect(await claim()).toMatchObject({ outcome: 'unknown' });
    const recover = () => w.client.instance.ports.recovery!.recall(['unknown']);
    const { configuration } = w.client.instance.ports;
    await Promise.all([recover(), configuration!.restore()]);
    await claim();
    await restore();
    await expect(claim()).rejects.toMatchObject({
      code: 'STORE_UNAVAILABLE',
      message: expect.stringContaining('is being recovered from PostgreSQL'),
    });
    await w.manager();
    await w.client.instance.ports.recovery!.completed();
    expect(await claim()).toMatchObject({ outcome: 'unknown' });
  });

  it("lets an agent's Redis user restore limits, and makes it wait for a manager to restore pauses", async () => {
    const [user] = redisUsers(w.prefix, {
      agents: [{ id: 'ann', kind: 'full', capabilities: [] }],
      users: [],
    } as never);
    const admin = await openRedis({ url: sharedRedisUrl(), name: 'test' });
    await admin.call('ACL', 'SETUSER', user!.name, ...aclRules(user!, 'secret'));
    const url = Object.assign(new URL(sharedRedisUrl()), { username: user!.name, password: 'secret' });
    const { client } = await operator({ REDIS_URL: url.href });
    try {
      const claim = () =>
        client.instance.ports.tasks.claim({ id: 'unknown', holder: 'ann-abc123', redelivered: false });
      await client.limits.set('provider', { concurrency: 2 });
      await restore();
      await claim();
      expect(await DRIVERS.limit.read(await operator(WITHOUT_POSTGRES), 'provider')).toBe(2);
      await w.client.instance.ports.agents.setPaused('deploy', true);
      await restore();
      await expect(claim()).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
      await w.client.instance.ports.configuration!.restore();
      await claim();
    } finally {
      await client.close();
      await admin.call('ACL', 'DELUSER', user!.name);
      admin.disconnect();
    }
  });
});
