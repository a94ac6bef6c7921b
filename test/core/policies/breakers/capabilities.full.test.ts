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
const FLEET = 'capability:work';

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

const submitMany = (count: number) =>
  Promise.all(
    Array.from({ length: count }, () =>
      w.client.submit('work', step({ asks: { port: bank.port } }), { retry: { base_ms: 100, max_attempts: 20 } }),
    ),
  );

it.each(['pull', 'push'] as const)(
  'when all agents fail, tasks wait without using attempts, one probes, and all complete after recovery (%s)',
  async (fetchMode) => {
    await w.manager();
    await Promise.all([
      w.spawnAgent('ann', { options: { fetchMode } }),
      w.spawnAgent('bob', { options: { fetchMode } }),
    ]);
    bank.mood = 'down';
    const tasks = await submitMany(60);
    await w.until('breaker.opened', { breaker: FLEET });
    const quietFrom = await quietSince(w, FLEET);
    await w.until('breaker.opened', ({ breaker, trips }) => breaker === FLEET && trips >= 4, 60_000);
    const failed = bank.hits.length;
    bank.mood = 'up';
    expect(failed).toBeLessThan(60);
    await w.until('breaker.closed', { breaker: FLEET }, 60_000);
    // Every call up to the first success was a probe. A probe may end without a call if its task has left the queue.
    const calls = bank.hits.slice(0, failed + 1).filter(({ at }) => at >= quietFrom);
    const probes = w.seen('breaker.half_opened', { breaker: FLEET }).filter(({ at }) => Date.parse(at) >= quietFrom);
    expect(calls.length).toBeLessThanOrEqual(probes.length);
    const outcomes = await Promise.all(tasks.map((task) => w.client.outcome(task)));
    expect(outcomes.filter(({ status }) => status !== 'completed')).toEqual([]);
    expect(bank.hits.length - failed).toBe(tasks.length);
    // An agent whose failures are reported first opens its own breaker; two failing agents then open the shared
    // breaker.
    const own = w.seen('breaker.opened').flatMap(({ breaker }) => (breaker.includes('@') ? [breaker] : []));
    expect(new Set(own).size).toBeLessThanOrEqual(1);
  },
);
