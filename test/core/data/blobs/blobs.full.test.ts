// Finding and verifying the blob store, and deleting blobs, on real servers and a directory.

import { cpSync, existsSync, mkdtempSync, readdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { keysFor } from '../../../../src/app/catalog.js';
import { redisStores } from '../../../../src/app/stores.js';
import { Blobs } from '../../../../src/core/data/blobs/blobs.js';
import type { BlobRef } from '../../../../src/core/data/blobs/contract.js';
import { BlobIndex } from '../../../../src/core/data/blobs/redis-store.js';
import { CHECK_INTERVAL_MS } from '../../../../src/core/data/blobs/store.js';
import { LOST_TREE_MS, sweepBlobs } from '../../../../src/core/data/blobs/sweeper.js';
import { keyOf } from '../../../../src/core/queue/dead-letters/store.js';
import { EPOCH } from '../../../../src/core/queue/task/keys.js';
import { capability, NonRetryableError } from '../../../../src/index.js';
import { inspectBlobs } from '../../../../src/interfaces/cli/commands/doctor/blobs.js';
import { aclRules, type RedisUser, redisUsers } from '../../../../src/modules/tenancy/server-users/redis-users.js';
import type { Roster } from '../../../../src/modules/tenancy/server-users/roster.js';
import { newStores } from '../../../support/embedded.js';
import { eventually } from '../../../support/eventually.js';
import { type World, world } from '../../../support/world.js';

let fleet: World;
let folder: string;
const urlOf = (name: string): string => pathToFileURL(join(folder, name)).href;
const fileOf = ({ blob }: BlobRef): string => join(folder, 'shared', fleet.prefix, blob);
const blobsWith = (name: string | undefined): Blobs => {
  const { ports, config } = fleet.client.instance;
  return new Blobs(ports, { ...config, MUSTER_BLOBS: name && urlOf(name) });
};
const withManager = async (): Promise<void> => {
  Object.assign(fleet.settings, { MUSTER_BLOBS: urlOf('shared') });
  await fleet.manager();
  delete fleet.settings.MUSTER_BLOBS;
};

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'muster blobs-'));
  fleet = await world({ settings: { MUSTER_RETENTION_MS: 1000 } });
});
afterEach(async () => {
  await fleet.close();
  rmSync(folder, { recursive: true });
});

