// Invariants of the task model for any sequence of commands, after each command and at the end.
import fc from 'fast-check';
import type { FailureRule } from '../../../../src/core/queue/tasks/contract.js';
import { apply, type Command } from '../../../../src/core/queue/tasks/memory/machine.js';
import { emptyModel, type TaskModel, type TaskRecord } from '../../../../src/core/queue/tasks/memory/model.js';
import {
  isAllowed,
  isFinalState,
  type StoredState,
  TRANSITIONS,
} from '../../../../src/core/queue/tasks/rules/states.js';
import { verdictOf } from '../../../../src/core/queue/tasks/rules/verdict.js';
import type { NewTask } from '../../../../src/core/queue/tasks/store-types.js';
import { caseCount } from '../../../support/seeds.js';
import { Chance, randomStep, resolve } from '../../../support/task-commands.js';
import { aContext, aTask, DIE } from '../../../support/task-stage.js';

const START = Date.UTC(2026, 0, 1);

describe('the state transition table', () => {
  it('has no transition out of a final state, and every other state reaches one', () => {
    for (const state of Object.keys(TRANSITIONS) as StoredState[]) {
      expect(isFinalState(state)).toBe(['completed', 'dead', 'cancelled'].includes(state));
      if (!isFinalState(state)) expect(isAllowed(state, 'dead') && isAllowed(state, 'cancelled')).toBe(true);
    }
  });

  it('completes only running tasks', () => {
    const before = (Object.keys(TRANSITIONS) as StoredState[]).filter((state) => isAllowed(state, 'completed'));
    expect(before).toEqual(['running']);
  });
});

