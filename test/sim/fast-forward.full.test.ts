// ManualWorld skips idle time without changing when things happen.
import { readFile } from 'node:fs/promises';
import { sleep } from '../../src/base/time/clock.js';
import { agent, capability, workflow } from '../../src/index.js';
import { ManualWorld } from '../../src/interfaces/testing/index.js';

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
const MONTH = 30 * DAY;

let world: ManualWorld;
let agents: { stop(): Promise<unknown> }[];
/** How many timers were set: a measure of the cost that does not depend on the load of the machine. */
let timers: number;

beforeEach(async () => {
  world = await ManualWorld.open();
  agents = [];
  timers = 0;
  const after = world.clock.after.bind(world.clock);
  world.clock.after = (...args) => {
    timers += 1;
    return after(...args);
  };
});

afterEach(async () => {
  for (const each of agents) await world.until(each.stop());
  await world.close();
});

async function start(offers: Parameters<typeof agent>[1]): Promise<void> {
  agents.push(await agent('worker', offers).start(world.client));
}

function expectOnTime(actual: number, due: number): void {
  expect(actual - due).toBeGreaterThanOrEqual(0);
  expect(actual - due).toBeLessThan(1100);
}

it('advances by exactly a month, and the agent keeps its registration', async () => {
  await start(capability('echo').handle((input) => input));
  const before = await world.client.instance.ports.agents.find('worker');
  const begin = world.clock.now();
  await world.advance(MONTH);
  expect(world.clock.now() - begin).toBe(MONTH);
  expect(timers).toBeLessThan(2000);
  const after = await world.client.instance.ports.agents.find('worker');
  expect(after).toMatchObject({ status: 'active', instance: before!.instance, updated_at: before!.updated_at });
  expect(await world.until(world.client.result(await world.client.submit('echo', 1)))).toBe(1);
});

it('ends a sleep and an approval of a workflow on time', async () => {
  await start(
    workflow('order', async (_, flow) => {
      await flow.sleep('cool off', MONTH);
      return flow.approval('review', { expiresMs: DAY });
    }),
  );
  const begin = world.clock.now();
  expect(await world.until(world.client.result(await world.client.submit('order', {})))).toBe(false);
  expectOnTime(world.clock.now(), begin + MONTH + DAY);
  expect(timers).toBeLessThan(4000);
});

it('fires every occurrence of a schedule, and starts a delayed task, on time', async () => {
  const starts: number[] = [];
  await start(capability('tick').handle(() => void starts.push(world.clock.now())));
  const begin = world.clock.now();
  await world.client.schedules.add({ name: 'daily', every_ms: DAY, task: { capability: 'tick' } });
  await world.client.submit('tick', {}, { notBefore: new Date(begin + MONTH + HOUR) });
  await world.advance(MONTH + 2 * HOUR);
  const due = [...Array.from({ length: 30 }, (_, day) => (day + 1) * DAY), MONTH + HOUR];
  expect(starts).toHaveLength(due.length);
  for (const [index, at] of starts.entries()) expectOnTime(at, begin + due[index]!);
});

it('expires a vote and a deadline on time', async () => {
  const { client, clock } = world;
  const begin = clock.now();
  const task = await world.until(client.submit('nobody', {}, { deadlineAt: new Date(begin + 3 * DAY) }));
  const vote = await client.votes.open('Ship?', { voters: ['ann'], timeoutMs: DAY });
  await world.until(client.votes.result(vote));
  expectOnTime(clock.now(), begin + DAY);
  expect(await world.until(client.outcome(task))).toMatchObject({ status: 'dead' });
  expectOnTime(clock.now(), begin + 3 * DAY);
});

it('does not take a running task or its lock away', async () => {
  await start(
    capability('long').handle((_, context) =>
      context.lock(
        'site:main',
        async (held) => {
          await sleep(world.clock, HOUR / 2);
          return { attempt: context.attempt, isLost: held.signal.aborted };
        },
        { ttlMs: HOUR },
      ),
    ),
  );
  const task = await world.client.submit('long', {}, { timeoutMs: DAY });
  expect(await world.until(world.client.result(task))).toEqual({ attempt: 1, isLost: false });
});

it('has applied retention when advance() returns', async () => {
  await start(capability('echo').handle((input) => input));
  const task = await world.client.submit('echo', 1);
  await world.advance(DAY - 60_000);
  expect(await world.client.instance.ports.tasks.find(task.id)).toBeDefined();
  await world.advance(120_000);
  expect(await world.client.instance.ports.tasks.find(task.id)).toBeUndefined();
});

it('lets a handler read a file before its timeout', async () => {
  await start(capability('read').handle(async (_, { attempt }) => (await readFile(__filename)) && attempt));
  expect(await world.until(world.client.result(await world.client.submit('read')))).toBe(1);
});

it('rejects a promise that cannot settle, and says why', async () => {
  await start(workflow('order', (_, flow) => flow.event('paid')));
  const result = world.client.result(await world.client.submit('order', {}));
  await expect(world.until(result)).rejects.toMatchObject({
    code: 'TIMED_OUT',
    message: expect.stringContaining('No timer is pending'),
  });
});

it('stops at the given limit', async () => {
  const begin = world.clock.now();
  await expect(world.until(sleep(world.clock, MONTH), DAY)).rejects.toThrow('Timers are still pending');
  expect(world.clock.now() - begin).toBe(DAY);
});

it('gives up in a world that is always busy', async () => {
  const tick = (): void => void world.clock.after(40, tick);
  tick();
  await expect(world.until(new Promise(() => undefined))).rejects.toThrow('Timers are still pending');
  // It computes without a pause, so its time grows with the load of the machine.
}, 240_000);
