// Contract tests for every OverviewStore, in memory and on Redis, and the failure and ready-task summaries built on it.
import type { DeadLetterStore } from '../../../../src/core/queue/dead-letters/store.js';
import { VersionUnavailable } from '../../../../src/core/workflows/histories/errors.js';
import { Failures } from '../../../../src/modules/views/overview/failures.js';
import type { OverviewStore } from '../../../../src/modules/views/overview/store.js';
import { inTurns } from '../../../support/in-turns.js';
import { aLetter } from '../../../support/letter-of.js';
import { Stage, type TaskStoreWorld } from '../../../support/task-stage.js';

export interface OverviewWorld extends TaskStoreWorld {
  readonly overviews: OverviewStore;
  readonly letters: DeadLetterStore;
}

export function testOverviewStore(make: () => Promise<OverviewWorld>): void {
  let world: OverviewWorld;
  let stage: Stage;
  let store: OverviewStore;
  beforeEach(async () => {
    world = await make();
    stage = new Stage(world);
    store = world.overviews;
  });
  afterEach(() => world.close());

  const submitMany = (count: number, capability: string, priority: 0 | 1 | 2 | 3) =>
    inTurns(
      Array.from({ length: count }, (_, i) => `${capability}-${i}`),
      (id) => stage.submit(id, { capability, priority }),
    );

  it('counts the running tasks of instances', async () => {
    await submitMany(3, 'build', 0);
    await submitMany(1, 'test', 0);
    await world.register('ann-1');
    await world.register('bob-1');
    await stage.claim('build-0');
    await stage.claim('build-1', 'bob-1');
    await stage.claim('test-0', 'bob-1');
    expect((await store.running(['ann-1'], 0)).counts).toEqual(new Map([['build', 1]]));
    const both = await store.running(['ann-1', 'bob-1', 'never-1'], 0);
    expect(Object.fromEntries(both.counts)).toEqual({ build: 2, test: 1 });
    expect((await store.running([], 0)).counts.size).toBe(0);
  });

  it('lists the attempts that have been quiet', async () => {
    await world.register('ann-1');
    const begin = async (id: string, more = {}) => {
      await stage.submit(id, { capability: 'build', ...more });
      await stage.claim(id);
      return (await world.store.runningAttempt(id))!.token;
    };
    await begin('quiet');
    await begin('bounded', { timeoutMs: 60_000 });
    await world.store.progress('waiting', await begin('waiting'), 0, 'waits for lock db');
    const [reporting, recording] = [await begin('reporting'), await begin('recording')];
    const since = world.now();
    world.pass(1000);
    await world.store.progress('reporting', reporting, 0.5, undefined);
    await world.store.once('recording', recording, 'mail', '1');
    const { quiet } = await store.running(['ann-1'], since);
    expect(quiet).toEqual([{ id: 'quiet', capability: 'build', instance: 'ann-1', since }]);
  });

  it('counts the tasks that changed code has deferred, until they continue', async () => {
    const lacks = (version: string) => ({
      code: 'WORKFLOW_VERSION_UNAVAILABLE',
      message: VersionUnavailable('build', version, 'ann').message,
    });
    const held = { code: 'WORKFLOW_HELD', message: 'a new step' };
    const errors = {
      a: held,
      b: held,
      c: { code: 'PROMPT_CHANGED', message: 'a new prompt' },
      d: lacks('1'),
      e: lacks('2'),
      f: { code: 'CIRCUIT_OPEN', message: '"code":"WORKFLOW_HELD"', cause: held },
    };
    await world.register('ann-1');
    for (const [id, error] of Object.entries(errors)) {
      await stage.submit(id, { capability: 'build' });
      await stage.run(id, { do: 'put_off', afterMs: 1000, error });
    }
    const counted = async () =>
      (await store.countDeferred()).groups.map(({ example, count, error }) => [example, count, error]).sort();
    const others = (['c', 'd', 'e'] as const).map((id) => [id, 1, errors[id]]);
    expect(await counted()).toEqual([['a', 2, held], ...others]);
    // They still count while they wait for a busy agent.
    world.pass(10_000);
    await stage.releaseAll();
    expect([await stage.status('a'), await counted()]).toEqual(['dispatched', [['a', 2, held], ...others]]);
    await stage.run('a', { do: 'suspend', for: [], afterMs: 1000 });
    world.pass(10_000);
    await stage.releaseAll();
    expect([await stage.status('a'), await counted()]).toEqual(['dispatched', [['b', 1, held], ...others]]);
  });

  it('counts the tasks that wait for a person', async () => {
    await stage.submit('asks', { requiresApproval: true });
    await stage.submit('build');
    expect(await store.countApprovals()).toBe(1);
    await world.store.approve('asks');
    expect(await store.countApprovals()).toBe(0);
  });

  it('groups the newest dead letters, and detects additions and removals', async () => {
    const at = (s: number) => new Date(world.now() + s * 1000).toISOString();
    const other = { code: 'TOO_HOT', message: 'it melts' };
    const letters = [
      aLetter('a', { died_at: at(1) }),
      aLetter('b', { died_at: at(2), capability: 'docs' }),
      aLetter('c', { died_at: at(3), error: other }),
    ];
    await world.letters.keep(letters);
    const ids = (found: readonly { id: string }[]) => found.map(({ id }) => id);
    expect(ids(await store.newestLetters(2))).toEqual(['c', 'b']);
    // These dead letters have no tasks, so no other store is read.
    const stores = { letters: world.letters } as Parameters<Failures['read']>[0];
    const failures = new Failures();
    const seen = async () => (await failures.read(stores, store, 0)).failures.map(({ code, count }) => [code, count]);
    expect(await seen()).toEqual([
      ['TOO_HOT', 1],
      ['DISK_FULL', 2],
    ]);
    expect((await failures.read(stores, store, 0)).failures[1]).toMatchObject({
      capabilities: ['build', 'docs'],
      isOfTasks: false,
      firstAt: at(1),
      lastAt: at(2),
    });
    await world.letters.settle([{ id: 'a', diedAt: Date.parse(at(1)), death: 0 }], 'discarded');
    expect(await seen()).toEqual([
      ['TOO_HOT', 1],
      ['DISK_FULL', 1],
    ]);
    // The count and the newest dead letter are unchanged.
    await world.letters.keep([aLetter('d', { died_at: at(0), error: other })]);
    await world.letters.settle([{ id: 'b', diedAt: Date.parse(at(2)), death: 0 }], 'discarded');
    expect((await failures.read(stores, store, 11_000)).failures).toMatchObject([{ code: 'TOO_HOT', count: 2 }]);
  });
}
