// Runs a program as ordinary async code. This is the user's code: the same on Muster and on the plain interpreter,
// which differ only in how they perform an operation.
import { type Block, inRounds, type Named, operationsOf, type Program, type Statement } from './program.js';

/** `input`: depends on everything that the branch has seen. */
export type Perform = (operation: Named, input: { total: number }) => Promise<unknown>;

export class Declined extends Error {
  override readonly name = 'Declined';
  readonly code = 'DECLINED';
  status = 402;
  readonly details: { readonly step: string; readonly amounts: number[] };

  constructor(step: string, amount: number) {
    super(`${step} was declined`, { cause: new RangeError('over the limit') });
    this.details = { step, amounts: [amount] };
  }
}

/** The error of a flaky step. */
export class Transient extends Error {}

export const resultOf = (name: string, total: number) => ({ of: name, total, items: [1] });
export const dataOf = (name: string) => resultOf(name, 0);

/** The message of a stored error ends with those of its causes. */
export const ownMessage = (error?: { readonly message: string }) => error?.message.split(': ')[0];

/** Everything that code may rely on in a value or an error. */
export function show(value: unknown): string {
  if (value instanceof AggregateError) return `AggregateError(${value.errors.map(show)})`;
  if (value instanceof Declined) {
    const { name, message, code, status, details, cause } = value;
    return `${name}(${[message, code, status, show(details), cause instanceof RangeError && cause.message]})`;
  }
  // The message of a failed task has its id.
  if (value instanceof Error) return `Error(${ownMessage((value.cause as Error | undefined) ?? value)})`;
  if (Array.isArray(value)) return `[${value.map(show)}]`;
  if (typeof value !== 'object' || value === null) return String(value);
  // `at` is the time of a decision.
  const fields = Object.entries(value).filter(([name]) => name !== 'at');
  return `{${fields.map(([name, field]) => `${name}:${show(field)}`).sort()}}`;
}

/** Changes a value in place. No later replay or undo may see that. */
function mutate(value: unknown): void {
  if (value instanceof Declined) {
    value.status += 1;
    value.details.amounts.push(5);
  } else if (Array.isArray(value)) {
    value.forEach(mutate);
    value.push(5);
  } else if (typeof value === 'object' && value !== null && !(value instanceof Error)) {
    Object.values(value).forEach(mutate);
    Object.assign(value, { isChanged: true });
  }
}

interface Branch {
  total: number;
}

function absorb(branch: Branch, text: string): void {
  for (let i = 0; i < text.length; i++) branch.total = (branch.total * 31 + text.charCodeAt(i)) % 99_991;
}

/**
 * Rejects with an error that is not retryable, unless a flaky step failed. `see`: gets each result as it is awaited.
 */
export async function execute(
  program: Program,
  perform: Perform,
  see: (name: string, text: string) => void,
): Promise<number> {
  const begin = (operation: Named, { total }: Branch): Promise<unknown> => {
    const input = { total };
    const begun = perform(operation, input);
    input.total = -1;
    return begun;
  };

  const finish = async ({ name }: Named, begun: Promise<unknown>, branch: Branch): Promise<void> => {
    try {
      const value = await begun;
      see(name, show(value));
      mutate(value);
      absorb(branch, show(value));
    } catch (error) {
      if (!(error instanceof Transient)) see(name, `throws ${show(error)}`);
      mutate(error);
      throw error;
    }
  };

  const runBlock = async (block: Block, branch: Branch, rounds: readonly number[]): Promise<number> => {
    for (const statement of block) await runStatement(statement, branch, rounds);
    return branch.total;
  };

  const runStatement = async (statement: Statement, branch: Branch, rounds: readonly number[]): Promise<unknown> => {
    const run = (block: Block): Promise<number> => runBlock(block, branch, rounds);
    if ('name' in statement) {
      const operation = inRounds(statement, rounds);
      return finish(operation, begin(operation, branch), branch);
    }
    switch (statement.kind) {
      case 'throw':
        throw new Declined('the code', branch.total);
      case 'loop':
        for (let i = 0; i < statement.times; i++) await runBlock(statement.blocks[0], branch, [...rounds, i]);
        return;
      case 'if':
        return run(statement.blocks[branch.total % 2]!);
      case 'try':
        try {
          return await run(statement.blocks[0]);
        } catch (error) {
          absorb(branch, show(error));
          return await run(statement.blocks[1]);
        } finally {
          await run(statement.blocks[2]);
        }
      case 'finally':
        try {
          return await run(statement.blocks[0]);
        } finally {
          await run(statement.blocks[1]);
        }
      case 'later': {
        const operation = inRounds(statement.operation, rounds);
        const begun = begin(operation, branch);
        await run(statement.blocks[0]);
        return finish(operation, begun, branch);
      }
      default: {
        const branches = statement.blocks.map((block, i) => runBlock(block, { total: branch.total + i }, rounds));
        const combine: (all: Promise<number>[]) => Promise<unknown> = Promise[statement.kind];
        return absorb(branch, show(await combine.call(Promise, branches)));
      }
    }
  };

  const branch = { total: 1 };
  try {
    await runBlock(program.body, branch, []);
  } catch (error) {
    if (error instanceof Transient) throw error;
    throw Object.assign(new Error(show(error), { cause: error }), { retryable: false });
  }
  // If the last step is a receive that expired, the engine repeats it for a late message, by design.
  if (operationsOf(program.body).some(({ kind }) => kind === 'receive'))
    void begin({ kind: 'sleep', name: 'last', ms: 1 }, branch);
  return branch.total;
}
