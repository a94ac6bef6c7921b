// An agent with short tasks prefetches beyond its slots. It must return those tasks if no slot becomes free soon.

import { keysFor } from '../../../src/app/catalog.js';
import { setPaused } from '../../../src/core/tasks/views/queues.js';
import { capability } from '../../../src/core/worker/capability.js';
import { VirtualWorld } from '../virtual-world.js';

let w: VirtualWorld;
beforeEach(async () => {
  w = await VirtualWorld.open();
});
afterEach(async () => {
  jest.restoreAllMocks();
  await w.close();
});

/** Freezes the clock that the agent uses to classify tasks as short and to time their wait. */
const stopClock = () => jest.spyOn(w.clock, 'monotonic').mockReturnValue(w.clock.monotonic());

/** Tasks that end immediately, except for the long ones. */
function gated() {
  let finish = (): void => undefined;
  const ended = new Promise<void>((resolve) => {
    finish = resolve;
  });
  const ran: string[] = [];
  const work = () =>
    capability('work').handle(async (input, { agent, id }) => {
      ran.push(id);
      if ((input as { long?: true }).long) await ended;
      return agent;
    });
  return { work, ran, finish };
}

const submitShort = (count: number) => Promise.all(Array.from({ length: count }, () => w.client.submit('work', {})));

it('returns the tasks that it claimed from a paused queue', async () => {
  const { work, ran, finish } = gated();
  stopClock();
  await w.join('ann', work(), { concurrency: 1, fetchMode: 'push' }, { MUSTER_ASSIGN: 'off' });
  for (const task of await submitShort(10)) await w.client.result(task);
  const long = await w.client.submit('work', { long: true });
  const short = await submitShort(3);
  const states = async () => Promise.all(short.map(async ({ id }) => (await w.client.task(id))?.status));
  await w.eventually(states, (seen) => seen.every((state) => state === 'running'));
  await setPaused(w.client.instance, 'work', true);
  await w.eventually(states, (seen) => seen.every((state) => state === 'ready' || state === 'dispatched'));
  finish();
  await w.client.result(long);
  await setPaused(w.client.instance, 'work', false);
  for (const task of short) await w.client.result(task);
  const attempts = await Promise.all(short.map(async ({ id }) => (await w.client.task(id))?.attempt));
  expect([ran.length, ...attempts]).toEqual([14, 1, 1, 1]);
});

it('does not count prefetched tasks as load, which would exclude it from load-based routing', async () => {
  const { work, finish } = gated();
  stopClock();
  await w.join('ann', work(), { concurrency: 1, fetchMode: 'push' }, { MUSTER_ASSIGN: 'off' });
  for (const task of await submitShort(10)) await w.client.result(task);
  await w.client.submit('work', { long: true });
  const short = await submitShort(3);
  const seen = async () => ({
    states: await Promise.all(short.map(async ({ id }) => (await w.client.task(id))?.status)),
    busy: (await w.client.instance.ports.agents.find('ann'))?.in_flight,
  });
  await w.eventually(seen, ({ states, busy }) => busy === 1 && states.every((state) => state === 'running'));
  finish();
});

it('does not claim a task with a limit before it has a slot, so a pause in between stops it', async () => {
  const { work, finish } = gated();
  stopClock();
  await w.manager();
  await w.join('ann', work(), { concurrency: 1, fetchMode: 'push' }, { MUSTER_ASSIGN: 'off' });
  for (const task of await submitShort(10)) await w.client.result(task);
  await w.client.submit('work', { long: true });
  const { id } = await w.client.submit('work', {}, { limits: ['model'] });
  const status = async (of = id) => (await w.client.task(of))?.status;
  const later = await w.client.submit('work', {});
  await w.eventually(
    () => status(later.id),
    (state) => state === 'running',
  );
  expect(await status()).not.toBe('running');
  await w.client.limits.pause('model', 600_000);
  finish();
  await w.eventually(status, (state) => state === 'limited');
  await w.client.limits.resume('model');
  expect(await w.client.outcome(id)).toMatchObject({ status: 'completed', attempt: 1 });
});

it('does not claim a task with one attempt before it has a slot, so a crash in between does not fail it', async () => {
  const { work, finish } = gated();
  stopClock();
  await w.join('ann', work(), { concurrency: 1, fetchMode: 'push' }, { MUSTER_ASSIGN: 'off' });
  for (const task of await submitShort(10)) await w.client.result(task);
  await w.client.submit('work', { long: true });
  const once = await w.client.submit('work', {}, { retry: { max_attempts: 1 } });
  const later = await w.client.submit('work', {});
  await w.eventually(
    () => w.client.task(later.id),
    (task) => task?.status === 'running',
  );
  expect((await w.client.task(once.id))?.status).not.toBe('running');
  finish();
  expect(await w.client.outcome(once)).toMatchObject({ status: 'completed', attempt: 1 });
});

it('returns tasks that wait behind a long one, and another agent runs them', async () => {
  const { work, finish } = gated();
  await w.join('ann', work(), { concurrency: 1 });
  await w.assigns('ann', 'work');
  // The more tasks end immediately, the more the agent prefetches.
  await w.eventually(
    async () => {
      await w.client.result(await w.client.submit('work', {}));
      return w.redis.hget(keysFor(w.prefix).openings('work'), 'ann');
    },
    (openings) => Number(/^0?1 1 \S+ (\d+)$/.exec(openings ?? '')?.[1]) >= 5,
  );
  const clock = stopClock();
  // After the agent declines a task, the next tasks briefly go through the queues.
  await w.eventually(
    () => w.redis.get(keysFor(w.prefix).queued('work')),
    (until) => Number(until ?? 0) < w.clock.now(),
  );
  const long = await w.client.submit('work', { long: true });
  const short = await submitShort(5);
  const taken = await Promise.all(short.map(({ id }) => w.client.task(id)));
  expect(taken.map((task) => task?.status)).toEqual(short.map(() => 'running'));
  clock.mockRestore();
  await w.join('ben', work());
  expect(await Promise.all(short.map((task) => w.client.result(task)))).toEqual(short.map(() => 'ben'));
  finish();
  expect(await w.client.result(long)).toBe('ann');
});

it("claims tasks ahead of its slots with the fetchMode 'push'", async () => {
  const { work, finish } = gated();
  stopClock();
  await w.join('ann', work(), { fetchMode: 'push', concurrency: 1 }, { MUSTER_ASSIGN: 'off' });
  for (const task of await submitShort(10)) await w.client.result(task);
  const long = await w.client.submit('work', { long: true });
  const ahead = await w.client.submit('work', {});
  await w.eventually(
    () => w.client.task(ahead.id),
    (task) => task?.status === 'running',
  );
  expect((await w.client.task(long.id))?.status).toBe('running');
  finish();
  await w.client.result(ahead);
});
