// Workflows as data. agents/interpreter.py and interpreter.mjs run them with the SDK of their language.
import * as fc from 'fast-check';

export type Program =
  /** `fails`: how often its code throws. `hangs`: its code never returns in an agent that was started with HANG=1. */
  | {
      op: 'step';
      name: string;
      ms?: number;
      fails?: number;
      attempts?: number;
      undo?: true;
      hangs?: true;
      emits?: true;
      /** Python only: its code runs in a thread, which waits for the agent to receive SIGUSR1. */
      blocks?: true;
      /** Its result is `{ id: name, more }`, where `more` is a string of this length, or cannot be stored. */
      more?: number | 'unstorable';
      /** Python only: its result is the value with this number among those that JSON lacks, and is shown by repr(). */
      typed?: number;
    }
  /** `bytes`: by how much an input is padded. Python only, except in a map. */
  | { op: 'task'; name: string; capability?: string; input?: unknown; undo?: true; priority?: string; bytes?: number }
  | { op: 'map'; name: string; count: number; bytes?: number }
  /** `pause` is no step, and is for handlers. */
  | { op: 'sleep' | 'pause'; name: string; ms: number }
  | { op: 'event' | 'receive' | 'approval'; name: string; ms?: number }
  | { op: 'update' | 'throw' | 'spend' | 'counters'; name: string }
  | { op: 'handoff'; name: string; ask?: true }
  | { op: 'seq' | 'all' | 'race'; of: Program[] }
  | { op: 'try'; of: [Program, Program] }
  /** Returns the code of the error. */
  | { op: 'catch'; of: [Program] }
  /** Python only: a race that cancels its losers. */
  | { op: 'first'; of: Program[] }
  /** Each lock has a counter. An exclusive section reads it first and writes it last; a shared one checks it twice. */
  | { op: 'lock'; name: string; of: [Program]; shared?: boolean; ms?: number };

type Options<Op> = Omit<Extract<Program, { op: Op }>, 'op' | 'name'>;

export const step = (name: string, options?: Options<'step'>): Program => ({ op: 'step', name, ...options });
export const task = (name: string, options?: Options<'task'>): Program => ({ op: 'task', name, ...options });
export const sleep = (name: string, ms: number): Program => ({ op: 'sleep', name, ms });
export const event = (name: string, ms?: number): Program => ({ op: 'event', name, ms });
export const seq = (...of: Program[]): Program => ({ op: 'seq', of });
export const all = (...of: Program[]): Program => ({ op: 'all', of });
export const race = (...of: Program[]): Program => ({ op: 'race', of });
export const attempt = (body: Program, onError: Program): Program => ({ op: 'try', of: [body, onError] });
export const lock = (name: string, body: Program, options?: Omit<Options<'lock'>, 'of'>): Program => ({
  op: 'lock',
  name,
  of: [body],
  ...options,
});
export const pause = (name: string, ms: number): Program => ({ op: 'pause', name, ms });
export const first = (...of: Program[]): Program => ({ op: 'first', of });
export const codeOf = (body: Program): Program => ({ op: 'catch', of: [body] });
export const counters: Program = { op: 'counters', name: 'counters' };

/** Programs whose result does not depend on timing. Their races are decided by logical time alone. */
export async function generatePrograms(count: number): Promise<Program[]> {
  const { program } = fc.letrec<{ program: Program }>((tie) => {
    const some = fc.array(tie('program'), { minLength: 2, maxLength: 3 });
    return {
      program: fc.oneof(
        { maxDepth: 3, depthSize: 'large' },
        fc.constantFrom(
          step(''),
          step('', { ms: 150 }),
          task(''),
          sleep('', 30),
          sleep('', 1100),
          event('', 200),
          { op: 'map', name: '', count: 3 } as const,
          attempt(step('', { fails: 99 }), task('')),
          race(sleep('', 100), sleep('', 60_000)),
          race(sleep('', 5000), seq(sleep('', 20), sleep('', 20))),
        ),
        some.map((of) => seq(...of)),
        some.map((of) => all(...of)),
      ),
    };
  });
  const pairs = await fc.sample(fc.tuple(program, program), { numRuns: count });
  return pairs.map((parts) => named(seq(...parts), 's'));
}

/**
 * Programs whose branches compete for locks. Locks nest in one order, so there is no deadlock. With `races`, a timer
 * cancels sections that hold or await a lock. `prefix` makes the names of the locks unique.
 */
export function generateLockPrograms(count: number, prefix: string, races: boolean): Promise<Program[]> {
  const leaf = fc.oneof(
    fc.record({ typed: fc.nat(99), ms: fc.constantFrom(0, 40) }).map((options) => step('', options)),
    fc.constantFrom(task(''), sleep('', 30), attempt(step('', { fails: 99 }), step(''))),
  );
  const sample = async (number: number): Promise<Program> => {
    const sections = (locks: readonly string[]): fc.Arbitrary<Program> => {
      const [outer, ...inner] = locks;
      if (outer === undefined) return leaf;
      const name = `env:${prefix}-${number}-${outer}`;
      const body = fc.oneof(
        leaf,
        sections(inner),
        fc.tuple(leaf, sections(inner)).map((both) => all(...both)),
      );
      const shared = fc.constantFrom(false, false, true);
      const section = fc.tuple(body, shared).map(([of, shared]) => lock(name, of, { shared }));
      const lost = shared.map((shared) => first(sleep('', 100), lock(name, sleep('', 60_000), { shared })));
      const failed = fc.constant(attempt(lock(name, step('', { fails: 99 })), step('')));
      return fc.oneof({ weight: 4, arbitrary: section }, sections(inner), failed, ...(races ? [lost] : []));
    };
    const branches = fc.array(sections(['a', 'b']), { minLength: 3, maxLength: 4 });
    const [before, after] = await fc.sample(branches, {
      numRuns: 2,
      seed: (fc.readConfigureGlobal().seed ?? 0) + number,
    });
    return named(seq(all(...before!), all(sleep('', 1100), ...after!), counters), 's');
  };
  return Array.fromAsync({ length: count }, (_, number) => sample(number));
}

const named = (program: Program, name: string): Program =>
  'of' in program
    ? ({ ...program, of: program.of.map((each, i) => named(each, `${name}.${i}`)) } as Program)
    : { ...program, name };

/** The result of a generated program that runs once, without interruption. */
export function resultOf(program: Program): unknown {
  if (program.op === 'try') return resultOf(program.of[1]);
  if (program.op === 'race') return resultOf(program.of.toSorted((a, b) => msOf(a) - msOf(b))[0]!);
  if ('of' in program) return program.of.map(resultOf);
  if (program.op === 'map') return Array.from({ length: program.count }, (_, i) => `${program.name} ${i + 1}`);
  return program.op === 'event' ? 'expired' : program.name;
}

const msOf = (program: Program): number =>
  'of' in program ? program.of.reduce((sum, each) => sum + msOf(each), 0) : (program as { ms: number }).ms;
