// A workflow with many open waits receives their ends in the order in which they happened, whatever the store loses.

import * as fc from 'fast-check';
import { agent, capability, type Flow, workflow } from 'muster';
import { TASK } from '../../../src/core/policies/keys.js';
import type { LockOptions } from '../../../src/core/policies/locks/keeper.js';
import { draws } from '../../support/draws.js';
import { dataOf, editScripts, loseKeys, loseNotices } from '../../support/embedded.js';
import { caseCount } from '../../support/seeds.js';
import { delay, final, offer, result, stopAgents, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

const data = () => dataOf(world.client);
const execute = (...words: string[]) => data().server.execute(words);
const loseLogs = () => loseKeys(data(), data().keys.endLog(''));

function unwatch(task: string, kind: 'instances' | 'logs'): void {
  const key = data().keys.watchers(task);
  for (const watcher of data().members(key))
    if (watcher.startsWith('#') === (kind === 'logs')) execute('SREM', key, watcher);
}

/** Each is called just before a task ends. */
const FAULTS: Record<string, (task: string) => void> = {
  'no fault': () => undefined,
  'lost notices': (task) => {
    execute('HSET', data().keys.task(task), TASK.owner.stored, '');
    unwatch(task, 'instances');
  },
  'lost notices and an expired log': (task) => {
    FAULTS['lost notices']!(task);
    loseLogs();
  },
  'logged ends that the store has taken back': () => {
    const running = [...data().tasks()].filter(([, { state }]) => state === 'running');
    const logs = execute('KEYS', data().keys.endLog('*')) as string[];
    for (const log of logs) execute('RPUSH', log, `${world.clock.now() - 1} ${running.at(-1)![0]}`);
  },
  'agents that do not write the log': (task) => unwatch(task, 'logs'),
};

const operation = fc.record({
  kind: fc.constantFrom('task', 'task', 'failure', 'sleep', 'step'),
  ms: fc.noBias(fc.integer({ min: 1, max: 6000 })),
});
const plan = fc.record({
  branches: fc.array(fc.array(operation, { minLength: 1, maxLength: 3 }), { minLength: 30, maxLength: 45 }),
  restartAt: fc.noBias(fc.integer({ min: 1, max: 9000 })),
});

describe.each(Object.keys(FAULTS))('with %s', (fault) => {
  it.each(draws(plan, caseCount(9)))('ends arrive once and in order, plan %#', async (draw) => {
    const { branches, restartAt } = await draw();
    const ran: string[] = [];
    const endedAt = new Map<string, number>();
    const act = async (name: string, ms: number): Promise<void> => {
      ran.push(name);
      await delay(ms);
      endedAt.set(name, world.clock.now());
    };
    const work = capability('work').handle(async (input, context) => {
      const { name, kind, ms } = input as { name: string; kind: string; ms: number };
      await act(name, ms);
      FAULTS[fault]!(context.id);
      if (kind === 'failure') throw final('refused');
    });
    const startedAt = world.clock.now();
    const begin = (flow: Flow, name: string, kind: string, ms: number, isFirst: boolean): Promise<unknown> => {
      if (kind === 'step') return flow.step(name, () => act(name, ms));
      if (kind !== 'sleep' || !isFirst) return Promise.allSettled([flow.task(name, 'work', { name, kind, ms })]);
      endedAt.set(name, startedAt + ms);
      return flow.sleep(name, new Date(startedAt + ms));
    };
    const wide = workflow('wide', async (_, flow) => {
      const received: string[] = [];
      const follow = async (operations: (typeof branches)[number], branch: number): Promise<void> => {
        for (const [i, { kind, ms }] of operations.entries()) {
          await begin(flow, `${branch}/${i}`, kind, ms, i === 0);
          received.push(`${branch}/${i}`);
        }
      };
      await Promise.all(branches.map(follow));
      return received;
    });
    const workers = await agent('workers', work, { concurrency: 50 }).start(world.client);
    await offer(wide);
    const { id } = await world.client.submit('wide', {});
    await world.advance(restartAt);
    await stopAgents();
    await world.advance(2000);
    await offer(wide);
    const received = (await result(id)) as string[];
    await world.until(workers.stop());

    const times = received.map((name) => endedAt.get(name)! - startedAt);
    expect(times).toEqual(times.toSorted((a, b) => a - b));
    expect(received).toHaveLength(branches.flat().length);
    expect(ran).toEqual([...new Set(ran)]);
  });
});

/** Each is called just before a lock is released. */
const LOCK_FAULTS: Record<string, () => void> = {
  'no fault': () => undefined,
  'lost notices': () => loseNotices(data(), data().keys.lockChannel('')),
  'an expired log': () => loseLogs(),
  'processes that do not write the log': () => editScripts(data(), "redis.call('EXISTS', log)", '0'),
};

const queuedPlan = fc.record({
  waits: fc.array(
    fc.record({
      kind: fc.constantFrom('lock', 'lock', 'vote', 'sleep'),
      ms: fc.noBias(fc.integer({ min: 500, max: 30_000 })),
    }),
    { minLength: 60, maxLength: 70 },
  ),
  restartAt: fc.noBias(fc.integer({ min: 500, max: 30_000 })),
});

describe.each(Object.keys(LOCK_FAULTS))('among many locks and votes, with %s', (fault) => {
  it.each(draws(queuedPlan, caseCount(5)))('ends arrive once and in order, plan %#', async (draw) => {
    const { waits, restartAt } = await draw();
    const startedAt = world.clock.now();
    const wide = workflow('wide', async (_, flow) => {
      const received: number[] = [];
      const follow = async ({ kind, ms }: (typeof waits)[number], n: number): Promise<void> => {
        if (kind === 'lock') await flow.context.lock(`account:${n}`, () => received.push(ms));
        else if (kind === 'sleep') received.push(await flow.sleep(`${n}`, new Date(startedAt + ms)).then(() => ms));
        else {
          const vote = await flow.vote(`${n}`, 'Merge?', { voters: ['ann'], timeoutMs: 1000 + ms });
          received.push(Date.parse(vote.ended_at!) - startedAt);
        }
        await flow.sleep(`after ${n}`, 100);
      };
      await Promise.all(waits.map(follow));
      return received;
    });
    const releases: Promise<void>[] = [];
    for (const [n, { kind, ms }] of waits.entries()) {
      if (kind !== 'lock') continue;
      const held = await world.until(world.client.locks.acquire(`account:${n}`));
      releases.push(
        delay(startedAt + ms - world.clock.now())
          .then(LOCK_FAULTS[fault])
          .then(() => held.release()),
      );
    }
    await offer(wide);
    const { id } = await world.client.submit('wide', {});
    await world.advance(restartAt);
    await stopAgents();
    await world.advance(2000);
    await offer(wide);
    const received = (await result(id)) as number[];
    await Promise.all(releases);

    expect(received).toEqual(received.toSorted((a, b) => a - b));
    expect(received).toHaveLength(waits.length);
    expect(world.clock.now() - startedAt).toBeLessThan(40_000);
    expect(await world.client.locks.list()).toEqual([]);
  });
});

it.each<[string, () => LockOptions, string]>([
  ['its time limit', () => ({ waitMs: 5000 }), 'LOCK_HELD'],
  ['its signal', () => ({ signal: abortedAfter(5000) }), 'ABORTED'],
])('each of many waits for a lock ends with %s', async (_, options, code) => {
  const held = await world.until(world.client.locks.acquire('account:all'));
  const attempt = (flow: Flow) =>
    flow.context.lock('account:all', () => 'held', options()).catch((error) => error.code);
  await offer(workflow('wide', (_, flow) => Promise.all(Array.from({ length: 70 }, () => attempt(flow)))));
  const startedAt = world.clock.now();
  expect(await result((await world.client.submit('wide', {})).id)).toEqual(Array(70).fill(code));
  expect(world.clock.now() - startedAt).toBeLessThan(8000);
  await held.release();
});

function abortedAfter(ms: number): AbortSignal {
  const controller = new AbortController();
  world.clock.after(ms, () => controller.abort(Object.assign(new Error('too late'), { code: 'ABORTED' })));
  return controller.signal;
}

it('a manager breaks the deadlock of a workflow with many waits for its own lock', async () => {
  const inner = capability('inner').handle((_, context) => context.lock('account:all', () => 'held'));
  const item = (flow: Flow, n: number) =>
    flow.context.lock('account:all', () =>
      n === 2 ? flow.task('inner', 'inner', {}) : flow.sleep(`${n}`, n < 2 ? 1500 : 0),
    );
  const wide = workflow('wide', async (_, flow) => {
    const settled = await Promise.allSettled(Array.from({ length: 60 }, (_, n) => item(flow, n)));
    return settled.filter(({ status }) => status === 'rejected').length;
  });
  await offer(wide, inner);
  expect(await result((await world.client.submit('wide', {})).id)).toBeGreaterThan(0);
  expect(await world.client.locks.list()).toEqual([]);
});

it('is not resumed once per task if its tasks end slowly', async () => {
  const work = capability('work').handle(() => delay(1500));
  const worker = await agent('worker', work, { concurrency: 1 }).start(world.client);
  let runs = 0;
  await offer(
    workflow('wide', (length: number, flow) => {
      runs += 1;
      return Promise.all(Array.from({ length }, (_, n) => flow.task(`item ${n}`, 'work', {})));
    }),
  );
  const runsOf = async (count: number): Promise<number> => {
    runs = 0;
    await result((await world.client.submit('wide', count)).id);
    return runs;
  };
  const few = await runsOf(40);
  expect(await runsOf(160)).toBeLessThanOrEqual(few);
  await world.until(worker.stop());
});
