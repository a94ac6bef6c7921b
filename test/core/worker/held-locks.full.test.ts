// A workflow with many locks starts no step under one that it has lost, and reads them no more often than one with few.

import * as fc from 'fast-check';
import { type Flow, workflow } from 'muster';
import type { HeldLock, LockOptions } from '../../../src/core/policies/locks/keeper.js';
import { RECOVERY } from '../../../src/core/policies/locks/keys.js';
import { draws } from '../../support/draws.js';
import { dataOf, loseNotices } from '../../support/embedded.js';
import { EXPIRED_MS } from '../../support/script-constants.js';
import { caseCount } from '../../support/seeds.js';
import { delay, offer, result, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

const data = () => dataOf(world.client);

/** As if the store had restarted without them. */
function loseLocks(): void {
  const { server, keys } = data();
  for (const key of server.keyspace.keys()) if (key.startsWith(`${keys.prefix}:lock`)) server.keyspace.delete(key);
  server.execute(['HSET', keys.lockRecovery, RECOVERY.history.stored, 'another', RECOVERY.process.stored, 'another']);
}

const force = (lock: string) => world.client.instance.ports.locks.force({ lock }, { by: 'olga', reason: 'stuck' });

const failNextRequest = () =>
  jest.spyOn(world.client.instance.ports.locks, 'own').mockRejectedValueOnce(new Error('The connection broke.'));

/** Each takes a lock from its section. */
const LOSSES: Record<string, (lock: string) => Promise<unknown>> = {
  'a forced release': force,
  'a forced release whose notice is lost': (lock) => {
    loseNotices(data(), data().keys.lockChannel(''));
    return force(lock);
  },
};

const TICK_MS = 10_000;
/** A section loses its lock between two ticks, and continues on one. */
const plan = fc.array(
  fc.record({
    ticks: fc.noBias(fc.integer({ min: 3, max: 40 })),
    loss: fc.constantFrom('none', 'none', 'none', 'forced', 'ttl'),
    lostAt: fc.noBias(fc.integer({ min: 2, max: 40 })),
  }),
  { minLength: 35, maxLength: 45 },
);

describe.each(Object.keys(LOSSES))('with %s', (fault) => {
  it.each(draws(fc.record({ sections: plan }), caseCount(10)))(
    'only the steps under held locks run, plan %#',
    async (draw) => {
      const { sections } = await draw();
      const startedAt = world.clock.now();
      const ran: number[] = [];
      const wide = workflow('wide', (_, flow) =>
        Promise.all(
          sections.map(({ ticks, loss, lostAt }, n) => {
            const section = async (): Promise<string> => {
              await flow.sleep(`wait ${n}`, new Date(startedAt + TICK_MS * ticks));
              await flow.step(`book ${n}`, () => void ran.push(n));
              return 'booked';
            };
            const options = loss === 'ttl' ? { ttlMs: TICK_MS * (lostAt + 0.5) } : {};
            return flow.context.lock(`account:${n}`, section, options).catch((error) => error.code);
          }),
        ),
      );
      await offer(wide);
      const { id } = await world.client.submit('wide', {});
      const losses = sections.map(({ loss, lostAt }, n) =>
        delay(TICK_MS * (lostAt + 0.5)).then(() => loss === 'forced' && LOSSES[fault]!(`account:${n}`)),
      );
      const ends = await world.until(Promise.all([world.client.result(id), ...losses]), 4_000_000);

      const isBooked = sections.map(({ ticks, loss, lostAt }) => loss === 'none' || ticks <= lostAt);
      expect(ends[0]).toEqual(isBooked.map((booked) => (booked ? 'booked' : 'LOCK_LOST')));
      expect(ran.toSorted((a, b) => a - b)).toEqual(isBooked.flatMap((booked, n) => (booked ? n : [])));
      expect(await world.client.locks.list()).toEqual([]);
    },
  );
});

it('takes its locks again after the store has lost them, before another caller can', async () => {
  const wide = workflow('wide', (_, flow) =>
    Promise.all(
      Array.from({ length: 40 }, (_, n) =>
        flow.context.lock(`account:${n}`, () => flow.step(`book ${n}`, () => delay(60_000).then(() => n))),
      ),
    ),
  );
  await offer(wide);
  const { id } = await world.client.submit('wide', {});
  await world.advance(5000);
  loseLocks();
  await world.advance(30_000);
  expect((await world.client.locks.list()).map(({ holders }) => holders[0]!.task)).toEqual(Array(40).fill(id));
  expect(await result(id)).toHaveLength(40);
});

it.each([3, 40])('starts no step under a lost lock if the store fails as it resumes with %i locks', async (length) => {
  const wide = workflow('wide', async (_, flow) => {
    for (let n = 0; n < 64; n++) await flow.step(`fill ${n}`, () => n);
    const go = flow.event('go');
    const section = (n: number) => () => go.then(() => flow.step(`book ${n}`, () => 'booked'));
    return Promise.all(
      Array.from({ length }, (_, n) => flow.context.lock(`account:${n}`, section(n)).catch((error) => error.code)),
    );
  });
  await offer(wide);
  const { id } = await world.client.submit('wide', {});
  await world.advance(5000);
  await force('account:0');
  failNextRequest();
  await world.until(world.client.workflows.send(id, 'go', null));
  expect(await result(id)).toEqual(['LOCK_LOST', ...Array(length - 1).fill('booked')]);
});

it('aborts the signal when the lock expires, although the store does not answer', async () => {
  const startedAt = world.clock.now();
  let abortedAfter: number | undefined;
  const work = async ({ signal }: HeldLock): Promise<void> => {
    await new Promise((resolve) => signal.addEventListener('abort', resolve));
    abortedAfter = world.clock.now() - startedAt;
  };
  const section = (flow: Flow) => (held: HeldLock) => flow.step('work', () => work(held));
  await offer(
    workflow('one', (_, flow) => flow.context.lock('account:0', section(flow), { ttlMs: 1000 }).catch(String)),
  );
  const { id } = await world.client.submit('one', {});
  await world.advance(500);
  failNextRequest();
  await result(id);
  expect(abortedAfter).toBeLessThan(1000 + EXPIRED_MS);
});

it.each<[string, (n: number) => LockOptions, boolean]>([
  ['holds many locks', () => ({}), false],
  ['holds many locks that it releases in time', (n) => ({ ttlMs: 2000 * (n + 3) }), false],
  ['holds many locks that expire', (n) => ({ ttlMs: 2000 * n + 1500 }), false],
  ['waits for one lock with a signal in each branch', () => ({ signal: new AbortController().signal }), true],
])('asks the store equally often per item if it %s', async (_, options, isOneLock) => {
  const wide = workflow('wide', (length: number, flow) =>
    Promise.all(
      Array.from({ length }, (_, n) => {
        const section = () => flow.sleep(`${n}`, isOneLock ? 2000 : 2000 * (n + 1));
        return flow.context.lock(`account:${isOneLock ? 0 : n}`, section, options(n)).catch(String);
      }),
    ),
  );
  await offer(wide);
  const own = jest.spyOn(world.client.instance.ports.locks, 'own');
  const requestsPerItem = async (count: number): Promise<number> => {
    own.mockClear();
    await world.until(world.client.result((await world.client.submit('wide', count)).id), 4_000_000);
    return own.mock.calls.length / count;
  };
  const few = await requestsPerItem(30);
  expect(await requestsPerItem(90)).toBeLessThan(1.2 * few);
});

it('ends each of many waits for a lock when its own signal aborts', async () => {
  const held = await world.until(world.client.locks.acquire('account:all'));
  const startedAt = world.clock.now();
  const wide = workflow('wide', (_, flow) =>
    Promise.all(
      Array.from({ length: 60 }, (_, n) => {
        const abort = new AbortController();
        world.clock.after(1000 + 100 * ((n * 7) % 60), () => abort.abort());
        const section = flow.context.lock('account:all', () => -1, { signal: abort.signal });
        return section.catch(() => flow.step(`time ${n}`, () => world.clock.now() - startedAt));
      }),
    ),
  );
  await offer(wide);
  const times = (await result((await world.client.submit('wide', {})).id)) as number[];
  expect(times.map((ms) => Math.floor(ms / 100))).toEqual(times.map((_, n) => 10 + ((n * 7) % 60)));
  await held.release();
});
