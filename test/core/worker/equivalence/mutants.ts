// Variants of the engine with one injected bug each. They exist only here, as wrapped ports or replaced methods.

import { Execution } from '../../../../src/core/workflows/engine/execution.js';
import { Progress } from '../../../../src/core/workflows/histories/progress/progress.js';
import { Repeats } from '../../../../src/core/workflows/histories/progress/repeats.js';
import type { StoredEntry } from '../../../../src/core/workflows/histories/store.js';
import { withMethods } from '../../../support/embedded.js';
import type { Violation } from './check.js';
import type { Tamper } from './simulate.js';

export interface Mutant {
  readonly name: string;
  /** At least one of these rules must catch it. */
  readonly breaks: readonly Violation['rule'][];
  /** The search begins here, since this seed is known to catch it. */
  readonly seed: number;
  /** jest.restoreAllMocks() removes the bug. */
  readonly plant: () => Tamper | undefined;
}

type Fields = Record<string, unknown>;

/** Alters the history entries that the agent reads. */
const reading = (change: (entries: Fields[]) => Fields[]) => (): Tamper => (ports) => {
  const log = async (id: string, after: number, limit: number): Promise<StoredEntry[]> => {
    const stored = await ports.workflows.log(id, after, limit);
    const changed = change(stored.map(({ text }) => JSON.parse(text)));
    return stored.map((entry, i) => ({ ...entry, text: JSON.stringify(changed[i]) }));
  };
  return { ...ports, workflows: withMethods(ports.workflows, { log }) };
};

const readingEach = (change: (entry: Fields) => Fields) => reading((entries) => entries.map(change));

export const MUTANTS: readonly Mutant[] = [
  {
    name: 'a replay delivers results in another order',
    breaks: ['replay'],
    seed: 7,
    plant: reading((entries) => {
      // Only neighbours, so that each end still follows its own wait.
      const i = entries.findIndex((entry, at) => 'ms' in entry && 'ms' in (entries[at + 1] ?? {}));
      return i < 0 ? entries : entries.toSpliced(i, 2, entries[i + 1]!, entries[i]!);
    }),
  },
  {
    name: 'a task counts as ended when the agent sees it',
    breaks: ['replay'],
    seed: 6,
    plant: () => (ports) => ({
      ...ports,
      tasks: {
        ...ports.tasks,
        taskTimes: async (...args) =>
          (await ports.tasks.taskTimes(...args)).map((times) =>
            times?.finishedAt === undefined ? times : { ...times, finishedAt: ports.clock.now() },
          ),
      },
    }),
  },
  {
    name: 'the code gets the result object that the history keeps',
    breaks: ['replay'],
    seed: 1,
    plant() {
      const { begin } = Execution.prototype;
      jest.spyOn(Execution.prototype, 'begin').mockImplementation(function (this: Execution, step) {
        return begin.call(this, step.kind === 'step' ? { ...step, read: ({ output }) => output } : step);
      });
      return undefined;
    },
  },
  {
    name: 'a failure that the code has acted on is not final',
    breaks: ['effect'],
    seed: 45,
    plant: () => void jest.spyOn(Progress.prototype, 'isFinal').mockReturnValue(false),
  },
  {
    name: 'compensation skips steps that end after the workflow',
    breaks: ['undo'],
    seed: 13,
    plant: readingEach((entry) => (entry.kind === 'wait' ? { ...entry, undo: undefined } : entry)),
  },
  {
    name: 'a replayed error loses its class and fields',
    breaks: ['replay'],
    seed: 8,
    plant: readingEach((entry) => ({ ...entry, thrown: undefined })),
  },
  {
    name: 'a replay forgets that a message was received',
    breaks: ['replay'],
    seed: 39,
    plant: readingEach((entry) => ({ ...entry, message: undefined })),
  },
  {
    name: 'a step that runs again gets another idempotency key',
    breaks: ['key'],
    seed: 8,
    plant() {
      let number = 0;
      jest.spyOn(Repeats.prototype, 'effectNumber').mockImplementation(() => ++number);
      return undefined;
    },
  },
];