describe('after any command', () => {
  const sequences = fc.tuple(fc.integer(), fc.integer({ min: 1, max: 250 }));
  /** Runs a sequence, calling `look` after every command. */
  function play(
    seed: number,
    steps: number,
    look: (model: TaskModel, before: Map<TaskRecord, Seen>, command: Command) => void,
  ): TaskModel {
    const chance = new Chance(seed);
    const model = emptyModel(3_600_000);
    let now = START;
    model.now = now;
    for (let i = 0; i < steps; i++) {
      const step = randomStep(chance, model);
      if ('pass' in step) {
        now += step.pass;
        model.now = now;
        continue;
      }
      for (const command of step.commands) {
        const before = new Map([...model.tasks.values()].map((record) => [record, seen(record)]));
        const resolved = resolve(command, model);
        apply(model, resolved, now);
        look(model, before, resolved);
      }
    }
    return model;
  }
  /** Returns the invariant that a command violated, or undefined. Avoids expect(), which is too slow here. */
  type Law = (model: TaskModel, before: Map<TaskRecord, Seen>, command: Command) => unknown;
  const broken = (record: TaskRecord): unknown => JSON.stringify({ ...record, open: [...record.open] });

  const legalWays: Law = (_, before, command) => {
    for (const [record, { state, outcome }] of before) {
      // A batch may move a task two steps: released and claimed, or claimed and handed back.
      if (!isFinalState(state) || (record.state === state && record.outcome === outcome)) continue;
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
      const over = isFinalState(record.state);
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

  const countedRuns: Law = (model) => {
    for (const [id, run] of model.runs) {
      if ((model.retention.get(id) ?? Number.POSITIVE_INFINITY) <= model.now) continue;
      const members = run.members.map((key) => model.tasks.get(key === '' ? id : `${id}.${key}`)!);
      const over = members.filter(({ state }) => isFinalState(state));
      const failed = over.filter(({ state }) => state !== 'completed').length;
      if (run.done !== over.length || run.failed !== failed) return run;
      if (run.state !== 'open' && (run.state === 'running') !== run.done < run.total) return run;
    }
    return undefined;
  };

  const released = new Set<TaskRecord>();
  const ended = new WeakSet<TaskRecord>();
  const releasedOnce: Law = (model, before) => {
    for (const [record, { state }] of before) {
      if (isFinalState(state)) ended.add(record);
      // A revived task may be released again.
      if (isFinalState(state) && record.state === 'blocked') released.delete(record);
      if (state !== 'blocked' || !['ready', 'scheduled', 'running'].includes(record.state)) continue;
      if (released.has(record)) return broken(record);
      released.add(record);
      for (const { key, rule } of record.task.dependencies) {
        const parent = model.tasks.get(key === '' ? record.run : `${record.run}.${key}`);
        if (parent === undefined || parent.state === 'completed') continue;
        // It counts as ended even if redriven later: a dependent that continued without it does not wait again.
        if (rule !== 'continue' || !(isFinalState(parent.state) || ended.has(parent))) return broken(record);
      }
    }
    return undefined;
  };

  /** An attempt that the agent declined does not count. */
  const isDeclined = (command: Command, id: string): boolean =>
    command.do === 'settle' && command.settlements.some((one) => one.id === id && one.verdict.do === 'decline');
  const growing: Law = (model, before, command) => {
    for (const [record, { token, attempt }] of before) {
      if (!model.tasks.has(record.task.id)) continue;
      // The code of a cached workflow continues, so its next attempt has the same token.
      const continues = command.do === 'resumeCached' && command.id === record.task.id && record.token === token;
      if (continues && record.attempt === attempt + 1) continue;
      const more = record.attempt - attempt - (record.token > token ? 1 : 0);
      if (record.token < token || (more !== 0 && !(more === -1 && isDeclined(command, record.task.id))))
        return broken(record);
    }
    return undefined;
  };

  it.each<[string, Law]>([
    ['a final task is as it was', legalWays],
    ['a task is held by the one who runs it, and by nobody else', oneHolder],
    ['every task is in the one place of its state', onePlace],
    ['a run knows how many of its tasks are over', countedRuns],
    ['a task was released when all it waited for was done by its rule, and once', releasedOnce],
    ['tokens and attempts only grew, together, but for what was declined or cached', growing],
  ])('%s', (_, law) => {
    const look = (model: TaskModel, before: Map<TaskRecord, Seen>, command: Command): void => {
      const wrong = law(model, before, command);
      if (wrong !== undefined) throw new Error(String(wrong));
    };
    fc.assert(
      fc.property(sequences, ([seed, steps]) => void play(seed, steps, look)),
      { numRuns: caseCount(100) },
    );
  });

  it('settling again changes nothing', () => {
    fc.assert(
      fc.property(sequences, ([seed, steps]) => {
        const chance = new Chance(seed + 1);
        const model = play(seed, steps, () => undefined);
        const running = [...model.tasks.values()].filter(({ state }) => state === 'running');
        const verdict = { do: 'complete', output: '1' } as const;
        const settlements = running
          .filter(() => chance.hit(0.7))
          .map(({ task, token, holder }) => ({ id: task.id, token, holder: holder!, verdict }));
        const first = apply(model, { do: 'settle', settlements }, model.now);
        expect(first.every(({ outcome }) => outcome === 'settled')).toBe(true);
        const stored = dump(model);
        const again = apply(
          model,
          { do: 'settle', settlements: settlements.map((s) => ({ ...s, verdict: DIE })) },
          model.now,
        );
        expect(
          again.every(({ outcome, ready, ended }) => outcome === 'stale' && ready.length + ended.length === 0),
        ).toBe(true);
        expect(dump(model)).toBe(stored);
      }),
      { numRuns: caseCount(60) },
    );
  });
});

describe('at the end', () => {
  const RULES: readonly FailureRule[] = ['fail', 'skip', 'continue'];
  const seeds = fc.tuple(fc.integer(), fc.integer({ min: 1, max: 25 }), fc.integer(), fc.integer());

  it('every task has ended within its attempts, and so has the run', () => {
    fc.assert(
      fc.property(seeds, ([shape, size, order]) => {
        const tasks = randomRun(new Chance(shape), size, RULES);
        const model = workOff(tasks, new Set(), new Chance(order), 0.3);
        for (const { state, failed, task } of model.tasks.values()) {
          expect(isFinalState(state)).toBe(true);
          expect(failed).toBeLessThanOrEqual(task.maxAttempts);
        }
        expect(model.runs.get('r')).toMatchObject({ done: size, total: size });
        expect(model.held.size + model.timers.size + model.releasing.size + model.dependents.size).toBe(0);
      }),
    );
  });

  it('the same tasks complete, regardless of settlement order', () => {
    fc.assert(
      fc.property(seeds, ([shape, size, one, other]) => {
        const chance = new Chance(shape);
        const tasks = randomRun(chance, size, RULES);
        const doomed = new Set(chance.some(tasks, 3).map(({ id }) => id));
        const completed = (order: number) =>
          [...workOff(tasks, doomed, new Chance(order)).tasks.values()].filter(({ state }) => state === 'completed');
        const ids = (records: TaskRecord[]) => records.map(({ task }) => task.id);
        expect(ids(completed(one))).toEqual(ids(completed(other)));
      }),
    );
  });

  it('final states are identical when a failure has only one possible consequence', () => {
    fc.assert(
      fc.property(seeds, ([shape, size, one, other]) => {
        const chance = new Chance(shape);
        // With mixed rules, or both dead and cancelled dependencies, notification order decides between dead and
        // cancelled.
        const tasks = randomRun(chance, size, ['fail', 'continue']);
        const doomed = new Set(chance.some(tasks, 3).map(({ id }) => id));
        const states = (order: number) =>
          [...workOff(tasks, doomed, new Chance(order)).tasks.values()].map(({ task, state }) => `${task.id} ${state}`);
        expect(states(one)).toEqual(states(other));
      }),
    );
  });

  it('a dependent runs exactly when a naive traversal of the run predicts it', () => {
    fc.assert(
      fc.property(seeds, ([shape, size, order]) => {
        const chance = new Chance(shape);
        const tasks = randomRun(chance, size, RULES);
        const doomed = new Set(chance.some(tasks, 3).map(({ id }) => id));
        const model = workOff(tasks, doomed, new Chance(order));
        const completes = new Map<string, boolean>();
        for (const { id, dependencies } of tasks) {
          const runs = dependencies.every(({ key, rule }) => rule === 'continue' || completes.get(`r.${key}`));
          completes.set(id, runs && !doomed.has(id));
        }
        for (const [id, record] of model.tasks) expect(record.state === 'completed').toBe(completes.get(id));
      }),
    );
  });

  function randomRun(chance: Chance, size: number, rules: readonly FailureRule[]): NewTask[] {
    const keys = Array.from({ length: size }, (_, i) => `t${i}`);
    return keys.map((key, i) => {
      const dependencies = chance.some(keys.slice(0, i), 4).map((on) => ({ key: on, rule: chance.one(rules) }));
      return aTask(`r.${key}`, { dependencies, maxAttempts: 1 + chance.below(3) });
    });
  }

  /** Runs all ready tasks in random order. `doomed` tasks die, and others fail occasionally. */
  function workOff(tasks: readonly NewTask[], doomed: ReadonlySet<string>, order: Chance, failing = 0): TaskModel {
    const model = emptyModel();
    const run = { run: 'r', tasks, labels: {}, digest: 'd', append: false };
    apply(model, { do: 'submitRun', run, context: aContext() }, START);
    for (let now = START; ; now += 400_000) {
      apply(model, { do: 'release', limit: 500 }, now);
      const ready = model.ready.flatMap((index) => [...index.keys()]);
      if (ready.length === 0 && model.timers.size === 0) return model;
      if (ready.length === 0) continue;
      const id = order.one(ready);
      const claim = apply(model, { do: 'claim', id, holder: 'ann-1', redelivered: false }, now);
      if (claim.outcome !== 'granted') throw new Error(`${id} is ${claim.outcome}`);
      const error = { code: 'BROKE', message: 'broke' };
      const end = doomed.has(id)
        ? ({ kind: 'failed', error, retryable: false } as const)
        : order.hit(failing)
          ? ({ kind: 'failed', error, retryable: true } as const)
          : ({ kind: 'returned', output: '1' } as const);
      const verdict = verdictOf(end, { ...claim, message: {}, offered: undefined, random: order.next() });
      apply(model, { do: 'settle', settlements: [{ id, token: claim.token, holder: 'ann-1', verdict }] }, now);
    }
  }
});

function differ(some: readonly string[], others: readonly string[]): string | undefined {
  const [a, b] = [[...some].sort().join(), [...others].sort().join()];
  return a === b ? undefined : `${a} is not ${b}`;
}

interface Seen {
  readonly state: StoredState;
  readonly token: number;
  readonly attempt: number;
  readonly outcome: string | undefined;
}

function seen({ state, token, attempt, outcome }: TaskRecord): Seen {
  return { state, token, attempt, outcome };
}

function dump(model: TaskModel): string {
  return JSON.stringify(model, (_, value) => (value instanceof Map || value instanceof Set ? [...value] : value));
}
