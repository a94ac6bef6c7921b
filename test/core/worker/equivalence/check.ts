// Compares a run on Muster with the plain interpreter.
import { resultOf, show } from './execute.js';
import { type Expected, interpret, type Timing } from './interpreter.js';
import type { Recording, WorkRun } from './offers.js';
import type { Work } from './program.js';
import { type Scenario, type Simulated, simulate, type Tamper } from './simulate.js';

export interface Violation {
  readonly rule: 'result' | 'replay' | 'effect' | 'key' | 'undo' | 'time' | 'leftover' | 'gap' | 'order' | 'mismatch';
  readonly text: string;
}

export interface Checked {
  readonly simulated: Simulated;
  readonly violations: readonly Violation[];
}

/** How much later than in the plain interpreter work may begin if nothing is interrupted. */
const MAX_DELAY_MS = 2500;

export async function check(scenario: Scenario, tamper?: Tamper): Promise<Checked & { readonly expected: Expected }> {
  const simulated = await simulate(scenario, tamper);
  const expected = await interpret(scenario.program, timingOf(simulated));
  const { outcome, recording, leftovers } = simulated;
  const violations = [
    ...compareRuns(recording, expected, outcome),
    ...compareEffects(recording, expected, outcome),
    ...compareTimes(scenario, simulated, expected),
    ...mismatchesIn(simulated),
    ...leftovers.map((text) => ({ rule: 'leftover', text }) as const),
  ];
  return { simulated, expected, violations: expected.isAmbiguous ? [] : violations };
}

/** The code never changes. */
export const mismatchesIn = ({ history }: Simulated): Violation[] =>
  history
    .filter((entry) => 'mismatches' in entry || 'heldAt' in entry)
    .map((entry) => ({ rule: 'mismatch', text: `it reported ${JSON.stringify(entry)}` }));

export const hasFailed = ({ violations }: Checked): boolean => violations.length > 0;

