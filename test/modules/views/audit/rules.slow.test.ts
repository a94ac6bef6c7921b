// The audit's invariants: every state that the scripts can reach is accepted, and each kind of drift is detected and,
// where safe, repaired. test/modules/views/audit/audit.live.test.ts injects the same drift into Redis.

import * as fc from 'fast-check';
import { RedisAuditStore } from '../../../../src/modules/views/audit/redis-store.js';
import { type Finding, INVARIANTS, RULES } from '../../../../src/modules/views/audit/rules/invariants.js';
import { checkLetter, checkLetterQueue, expectedLetter } from '../../../../src/modules/views/audit/rules/letter.js';
import { checkQueue, checkRun } from '../../../../src/modules/views/audit/rules/run.js';
import { checkTask } from '../../../../src/modules/views/audit/rules/task.js';
import type { RunSnapshot, TaskSnapshot } from '../../../../src/modules/views/audit/store.js';
import type { LiveTasks } from '../../../support/live-tasks.js';
import { PLANTED, SUBJECTS, stagePlanted } from '../../../support/planted.js';
import { caseCount, IS_FULL_RUN } from '../../../support/seeds.js';
import { playRandom } from '../../../support/task-commands.js';
import { type EmbeddedTasks, embeddedTasks } from '../../../support/task-model.js';
import { Stage, type TaskStoreWorld } from '../../../support/task-stage.js';
import { TRANSITIONS } from '../../../support/task-states.js';

async function snapshotsOf({ redis, keys, clock }: LiveTasks) {
  const audits = new RedisAuditStore(redis, keys, { now: () => clock.now() });
  const tasks: TaskSnapshot[] = [];
  const runs: RunSnapshot[] = [];
  for await (const page of audits.subjects()) {
    tasks.push(...(await audits.readTasks(page.filter((subject) => 'task' in subject))));
    for (const subject of page) if ('run' in subject) runs.push((await audits.readRun(subject.run))!);
  }
  return { tasks, runs };
}

const snapshotOf = async (world: LiveTasks, id: string): Promise<TaskSnapshot> =>
  (await snapshotsOf(world)).tasks.find((task) => task.id === id)!;

/** No registry watches the leases here. audit.live.test.ts tests their rule. */
async function judgeAll(world: LiveTasks): Promise<Finding[]> {
  const { tasks, runs } = await snapshotsOf(world);
  return [...tasks.flatMap((task) => checkTask({ ...task, leased: true })), ...runs.flatMap((run) => checkRun(run))];
}

const sequences = fc.tuple(fc.integer(), fc.integer({ min: 1, max: 200 }));

it('has an invariant for every state', () => {
  expect(Object.keys(INVARIANTS).sort()).toEqual(
    Object.keys(TRANSITIONS)
      .filter((state) => state !== 'dispatched')
      .sort(),
  );
});

it('accepts every state that the scripts can reach', async () => {
  await fc.assert(
    fc.property(sequences, async ([seed, steps]) => {
      await playRandom(seed, steps, async (_model, _before, _command, world) => {
        const found = await judgeAll(world);
        if (found.length > 0) throw new Error(JSON.stringify(found));
      });
    }),
    { numRuns: IS_FULL_RUN ? 50 : 5 },
  );
});

it('repairs nothing when there is no drift', async () => {
  await fc.assert(
    fc.property(sequences, async ([seed, steps]) => {
      const { store, model } = await playRandom(seed, steps);
      const before = await model();
      for (const [id, { open }] of before.tasks)
        for (const dependency of [undefined, ...open])
          expect(await store.repair({ id, holder: 'ann-1', dependency })).toEqual({ done: [], ready: [] });
      expect(await model()).toEqual(before);
    }),
    // The first case: part of an incompletely submitted run is swept, and another task has the id of its dependency.
    { numRuns: caseCount(60), examples: [[[537, 140]]] },
  );
});

