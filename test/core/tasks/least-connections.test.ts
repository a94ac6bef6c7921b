// Tasks go to the least loaded free agent, in proportion to capacity and never beyond its slots.

import type { PriorityClass } from '../../../src/base/priority.js';
import type { SubmitOptions } from '../../../src/core/tasks/client.js';
import type { AgentOptions } from '../../../src/core/worker/agent-options.js';
import { capability } from '../../../src/core/worker/capability.js';
import { figure } from '../../support/load.js';
import { VirtualWorld } from '../virtual-world.js';

/** The lowest score of the new tasks of a class: see `pick_band` in common.lua. */
const newBand = (priority: number): number => (2 * priority + 1) * 1e13;

const CAPACITIES = { small: 2, middle: 4, large: 8 } as const;
type Name = keyof typeof CAPACITIES;
const NAMES = Object.keys(CAPACITIES) as Name[];

let w: VirtualWorld;
const running: Record<string, number> = {};
const most: Record<string, number> = {};
const finishers: (() => void)[] = [];
beforeAll(async () => {
  w = await VirtualWorld.open();
  await w.manager();
  const slow = capability('slow').handle(async (_, context) => {
    running[context.agent] = (running[context.agent] ?? 0) + 1;
    most[context.agent] = Math.max(most[context.agent] ?? 0, running[context.agent]!);
    await new Promise<void>((resolve) => finishers.push(resolve));
    running[context.agent]! -= 1;
    return context.agent;
  });
  await Promise.all(NAMES.map((name) => w.join(name, slow, { concurrency: CAPACITIES[name] })));
});
afterAll(() => w.close());

const submit = (count: number) =>
  Promise.all(Array.from({ length: count }, () => w.client.submit('slow', {}, { route: 'least-connections' })));
const inFlight = () => Object.values(running).reduce((sum, n) => sum + n, 0);

it('keeps the tasks in flight proportional to capacity at every level of load', async () => {
  const shares: string[] = [];
  for (let total = 1; total <= 14; total++) {
    await submit(1);
    await w.eventually(inFlight, (seen) => seen === total);
    shares.push(NAMES.map((name) => running[name] ?? 0).join('+'));
    // Each agent got its last task when its relative load was no higher than any other agent's is now.
    for (const name of NAMES) {
      const before = ((running[name] ?? 0) - 1) / CAPACITIES[name];
      for (const other of NAMES) expect(before).toBeLessThanOrEqual((running[other] ?? 0) / CAPACITIES[other]);
    }
  }
  figure(`in flight at capacities 2, 4, 8: ${shares.join(', ')}`);
  expect(running).toEqual(CAPACITIES);
  const last = w.seen('task.submitted').length;
  for (const finish of finishers.splice(0)) finish();
  await w.eventually(
    () => w.seen('task.completed').length,
    (seen) => seen === last,
  );
});