/** The history supplies only when waits were registered, and the order within one millisecond. */
function timingOf({ recording, history, until, outcome }: Simulated): Timing {
  const registered = new Map<string, number>();
  const ranks = new Map<string, number>();
  // The steps of a handler have a prefix.
  const own = (name: string): string => recording.receivers.get(name) ?? name.replace(/^#.*:/, '');
  for (const [i, entry] of history.entries())
    if (entry.kind === 'wait') registered.set(own(entry.step), entry.at);
    else if ('ms' in entry) ranks.set(own(entry.name), i);
  return {
    workEnded(name, { failures = 0, attempts = 1 }: Work & { attempts?: number }) {
      const runs = recording.work.filter((run) => run.name === name);
      const calls = runs.flatMap(({ keys }) => keys).length;
      // A step that loses a race between two calls never ends, because retries end with the workflow.
      const isCutShort = outcome !== undefined && attempts > 1 && calls < Math.min(failures + 1, attempts);
      return isCutShort ? undefined : runs.at(-1)?.endedAt;
    },
    registered: (name) => registered.get(name),
    answered: (name) => recording.answered.get(name),
    messages: recording.messages,
    rank: (name) => ranks.get(name) ?? history.length,
    until,
  };
}

/** Every run of the code sees the same results in the same order, as far as it gets. */
function* compareRuns({ runs }: Recording, { seen }: Expected, outcome: string | undefined): Iterable<Violation> {
  for (const [number, run] of runs.entries()) {
    const i = run.findIndex((text, at) => text !== seen[at]);
    if (i >= 0)
      yield { rule: 'replay', text: `run ${number + 1} saw "${run[i]}" instead of "${seen[i] ?? 'nothing'}"` };
  }
  const furthest = Math.max(0, ...runs.map(({ length }) => length));
  if (outcome !== 'cancelled' && furthest < seen.length)
    yield { rule: 'replay', text: `the code never saw "${seen[furthest]}"` };
}

/** The checks that do not depend on time. */
export function* compareEffects(
  recording: Recording,
  expected: Expected,
  outcome: string | undefined,
): Iterable<Violation> {
  const isCancelled = outcome === 'cancelled';
  if (!isCancelled && outcome !== expected.outcome)
    yield { rule: 'result', text: `it ${outcome ?? 'waits'}, but the plain program ${expected.outcome ?? 'waits'}` };
  for (const { name, total } of recording.work)
    if (expected.effects.get(name)?.total !== total)
      yield { rule: 'effect', text: `${name} ran with ${total}, which it does not in the plain program` };
  for (const [name, { calls, isLate }] of expected.effects) {
    const runs = recording.work.filter((run) => run.name === name);
    if (runs.length === 0 && !isCancelled && !isLate) yield { rule: 'effect', text: `${name} never ran` };
    const transient = name.startsWith('flaky') ? 1 : 0;
    const repeated = runs.slice(transient, -1);
    // The workflow may be suspended between two calls of a step.
    const isRepeat = ({ process, isDeclined }: WorkRun) => !process.isInterrupted && !(isDeclined && calls > 1);
    if (repeated.some(isRepeat) || runs.some(({ wasSeen }) => wasSeen))
      yield { rule: 'effect', text: `${name} ran ${runs.length} times` };
    // Retries end with the workflow.
    const isComplete = recording.seen.has(name);
    const callsOf = (some: readonly WorkRun[]): number => some.flatMap(({ keys }) => keys).length;
    const interrupted = runs.filter(({ process }) => process.isInterrupted).length;
    if (callsOf(runs) > calls + interrupted + transient || (isComplete && callsOf(runs) < calls))
      yield { rule: 'effect', text: `${name} was called ${runs.map(({ keys }) => keys.length)} times, not ${calls}` };
    const keys = new Set(runs.flatMap((run) => run.keys));
    if (keys.size > 1) yield { rule: 'key', text: `${name} had the keys ${[...keys].join(' and ')}` };
  }
  if (recording.stamps.size > 1) yield { rule: 'replay', text: `the input had the ids ${[...recording.stamps]}` };
  yield* compareUndos(recording, expected, outcome !== undefined && !outcome.startsWith('returns'));
}

function* compareUndos({ work, undos }: Recording, { effects }: Expected, hasFailed: boolean): Iterable<Violation> {
  const order = undos.map(({ name }) => name);
  for (const [name, effect] of effects) {
    // A call that was interrupted may have taken effect.
    const tookEffect =
      effect.succeeds && work.some((run) => run.name === name && run.keys.length > 0 && !run.isDeclined);
    const isDue = hasFailed && tookEffect && effect.work.undo === true;
    const own = undos.filter((undo) => undo.name === name);
    if (isDue !== own.length > 0) yield { rule: 'undo', text: `${name} was ${isDue ? 'not ' : ''}undone` };
    if (own.slice(0, -1).some(({ process }) => !process.isInterrupted))
      yield { rule: 'undo', text: `${name} was undone ${own.length} times` };
    for (const { result } of own)
      if (result !== show(resultOf(name, effect.total)))
        yield { rule: 'undo', text: `the undo of ${name} got ${result}` };
    for (const earlier of effect.after)
      if (order.includes(earlier) && order.indexOf(earlier) < order.indexOf(name))
        yield { rule: 'undo', text: `${earlier} was undone before ${name}` };
  }
}

/** The interpreter takes the times of work as given, so they need their own check. */
function* compareTimes({ faults }: Scenario, simulated: Simulated, expected: Expected): Iterable<Violation> {
  const isUndisturbed = faults.length === 0;
  for (const [name, { at }] of expected.effects) {
    const first = simulated.recording.work.find((run) => run.name === name);
    if (first !== undefined && (first.startedAt < at || (isUndisturbed && first.startedAt > at + MAX_DELAY_MS)))
      yield { rule: 'time', text: `${name} began at ${first.startedAt} instead of ${at}` };
  }
}
