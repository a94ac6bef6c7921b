// Background replays survive the loss of the caller and of the manager that runs them.

import { capability } from '../../../../src/core/worker/capability.js';
import { beginReplay } from '../../../../src/modules/dead-letters/replays/begin.js';
import type { StoredReplay } from '../../../../src/modules/dead-letters/replays/redis-store.js';
import { VirtualWorld } from '../../../core/virtual-world.js';

let fleet: VirtualWorld;
let isBroken = true;
/** Attempts wait for this. */
let held: Promise<void> | undefined;
const work = capability('work', { retry: { max_attempts: 1 } }).handle(async (n) => {
  await held;
  if (isBroken) throw Object.assign(new Error('it broke'), { code: 'BROKEN' });
  return n;
});

beforeEach(async () => {
  isBroken = true;
  held = undefined;
  // These tests need tasks to die, so breakers are disabled.
  fleet = await VirtualWorld.open({ settings: { MUSTER_BREAKER_VOLUME: 1_000_000 } });
  await fleet.join('ann', work, { concurrency: 8 });
});
afterEach(() => fleet.close());

const replays = () => fleet.client.instance.ports.replays;
const until = (id: string, isSo: (replay: StoredReplay) => boolean) =>
  fleet.eventually(
    async () => (await replays().find(id))!,
    (replay) => isSo(replay),
  );

async function dead(count: number): Promise<string[]> {
  const tasks = await Promise.all(Array.from({ length: count }, (_, n) => fleet.client.submit('work', n)));
  await fleet.eventually(
    () => fleet.client.instance.ports.letters.count(),
    (seen) => seen === count,
  );
  return tasks.map(({ id }) => id);
}

it('continues on another manager, and replays no dead letter twice', async () => {
  const managers = [await fleet.manager(), await fleet.manager()];
  const ids = await dead(3);
  isBroken = false;
  // The third would come five seconds after the second.
  const id = await beginReplay(fleet.client.instance, { filter: {}, rate: 0.2, canary: 1 }, 'ann@desk');
  const { runner: first } = await until(id, ({ progress }) => progress?.redriven === 2);
  await managers.find(({ instance }) => instance.id === first)!.stop();
  const { progress, runner } = await until(id, ({ endedAt }) => endedAt !== undefined);
  expect(progress).toMatchObject({ selected: 3, redriven: 3, refused: 0 });
  expect(runner).toBe(managers.find(({ instance }) => instance.id !== first)!.instance.id);
  expect(await Promise.all(ids.map((task) => fleet.client.result(task)))).toEqual([0, 1, 2]);
  expect(fleet.seen('task.redriven')).toHaveLength(3);
});

it('repeats the canary if its manager stopped before the first canary ended', async () => {
  const managers = [await fleet.manager(), await fleet.manager()];
  await dead(5);
  let fail: () => void = () => undefined;
  held = new Promise((resolve) => {
    fail = resolve;
  });
  const id = await beginReplay(fleet.client.instance, { filter: {}, canary: 1 }, 'ann@desk');
  const { task } = await fleet.until('task.redriven');
  await fleet.until('task.started', ({ task: started, attempt }) => started === task && attempt > 1);
  const { runner } = await until(id, ({ progress }) => progress?.redriven === 1);
  await managers.find(({ instance }) => instance.id === runner)!.stop();
  fail();
  const { progress } = await until(id, ({ endedAt }) => endedAt !== undefined);
  expect(progress).toMatchObject({ stopped: 'canary', redriven: 2 });
});

it('does not replay a task twice if it fails again', async () => {
  await fleet.manager();
  await dead(3);
  const id = await beginReplay(fleet.client.instance, { filter: {} }, 'ann@desk');
  const { progress } = await until(id, ({ endedAt }) => endedAt !== undefined);
  expect(progress).toMatchObject({ selected: 3, redriven: 3 });
});

it('stops on request, and leaves the remaining dead letters', async () => {
  await fleet.manager();
  await dead(3);
  const id = await beginReplay(fleet.client.instance, { filter: {}, rate: 0.1 }, 'ann@desk');
  await until(id, ({ progress }) => progress?.redriven === 1);
  expect(await replays().stop(id)).toBe('stopping');
  const { progress } = await until(id, ({ endedAt }) => endedAt !== undefined);
  expect(progress).toMatchObject({ selected: 3, redriven: 1, stopped: 'by_request' });
});
