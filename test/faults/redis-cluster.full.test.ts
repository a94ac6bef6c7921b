// Redis Cluster: each connection finds the node with its installation's keys, and follows them after a failover or slot
// migration. No script is partially applied.
import { readFileSync } from 'node:fs';
import type { Redis } from 'ioredis';
import { partitionOf } from '../../src/base/partitions.js';
import { keyPrefix, openRedis } from '../../src/base/redis/client.js';
import { runScript, type Script } from '../../src/base/redis/script.js';
import { partitionPrefix, slotOf } from '../../src/base/redis/slot.js';
import { aclRules, type RedisUser, redisUsers } from '../../src/modules/tenancy/server-users/redis-users.js';
import type { RosterAgent } from '../../src/modules/tenancy/server-users/roster.js';
import { audit } from '../../src/modules/views/audit/run.js';
import { Authority } from '../access/certificates.js';
import { OFFERS, settled } from '../core/workflows/histories/recorded.js';
import { environmentOf, json, muster } from '../interfaces/cli/terminal.js';
import { drawn, play, report } from '../support/both-stores.js';
import { eventually } from '../support/eventually.js';
import { countingWork, expectAllCompletedOnce, figure, underLoad } from '../support/load.js';
import { newPrefix } from '../support/prefixes.js';
import { asReader, readerAcl } from '../support/read-only.js';
import { RedisCluster } from '../support/redis-cluster.js';
import type { Step } from '../support/task-commands.js';
import { step, type World, world } from '../support/world.js';

const FAILOVER_MS = 60_000;

let authority: Authority;
let cluster: RedisCluster;
beforeAll(async () => {
  authority = new Authority('Muster Test');
  cluster = await RedisCluster.open({ tls: { ca: authority.ca, ...authority.sign('nodes', 'DNS:localhost') } });
}, 120_000);
afterAll(() => cluster?.stop(), 30_000);

describe('a connection', () => {
  const opened: Redis[] = [];
  afterAll(() => {
    for (const redis of opened) redis.disconnect();
  });
  const open = async (url: string, prefix?: string, openTimeoutMs = 30_000): Promise<Redis> => {
    const redis = await openRedis({ url, prefix, name: 'cluster-test', openTimeoutMs });
    opened.push(redis);
    return redis;
  };
  const login = () => new URL(cluster.url()).password;

  it('is made to the node with the slot of its prefix, from the address of any node', async () => {
    for (const prefix of ['muster', 'a', 'orders-eu-2']) {
      const slot = await cluster.ask(cluster.ports[0]!, (redis) => redis.cluster('KEYSLOT', `{${prefix}}:x`));
      expect(slotOf(prefix)).toBe(slot);
    }
    for (const port of cluster.ports) {
      const redis = await open(cluster.url(port), 'muster');
      expect(redis.options.port).toBe(await cluster.ownerOf('muster'));
      expect(keyPrefix(redis, 'muster')).toBe('{muster}');
      expect(await redis.set('{muster}:test', port)).toBe('OK');
    }
  });

  it('needs one of the nodes in its address', async () => {
    const redis = await open(`redis+cluster://:${login()}@127.0.0.1:1,127.0.0.1:${cluster.ports[2]}`, 'muster');
    expect(await redis.set('{muster}:test', 1)).toBe('OK');
    const none = open(`redis+cluster://:${login()}@127.0.0.1:1`, 'muster', 3000);
    await expect(none).rejects.toMatchObject({
      code: 'STORE_UNAVAILABLE',
      message: expect.stringMatching(/^Nothing is listening at redis[+]cluster:\/\/127[.]0[.]0[.]1:1[.] Next/),
    });
  });

  it('is rejected immediately with a wrong password or a database other than 0', async () => {
    const { port } = new URL(cluster.url());
    for (const url of [
      `redis://:wrong@127.0.0.1:${port}`,
      `redis+cluster://:wrong@127.0.0.1:${port}`,
      `${cluster.url()}/3`,
    ])
      await expect(open(url, 'muster')).rejects.toMatchObject({ code: 'STORE_REFUSED' });
  });

  it('uses TLS to nodes that announce IP addresses and have certificates for the configured host', async () => {
    const [host, port] = ['localhost', cluster.tlsPorts[1]];
    const tls = { ca: readFileSync(authority.ca, 'utf8') };
    const redis = await openRedis({ url: `rediss://:${login()}@${host}:${port}`, tls, prefix: 'muster', name: 'tls' });
    opened.push(redis);
    expect(redis.options).toMatchObject({ host: '127.0.0.1', port: cluster.tlsPorts[0] });
    expect(await redis.set('{muster}:test', 1)).toBe('OK');
  });

  it('runs no script, even partially, while its slot is migrating, and then follows the slot', async () => {
    const prefix = newPrefix();
    const redis = await open(cluster.url(), prefix);
    const keys = keyPrefix(redis, prefix);
    const from = await cluster.ownerOf(prefix);
    const source = `#!lua
      redis.call('INCR', ARGV[1] .. ':there')
      return redis.call('INCR', ARGV[1] .. ':' .. ARGV[2])`;
    const script: Script = { name: 'two-steps', path: 'two-steps', source, digest: await digestOf(redis, source) };
    expect(await runScript(redis, script, [keys, 'first'])).toBe(1);
    await cluster.move(prefix, cluster.ports[1]!, {
      before: async () => {
        await expect(runScript(redis, script, [keys, 'second'])).rejects.toMatchObject({
          code: 'STORE_UNAVAILABLE',
          details: { takes_changes: false, refusal: 'ASK' },
        });
        expect(await redis.get(`${keys}:there`)).toBe('1');
      },
    });
    const answers = await Promise.allSettled([1, 2, 3].map(() => runScript(redis, script, [keys, 'second'])));
    expect(answers.map(({ status }) => status)).toEqual(['rejected', 'rejected', 'rejected']);
    expect(
      await eventually(
        () => runScript(redis, script, [keys, 'second']).catch(String),
        (answer) => answer === 1,
        { withinMs: 30_000 },
      ),
    ).toBe(1);
    expect(await redis.get(`${keys}:there`)).toBe('2');
    await cluster.move(prefix, from);
  });
});

