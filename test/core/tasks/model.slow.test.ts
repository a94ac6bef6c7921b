// Invariants of the task store for any sequence of commands, after each command and at the end.

import * as fc from 'fast-check';
import { verdictOf } from '../../../src/core/queue/attempt/rules/verdict.js';
import type { NewTask } from '../../../src/core/queue/submit/store.js';
import type { StoredState } from '../../../src/core/queue/task/rules/states.js';
import { type FailureRule, isFinal, isSkipped } from '../../../src/core/tasks/contract.js';
import { caseCount } from '../../support/seeds.js';
import type { Command } from '../../support/store-commands.js';
import { Chance, playRandom } from '../../support/task-commands.js';
import { type EmbeddedTasks, embeddedTasks, type TaskModel, type TaskRecord } from '../../support/task-model.js';
import { aContext, aTask, DIE } from '../../support/task-stage.js';
import { TRANSITIONS } from '../../support/task-states.js';
import { playReplacements } from './replacing-model.js';

describe('the state transition table', () => {
  const isAllowed = (from: StoredState, to: StoredState) => (TRANSITIONS[from] as readonly string[]).includes(to);

  it('has no transition out of a final state, and every other state reaches one', () => {
    for (const state of Object.keys(TRANSITIONS) as StoredState[]) {
      expect(isFinal(state)).toBe(['completed', 'dead', 'cancelled'].includes(state));
      if (!isFinal(state)) expect(isAllowed(state, 'dead') && isAllowed(state, 'cancelled')).toBe(true);
    }
  });

  it('completes only running tasks', () => {
    const before = (Object.keys(TRANSITIONS) as StoredState[]).filter((state) => isAllowed(state, 'completed'));
    expect(before).toEqual(['running']);
  });
});

