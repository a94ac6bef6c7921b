// The programs of the property test, as data. All times are in ms; times of callers count from the submission.

/** What the code of a step, or the handler of a task, does. */
export interface Work {
  readonly ms: number;
  /** How many calls in a row throw. */
  readonly failures?: number;
  readonly undo?: true;
  /** The step runs under a lock, or its code runs within `context.once`. The plain interpreter has neither. */
  readonly under?: 'lock' | 'once';
}

export type Operation =
  /** `attempts`: of the option `retry`. */
  | ({ readonly kind: 'step'; readonly attempts?: number } & Work)
  /** A step that fails once and is not caught, so that the workflow needs another attempt, or a replay. */
  | ({ readonly kind: 'flaky'; readonly isFatal?: true } & Work)
  | ({ readonly kind: 'task' } & Work)
  | {
      readonly kind: 'fanOut';
      readonly how: 'all' | 'allSettled';
      readonly concurrency: number;
      readonly tasks: readonly Work[];
    }
  | { readonly kind: 'sleep'; readonly ms: number }
  /** `at`: when a caller sends the event, posts a message, or first tries to answer. Default: never. */
  | { readonly kind: 'event'; readonly at?: number; readonly expiresMs?: number }
  | { readonly kind: 'receive'; readonly at?: number; readonly expiresMs?: number; readonly inbox: string }
  | {
      readonly kind: 'approval' | 'decision';
      readonly at?: number;
      readonly expiresMs?: number;
      readonly isRefused?: true;
    };

export type Named = Operation & { readonly name: string };
export type Combinator = 'all' | 'allSettled' | 'race' | 'any';
export type Block = readonly Statement[];

export type Statement =
  | Named
  | { readonly kind: 'throw' }
  | { readonly kind: 'loop'; readonly times: number; readonly blocks: readonly [body: Block] }
  | { readonly kind: 'if'; readonly blocks: readonly [even: Block, odd: Block] }
  | { readonly kind: 'try'; readonly blocks: readonly [body: Block, caught: Block, final: Block] }
  | { readonly kind: 'finally'; readonly blocks: readonly [body: Block, final: Block] }
  | { readonly kind: Combinator; readonly blocks: readonly Block[] }
  /** Begins an operation, and awaits it only after the block. */
  | { readonly kind: 'later'; readonly operation: Named; readonly blocks: readonly [meanwhile: Block] };

export interface Program {
  /** 'handler': a plain handler that uses the waiting steps of its context. */
  readonly runsAs: 'workflow' | 'handler';
  readonly body: Block;
  /** The schema of its input generates a value. */
  readonly hasStamp?: true;
}

const ROUND_MS = 997;

/** The operation as it runs in these rounds of the loops around it. */
export function inRounds(operation: Named, rounds: readonly number[]): Named {
  const name = [operation.name, ...rounds].join('.');
  if (!('at' in operation) || operation.at === undefined) return { ...operation, name };
  return { ...operation, name, at: operation.at + ROUND_MS * rounds.reduce((sum, round) => sum * 3 + round, 0) };
}

/** Every operation that the block may reach. */
export function operationsOf(block: Block, rounds: readonly number[] = []): Named[] {
  return block.flatMap((statement): Named[] => {
    if ('name' in statement) return [inRounds(statement, rounds)];
    if (statement.kind === 'throw') return [];
    if (statement.kind === 'loop')
      return range(statement.times).flatMap((round) => operationsOf(statement.blocks[0], [...rounds, round]));
    const begun = statement.kind === 'later' ? [statement.operation] : [];
    return operationsOf([...begun, ...statement.blocks.flat()], rounds);
  });
}

export const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
