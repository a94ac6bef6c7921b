// Redis behind Sentinels: the primary is killed or hangs under load, a replica is promoted, and the fleet follows
// automatically.
import { eventually } from '../support/eventually.js';
import { expectAllCompletedOnce, figure, underLoad } from '../support/load.js';
import { SentinelGroup } from '../support/sentinel-group.js';
import { type World, world } from '../support/world.js';

const FAILOVER_MS = 60_000;

let group: SentinelGroup;
let w: World;
beforeAll(async () => {
  group = await SentinelGroup.open();
}, 120_000);
afterAll(() => group?.stop(), 30_000);
beforeEach(async () => {
  w = await world({ redisUrl: group.url });
});
afterEach(() => w.close(), 60_000);

/** Resolves once another server is the primary. */
async function takenOver(from: number, began: number): Promise<string> {
  await group.another(from, FAILOVER_MS);
  return `another after ${Math.round(performance.now() - began)} ms`;
}

it('killing the primary under load promotes a replica, and every task completes once', async () => {
  const { load, executions } = await underLoad(w);
  const primary = await group.primary();
  const began = performance.now();
  await group.kill(primary);
  const told = await takenOver(primary, began);
  await expectAllCompletedOnce(w, load, executions);
  expect(w.seen('agent.stale')).toEqual([]);
  const times = [...executions.values()].reduce((sum, n) => sum + n, 0);
  figure(`Sentinel, primary killed: ${told}; ${load.tasks.length} tasks completed once each, ${times} executions`);
  expect(await w.client.result(await w.client.submit('work'))).toBe('');
  group.start(primary);
  await group.whole();
}, 240_000);

it('all clients leave a primary that hangs and returns, and late writes to it are rejected', async () => {
  const { load, executions } = await underLoad(w);
  const primary = await group.primary();
  const pinned = group.pinned(primary);
  try {
    await pinned.ping();
    const began = performance.now();
    group.pause(primary);
    const told = await takenOver(primary, began);
    // The other servers handle all work while it hangs.
    await expectAllCompletedOnce(w, load, executions);
    group.resume(primary);
    await eventually(
      () => pinned.set(`${w.prefix}:pinned`, 1).catch(String),
      (answer) => /READONLY|NOREPLICAS/.test(answer),
      { withinMs: 60_000 },
    );
    expect(await w.client.result(await w.client.submit('work'))).toBe('');
    await group.whole();
    expect(await w.redis.get(`${w.prefix}:pinned`)).toBeNull();
    figure(`Sentinel, primary hung: ${told}; ${load.tasks.length} tasks completed once each`);
  } finally {
    group.resume(primary);
    pinned.disconnect();
  }
}, 240_000);
