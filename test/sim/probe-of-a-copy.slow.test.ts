// A half-open circuit breaker probes with one task. A duplicate message of a running task must not be chosen as the
// probe every time.
import { agent, capability } from 'muster';
import { ManualWorld } from 'muster/testing';

let isDiskFull = true;
const work = capability('work').handle(async (input) => {
  if (input === 'short' && isDiskFull) throw Object.assign(new Error('no disk'), { code: 'ENOSPC' });
  if (input === 'long') await new Promise(() => undefined);
  return 'done';
});

it('closes although another agent also received the message of a running task', async () => {
  const world = await ManualWorld.open();
  const { client } = world;
  const { bus, breakers, tasks: store } = client.instance.ports;
  const ann = await agent('ann', work, { concurrency: 1 }).start(client);
  const { id } = await client.submit('work', 'long');
  await world.advance(100);
  expect((await client.task(id))?.status).toBe('running');
  const ben = await agent('ben', work, { concurrency: 1 }).start(client);
  const body = Buffer.from((await store.body(id))!);
  await bus.publish({ exchange: 'muster.task', routingKey: 'task.work.p2', messageId: id, body, type: 'task' });
  await world.advance(100);
  const tasks = await Promise.all(
    Array.from({ length: 30 }, () => client.submit('work', 'short', { retry: { base_ms: 100, max_attempts: 20 } })),
  );
  while ((await breakers.list()).length === 0) await world.advance(100);
  isDiskFull = false;
  // The breaker stays open for five seconds.
  await world.until(Promise.all(tasks.map((task) => client.result(task))), 12_000);
  await world.until(Promise.all([ann.stop(), ben.stop()]));
  await world.close();
});
