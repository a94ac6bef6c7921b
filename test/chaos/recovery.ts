// `npm run recovery [-- --times N] [--only WORD] [--json FILE]`: injects one fault at a time into a busy fleet, and
// measures the recovery time.
import { appendFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { eventually } from '../support/eventually.js';
import { type World, world } from '../support/world.js';
import { percentile, type RecoveryResult } from './report.js';
import { Servers } from './servers.js';

// As in the tests.

const { values } = parseArgs({
  options: { times: { type: 'string', default: '3' }, only: { type: 'string', default: '' }, json: { type: 'string' } },
});

/** Measures the time until another agent takes over a running task. */
async function ofAgent(w: World, how: 'SIGKILL' | 'SIGSTOP'): Promise<number> {
  const names = ['left', 'right'] as const;
  const agents = await Promise.all(names.map((id) => w.spawnAgent(id, { options: { concurrency: 1 } })));
  const { id } = await w.client.submit('work', { firstMs: 60_000 });
  const { agent } = await w.until('task.started', { task: id });
  const holder = agents[names.indexOf(agent as 'left')]!;
  const began = performance.now();
  holder.signal(how);
  await w.until('task.started', ({ task, attempt }) => task === id && attempt === 2, 60_000);
  const ms = performance.now() - began;
  await Promise.all(agents.map((one) => one.kill()));
  return ms;
}

/**
 * Kills a manager while a task has no message, and measures the time until that task completes. Another manager
 * publishes a task from the outbox. Redis itself sends a task that it has assigned to an agent.
 */
async function ofManager(w: World, assigns: boolean): Promise<number> {
  const agent = await w.spawnAgent('worker');
  const [first, second] = await Promise.all([w.spawnManager(), w.spawnManager()]);
  const hurried = await w.connect('hurried');
  hurried.instance.dispatcher.dispatch = () => {};
  Object.defineProperty(hurried.instance.dispatcher, 'assigns', { value: assigns });
  const { id } = await hurried.submit('work');
  const began = performance.now();
  await first.kill();
  await w.until('task.completed', { task: id }, 60_000);
  const ms = performance.now() - began;
  await Promise.all([second.kill(), agent.kill(), hurried.close()]);
  return ms;
}

/** Kills and restarts a server, and measures the time from its return to the first completed task. */
async function ofServer(w: World, servers: Servers, which: 'broker' | 'redis'): Promise<number> {
  const { services } = servers;
  const agent = await w.spawnAgent('worker', { options: { concurrency: 4 } });
  for (let i = 0; i < 20; i++) await w.client.submit('work', { ms: 400 });
  await w.until('task.completed', ({ at }) => Date.parse(at) > Date.now() - 1000);
  await (which === 'broker' ? services.broker!.kill() : services.redis!.kill());
  await (which === 'broker' ? services.broker!.restart() : services.redis!.restart());
  const [back, wall] = [performance.now(), Date.now()];
  await w.until('task.completed', ({ at }) => Date.parse(at) > wall, 60_000);
  const ms = performance.now() - back;
  await eventually(
    () => w.client.instance.ports.tasks.counts(),
    ({ running, ready }) => running + ready.reduce((sum, n) => sum + n, 0) === 0,
    { withinMs: 60_000 },
  );
  await agent.kill();
  return ms;
}

async function main(): Promise<void> {
  const servers = await Servers.start();
  const measure = async (what: string, atMostMs: number, once: (w: World) => Promise<number>, managed = true) => {
    if (!what.includes(values.only)) return;
    const ms: number[] = [];
    for (let i = 0; i < Number(values.times); i++) {
      const w = await world({ amqpUrl: servers.amqp.url, redisUrl: servers.redis.url });
      try {
        if (managed) await w.spawnManager();
        ms.push(Math.round(await once(w)));
      } finally {
        await w.close();
      }
    }
    const result: RecoveryResult = { what, atMostMs, ms };
    if (values.json !== undefined) appendFileSync(values.json, `${JSON.stringify(result)}\n`);
    process.stdout.write(`${what}: ${ms.join(', ')} ms; p99 ${percentile(ms, 0.99)}, aim ${atMostMs}\n`);
  };
  try {
    await measure('agent killed, until its task runs elsewhere', 2000, (w) => ofAgent(w, 'SIGKILL'));
    await measure('agent hung, until its task runs elsewhere', 20_000, (w) => ofAgent(w, 'SIGSTOP'));
    await measure('manager killed, until another takes over', 5000, (w) => ofManager(w, false), false);
    await measure(
      'manager and submitter killed, until an assigned task completes',
      5000,
      (w) => ofManager(w, true),
      false,
    );
    await measure('RabbitMQ killed and restarted, until a task completes', 10_000, (w) =>
      ofServer(w, servers, 'broker'),
    );
    await measure('Redis killed and restarted, until a task completes', 5000, (w) => ofServer(w, servers, 'redis'));
  } finally {
    await servers.stop();
  }
}

void main();