describe('the store of an installation', () => {
  it('is absent until a manager has one, which programs then find without a setting', async () => {
    const { blobs, ports, config } = fleet.client.instance;
    expect(await blobs.available()).toBe(false);
    await expect(blobs.put('root', 'a')).rejects.toMatchObject({ code: 'NO_BLOB_STORE' });
    expect(await inspectBlobs(ports, { ...config, MUSTER_BLOBS: urlOf('shared') })).toMatchObject([
      { level: 'warning' },
      { unchecked: true },
    ]);
    expect(readdirSync(folder)).toEqual([]);
    await withManager();
    expect(await blobs.available()).toBe(true);
    expect(String(await blobsWith('shared').read(await blobs.put('root', 'grüße')))).toBe('grüße');
    expect(await inspectBlobs(ports, config)).toMatchObject([
      { level: 'ok', cause: expect.stringContaining('shared') },
    ]);
  });

  it('refuses a process that sees another directory, before it writes', async () => {
    const ref = await blobsWith('shared').put('root', 'a');
    const mismatch = { code: 'BLOB_STORE_MISMATCH', message: expect.stringContaining(urlOf('shared')) };
    await expect(blobsWith('other').put('root', 'b')).rejects.toMatchObject(mismatch);
    await expect(blobsWith('other').read(ref)).rejects.toMatchObject(mismatch);
    expect(readdirSync(folder)).toEqual(['shared']);
    // As on another host, where the same path is empty.
    rmSync(join(folder, 'shared'), { recursive: true });
    expect(await blobsWith(undefined).available()).toBe(false);
    await expect(blobsWith('shared').put('root', 'b')).rejects.toMatchObject(mismatch);
    const { ports, config } = fleet.client.instance;
    expect(await inspectBlobs(ports, config)).toMatchObject([{ level: 'warning' }]);
    expect(readdirSync(folder)).toEqual([]);
  });

  it.each([
    ['a client', { agents: [], users: [{ name: 'shop', role: 'publisher' }] }],
    ['an agent', { agents: [{ id: 'ann', kind: 'full' }], users: [] }],
  ])('is used, but not chosen, by the Redis user of %s', async (_, roster) => {
    const [user] = redisUsers(fleet.prefix, roster as unknown as Roster) as [RedisUser];
    const grant = (rules: readonly string[]) =>
      fleet.redis.call('ACL', 'SETUSER', user.name, ...aclRules({ ...user, rules }, 'password'));
    await grant(user.rules);
    const redis = fleet.redis.duplicate({ username: user.name, password: 'password' });
    const stores = { blobIndex: new BlobIndex(redis, keysFor(fleet.prefix)) };
    const { config } = fleet.client.instance;
    try {
      const choosing = new Blobs(stores, { ...config, MUSTER_BLOBS: urlOf('other') });
      await expect(choosing.put('root', 'a')).rejects.toThrow('start a manager with MUSTER_BLOBS');
      await withManager();
      const blobs = new Blobs(stores, config);
      await blobs.discard(await blobs.put('root', 'a'));
    } finally {
      redis.disconnect();
      await fleet.redis.call('ACL', 'DELUSER', user.name);
    }
  });

  it('is the same for processes that race to choose one', async () => {
    const refs = await Promise.all([1, 2, 3].map(() => blobsWith('shared').put('root', 'a')));
    expect(readdirSync(join(folder, 'shared', fleet.prefix))).toEqual([refs[0]!.blob.split('/')[0]]);
  });

  it('can be moved by copying its files', async () => {
    const ref = await blobsWith('before').put('root', 'a');
    cpSync(join(folder, 'before'), join(folder, 'shared'), { recursive: true });
    rmSync(join(folder, 'before'), { recursive: true });
    await withManager();
    expect(String(await blobsWith(undefined).read(ref))).toBe('a');
  });

  it('detects missing and altered blobs, and refuses keys outside the store', async () => {
    const blobs = blobsWith('shared');
    const ref = await blobs.put('root', 'abc');
    for (const damage of [
      () => writeFileSync(fileOf(ref), 'abd'),
      () => truncateSync(fileOf(ref), 4),
      () => truncateSync(fileOf(ref), 2),
    ]) {
      damage();
      const chunks = (await blobs.stream(ref))[Symbol.asyncIterator]();
      await expect(chunks.next()).rejects.toMatchObject({ code: 'BLOB_CORRUPT' });
    }
    rmSync(fileOf(ref));
    await expect(blobs.read(ref)).rejects.toMatchObject({ code: 'BLOB_MISSING' });
    for (const blob of ['../../a', '/a/b/c', 'a/../c', 'a/b/c/d'])
      await expect(blobs.read({ ...ref, blob })).rejects.toMatchObject({ code: 'INVALID_INPUT' });
    await expect(blobs.put('..', 'a')).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  });
});