// `npm run test:redis-cluster` runs the suites of all stores on a cluster.
it('the task scripts agree with their model for any command sequence', async () => {
  const { MUSTER_TEST_REDIS_URL: before } = process.env;
  Object.assign(process.env, { MUSTER_TEST_REDIS_URL: cluster.url(cluster.ports[0]), MUSTER_TEST_REDIS_CLUSTER: '1' });
  try {
    for (const seed of [1, 2, 3]) {
      const steps: Step[] = [];
      const disagreement = await play(drawn(seed, steps));
      if (disagreement !== undefined) throw new Error(await report(seed, steps, disagreement));
    }
  } finally {
    process.env.MUSTER_TEST_REDIS_URL = before;
    delete process.env.MUSTER_TEST_REDIS_CLUSTER;
  }
}, 180_000);

const digestOf = (redis: Redis, source: string): Promise<string> => redis.script('LOAD', source) as Promise<string>;

describe('a fleet', () => {
  let w: World;
  beforeEach(async () => {
    w = await world({ redisUrl: cluster.url() });
  });
  afterEach(() => w.close(), 60_000);

  it('works unchanged for an agent process, the CLI and the API', async () => {
    await w.manager();
    await w.spawnAgent('one');
    const environment = environmentOf(w);
    const { document } = await json(['submit', 'work', '--input', '{"say":"hello"}', '--wait'], environment);
    expect(document).toMatchObject({ status: 'completed', output: { say: 'hello', agent: 'one' } });
    const doctor = await json(['doctor'], environment);
    const { findings } = doctor.document as { findings: { check: string; cause: string }[] };
    const owner = await cluster.ownerOf(w.prefix);
    expect(findings).toContainEqual({
      check: 'store shard',
      level: 'note',
      cause: expect.stringContaining(`in slot ${slotOf(w.prefix)}, at 127.0.0.1:${owner};`),
    });
    expect((await json(['audit'], environment)).code).toBe(0);
    const api = await w.spawnApi();
    const tasks = (await (await fetch(`${api.url}/api/v1/tasks`)).json()) as { items: object[] };
    expect(tasks.items).toMatchObject([{ status: 'completed', capability: 'work' }]);
    const overview = await fetch(`${api.url}/api/v1/overview`);
    expect(await overview.json()).toMatchObject({ agents: expect.anything() });
  }, 120_000);

  it('with partitions on several nodes survives two migrations and the restart of a killed node', async () => {
    const parted = await world({ redisUrl: cluster.url(), settings: { MUSTER_PARTITIONS: 3, MUSTER_SPREAD: '*' } });
    const prefixes = [0, 1, 2].map((partition) => partitionPrefix(parted.prefix, partition));
    const nodes = cluster.ports.slice(0, 3);
    try {
      await parted.manager();
      await parted.spawnAgent('one', { options: { concurrency: 10 } });
      // Each task runs once while two partitions are migrated.
      const submitted: string[] = [];
      const submit = async (): Promise<void> => {
        const { id } = await parted.client.submit('work', step({ say: 'done' }));
        submitted.push(id);
      };
      const moving = Promise.all([1, 2].map((i) => cluster.move(prefixes[i]!, nodes[i]!)));
      for (let i = 0; i < 60; i++) await submit().catch(() => undefined);
      await moving;
      expect(await Promise.all(prefixes.map((prefix) => cluster.ownerOf(prefix)))).toEqual(nodes);
      while (new Set(submitted.slice(60).map(partitionOf)).size < 3) await submit().catch(() => undefined);
      const outputs = await Promise.all(submitted.map((id) => parted.client.result<{ say: string }>(id)));
      expect(outputs.map(({ say }) => say)).toEqual(submitted.map(() => 'done'));
      expect(await audit(parted.client.instance)).toMatchObject({ drift: 0 });

      // The node of one partition is killed and has no replica. Work resumes when it returns.
      await cluster.kill(nodes[1]!);
      cluster.start(nodes[1]!);
      const after: string[] = [];
      while (new Set(after.map(partitionOf)).size < 3)
        after.push(
          await eventually(
            () => parted.client.submit('work', step({ say: 'again' })).then(String, () => undefined),
            (id) => id !== undefined,
          ).then(String),
        );
      for (const id of after) expect(await parted.client.result(id)).toMatchObject({ say: 'again' });
      const { findings } = (await json(['doctor'], environmentOf(parted))).document as {
        findings: { cause: string }[];
      };
      const named = findings.find(({ cause }) => cause.includes('3 partitions'))!.cause;
      for (const port of nodes) expect(named).toContain(`127.0.0.1:${port}`);
    } finally {
      await parted.close();
    }
  }, 180_000);

  it('works with the ACLs of its users, which every node needs', async () => {
    const ann: RosterAgent = { id: 'ann', pool: false, kind: 'full', capabilities: [] };
    const [user] = redisUsers(w.prefix, { agents: [ann], users: [] }, true) as [RedisUser];
    for (const port of cluster.ports)
      await cluster.ask(port, (redis) => redis.call('ACL', 'SETUSER', user.name, ...aclRules(user, 'secret')));
    const url = new URL(cluster.url());
    await w.manager();
    await w.join('ann', countingWork(0).offer, {}, { REDIS_URL: `redis://${user.name}:secret@${url.host}` });
    const tasks = await Promise.all([1, 2, 3].map(() => w.client.submit('work')));
    expect(await Promise.all(tasks.map((task) => w.client.result(task)))).toEqual(['', '', '']);
    const own = await cluster.ask(await cluster.ownerOf(w.prefix), (redis) =>
      redis.call('ACL', 'DRYRUN', user.name, 'SET', `{${w.prefix}}:slot`, 1),
    );
    expect(own).toMatch(/no permissions/);
  }, 120_000);

  it('exports the workflows of all partitions with a user that may only read', async () => {
    const spread = await world({ redisUrl: cluster.url(), settings: { MUSTER_PARTITIONS: 3, MUSTER_SPREAD: '*' } });
    try {
      await spread.join('ann', OFFERS, { concurrency: 10 });
      const start = () => settled(spread.client, spread.client.submit('order', { end: 'wait' }));
      const ids = await Promise.all(Array.from({ length: 20 }, start));
      expect(new Set(ids.map(partitionOf)).size).toBeGreaterThan(1);
      for (const port of cluster.ports)
        await cluster.ask(port, (redis) => redis.call('ACL', ...readerAcl(spread.prefix, 'reader', true)));
      const reader = { REDIS_URL: asReader(cluster.url(), 'reader'), MUSTER_PREFIX: spread.prefix };
      const { out, err } = await muster(['workflow', 'export'], reader);
      expect(err).toMatch(/^Exported 20 workflows/);
      expect(out.match(/"subtasks":/g)).toHaveLength(20);
    } finally {
      await spread.close();
    }
  }, 120_000);

  it('fails over when the node with all tasks is killed under load, and completes every task once', async () => {
    const { load, executions } = await underLoad(w);
    const owner = await cluster.ownerOf(w.prefix);
    const began = performance.now();
    await cluster.kill(owner);
    await cluster.another(owner, w.prefix, FAILOVER_MS);
    const moved = performance.now() - began;
    await expectAllCompletedOnce(w, load, executions);
    expect(w.seen('agent.stale')).toEqual([]);
    figure(
      `Redis Cluster, node killed: another after ${Math.round(moved)} ms; ${load.tasks.length} tasks completed once each`,
    );
    cluster.start(owner);
    await cluster.whole();
  }, 240_000);

  it('completes every task once when its slot is migrated under load', async () => {
    const { load, executions } = await underLoad(w);
    const from = await cluster.ownerOf(w.prefix);
    const began = performance.now();
    await cluster.move(w.prefix, cluster.ports[1]!);
    figure(`Redis Cluster, slot moved in ${Math.round(performance.now() - began)} ms`);
    await expectAllCompletedOnce(w, load, executions);
    expect(await w.client.result(await w.client.submit('work'))).toBe('');
    expect(await cluster.ownerOf(w.prefix)).not.toBe(from);
  }, 240_000);
});