describe('after any command', () => {
  const sequences = fc.tuple(fc.integer(), fc.integer({ min: 1, max: 250 }));
  /** Returns the invariant that a command violated, or undefined. Avoids expect(), which is too slow here. */
  type Law = (model: TaskModel, before: TaskModel, command: Command) => unknown;
  const broken = (record: TaskRecord): unknown => JSON.stringify({ ...record, open: [...record.open] });

  const legalWays: Law = (model, before, command) => {
    for (const [record, { state, outcome }] of pairsOf(model, before)) {
      // A batch may move a task two steps: released and claimed, or claimed and handed back.
      if (!isFinal(state) || (record.state === state && record.outcome === outcome)) continue;
      // An operator may also end a dead task in another way, and with it those that it revives.
      if (command.do === 'resolve' && (state === 'dead' || before.tasks.get(record.task.id)!.failedDependencies > 0))
        continue;
      if (command.do !== 'redrive' || record.outcome !== undefined) return broken(record);
    }
    return undefined;
  };

  const oneHolder: Law = (model) => {
    const held = [...model.held].flatMap(([holder, ids]) => [...ids].map((id) => `${id} ${holder}`));
    const running = [...model.tasks.values()].filter(({ state }) => state === 'running');
    return differ(
      held,
      running.map(({ task, holder }) => `${task.id} ${holder}`),
    );
  };

  const onePlace: Law = (model) => {
    const records = [...model.tasks.values()];
    const inState = (...states: StoredState[]) =>
      records.filter(({ state }) => states.includes(state)).map(({ task }) => task.id);
    for (const record of records) {
      const over = isFinal(record.state);
      if ((record.outcome !== undefined) !== over || (record.finishedAt !== undefined) !== over) return broken(record);
      // A task that can be revived keeps its dependencies.
      const waits = ['blocked', 'suspended', 'dead'].includes(record.state) || record.failedDependencies > 0;
      // A cached task keeps its targets while it runs.
      if (!waits && !(record.isCached && record.state === 'running') && record.open.size > 0) return broken(record);
    }
    const outbox = model.ready.flatMap((index) => [...index.keys()]);
    return (
      differ(outbox, inState('ready')) ??
      differ([...model.timers.keys()], inState('scheduled', 'retrying')) ??
      differ([...model.suspended.keys()], inState('suspended'))
    );
  };

  const oneEntry: Law = (model) => {
    const listed = [...model.tasks.values()].filter(({ listedIn }) => listedIn !== undefined);
    for (const record of listed) {
      const isShared = !record.listedIn!.startsWith('@');
      if (record.state !== 'ready' || record.withheldBy !== undefined) return broken(record);
      if (isShared && !model.routes.has(record.listedIn!)) return broken(record);
      if (record.queuedFor === record.attempt + 1 && record.deaths === 0) return broken(record);
    }
    const entries = [...model.lists].flatMap(([list, ids]) => ids.map((id) => `${id} ${list}`));
    return differ(
      entries,
      listed.map(({ task, listedIn }) => `${task.id} ${listedIn}`),
    );
  };

  const countedRuns: Law = (model) => {
    for (const [id, run] of model.runs) {
      if ((model.retention.get(id) ?? Number.POSITIVE_INFINITY) <= model.now) continue;
      const members = run.members.map((key) => model.tasks.get(key === '' ? id : `${id}.${key}`)!);
      const over = members.filter(({ state }) => isFinal(state));
      const failed = over.filter((record) => record.state !== 'completed' && !isSkipped(record)).length;
      if (run.done !== over.length || run.failed !== failed) return run;
      if (run.state !== 'open' && (run.state === 'running') !== run.done < run.total) return run;
    }
    return undefined;
  };

  const released = new WeakSet<object>();
  const ended = new WeakSet<object>();
  const releasedOnce: Law = (model, before) => {
    for (const [record, { state }] of pairsOf(model, before)) {
      if (isFinal(state)) ended.add(record.identity);
      // A revived task may be released again.
      if (isFinal(state) && record.state === 'blocked') released.delete(record.identity);
      if (state !== 'blocked' || !['ready', 'scheduled', 'running'].includes(record.state)) continue;
      if (released.has(record.identity)) return broken(record);
      released.add(record.identity);
      for (const { task: key, on_failure: rule } of record.task.dependencies) {
        const parent = model.tasks.get(key === '' ? record.run : `${record.run}.${key}`);
        if (parent === undefined || parent.state === 'completed' || parent.reason === 'skipped_by_request') continue;
        // It counts as ended even if redriven later: a dependent that continued without it does not wait again.
        if (rule !== 'continue' || !(isFinal(parent.state) || ended.has(parent.identity))) return broken(record);
      }
    }
    return undefined;
  };

  /** An attempt that the agent declined does not count. */
  const isDeclined = (command: Command, id: string): boolean =>
    command.do === 'settle' && command.settlements.some((one) => one.id === id && one.verdict.do === 'decline');
  const growing: Law = (model, before, command) => {
    for (const [record, { token, attempt }] of pairsOf(model, before)) {
      // The code of a cached workflow continues, so its next attempt has the same token.
      const continues = command.do === 'resumeCached' && command.id === record.task.id && record.token === token;
      if (continues && record.attempt === attempt + 1) continue;
      const more = record.attempt - attempt - (record.token > token ? 1 : 0);
      if (record.token < token || (more !== 0 && !(more === -1 && isDeclined(command, record.task.id))))
        return broken(record);
    }
    return undefined;
  };

  const LAWS: [string, Law][] = [
    ['a final task is as it was', legalWays],
    ['a task is held by the one who runs it, and by nobody else', oneHolder],
    ['every task is in the one place of its state', onePlace],
    ['a listed task is ready, has one entry where agents look, and has no message', oneEntry],
    ['a run knows how many of its tasks are over', countedRuns],
    ['a task was released when all it waited for was done by its rule, and once', releasedOnce],
    ['tokens and attempts only grew, together, but for what was declined or cached', growing],
  ];

  it('every invariant holds', async () => {
    const look = (model: TaskModel, before: TaskModel, command: Command): void => {
      for (const [title, law] of LAWS) {
        const wrong = law(model, before, command);
        if (wrong !== undefined) throw new Error(`Not true after ${command.do}: ${title}. ${wrong}`);
      }
    };
    await fc.assert(
      fc.property(sequences, async ([seed, steps]) => void (await playRandom(seed, steps, look))),
      { numRuns: caseCount(100) },
    );
  });

  it('settling again changes nothing', async () => {
    await fc.assert(
      fc.property(sequences, async ([seed, steps]) => {
        const chance = new Chance(seed + 1);
        const { store, model, data } = await playRandom(seed, steps);
        const running = [...(await model()).tasks.values()].filter(({ state }) => state === 'running');
        const verdict = { do: 'complete', output: '1' } as const;
        const settlements = running
          .filter(() => chance.hit(0.7))
          .map(({ task, token, holder }) => ({ id: task.id, token, holder: holder!, verdict }));
        const first = await Promise.all(settlements.map((settlement) => store.settle(settlement)));
        expect(first.every(({ outcome }) => outcome === 'settled')).toBe(true);
        const changed: string[] = [];
        data.server.keyspace.onChange = (key) => changed.push(key);
        const again = await Promise.all(settlements.map((settlement) => store.settle({ ...settlement, verdict: DIE })));
        expect(
          again.every(({ outcome, ready, ended }) => outcome === 'stale' && ready.length + ended.length === 0),
        ).toBe(true);
        expect(changed).toEqual([]);
      }),
      { numRuns: caseCount(60) },
    );
  });
});

