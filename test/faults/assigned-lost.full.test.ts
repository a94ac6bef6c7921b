// Assignment messages are not persisted. Whatever happens to one, its tasks run once.

import { keysFor } from '../../src/app/catalog.js';
import { capability } from '../../src/core/worker/capability.js';
import { eventually } from '../support/eventually.js';
import { sharedRedisUrl } from '../support/shared-servers.js';
import { TcpProxy } from '../support/tcp-proxy.js';
import { type World, world } from '../support/world.js';

jest.setTimeout(120_000);

let w: World;
let manager: Awaited<ReturnType<World['manager']>>;
let runs: Map<string, number>;
const work = () =>
  capability('work').handle((_, { id }) => {
    runs.set(id, (runs.get(id) ?? 0) + 1);
  });

beforeEach(async () => {
  runs = new Map();
  w = await world();
  manager = await w.manager();
});
afterEach(() => w.close());

async function expectDoneOnce(tasks: readonly { readonly id: string }[]): Promise<void> {
  await Promise.all(tasks.map(({ id }) => w.client.result(id)));
  expect([...runs.values()]).toEqual(tasks.map(() => 1));
}

it('tasks start although their submitter never sees the reply of Redis', async () => {
  await w.join('ann', work(), { concurrency: 10 });
  await w.assigns('ann', 'work');
  const hurried = await w.connect('hurried');
  hurried.instance.dispatcher.dispatch = () => undefined;
  await expectDoneOnce(await Promise.all(Array.from({ length: 5 }, () => hurried.submit('work'))));
  expect(w.seen('task.rescued')).toEqual([]);
});

it('an agent whose connection has died silently finds its tasks, and reconnects', async () => {
  const proxy = await TcpProxy.start(sharedRedisUrl());
  const subscribers = async (): Promise<number[]> => {
    const clients = (await w.redis.call('CLIENT', 'LIST', 'TYPE', 'pubsub')) as string;
    return Array.from(clients.matchAll(/ addr=\S+:(\d+)/g), ([, port]) => Number(port));
  };
  const ann = await w.join('ann', work(), { concurrency: 10 }, { REDIS_URL: proxy.url });
  try {
    await w.assigns('ann', 'work');
    const silenced = await subscribers();
    proxy.freezeFrom(silenced);
    const lost = await w.client.submit('work');
    await expectDoneOnce([lost]);
    await eventually(subscribers, (ports) => ports.some((port) => !silenced.includes(port)), { withinMs: 30_000 });
    await expectDoneOnce([lost, await w.client.submit('work')]);
    expect(w.seen('task.rescued').map(({ task }) => task)).toEqual([lost.id]);
  } finally {
    await ann.stop();
    await proxy.stop();
  }
});

it('the tasks of an agent that is gone are declined, and other agents get them', async () => {
  const gone = await w.spawnAgent('gone', { options: { concurrency: 10 } });
  await w.assigns('gone', 'work');
  const { instance } = await w.until('agent.joined', { agent: 'gone' });
  // It would otherwise detect that the agent is gone, and reclaim the tasks itself.
  await manager.stop();
  await gone.kill();
  await eventually(
    () => w.redis.pubsub('NUMSUB', keysFor(w.prefix).assignedChannel(instance)),
    ([, subscribers]) => subscribers === 0,
  );
  const tasks = await Promise.all(Array.from({ length: 5 }, () => w.client.submit('work')));
  await w.join('ann', work(), { concurrency: 10 });
  await expectDoneOnce(tasks);
  expect(w.seen('task.started')).toMatchObject(tasks.map(() => ({ agent: 'ann', attempt: 1 })));
});

it('the submitter stores a task again if the store loses it and no message of it exists', async () => {
  // This agent accepts tasks but starts none.
  const gone = await w.spawnAgent('gone', { options: { concurrency: 10 } });
  await w.assigns('gone', 'work');
  gone.signal('SIGSTOP');
  const { id } = await w.client.submit('work');
  const keys = keysFor(w.prefix);
  await w.redis.del(keys.task(id), keys.body(id));
  await gone.kill();
  await w.join('ann', work());
  await eventually(
    () => runs.get(id),
    (count) => count === 1,
    { withinMs: 60_000 },
  );
});

it('the agent stores a running task again if the store loses it after its submitter has exited', async () => {
  let goOn = (): void => undefined;
  const held = new Promise<void>((resolve) => {
    goOn = resolve;
  });
  await w.join(
    'ann',
    capability('work').handle(async (_, { id }) => {
      runs.set(id, (runs.get(id) ?? 0) + 1);
      await held;
      return 'done';
    }),
  );
  await w.assigns('ann', 'work');
  const hurried = await w.connect('hurried');
  const { id } = await hurried.submit('work');
  await w.until('task.started', { task: id });
  await hurried.close();
  const keys = keysFor(w.prefix);
  await w.redis.del(keys.task(id), keys.body(id));
  goOn();
  await w.until('task.completed', { task: id }, 60_000);
  expect(await w.client.result(id)).toBe('done');
  expect(runs.get(id)).toBe(2);
});

it('an agent whose openings an earlier manager left behind is assigned nothing, since no manager would reclaim it', async () => {
  await w.redis.hset(keysFor(w.prefix).openings('work'), 'gone', '10 10 gone-abcdef');
  const hurried = await w.connect('hurried');
  hurried.instance.assigned.add = () => undefined;
  const task = await hurried.submit('work');
  await w.join('ann', work());
  await expectDoneOnce([task]);
});
