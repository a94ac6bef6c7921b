// A lease counts as lost only when another agent may have taken over its tasks.

import { StoreUnavailable } from '../../../src/base/errors/errors.js';
import { storeError } from '../../../src/base/redis/store-errors.js';
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import { renew } from '../../../src/core/worker/lease/renewal.js';
import { settled } from '../registry/faulty-store.js';

const LEASE = 15_000;
const AWAY = StoreUnavailable('no answer');
const refusing = (answer: string) => storeError(new Error(`${answer} ...`));

function aLease({ takenOver = false, hasFailover = false } = {}) {
  const clock = new ManualClock();
  // As in a process that has run for hours.
  clock.advance(10 * 3_600_000);
  const world = { answer: undefined as Error | 'lost' | undefined, beats: 0 };
  const lost: string[] = [];
  const { stop: end } = renew({
    beat: async () => {
      world.beats += 1;
      if (world.answer instanceof Error) throw world.answer;
      return world.answer ?? 'renewed';
    },
    leaseMs: LEASE,
    clock,
    onLost: (why) => lost.push(why),
    takenOver,
    hasFailover,
  });
  const pass = async (ms: number) => {
    for (let left = ms; left > 0; left -= 500) {
      clock.advance(500);
      await settled();
    }
  };
  return { clock, world, lost, end, pass };
}

it('is renewed three times per lease period, and not after it ends', async () => {
  const { clock, world, lost, end, pass } = aLease();
  await pass(LEASE);
  expect([world.beats, lost]).toEqual([3, []]);
  end();
  await pass(LEASE);
  expect([world.beats, clock.waiting]).toEqual([3, 0]);
});

it('is renewed immediately when taken over from an exited thread, and survives a failed heartbeat', async () => {
  const { world, lost, pass } = aLease({ takenOver: true });
  world.answer = AWAY;
  await pass(LEASE - 1000);
  expect(world.beats).toBeGreaterThan(1);
  world.answer = undefined;
  await pass(LEASE);
  expect(lost).toEqual([]);
});

it('is lost when the store is unreachable for a lease period, or reports it lost', async () => {
  const { world, lost, pass } = aLease();
  world.answer = AWAY;
  await pass(LEASE + 2500);
  expect(lost).toEqual(['the store could not be reached']);
  world.answer = 'lost';
  await pass(2500);
  expect(lost[1]).toBe('it expired before it was renewed');
});

it.each([
  ['MISCONF', false, []],
  ['OOM', true, []],
  ['NOREPLICAS', false, []],
  // Cut off from its replicas, one of which the Sentinels promote.
  ['NOREPLICAS', true, ['the store could not be reached']],
  // A replica: there is a primary elsewhere.
  ['READONLY', false, ['the store could not be reached']],
])(
  'is lost only if others can write while the store responds %s (behind Sentinels: %s)',
  async (answer, hasFailover, expected) => {
    const { world, lost, pass } = aLease({ hasFailover });
    world.answer = refusing(answer);
    await pass(LEASE + 2500);
    expect(lost).toEqual(expected);
  },
);