describe('at the end', () => {
  const RULES: readonly FailureRule[] = ['fail', 'skip', 'continue'];
  const seeds = fc.tuple(fc.integer(), fc.integer({ min: 1, max: 25 }), fc.integer(), fc.integer());

  it('every task has ended within its attempts, and so has the run', async () => {
    await fc.assert(
      fc.property(seeds, async ([shape, size, order]) => {
        const tasks = randomRun(new Chance(shape), size, RULES);
        const world = await workOff(tasks, new Set(), new Chance(order), 0.3);
        const model = await world.model();
        for (const { state, failed, task } of model.tasks.values()) {
          expect(isFinal(state)).toBe(true);
          expect(failed).toBeLessThanOrEqual(task.maxAttempts);
        }
        expect(model.runs.get('r')).toMatchObject({ done: size, total: size });
        expect((await world.storedKeys()).filter((key) => /:(held|timers|releasing|dependents)\b/.test(key))).toEqual(
          [],
        );
      }),
      { numRuns: caseCount(100) },
    );
  });

  it('only the newest of the runs that replace each other has started tasks, whoever crashes', async () => {
    await fc.assert(
      fc.property(seeds, async ([shape, size, order]) => {
        const chance = new Chance(shape);
        await playReplacements(new Chance(order), () => randomRun(chance, 1 + (size % 6), RULES), 40);
      }),
      { numRuns: caseCount(25) },
    );
  });

  it('the same tasks complete, regardless of settlement order', async () => {
    await fc.assert(
      fc.property(seeds, async ([shape, size, one, other]) => {
        const chance = new Chance(shape);
        const tasks = randomRun(chance, size, RULES);
        const doomed = new Set(chance.some(tasks, 3).map(({ id }) => id));
        const completed = async (order: number) =>
          [...(await endOf(tasks, doomed, order)).values()].filter(({ state }) => state === 'completed');
        const ids = (records: TaskRecord[]) => records.map(({ task }) => task.id);
        expect(ids(await completed(one))).toEqual(ids(await completed(other)));
      }),
      { numRuns: caseCount(100) },
    );
  });

  it('final states are identical when a failure has only one possible consequence', async () => {
    await fc.assert(
      fc.property(seeds, async ([shape, size, one, other]) => {
        const chance = new Chance(shape);
        // With mixed rules, or both dead and cancelled dependencies, notification order decides between dead and
        // cancelled.
        const tasks = randomRun(chance, size, ['fail', 'continue']);
        const doomed = new Set(chance.some(tasks, 3).map(({ id }) => id));
        const states = async (order: number) =>
          [...(await endOf(tasks, doomed, order)).values()].map(({ task, state }) => `${task.id} ${state}`);
        expect(await states(one)).toEqual(await states(other));
      }),
      { numRuns: caseCount(100) },
    );
  });

  it('a dependent runs exactly when a naive traversal of the run predicts it', async () => {
    await fc.assert(
      fc.property(seeds, async ([shape, size, order]) => {
        const chance = new Chance(shape);
        const tasks = randomRun(chance, size, RULES);
        const doomed = new Set(chance.some(tasks, 3).map(({ id }) => id));
        const ended = await endOf(tasks, doomed, order);
        const completes = new Map<string, boolean>();
        for (const { id, dependencies } of tasks) {
          const runs = dependencies.every(({ key, rule }) => rule === 'continue' || completes.get(`r.${key}`));
          completes.set(id, runs && !doomed.has(id));
        }
        for (const [id, record] of ended) expect(record.state === 'completed').toBe(completes.get(id));
      }),
      { numRuns: caseCount(100) },
    );
  });

  function randomRun(chance: Chance, size: number, rules: readonly FailureRule[]): NewTask[] {
    const keys = Array.from({ length: size }, (_, i) => `t${i}`);
    return keys.map((key, i) => {
      const dependencies = chance.some(keys.slice(0, i), 4).map((on) => ({ key: on, rule: chance.one(rules) }));
      return aTask(`r.${key}`, { dependencies, maxAttempts: 1 + chance.below(3) });
    });
  }

  async function endOf(tasks: readonly NewTask[], doomed: ReadonlySet<string>, order: number) {
    const world = await workOff(tasks, doomed, new Chance(order));
    return (await world.model()).tasks;
  }

  /** Runs all ready tasks in random order. `doomed` tasks die, and others fail occasionally. */
  async function workOff(
    tasks: readonly NewTask[],
    doomed: ReadonlySet<string>,
    order: Chance,
    failing = 0,
  ): Promise<EmbeddedTasks> {
    const world = await embeddedTasks();
    const { store, clock } = world;
    const run = { run: 'r', tasks, labels: {}, digest: 'd', append: false };
    await store.submitRun(run, aContext());
    for (; ; clock.advance(400_000)) {
      await store.release(500);
      const model = await world.model();
      const ready = model.ready.flatMap((index) => [...index.keys()]);
      if (ready.length === 0 && model.timers.size === 0) return world;
      if (ready.length === 0) continue;
      const id = order.one(ready);
      const claim = await store.claim({ id, holder: 'ann-1', redelivered: false });
      if (claim.outcome !== 'granted') throw new Error(`${id} is ${claim.outcome}`);
      const error = { code: 'BROKE', message: 'broke' };
      const end = doomed.has(id)
        ? ({ kind: 'failed', error, retryable: false } as const)
        : order.hit(failing)
          ? ({ kind: 'failed', error, retryable: true } as const)
          : ({ kind: 'returned', output: '1' } as const);
      const verdict = verdictOf(end, { ...claim, message: {}, offered: undefined, random: order.next() });
      await store.settle({ id, token: claim.token, holder: 'ann-1', verdict });
    }
  }
});

function differ(some: readonly string[], others: readonly string[]): string | undefined {
  const [a, b] = [[...some].sort().join(), [...others].sort().join()];
  return a === b ? undefined : `${a} is not ${b}`;
}

/** The tasks that a command did not delete, after it and before it. */
function pairsOf(model: TaskModel, before: TaskModel): [TaskRecord, TaskRecord][] {
  return [...model.tasks].flatMap(([id, record]): [TaskRecord, TaskRecord][] => {
    const earlier = before.tasks.get(id);
    return earlier?.identity === record.identity ? [[record, earlier]] : [];
  });
}
