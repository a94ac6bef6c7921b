// Workflows as data. agents/interpreter.py and interpreter.mjs run them with the SDK of their language.
import fc from 'fast-check';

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
    }
  | { op: 'task'; name: string; capability?: string; input?: unknown; undo?: true }
  | { op: 'map'; name: string; count: number }
  | { op: 'sleep'; name: string; ms: number }
  | { op: 'event' | 'receive' | 'approval'; name: string; ms?: number }
  | { op: 'update' | 'throw' | 'spend'; name: string }
  | { op: 'handoff'; name: string; ask?: true }
  | { op: 'seq' | 'all' | 'race'; of: Program[] }
  | { op: 'try'; of: [Program, Program] }
  | { op: 'lock'; name: string; of: [Program] };

type Options<Op> = Omit<Extract<Program, { op: Op }>, 'op' | 'name'>;

export const step = (name: string, options?: Options<'step'>): Program => ({ op: 'step', name, ...options });
export const task = (name: string, options?: Options<'task'>): Program => ({ op: 'task', name, ...options });
export const sleep = (name: string, ms: number): Program => ({ op: 'sleep', name, ms });
export const event = (name: string, ms?: number): Program => ({ op: 'event', name, ms });
export const seq = (...of: Program[]): Program => ({ op: 'seq', of });
export const all = (...of: Program[]): Program => ({ op: 'all', of });
export const race = (...of: Program[]): Program => ({ op: 'race', of });
export const attempt = (body: Program, onError: Program): Program => ({ op: 'try', of: [body, onError] });
export const lock = (name: string, body: Program): Program => ({ op: 'lock', name, of: [body] });

/** Programs whose result does not depend on timing. Their races are decided by logical time alone. */
export function generatePrograms(count: number): Program[] {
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
  return fc.sample(fc.tuple(program, program), count).map((parts) => named(seq(...parts), 's'));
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
