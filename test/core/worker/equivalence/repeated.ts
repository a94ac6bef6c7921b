// Programs that fail once and are retried, replayed or restored. No plain program equals them, so this checks
// invariants.
import { Deliveries } from '../../../../src/core/workflows/engine/deliveries.js';
import type { Entry } from '../../../../src/core/workflows/histories/history.js';
import { Progress } from '../../../../src/core/workflows/histories/progress/progress.js';
import { Chance } from '../../../../src/interfaces/testing/simulation/seeded-random.js';
import type { Checked, Violation } from './check.js';
import { generate } from './generate.js';
import type { Block, Named, Statement } from './program.js';
import { type Scenario, type Simulated, simulate } from './simulate.js';

export type Recovery = 'retry' | 'replay' | 'restore';

/** Every wait of the program has a limit, so it must end. */
export function failingOnce(seed: number, recovery: Recovery): Scenario {
  const chance = Chance.of(seed, recovery);
  const fatal = recovery !== 'retry' && ({ isFatal: true } as const);
  const [flakyRate, underRate] = [chance.one([0, 0.2]), chance.one([0, 0.4])];
  const operation = (given: Named): Named => {
    if (given.kind === 'sleep' || given.kind === 'fanOut') return given;
    // An inbox refuses concurrent calls of receive().
    if (given.kind === 'receive') return { expiresMs: 15_000, ...given, inbox: given.name };
    if (!('ms' in given)) return { expiresMs: 15_000, ...given };
    const under = chance.hit(underRate) && { under: chance.one(['lock', 'once'] as const) };
    if (given.kind !== 'flaky' && !chance.hit(flakyRate)) return { ...given, ...under };
    return { kind: 'flaky', name: given.name, ms: given.ms, ...fatal, ...under };
  };
  const change = (block: Block): Block =>
    block.map((statement) => {
      if ('name' in statement) return operation(statement);
      if (statement.kind === 'throw') return statement;
      const begun = statement.kind === 'later' && { operation: operation(statement.operation) };
      return { ...statement, ...begun, blocks: statement.blocks.map(change) } as unknown as Statement;
    });
  const body = change(generate(seed, { runsAs: 'workflow', size: 7 }).body).filter(({ kind }) => kind !== 'throw');
  const last = { kind: 'flaky', name: 'flaky', ms: chance.from(0, 3000), ...fatal } as const;
  const afterMs = chance.one([0, 3000, 30_000]);
  return {
    program: { runsAs: 'workflow', body: [...body, last] },
    faults: [],
    suspendsEarly: chance.hit(0.5),
    ...(recovery !== 'retry' && {
      operator: { afterMs, ...(recovery === 'restore' && { restores: chance.below(100) }) },
    }),
  };
}

export async function checkRepeated(scenario: Scenario): Promise<Checked> {
  const skips = jest.spyOn(Deliveries.prototype, 'skipUnasked');
  try {
    const simulated = await simulate(scenario);
    const violations = [
      ...compareRuns(simulated),
      ...countEffects(simulated),
      ...checkDeadlines(simulated),
      ...compareKept(simulated),
    ];
    if (simulated.outcome === undefined) violations.unshift({ rule: 'result', text: 'it never ends' });
    if (skips.mock.calls.length > 0 && !mayAwaitGap(simulated))
      violations.push({ rule: 'gap', text: 'a replay waited for a step in vain' });
    for (const text of simulated.leftovers) violations.push({ rule: 'leftover', text });
    return { simulated, violations };
  } finally {
    skips.mockRestore();
  }
}

/**
 * Three known delays. Compensation does not reach the tasks that a bounded fan-out began after one that is to run again.
 * If an undone step is overtaken, the steps that follow it in the code and kept their results precede it in the order.
 * And a caught failure that followed an undone step runs again, so the code may not reach the waits of its handler.
 */
function mayAwaitGap({ history }: Simulated): boolean {
  const repeated = history.flatMap((entry) => (entry.kind === 'repeat' ? entry.names : []));
  const caught = history.flatMap((entry) => (entry.kind === 'final' ? entry.steps : []));
  const repeatsCaught = (entry: Entry): boolean =>
    entry.kind === 'repeat' && entry.outdated === true && entry.names.some((name) => caught.includes(name));
  if (history.some(repeatsCaught)) return true;
  return isOvertakenAfterUndo(history) || (has(history, 'undo') && repeated.some((name) => name.startsWith('fanOut')));
}

const has = (history: readonly Entry[], wanted: Entry['kind']): boolean => history.some(({ kind }) => kind === wanted);
const isOvertakenAfterUndo = (history: readonly Entry[]): boolean => has(history, 'undo') && has(history, 'overtake');

