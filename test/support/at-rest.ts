// The residue scan of fault tests: what must hold for an installation once its work is done, whatever faults occurred.
import { eventually } from './eventually.js';
import type { World } from './world.js';

/** Indexes that are empty when the installation is idle. */
const INDEXES = [
  'ready:p0',
  'ready:p1',
  'ready:p2',
  'ready:p3',
  'timers',
  'deadlines',
  'releasing',
  'locks',
  'lock-ends',
  'lock-instances',
  'lock-tasks',
  'unlocked',
];
/** Kinds of keys that exist only for unfinished tasks. */
const PASSING = [
  'held',
  'open',
  'dependents',
  'watchers',
  'using',
  'turns',
  'waiting',
  'lock',
  'lock-line',
  'lock-ticket',
  'lock-inner',
  'locks-of',
];

/** What is left over: keys and their sizes, queues and their messages. Empty at rest. */
export async function residue(world: World, capabilities: readonly string[]): Promise<Record<string, number>> {
  const { redis, prefix } = world;
  const left: Record<string, number> = {};
  for (const index of INDEXES) {
    const size = await redis.zcard(`${prefix}:${index}`);
    if (size > 0) left[index] = size;
  }
  for (const kind of PASSING) {
    const keys = await redis.keys(`${prefix}:${kind}:*`);
    if (keys.length > 0) left[kind] = keys.length;
  }
  const queues = ['unrouted', 'rescue', 'submit', 'result', 'dlq.unknown'].map((name) => `${prefix}.${name}`);
  for (const capability of capabilities)
    for (const priority of [0, 1, 2, 3] as const) queues.push(world.queueOf(capability, priority));
  const amqp = await world.amqp();
  const channel = await amqp.createChannel();
  channel.on('error', () => undefined);
  for (const queue of queues) {
    const { messageCount } = await channel.checkQueue(queue);
    if (messageCount > 0) left[queue] = messageCount;
  }
  await channel.close();
  return left;
}

/**
 * Waits for every task to finish, and then checks the guarantees: each task ran at least once and has one stable final
 * state that was announced at most once, and no queue or index holds anything.
 */
export async function expectAllDoneOnce(
  world: World,
  tasks: readonly string[],
  { capabilities = ['work'], withinMs = 60_000 }: { capabilities?: readonly string[]; withinMs?: number } = {},
): Promise<void> {
  const store = world.client.instance.ports.tasks;
  const statuses = async (ids: readonly string[]): Promise<string[]> => {
    const found = await Promise.all(ids.map((id) => store.find(id)));
    return found.map((task, i) => `${ids[i]} ${task?.status ?? 'unknown'} ${task?.attempt ?? 0} ${task?.agent ?? ''}`);
  };
  let open = tasks;
  const look = async (): Promise<string[]> => {
    const unfinished = (await statuses(open)).filter((line) => line.split(' ')[1] !== 'completed');
    open = unfinished.map((line) => line.split(' ', 1)[0]!);
    return unfinished;
  };
  await eventually(look, (unfinished) => unfinished.length === 0, { withinMs, everyMs: 100 }).catch((error: Error) => {
    const story = world.events.filter((record) => 'task' in record && record.task === open[0]);
    throw new Error(`${error.message.slice(0, 2000)}\n${story.map((record) => JSON.stringify(record)).join('\n')}`);
  });
  const final = await statuses(tasks);
  await eventually(
    () => residue(world, capabilities),
    (left) => Object.keys(left).length === 0,
    { withinMs: 60_000, everyMs: 200 },
  );
  expect(await statuses(tasks)).toEqual(final);
  for (const event of ['task.completed', 'task.dead', 'task.cancelled'] as const) {
    const said = new Map<string, number>();
    for (const { task } of world.seen(event)) said.set(task, (said.get(task) ?? 0) + 1);
    const wrong = [...said].filter(([task, n]) => tasks.includes(task) && (n > 1 || event !== 'task.completed'));
    expect({ event, wrong }).toEqual({ event, wrong: [] });
  }
}