describe('while all agents are full', () => {
  const LEAST = { route: 'least-connections' } as const;

  const listed = (name: string, priority: PriorityClass) =>
    w.redis.zcount(`${w.prefix}:waiters:#pick:${name}?;;;;`, newBand(priority), newBand(priority) + 2 * w.clock.now());

  /** An agent whose tasks end when `end` is called with their names. */
  async function gated(name: string, options: AgentOptions = {}) {
    const order: string[] = [];
    const ends = new Map<string, () => void>();
    const work = capability(name).handle(async (input) => {
      const task = input as string;
      order.push(task);
      await new Promise<void>((resolve) => ends.set(task, resolve));
    });
    await w.join(`${name}-agent`, work, { concurrency: 1, ...options });
    const begun = (count: number) =>
      w.eventually(
        () => ends.size,
        (size) => size === count,
      );
    const submit = (task: string, how: SubmitOptions = LEAST) => w.client.submit(name, task, how);
    const waiting = (count: number, priority: PriorityClass = 2) =>
      w.eventually(
        () => listed(name, priority),
        (size) => size === count,
      );
    /** Ends all tasks one at a time, and returns the order in which they started. */
    const endAll = async (count: number) => {
      for (let n = ends.size; n <= count; n++) {
        await begun(n);
        for (const end of ends.values()) end();
      }
      return order;
    };
    return { order, ends, begun, submit, waiting, endAll };
  }

  it('gives a free slot to the most urgent task, then to the longest waiting', async () => {
    const { submit, begun, waiting, endAll } = await gated('queued');
    await submit('running');
    await begun(1);
    for (const name of ['a', 'b', 'c', 'd', 'e', 'f']) await submit(name);
    await submit('urgent', { ...LEAST, priority: 'P0' });
    await Promise.all([waiting(6), waiting(1, 0)]);
    expect(await endAll(8)).toEqual(['running', 'urgent', 'a', 'b', 'c', 'd', 'e', 'f']);
  });

  it('gives a free slot to a task of another capability that has waited longer', async () => {
    const order: string[] = [];
    const ends: (() => void)[] = [];
    const made = (name: string) =>
      capability(name).handle(async (input) => {
        order.push(input as string);
        await new Promise<void>((resolve) => ends.push(resolve));
      });
    await w.join('both', [made('one'), made('two')], { concurrency: 1 });
    const begun = (count: number) =>
      w.eventually(
        () => ends.length,
        (length) => length === count,
      );
    await w.client.submit('one', 'running', LEAST);
    await begun(1);
    for (const [name, task] of [
      ['two', 'a'],
      ['one', 'b'],
      ['two', 'c'],
    ] as const) {
      // Waiting times are compared in milliseconds.
      await w.sleep(1);
      await w.client.submit(name, task, LEAST);
      await w.eventually(
        () => listed(name, 2),
        (size) => size === (task === 'c' ? 2 : 1),
      );
    }
    for (let n = 1; n <= 4; n++) {
      await begun(n);
      ends[n - 1]!();
    }
    expect(order).toEqual(['running', 'a', 'b', 'c']);
  });

  it('keeps a reserved slot for urgent tasks', async () => {
    const { submit, begun, waiting, ends, order, endAll } = await gated('reserved', {
      concurrency: 2,
      reserveP0: 1,
      fetchMode: 'push',
    });
    await submit('a');
    await begun(1);
    await submit('urgent', { ...LEAST, priority: 'P0' });
    await begun(2);
    for (const name of ['b', 'c']) await submit(name);
    await waiting(2);
    await submit('more urgent', { ...LEAST, priority: 'P0' });
    await waiting(1, 0);
    ends.get('urgent')!();
    await begun(3);
    expect(order).toEqual(['a', 'urgent', 'more urgent']);
    await endAll(5);
  });

  it('does not assign a task whose lock was force-released in the meantime', async () => {
    const { submit, begun, waiting, ends } = await gated('locked');
    const other = await gated('other');
    await submit('a');
    await begun(1);
    const b = await submit('b', { ...LEAST, locks: ['env:db'] });
    await waiting(1);
    await w.client.locks.free('env:db', { reason: 'test' });
    await other.submit('c', { locks: ['env:db'] });
    await other.begun(1);
    ends.get('a')!();
    await w.eventually(
      () => w.redis.hget(`${w.prefix}:task:{${b}}`, 's'),
      (state) => state === 'limited',
    );
    expect(ends.has('b')).toBe(false);
    other.ends.get('c')!();
    await begun(2);
    ends.get('b')!();
  });

  it('gives every second slot to queued tasks, even if waiting tasks were cancelled', async () => {
    const { submit, begun, waiting, endAll } = await gated('mixed');
    await submit('running');
    await begun(1);
    for (let i = 0; i < 14; i++) await submit(`l${i}`);
    const gone = await Promise.all(Array.from({ length: 5 }, () => submit('cancelled')));
    await waiting(19);
    await Promise.all(gone.map((id) => w.client.cancel(id)));
    await waiting(14);
    for (let i = 0; i < 4; i++) await submit(`q${i}`, {});
    const order = await endAll(19);
    expect(order.findIndex((name) => name.startsWith('q'))).toBeLessThan(14);
  });
});

it('never oversubscribes an agent with 100 concurrent submissions, and runs them all', async () => {
  for (const name of NAMES) most[name] = 0;
  const tasks = await submit(100);
  await w.eventually(inFlight, (seen) => seen === 14);
  const ended = Promise.all(tasks.map((task) => w.client.result(task)));
  let isOver = false;
  void ended.finally(() => {
    isOver = true;
  });
  await w.eventually(
    () => {
      for (const finish of finishers.splice(0)) finish();
      return isOver;
    },
    (over) => over,
  );
  const by = await ended;
  expect(most).toEqual(CAPACITIES);
  figure(
    `100 at once: ${NAMES.map((name) => `${name} ${by.filter((agent) => agent === name).length}`).join(', ')}; at most ${JSON.stringify(most)} together`,
  );
});
