// After a planned failover, the former primary is a replica. A connection that only listens stays there, and receives
// what is published on the new primary, which does not count it as a subscriber.
// As an administrator: the test replaces one private Redis with another.
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openRedis } from '../../src/base/redis/client.js';
import { startServices } from '../../src/interfaces/local/services.js';
import { eventually } from '../support/eventually.js';
import { countingWork } from '../support/load.js';
import { TcpProxy } from '../support/tcp-proxy.js';
import { world } from '../support/world.js';

jest.setTimeout(180_000);

async function startRedis(stack: AsyncDisposableStack) {
  const server = await startServices({ directory: mkdtempSync(join(tmpdir(), 'muster-demoted-')), rabbitmq: false });
  stack.defer(() => server.stop());
  const redis = await openRedis({ url: server.redisUrl!, name: 'test' });
  stack.defer(() => redis.disconnect());
  await redis.config('SET', 'repl-diskless-sync-delay', '0');
  return { redis, url: new URL(server.redisUrl!) };
}

type Server = Awaited<ReturnType<typeof startRedis>>;

async function follow({ redis }: Server, { url }: Server): Promise<void> {
  await redis.replicaof(url.hostname, Number(url.port));
  await eventually(
    () => redis.info('replication'),
    (info) => info.includes('master_link_status:up'),
    { withinMs: 60_000 },
  );
}

it('tasks run once while their agents still listen on the former primary', async () => {
  await using stack = new AsyncDisposableStack();
  const former = await startRedis(stack);
  const next = await startRedis(stack);
  const password = decodeURIComponent(former.url.password);
  for (const { redis } of [former, next]) await redis.config('SET', 'requirepass', password, 'masterauth', password);
  await follow(next, former);
  const proxy = await TcpProxy.start(former.url.href);
  stack.defer(() => proxy.stop());
  const w = await world({ redisUrl: proxy.url });
  stack.defer(() => w.close());
  const { offer, executions } = countingWork(300);
  for (const agent of ['ann', 'bob']) {
    await w.join(agent, offer, { concurrency: 10 });
    await w.assigns(agent, 'work');
  }

  await next.redis.replicaof('NO', 'ONE');
  proxy.retarget(next.url.href);
  await follow(former, next);
  // The first write of each connection would have the same effect.
  await former.redis.call('CLIENT', 'KILL', 'TYPE', 'normal');

  const client = await w.connect('later');
  const tasks = await Promise.all(Array.from({ length: 6 }, () => client.submit('work')));
  await Promise.all(tasks.map((task) => client.result(task)));
  expect([...executions.values()]).toEqual(tasks.map(() => 1));
});
