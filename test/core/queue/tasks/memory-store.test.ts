// Runs the TaskStore contract tests in memory.
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { MemoryTaskWorld } from '../../../../src/core/queue/tasks/memory/store.js';
import { aContext, aTask, RETENTION } from '../../../support/task-stage.js';
import { testTaskStore } from './store.suite.js';

testTaskStore(async () => {
  const clock = new ManualClock();
  const world = new MemoryTaskWorld(clock, { retentionMs: RETENTION });
  const alive = new Set<string>();
  world.registry = { alive: (instance) => alive.has(instance), watch: () => undefined };
  return {
    store: world.store(),
    another: async () => world.store(),
    now: () => clock.now(),
    pass: (ms) => clock.advance(ms),
    register: async (instance) => void alive.add(instance),
    stored: async () => {
      const { model } = world;
      const ofTask = [
        ...model.tasks.keys(),
        ...model.dependents.keys(),
        ...model.fallen.keys(),
        ...model.reviving.keys(),
        ...model.watchers.keys(),
        ...model.runs.keys(),
      ];
      const indexes = [
        ...model.ready,
        model.timers,
        model.deadlines,
        model.releasing,
        model.marks,
        model.sweeps,
        model.burying,
        model.retention,
        model.submitted,
        model.windows,
        model.uniques,
        model.merges,
        model.mergeChecks,
      ];
      return [...ofTask, ...indexes.flatMap((index) => [...index.keys()]), ...model.held.keys()];
    },
    close: async () => undefined,
  };
});

describe('the in-memory task state', () => {
  it('tracks the tasks held by each instance, and reports freed slots', async () => {
    const world = new MemoryTaskWorld(new ManualClock());
    const freed: string[] = [];
    world.onClaimedOrEnded((id) => freed.push(id));
    const store = world.store();
    await store.submit(aTask('s'), aContext(), 'd');
    await store.submit(aTask('t'), aContext(), 'd');
    expect(world.held('ann-1')).toBe(0);
    await store.claim({ id: 's', holder: 'ann-1', redelivered: false });
    await store.cancel('t', { state: 'cancelled', reason: 'cancelled_by_request' });
    expect(world.held('ann-1')).toBe(1);
    expect(freed).toEqual(['s', 't']);
  });

  it('can simulate an outage', async () => {
    const world = new MemoryTaskWorld(new ManualClock());
    world.outage = 'pulled the plug';
    const store = world.store();
    await expect(store.submit(aTask('s'), aContext(), 'd')).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
    await expect(store.find('s')).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
    world.outage = undefined;
    expect(await store.find('s')).toBeUndefined();
  });

  it('returns copies', async () => {
    const world = new MemoryTaskWorld(new ManualClock());
    const store = world.store();
    const task = { ...aTask('s'), capability: 'build' };
    await store.submit(task, aContext(), 'd');
    task.capability = 'changed';
    const found = await store.find('s');
    found!.after.push({ task: 'x', on_failure: 'fail' });
    expect(await store.find('s')).toMatchObject({ capability: 'build', after: [] });
  });
});
