// Contract tests for the count of limited tasks, in memory and on Redis.
import { blockingLimits, countLimited } from '../../../../src/core/policies/limits/backlog.js';
import type { NewTask } from '../../../../src/core/queue/submit/store.js';
import { Stage } from '../../../support/task-stage.js';
import type { LimitStoreWorld } from './store.suite.js';

/** The tasks that a limit makes ready for a capability without agents. */
const WINDOW = 16;

export function testLimitBacklog(make: () => Promise<LimitStoreWorld>): void {
  describe('the backlog', () => {
    let world: LimitStoreWorld;
    let stage: Stage;
    beforeEach(async () => {
      world = await make();
      stage = new Stage(world);
    });
    afterEach(() => world.close());

    const submit = async (count: number, capability: string, over: Partial<NewTask>): Promise<void> => {
      for (let i = 0; i < count; i++)
        await stage.submit(`${capability}-${i}`, { capability, priority: 2, tenant: `t${i % 3}`, ...over });
    };
    const counted = async () => Object.fromEntries(countLimited(await world.limits.backlog()));
    const blocking = async () => blockingLimits(await world.limits.backlog());

    it.each(['api', 'api,gpu'])('waits for agents as far as the limits %s have room', async (limit) => {
      await world.limits.set('api', { concurrency: 100, rate: { tokens: 1000, perMs: 1000 } });
      await world.limits.set('gpu', { concurrency: 200 });
      await submit(WINDOW + 24, 'build', { limit });
      expect(await counted()).toEqual({ build: { tasks: 24, forAgents: [0, 0, 24, 0] } });
      await world.limits.set('api', { concurrency: WINDOW + 5 });
      expect(await counted()).toEqual({ build: { tasks: 24, forAgents: [0, 0, 5, 0] } });
      expect(await blocking()).toEqual([]);
      await world.limits.pause('api', 5000);
      expect(await counted()).toEqual({ build: { tasks: 24, forAgents: [0, 0, 0, 0] } });
      expect(await blocking()).toEqual([{ name: 'api', pausedMs: 5000, tasks: 24 }]);
    });

    it('does not wait for agents while a rate is spent', async () => {
      await world.limits.set('api', { rate: { tokens: 20, perMs: 60_000 } });
      await submit(WINDOW + 24, 'build', { limit: 'api' });
      await world.register('ann-1');
      for (let i = 0; i < WINDOW; i++) await stage.claim(`build-${i}`);
      expect(await counted()).toEqual({ build: { tasks: 20, forAgents: [0, 0, 0, 0] } });
    });

    it('is counted by capability behind a concurrency of 0, and once for a pattern', async () => {
      await world.limits.set('customer:*', { concurrency: 0 });
      await submit(4, 'build', { limit: 'customer:a' });
      await submit(2, 'docs', { limit: 'customer:a' });
      await submit(7, 'test', { limit: 'api,customer:b' });
      expect(await counted()).toMatchObject({ build: { tasks: 4 }, docs: { tasks: 2 }, test: { tasks: 7 } });
      expect(await blocking()).toEqual([{ name: 'customer:*', tasks: 13 }]);
    });
  });
}
