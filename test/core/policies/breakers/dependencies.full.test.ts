// An external dependency fails for two agents in separate processes, on real servers: they stop calling it, one of them
// probes it, and no task is lost.
import { Dependency, quietSince } from '../../../support/dependency.js';
import { step, type World, world } from '../../../support/world.js';

jest.setTimeout(150_000);

const SETTINGS = {
  MUSTER_BREAKER_VOLUME: 10,
  MUSTER_BREAKER_WINDOW_MS: 10_000,
  MUSTER_BREAKER_OPEN_MS: 700,
  MUSTER_BREAKER_MAX_OPEN_MS: 1500,
  WORKER_CONCURRENCY: 4,
};

let w: World;
let bank: Dependency;
beforeEach(async () => {
  w = await world({ settings: SETTINGS });
  bank = await Dependency.open();
});
afterEach(async () => {
  await w.close();
  await bank.close();
});

// A task may fail several times before the breaker opens.
const RETRY = { base_ms: 100, max_attempts: 8 };
const submitMany = (count: number, breaker = 'bank') =>
  Promise.all(
    Array.from({ length: count }, () =>
      w.client.submit('work', step({ asks: { port: bank.port, breaker } }), { retry: RETRY }),
    ),
  );

it('during an external outage, calls stop, one probe runs at a time, no task dies, and work resumes automatically', async () => {
  await w.manager();
  await Promise.all([w.spawnAgent('ann'), w.spawnAgent('bob')]);
  bank.mood = 'down';
  const tasks = await submitMany(80);
  const quietFrom = await quietSince(w, 'bank');
  await w.until('breaker.opened', ({ trips }) => trips >= 4, 60_000);
  const failed = bank.hits.length;
  bank.mood = 'up';
  await w.until('breaker.closed', { breaker: 'bank' }, 60_000);
  // Every call up to the first success was a probe, and the probes did not overlap.
  const calls = bank.hits.slice(0, failed + 1).filter(({ at }) => at >= quietFrom);
  const probes = w.seen('breaker.half_opened', { breaker: 'bank' }).filter(({ at }) => Date.parse(at) >= quietFrom);
  expect(calls.length).toBe(probes.length);
  const outcomes = await Promise.all(tasks.map((task) => w.client.outcome(task)));
  expect(outcomes.filter(({ status }) => status !== 'completed')).toEqual([]);
  expect(w.seen('task.dead')).toEqual([]);
  expect(bank.hits.length - failed).toBe(tasks.length);
});

/**
 * Blocks the fleet's probe of the bank and resolves to its owner. Calls made before the breaker opened are let through.
 */
async function heldProbe(): Promise<string> {
  for (;;) {
    const agent = await bank.hold();
    const known = await w.client.instance.ports.breakers.list();
    const holder = known.find(({ name }) => name === 'bank')?.state?.probe?.holder;
    if (holder?.startsWith(`${agent}-`) === true) return agent;
    bank.release();
  }
}

it('a killed prober loses its lease, and another process closes the breaker', async () => {
  await w.manager();
  const [ann, bob] = await Promise.all([w.spawnAgent('ann'), w.spawnAgent('bob')]);
  bank.mood = 'down';
  const tasks = await submitMany(60);
  await w.until('breaker.opened', { breaker: 'bank' });
  const prober = await heldProbe();
  await (prober === 'ann' ? ann : bob).kill();
  const survivor = prober === 'ann' ? 'bob' : 'ann';
  bank.mood = 'up';
  const closed = await w.until('breaker.closed', { breaker: 'bank' }, 60_000);
  expect(closed.source.startsWith(survivor)).toBe(true);
  const outcomes = await Promise.all(tasks.map((task) => w.client.outcome(task)));
  expect(outcomes.filter(({ status }) => status !== 'completed')).toEqual([]);
});

it('an operator can stop and resume all calls', async () => {
  await w.manager();
  await w.spawnAgent('ann');
  const { breakers, ports } = w.client.instance;
  await ports.breakers.open('bank', { by: 'operator', reason: 'they migrate', rules: breakers.rules });
  const tasks = await submitMany(3);
  await Promise.all(tasks.map((task) => w.until('task.put_off', { task: task.id })));
  expect(bank.hits).toEqual([]);
  expect(await w.client.task(tasks[0]!.id)).toMatchObject({
    status: 'retrying',
    failed_attempts: 0,
    error: { code: 'CIRCUIT_OPEN', message: expect.stringContaining('operator opened it (they migrate)') },
  });
  await expect(w.client.breaker('bank', () => 'called')).rejects.toMatchObject({ code: 'CIRCUIT_OPEN' });
  await ports.breakers.close('bank', { by: 'operator', reason: 'done' });
  const outcomes = await Promise.all(tasks.map((task) => w.client.outcome(task)));
  expect(outcomes.map(({ status }) => status)).toEqual(['completed', 'completed', 'completed']);
});

it('rejects an invalid name or options before making a call', async () => {
  const call = jest.fn();
  for (const name of ['', '#', 'a@b', 'capability:x', 'x'.repeat(300), '__proto__'])
    await expect(w.client.breaker(name, call)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  for (const options of [{ volume: 0 }, { percent: 101 }, { windows: 5 }, { openMs: Number.NaN }])
    await expect(w.client.breaker('bank', call, options as never)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  expect(call).not.toHaveBeenCalled();
});