describe('drift', () => {
  async function staged(): Promise<EmbeddedTasks> {
    const world = await embeddedTasks();
    await stagePlanted(new Stage({ store: world.store, now: () => world.clock.now() } as TaskStoreWorld), world.limits);
    return world;
  }

  it('is not reported before it is injected', async () => {
    expect(await judgeAll(await staged())).toEqual([]);
  });

  it.each(PLANTED.filter(({ rule }) => rule !== 'lease').map((planted) => [planted.what, planted] as const))(
    'detects %s and repairs it where safe',
    async (_, { redis: plant, rule, subject, mended }) => {
      const world = await staged();
      await plant(world.redis, world.keys);
      const found = await judgeAll(world);
      expect(found).toContainEqual(expect.objectContaining({ rule, subject, harm: RULES[rule].harm }));
      const one = found.find((finding) => finding.rule === rule && finding.subject === subject)!;
      expect(one.repair !== undefined).toBe(mended);
      expect(one.next !== undefined).toBe(!mended);
      if (!mended) return;
      for (const { repair } of found) {
        if (repair?.do === 'mend') await world.store.repair(repair);
        if (repair?.do !== 'recount') continue;
        const { runs } = await snapshotsOf(world);
        const { total, done, failed, members, over, finishedFailed } = runs.find(({ run }) => run === repair.run)!;
        const counted = { total: members, done: over, failed: finishedFailed };
        await world.store.recount({ run: repair.run, seen: { total, done, failed }, counted });
      }
      expect(await judgeAll(world)).toEqual([]);
    },
  );

  it('includes a task held past its delivery timeout by a bus-only agent without a lease', async () => {
    const world = await staged();
    await world.store.claim({ id: SUBJECTS.ready, holder: 'bus:cat', redelivered: false });
    const snapshot = await snapshotOf(world, SUBJECTS.ready);
    const judged = (ms: number, leased: boolean) => checkTask({ ...snapshot, now: snapshot.now + ms, leased });
    expect([...judged(1_860_000, false), ...judged(1_860_001, true)]).toEqual([]);
    const { token } = world.data.task(SUBJECTS.ready);
    const repair = { do: 'hand_back', id: SUBJECTS.ready, holder: 'bus:cat', token };
    expect(judged(1_860_001, false)).toMatchObject([{ rule: 'lease', harm: 'loss', repair }]);
  });

  it('has a mutation for every rule except the queue, dead letter and workflow rules', () => {
    const planted = new Set(PLANTED.map(({ rule }) => rule));
    expect(Object.keys(RULES).filter((rule) => !planted.has(rule as keyof typeof RULES))).toEqual([
      'letter',
      'shelf',
      'message',
      'workflow',
      'wake',
    ]);
  });

  it('includes a dead letter that is neither indexed nor pending, and publishes it', async () => {
    const world = await staged();
    const { store } = world;
    await store.cancel(SUBJECTS.ready, { state: 'dead', reason: 'deadline' });
    // Pending publication, so not missing.
    expect(expectedLetter(await snapshotOf(world, SUBJECTS.ready))).toBeUndefined();
    await store.markDeadLettersPublished([{ id: SUBJECTS.ready, death: 1 }]);
    const mark = expectedLetter(await snapshotOf(world, SUBJECTS.ready))!;
    expect(mark).toEqual({ id: `${SUBJECTS.ready}:1`, task: SUBJECTS.ready, death: 1, diedAt: world.clock.now() });
    for (const truth of ['known', 'kept', 'gone'] as const) expect(checkLetter(mark, truth)).toEqual([]);
    const [found] = checkLetter(mark, 'missing');
    expect(found).toMatchObject({ rule: 'letter', subject: SUBJECTS.ready, harm: 'loss', repair: { letter: true } });
    if (found!.repair?.do === 'mend') await store.repair(found!.repair);
    expect((await world.model()).burying.has(SUBJECTS.ready)).toBe(true);
    expect(await judgeAll(world)).toEqual([]);
  });

  it('includes a dead-letter queue with more or fewer messages than dead letters', () => {
    const queue = 'muster.dlq.build';
    expect(checkLetterQueue({ queue, letters: 3, messages: 3 })).toEqual([]);
    expect(checkLetterQueue({ queue, letters: 0, messages: undefined })).toEqual([]);
    for (const messages of [undefined, 2, 4])
      expect(checkLetterQueue({ queue, letters: 3, messages })).toMatchObject([
        { rule: 'shelf', subject: queue, kind: 'queue', harm: 'loss', repair: { do: 'sweep', queue } },
      ]);
  });

  it('includes a queue with fewer messages than waiting tasks, allowing for prefetched messages', () => {
    const queue = 'muster.task.build.p2';
    expect(checkQueue({ queue, confirmed: 5, messages: 3, prefetched: 2 })).toEqual([]);
    expect(checkQueue({ queue, confirmed: 5, messages: 30, prefetched: 0 })).toEqual([]);
    expect(checkQueue({ queue, confirmed: 6, messages: 3, prefetched: 2 })).toMatchObject([
      { rule: 'message', subject: queue, repair: { do: 'redispatch', queue } },
    ]);
    expect(checkQueue({ queue, confirmed: 1, messages: undefined, prefetched: 0 })).toHaveLength(1);
  });
});