const dropsSteps = ({ kind }: Entry): boolean => ['repeat', 'reinstate', 'undo', 'restore'].includes(kind);

/** Until steps are dropped, every run sees the same results in the same order, as far as it gets. */
function* compareRuns({ recording: { runs, beganAfter }, history }: Simulated): Iterable<Violation> {
  let longest: readonly string[] = [];
  for (const [number, run] of runs.entries()) {
    if (history.slice(beganAfter[number - 1], beganAfter[number]).some(dropsSteps)) longest = [];
    const i = run.findIndex((text, at) => text !== (longest[at] ?? text));
    if (i >= 0) yield { rule: 'replay', text: `run ${number + 1} saw "${run[i]}" instead of "${longest[i]}"` };
    if (run.length > longest.length) longest = run;
  }
}

/** Work takes effect once, and once more each time that it was undone or restored, or had followed an undone step. */
function* countEffects({ recording: { work, undos, runs }, history, outcome }: Simulated): Iterable<Violation> {
  const progress = new Progress();
  const restored: string[] = [];
  const followers: string[] = [];
  for (const entry of history) {
    if (entry.kind === 'undo') {
      const firstEnd = Math.min(...entry.names.map((name) => progress.steps.get(name)?.at ?? Infinity));
      for (const { name, at = 0, ms = 0 } of progress.steps.values())
        if (at - ms >= firstEnd && !entry.names.includes(name)) followers.push(name);
      for (const { step, at, undo } of progress.waits.values()) if (at >= firstEnd && !undo) followers.push(step);
    }
    if (entry.kind === 'restore')
      restored.push(...progress.after(entry.to).map(({ name }) => name), ...progress.waits.keys(), '*');
    progress.add(entry);
  }
  for (const name of new Set(work.map((run) => run.name))) {
    const done = work.filter((run) => run.name === name && !run.isDeclined && run.endedAt !== undefined);
    const undone = undos.filter((undo) => undo.name === name);
    const certain = (all: readonly { process: { isInterrupted: boolean } }[]): number =>
      all.filter(({ process }) => !process.isInterrupted).length;
    const text = `${name} took effect ${done.length} times, and was undone ${undone.length} times`;
    const allowed = (restored.includes(name) ? 2 : 1) + followers.filter((each) => each === name).length;
    if (certain(done) - undone.length > allowed) yield { rule: 'effect', text };
    const isUsed = runs.at(-1)!.some((seen) => seen.startsWith(`${name} {`));
    if (done.length - certain(undone) < (isUsed && outcome?.startsWith('returns') ? 1 : 0))
      yield { rule: 'undo', text };
  }
}

/** No deadline moves, and an event that was late stays late. A restore begins waits again. */
function* checkDeadlines({ history, recording }: Simulated): Iterable<Violation> {
  const deadlines = new Map<string, number | undefined>();
  for (const entry of history) {
    if (entry.kind === 'restore') deadlines.clear();
    if (entry.kind === 'wait' && (entry.for === 'sleep' || entry.for === 'event')) {
      if (deadlines.has(entry.step)) yield { rule: 'time', text: `${entry.step} began again` };
      deadlines.set(entry.step, entry.until);
    }
    if (entry.kind !== 'event' || entry.output === undefined) continue;
    if ((recording.answered.get(entry.name) ?? 0) > deadlines.get(entry.name)!)
      yield { rule: 'time', text: `${entry.name} was late` };
  }
}

/** Steps that were not dropped keep their order, unless they may follow an undone step that was overtaken. */
function* compareKept({ recording: { runs, beganAfter }, history }: Simulated): Iterable<Violation> {
  if (isOvertakenAfterUndo(history)) return;
  const nameOf = (text: string): string => text.split(' ')[0]!;
  for (const [number, run] of runs.entries()) {
    const progress = new Progress();
    const dropped = new Set<string>();
    for (const [i, entry] of history.slice(0, beganAfter[number]).entries()) {
      const before = [...progress.steps.keys()];
      progress.add(entry);
      if (i >= beganAfter[number - 1]!)
        for (const name of before) if (!progress.steps.has(name)) dropped.add(nameOf(name));
    }
    const previous = runs[number - 1] ?? [];
    const kept = (own: string[], other: string[]): string[] =>
      own
        .filter((text) => !dropped.has(nameOf(text)) && other.some((each) => nameOf(each) === nameOf(text)))
        .map(nameOf);
    const [now, before] = [kept(run, previous), kept(previous, run)];
    const i = now.findIndex((text, at) => text !== before[at]);
    if (i >= 0) yield { rule: 'order', text: `run ${number + 1} saw "${now[i]}" instead of "${before[i]}"` };
  }
}