describe('deletion', () => {
  let aheadMs: number;
  beforeEach(() => {
    aheadMs = 0;
  });
  /** Runs the checks of the next hours. */
  async function hours(count: number, store = 'shared'): Promise<void> {
    const { ports, emitter } = fleet.client.instance;
    const now = () => Date.now() + aheadMs;
    const blobIndex = new BlobIndex(fleet.redis, keysFor(fleet.keyPrefix), now);
    for (let hour = 0; hour < count; hour++) {
      aheadMs += CHECK_INTERVAL_MS + 1000;
      const clock = { ...ports.clock, now };
      await sweepBlobs({ ports: { ...ports, blobIndex, clock }, emitter, blobs: blobsWith(store) });
    }
  }
  const expired = (id: string) =>
    eventually(
      () => fleet.client.instance.ports.tasks.treeTasks(id, { limit: 1 }),
      ({ tasks }) => tasks.length === 0,
    );

  it('keeps the blobs of a tree while any task or dead letter of it exists', async () => {
    await withManager();
    const { client } = fleet;
    const { ports, blobs } = client.instance;
    const parent = capability('parent').handle(async (_, context) => (await context.client.submit('burn', {})).id);
    await fleet.join('ann', parent);
    const { id } = await client.submit('parent', {});
    const ref = await blobs.put(id, 'a');
    const child = await client.result(id);
    await eventually(
      () => ports.tasks.find(id),
      (task) => task === undefined,
    );
    await hours(3);
    expect(existsSync(fileOf(ref))).toBe(true);

    const burn = capability('burn').handle(() => Promise.reject(new NonRetryableError('no')));
    await fleet.join('bob', burn);
    await fleet.until('letter.kept', { letter: `${child}:1` });
    await expired(id);
    await hours(3);
    expect(existsSync(fileOf(ref))).toBe(true);

    await ports.letters.settle([keyOf((await ports.letters.find(`${child}:1`))!)], 'discarded');
    await hours(1);
    expect(existsSync(fileOf(ref))).toBe(true);
    await hours(1);
    expect(existsSync(join(fileOf(ref), '..'))).toBe(false);
    expect(fleet.seen('blobs.deleted')).toMatchObject([{ root: id, blobs: 1 }]);
    expect(await fleet.redis.keys(`${fleet.keyPrefix}:blob*`)).toEqual([`${fleet.keyPrefix}:blob-store`]);
  });

  it('deletes an orphan, but not the blobs of a workflow without a task', async () => {
    const blobs = blobsWith('shared');
    await fleet.client.instance.ports.workflows.write('manual', {
      creates: { type: 'manual', hasTask: false, ifExists: 'refuse' },
    });
    const orphan = await blobs.put('never-submitted', 'a');
    const kept = await blobs.put('manual', 'a');
    await hours(2);
    await expect(blobs.read(orphan)).rejects.toMatchObject({ code: 'BLOB_MISSING' });
    expect(String(await blobs.read(kept))).toBe('a');
  });

  it('leaves the blobs of another installation with the same prefix, directory and root', async () => {
    const { config, ports } = fleet.client.instance;
    const other = new Blobs(
      { blobIndex: newStores(ports.clock).blobIndex },
      { ...config, MUSTER_BLOBS: urlOf('shared') },
    );
    const refs = [await other.put('nightly', 'a'), await blobsWith('shared').put('nightly', 'a')];
    await hours(2);
    expect(refs.map(fileOf).map(existsSync)).toEqual([true, false]);
  });

  it('deletes nothing after Redis lost everything, and the blobs stay readable', async () => {
    const blobs = blobsWith('shared');
    const ref = await blobs.put('root', 'a');
    await fleet.redis.del(await fleet.redis.keys(`${fleet.keyPrefix}:blob*`));
    await expect(blobsWith(undefined).read(ref)).rejects.toMatchObject({ retryable: true });
    await blobs.put('root', 'b');
    await hours(3);
    expect(String(await blobs.read(ref))).toBe('a');
  });

  it('finishes if a part of the index was evicted', async () => {
    const blobs = blobsWith('shared');
    await Promise.all(['a', 'b'].map((root) => blobs.put(root, 'a')));
    const keys = keysFor(fleet.keyPrefix);
    await fleet.redis.del(keys.blobs('a'));
    await fleet.redis.hdel(keys.blobTrees, 'b');
    await hours(2);
    expect(await fleet.redis.keys(`${fleet.keyPrefix}:blob*`)).toEqual([keys.blobLocation]);
  });

  it("needs no more than a manager's Redis user", async () => {
    const roster = { agents: [], users: [{ name: 'boss', role: 'manager' }] } as unknown as Roster;
    const [user] = redisUsers(fleet.prefix, roster) as [RedisUser];
    await fleet.redis.call('ACL', 'SETUSER', user.name, ...aclRules(user, 'password'));
    const redis = fleet.redis.duplicate({ username: user.name, password: 'password' });
    try {
      const { config, ports, emitter } = fleet.client.instance;
      const keys = keysFor(fleet.keyPrefix);
      const blobIndex = new BlobIndex(redis, keys, () => Date.now() + aheadMs);
      const own = { ...ports, ...redisStores({ redis, subscriber: redis, keys }), blobIndex };
      const blobs = new Blobs(own, { ...config, MUSTER_BLOBS: urlOf('shared') });
      const ref = await blobs.put('root.step', 'a');
      for (const hour of [1, 2]) {
        aheadMs = hour * CHECK_INTERVAL_MS;
        await sweepBlobs({ ports: own, emitter, blobs });
      }
      expect(existsSync(fileOf(ref))).toBe(false);
    } finally {
      redis.disconnect();
      await fleet.redis.call('ACL', 'DELUSER', user.name);
    }
  });

  it('waits 30 days for a tree that Redis may have lost', async () => {
    const ref = await blobsWith('shared').put('root', 'a');
    await fleet.redis.hset(`${fleet.keyPrefix}:epoch`, EPOCH.noticed_at.stored, Date.now() + 1000);
    await hours(3);
    expect(existsSync(fileOf(ref))).toBe(true);
    aheadMs += LOST_TREE_MS;
    await hours(2);
    expect(existsSync(fileOf(ref))).toBe(false);
  });

  it('forgets nothing while the manager sees another directory, or does not know the partition', async () => {
    const blobs = blobsWith('shared');
    const refs = [await blobs.put('root', 'a'), await blobs.put(`${'a'.repeat(20)}-_63`, 'a')];
    await expect(hours(3, 'other')).rejects.toMatchObject({ code: 'BLOB_STORE_MISMATCH' });
    await hours(2);
    expect(refs.map(fileOf).map(existsSync)).toEqual([false, true]);
  });
});
