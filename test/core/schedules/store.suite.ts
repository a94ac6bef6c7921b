// Contract tests for every ScheduleStore, in memory and on Redis, together with its task store.

import { MAX_PER_ORDER_KEY } from '../../../src/core/queue/submit/rules/order.js';
import type { ScheduleSpec } from '../../../src/core/schedules/contract.js';
import type { ScheduleStep, ScheduleStore } from '../../../src/core/schedules/redis-store.js';
import { aContext, aRunOf, aTask, Stage, type TaskStoreWorld } from '../../support/task-stage.js';

export interface ScheduleStoreWorld extends TaskStoreWorld {
  readonly schedules: ScheduleStore;
  /** A second process that shares the same schedules. */
  anotherScheduler(): Promise<ScheduleStore>;
}

const EVERY = 60_000;

export function testScheduleStore(make: () => Promise<ScheduleStoreWorld>): void {
  let world: ScheduleStoreWorld;
  let stage: Stage;
  let start: number;
  beforeEach(async () => {
    world = await make();
    stage = new Stage(world);
    start = world.now();
  });
  afterEach(() => world.close());

  const spec = (over: Partial<ScheduleSpec> = {}): ScheduleSpec => ({
    name: 'nightly',
    every_ms: EVERY,
    task: { capability: 'report', parameters: { of: 'everything' } },
    ...over,
  });
  const put = (over: Partial<ScheduleSpec> = {}, replace = false) =>
    world.schedules.put(spec(over), { anchorAt: start, nextAt: start + EVERY }, replace);
  const found = async () => (await world.schedules.find('nightly'))!;
  /** The step that a manager would take now for the due occurrence. */
  const step = async (over: Partial<ScheduleStep> = {}): Promise<ScheduleStep> => {
    const { revision, nextAt, spec: stored } = await found();
    const moment = nextAt ?? world.now();
    return {
      name: 'nightly',
      revision,
      kind: 'due',
      overlap: stored.overlap ?? 'skip',
      skipped: 0,
      ...(nextAt === undefined ? {} : { decidedOn: nextAt, nextAt: nextAt + EVERY }),
      moment,
      ...over,
    };
  };
  const fire = async (id: string, over: Partial<ScheduleStep> = {}, by = world.schedules) =>
    by.fire(await step(over), aTask(id), aContext({ owner: '', root: id }), 'd');
  const queued = async () => {
    const [queuedAt] = (await found()).held;
    return { kind: 'queued', decidedOn: queuedAt!, moment: queuedAt! } as const;
  };

  describe('a schedule with an order key', () => {
    const ordered = { orderKey: 'reports' };
    const fireOrdered = async (id: string, over: Partial<ScheduleStep> = {}) =>
      world.schedules.fire(await step(over), aTask(id, ordered), aContext({ owner: '', root: id }), 'd');

    it('queues its task behind the others, and holds an occurrence while the key is full', async () => {
      await put({ overlap: 'allow' });
      const keys = Array.from({ length: 500 }, (_, n) => `t${n}`);
      for (let n = 0; n < MAX_PER_ORDER_KEY / 500; n++)
        await stage.submitTasks(`r${n}`, aRunOf(`r${n}`, keys, ordered));
      world.pass(EVERY);
      expect(await fireOrdered('by-hand', { kind: 'by_hand' })).toEqual({ outcome: 'order_full' });
      expect(await fireOrdered('first')).toEqual({ outcome: 'order_full' });
      expect(await found()).toMatchObject({ fired: 0, skipped: 0, held: [start + EVERY] });
      await stage.run('r0.t0');
      world.pass(EVERY);
      expect(await fireOrdered('second', await queued())).toEqual({ outcome: 'fired' });
      expect(await stage.statuses('second')).toEqual(['blocked']);
    });
  });

  describe('a schedule', () => {
    it('is returned as stored, and listed by name', async () => {
      expect(await put()).toBe('stored');
      await world.schedules.put(spec({ name: 'hourly' }), { anchorAt: start, nextAt: start + 1 }, false);
      const expected = {
        spec: spec(),
        revision: 1,
        anchorAt: start,
        createdAt: start,
        updatedAt: start,
        paused: false,
        nextAt: start + EVERY,
        held: [],
        fired: 0,
        skipped: 0,
      };
      expect(await found()).toEqual(expected);
      expect((await world.schedules.list()).map((schedule) => schedule.spec.name)).toEqual(['hourly', 'nightly']);
      expect(await world.schedules.find('never')).toBeUndefined();
    });

    it('is replaced only on request, and keeps its history', async () => {
      await put();
      expect(await put({ every_ms: 5000 })).toBe('exists');
      expect(await found()).toMatchObject({ spec: { every_ms: EVERY }, revision: 1 });
      world.pass(EVERY);
      await fire('s');
      expect(await put({ every_ms: 5000 }, true)).toBe('stored');
      expect(await found()).toMatchObject({
        spec: { every_ms: 5000 },
        revision: 2,
        fired: 1,
        lastTask: 's',
        createdAt: start,
      });
    });

    it('is gone once removed', async () => {
      await put();
      expect(await world.schedules.remove('nightly')).toBe(true);
      expect(await world.schedules.remove('nightly')).toBe(false);
      expect(await world.schedules.list()).toEqual([]);
      world.pass(EVERY);
      expect((await world.schedules.due(10)).schedules).toEqual([]);
      expect(await world.stored()).toEqual([]);
    });

    it('is due at its next occurrence and not before, most overdue first', async () => {
      await put();
      await world.schedules.put(spec({ name: 'b' }), { anchorAt: start, nextAt: start + 5 }, false);
      expect((await world.schedules.due(10)).schedules).toEqual([]);
      world.pass(EVERY - 1);
      expect((await world.schedules.due(10)).schedules.map((schedule) => schedule.spec.name)).toEqual(['b']);
      world.pass(1);
      const { now, schedules } = await world.schedules.due(10);
      expect(now).toBe(world.now());
      expect(schedules.map((schedule) => schedule.spec.name)).toEqual(['b', 'nightly']);
      expect((await world.schedules.due(1)).schedules).toHaveLength(1);
    });

    it('moves behind other schedules when postponed, and keeps its due occurrence', async () => {
      await put();
      await world.schedules.put(spec({ name: 'b' }), { anchorAt: start, nextAt: start + EVERY + 1000 }, false);
      // Not due: there is nothing to postpone.
      await world.schedules.postpone('nightly', 5000);
      world.pass(EVERY);
      expect((await world.schedules.due(10)).schedules).toHaveLength(1);
      await world.schedules.postpone('nightly', 5000);
      await world.schedules.postpone('never', 5000);
      world.pass(4999);
      expect((await world.schedules.due(10)).schedules.map((schedule) => schedule.spec.name)).toEqual(['b']);
      world.pass(1);
      expect((await world.schedules.due(10)).schedules).toMatchObject([
        { spec: { name: 'b' } },
        { spec: { name: 'nightly' }, nextAt: start + EVERY },
      ]);
      await world.schedules.pause('nightly');
      await world.schedules.postpone('nightly', 1);
      world.pass(EVERY);
      expect((await world.schedules.due(10)).schedules.map((schedule) => schedule.spec.name)).toEqual(['b']);
    });

    it('is never due while paused, and resumes from the given time', async () => {
      await put();
      expect(await world.schedules.pause('nightly')).toBe(true);
      world.pass(10 * EVERY);
      expect((await world.schedules.due(10)).schedules).toEqual([]);
      expect(await found()).toMatchObject({ paused: true, revision: 2 });
      expect((await found()).nextAt).toBeUndefined();
      expect(await world.schedules.resume('nightly', world.now() + 7)).toBe(true);
      expect(await found()).toMatchObject({ paused: false, nextAt: world.now() + 7 });
      expect([await world.schedules.pause('never'), await world.schedules.resume('never', 1)]).toEqual([false, false]);
    });

    it('treats an unusual name as an ordinary name', async () => {
      for (const name of ['constructor', 'a-b_c', 'x'.repeat(47)]) {
        await world.schedules.put(spec({ name }), { anchorAt: start, nextAt: start }, false);
        expect((await world.schedules.find(name))?.spec.name).toBe(name);
      }
    });
  });

  describe('firing', () => {
    beforeEach(async () => {
      await put();
      world.pass(EVERY);
    });

    it('creates the task and advances the schedule', async () => {
      expect(await fire('s')).toMatchObject({ outcome: 'fired', ready: { id: 's', capability: 'build', attempt: 1 } });
      expect(await stage.status('s')).toBe('ready');
      const after = { fired: 1, lastTask: 's', lastAt: start + EVERY, nextAt: start + 2 * EVERY, skipped: 0 };
      expect(await found()).toMatchObject(after);
      expect((await world.schedules.due(10)).schedules).toEqual([]);
    });

    it('creates one task however many managers try the same step', async () => {
      const others = await Promise.all([world.anotherScheduler(), world.anotherScheduler()]);
      const same = await step();
      const answers = await Promise.all(
        Array.from({ length: 30 }, (_, i) =>
          [world.schedules, ...others][i % 3]!.fire(same, aTask('s'), aContext(), 'd'),
        ),
      );
      expect(answers.filter(({ outcome }) => outcome === 'fired')).toHaveLength(1);
      expect(answers.filter(({ outcome }) => outcome === 'stale')).toHaveLength(29);
      expect(await found()).toMatchObject({ fired: 1, nextAt: start + 2 * EVERY });
    });

    it('never creates a second task for an occurrence, even if the schedule is recreated', async () => {
      await fire('s');
      await stage.complete('s');
      await world.schedules.remove('nightly');
      await put();
      expect(await fire('s')).toEqual({ outcome: 'fired_before' });
      expect(await stage.status('s')).toBe('completed');
      expect(await found()).toMatchObject({ fired: 0, nextAt: start + 2 * EVERY });
    });

    it("is rejected if the schedule was changed, paused, removed, or is not due by the store's clock", async () => {
      const old = await step();
      const early = await step({ moment: world.now() + 1 });
      expect(await world.schedules.fire(early, aTask('s'), aContext(), 'd')).toEqual({ outcome: 'stale' });
      await put({}, true);
      expect(await world.schedules.fire(old, aTask('s'), aContext(), 'd')).toEqual({ outcome: 'stale' });
      const fresh = await step();
      await world.schedules.pause('nightly');
      expect(await world.schedules.fire(fresh, aTask('s'), aContext(), 'd')).toEqual({ outcome: 'stale' });
      await world.schedules.remove('nightly');
      expect(await world.schedules.fire(fresh, aTask('s'), aContext(), 'd')).toEqual({ outcome: 'stale' });
      expect(await stage.status('s')).toBe('unknown');
    });

    it('manually creates a task despite a pause or an unfinished task, and does not advance the schedule', async () => {
      await fire('s');
      const { nextAt } = await found();
      expect(await fire('h', { kind: 'by_hand', moment: world.now() })).toMatchObject({ outcome: 'fired' });
      expect(await found()).toMatchObject({ fired: 2, lastTask: 'h', nextAt });
      await world.schedules.pause('nightly');
      expect(await fire('i', { kind: 'by_hand', moment: world.now() })).toMatchObject({ outcome: 'fired' });
    });

    it('skips occurrences without creating a task', async () => {
      expect(await world.schedules.skip(await step({ skipped: 3 }))).toBe('skipped');
      expect(await found()).toMatchObject({ fired: 0, skipped: 3, nextAt: start + 2 * EVERY });
      expect(await world.schedules.skip(await step({ decidedOn: 5 }))).toBe('stale');
    });

    it('stops when there is no next occurrence', async () => {
      const { nextAt: _, ...last } = await step();
      await world.schedules.fire(last, aTask('s'), aContext(), 'd');
      world.pass(100 * EVERY);
      expect((await world.schedules.due(10)).schedules).toEqual([]);
      expect((await found()).nextAt).toBeUndefined();
    });
  });

  describe('while the previous task is unfinished', () => {
    const begin = async (overlap: NonNullable<ScheduleSpec['overlap']>): Promise<void> => {
      await put({ overlap });
      world.pass(EVERY);
      await fire('a');
      world.pass(EVERY);
    };

    it('skip drops the occurrence in any state of that task, and resumes after it ends', async () => {
      await begin('skip');
      expect(await fire('b')).toEqual({ outcome: 'skipped', by: 'a' });
      await stage.claim('a');
      world.pass(EVERY);
      expect(await fire('b')).toEqual({ outcome: 'skipped', by: 'a' });
      expect(await found()).toMatchObject({ fired: 1, skipped: 2, nextAt: start + 4 * EVERY });
      await stage.settle('a', { do: 'complete', output: 'null' });
      world.pass(EVERY);
      expect(await fire('b')).toMatchObject({ outcome: 'fired' });
    });

    it('skip applies to that task after more manual runs than the schedule remembers', async () => {
      await begin('skip');
      for (let n = 0; n < 105; n++) {
        await fire(`h${n}`, { kind: 'by_hand', moment: world.now() });
        await stage.complete(`h${n}`);
      }
      expect((await found()).earlierTasks).toHaveLength(100);
      expect(await fire('b')).toEqual({ outcome: 'skipped', by: 'a' });
      await stage.complete('a');
      world.pass(EVERY);
      expect(await fire('b')).toMatchObject({ outcome: 'fired' });
      expect((await found()).earlierTasks).toBeUndefined();
    });

    it('allow creates another task', async () => {
      await begin('allow');
      expect(await fire('b')).toMatchObject({ outcome: 'fired' });
      expect(await stage.statuses('a', 'b')).toEqual(['ready', 'ready']);
    });

    it('cancel_previous returns that task, changes nothing, and creates the new task once it ends', async () => {
      await begin('cancel_previous');
      expect(await fire('b')).toEqual({ outcome: 'overlaps', by: 'a' });
      expect(await found()).toMatchObject({ fired: 1, nextAt: start + 2 * EVERY });
      await world.store.cancel('a', { state: 'cancelled', reason: 'cancelled_by_request' });
      expect(await fire('b')).toMatchObject({ outcome: 'fired' });
    });

    it('queue holds one occurrence until that task ends, and drops later occurrences', async () => {
      await begin('queue');
      expect(await fire('b')).toEqual({ outcome: 'queued', by: 'a' });
      expect(await found()).toMatchObject({ held: [start + 2 * EVERY], nextAt: start + 3 * EVERY, skipped: 0 });
      // The schedule is checked again in a second, not immediately.
      expect(await fire('b', await queued())).toEqual({ outcome: 'waits', by: 'a' });
      expect((await world.schedules.due(10)).schedules).toEqual([]);
      world.pass(1000);
      expect((await world.schedules.due(10)).schedules).toHaveLength(1);
      world.pass(EVERY);
      expect(await fire('c')).toEqual({ outcome: 'skipped', by: 'a' });
      await stage.complete('a');
      expect(await fire('b', await queued())).toMatchObject({ outcome: 'fired', ready: { id: 'b' } });
      const after = await found();
      expect(after).toMatchObject({ fired: 2, skipped: 1, lastTask: 'b', lastAt: start + 2 * EVERY });
      expect(after.held).toEqual([]);
    });
  });
}
