// The audit's invariants: every state that the model can reach is accepted, and each kind of drift is detected and,
// where safe, repaired. test/modules/views/audit/audit.live.test.ts injects the same drift into Redis.
import fc from 'fast-check';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { MemoryLimitStore } from '../../../../src/core/queue/limits/memory-store.js';
import { apply } from '../../../../src/core/queue/tasks/memory/machine.js';
import { emptyModel, type TaskModel } from '../../../../src/core/queue/tasks/memory/model.js';
import { MemoryTaskWorld } from '../../../../src/core/queue/tasks/memory/store.js';
import { TRANSITIONS } from '../../../../src/core/queue/tasks/rules/states.js';
import { snapshotRun, snapshotTask, subjectsOf } from '../../../../src/modules/views/audit/memory-store.js';
import { type Finding, INVARIANTS, RULES } from '../../../../src/modules/views/audit/rules/invariants.js';
import { checkLetter, checkLetterQueue, expectedLetter } from '../../../../src/modules/views/audit/rules/letter.js';
import { checkQueue, checkRun } from '../../../../src/modules/views/audit/rules/run.js';
import { checkTask } from '../../../../src/modules/views/audit/rules/task.js';
import { PLANTED, SUBJECTS, stagePlanted } from '../../../support/planted.js';
import { caseCount } from '../../../support/seeds.js';
import { Chance, randomStep, resolve } from '../../../support/task-commands.js';
import { Stage, type TaskStoreWorld } from '../../../support/task-stage.js';

const START = Date.UTC(2026, 0, 1);

function judgeAll(model: TaskModel, now: number): Finding[] {
  return subjectsOf(model).flatMap((subject) =>
    'run' in subject
      ? checkRun(snapshotRun(model, subject.run, now))
      : checkTask(snapshotTask(model, subject.task, now)),
  );
}

function play(seed: number, steps: number, look: (model: TaskModel) => void): TaskModel {
  const chance = new Chance(seed);
  const model = emptyModel(3_600_000);
  model.now = START;
  for (let i = 0, now = START; i < steps; i++) {
    const step = randomStep(chance, model);
    if ('pass' in step) {
      now += step.pass;
      model.now = now;
      continue;
    }
    for (const command of step.commands) apply(model, resolve(command, model), now);
    look(model);
  }
  return model;
}

const sequences = fc.tuple(fc.integer(), fc.integer({ min: 1, max: 200 }));

it('has an invariant for every state', () => {
  expect(Object.keys(INVARIANTS).sort()).toEqual(
    Object.keys(TRANSITIONS)
      .filter((state) => state !== 'dispatched')
      .sort(),
  );
});

it('accepts every state the model can reach', () => {
  fc.assert(
    fc.property(sequences, ([seed, steps]) => {
      play(seed, steps, (model) => {
        const found = judgeAll(model, model.now);
        if (found.length > 0) throw new Error(JSON.stringify(found));
      });
    }),
    { numRuns: caseCount(150) },
  );
});

it('repairs nothing when there is no drift', () => {
  fc.assert(
    fc.property(sequences, ([seed, steps]) => {
      const model = play(seed, steps, () => undefined);
      const stored = dump(model);
      for (const subject of subjectsOf(model)) {
        const { now } = model;
        if ('task' in subject) {
          const dependencies = [undefined, ...(model.tasks.get(subject.task)?.open ?? [])];
          for (const dependency of dependencies) {
            const more = dependency === undefined ? {} : { dependency };
            const answer = apply(model, { do: 'repair', id: subject.task, holder: 'ann-1', ...more }, now);
            expect(answer).toEqual({ done: [], ready: [] });
          }
        }
      }
      expect(dump(model)).toBe(stored);
    }),
    // The first case: part of an incompletely submitted run is swept, and another task has the id of its dependency.
    { numRuns: caseCount(60), examples: [[[537, 140]]] },
  );
});

describe('drift', () => {
  async function staged(): Promise<{ model: TaskModel; now: number }> {
    const clock = new ManualClock();
    const world = new MemoryTaskWorld(clock);
    await stagePlanted(
      new Stage({ store: world.store(), now: () => clock.now() } as TaskStoreWorld),
      new MemoryLimitStore(world),
    );
    world.model.now = clock.now();
    return { model: world.model, now: clock.now() };
  }

  it('is not reported before it is injected', async () => {
    const { model, now } = await staged();
    expect(judgeAll(model, now)).toEqual([]);
  });

  it.each(PLANTED.filter(({ model }) => model !== undefined).map((planted) => [planted.what, planted] as const))(
    'detects %s and repairs it where safe',
    async (_, { model: plant, rule, subject, mended }) => {
      const { model, now } = await staged();
      plant!(model);
      const found = judgeAll(model, now);
      expect(found).toContainEqual(expect.objectContaining({ rule, subject, harm: RULES[rule].harm }));
      const one = found.find((finding) => finding.rule === rule && finding.subject === subject)!;
      expect(one.repair !== undefined).toBe(mended);
      expect(one.next !== undefined).toBe(!mended);
      if (!mended) return;
      for (const { repair } of found) {
        if (repair?.do === 'mend') apply(model, { ...repair, do: 'repair' }, now);
        if (repair?.do !== 'recount') continue;
        const { total, done, failed, members, over, finishedFailed } = snapshotRun(model, repair.run, now);
        const counted = { total: members, done: over, failed: finishedFailed };
        apply(model, { do: 'recount', run: repair.run, seen: { total, done, failed }, counted }, now);
      }
      expect(judgeAll(model, now)).toEqual([]);
    },
  );

  it('includes a task held past its delivery timeout by a bus-only agent without a lease', async () => {
    const { model, now } = await staged();
    apply(model, { do: 'claim', id: SUBJECTS.ready, holder: 'bus:cat', redelivered: false }, now);
    const judged = (ms: number, leased: boolean) =>
      checkTask(snapshotTask(model, SUBJECTS.ready, now + ms, { leased: () => leased, reservedAt: () => undefined }));
    expect([...judged(1_860_000, false), ...judged(1_860_001, true)]).toEqual([]);
    const { token } = model.tasks.get(SUBJECTS.ready)!;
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
    const { model, now } = await staged();
    apply(model, { do: 'cancel', id: SUBJECTS.ready, how: { state: 'dead', reason: 'deadline' } }, now);
    // Pending publication, so not missing.
    expect(expectedLetter(snapshotTask(model, SUBJECTS.ready, now))).toBeUndefined();
    apply(model, { do: 'markDeadLettersPublished', deaths: [{ id: SUBJECTS.ready, death: 1 }] }, now);
    const mark = expectedLetter(snapshotTask(model, SUBJECTS.ready, now))!;
    expect(mark).toEqual({ id: `${SUBJECTS.ready}:1`, task: SUBJECTS.ready, death: 1, diedAt: now });
    for (const truth of ['known', 'kept', 'gone'] as const) expect(checkLetter(mark, truth)).toEqual([]);
    const [found] = checkLetter(mark, 'missing');
    expect(found).toMatchObject({ rule: 'letter', subject: SUBJECTS.ready, harm: 'loss', repair: { letter: true } });
    if (found!.repair?.do === 'mend') apply(model, { ...found!.repair, do: 'repair' }, now);
    expect(model.burying.has(SUBJECTS.ready)).toBe(true);
    expect(judgeAll(model, now)).toEqual([]);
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

function dump(model: TaskModel): string {
  return JSON.stringify(model, (_, value) => (value instanceof Map || value instanceof Set ? [...value] : value));
}
