// Random plain handlers with loops over fixed and changing data, `try`, `finally`, locks, waits, unrecorded effects and calls of the client, and the code that runs them.
import type { Chance } from '../../../../src/interfaces/testing/simulation/seeded-random.js';

const ACTIONS = ['submit', 'run', 'publish', 'broadcast', 'request', 'once', 'subtask', 'sleep', 'plain'] as const;

export interface Action {
  readonly kind: (typeof ACTIONS)[number];
  /** What its effect records. Few values, so that equal calls are common. */
  readonly label: string;
  /** For a request, once() or subtask. */
  readonly fails: boolean;
  readonly ms: number;
}

export type Statement =
  | Action
  | { readonly kind: 'try' | 'finally' | 'allSettled'; readonly blocks: readonly [Block, Block] }
  | { readonly kind: 'twice' | 'each' | 'lock'; readonly blocks: readonly [Block] };
export type Block = readonly Statement[];

export function generateHandler(chance: Chance): Block {
  const pick = <T>(items: readonly T[]): T => items[Math.floor(chance.next() * items.length)]!;
  const action = (): Action => {
    const kind = pick([...ACTIONS, 'subtask', 'sleep'] as const);
    const fails = (kind === 'request' || kind === 'subtask' || kind === 'once') && chance.next() < 0.4;
    return { kind, label: `${kind} ${pick(['x', 'y'])}`, fails, ms: pick([10, 3000, 60_000]) };
  };
  const block = (depth: number): Block =>
    Array.from({ length: pick([1, 2, 3]) }, (): Statement => {
      if (depth === 0 || chance.next() < 0.5) return action();
      const kind = pick(['try', 'try', 'finally', 'allSettled', 'twice', 'each', 'lock'] as const);
      if (kind === 'twice' || kind === 'each' || kind === 'lock') return { kind, blocks: [block(depth - 1)] };
      return { kind, blocks: [block(depth - 1), block(depth - 1)] };
    });
  return [{ kind: 'try', blocks: [block(2), block(1)] }, action(), action()];
}

/** `key`: unique in the run. Rejects if the action fails. */
export type Perform = (action: Action, key: string) => Promise<unknown>;

/**
 * `rows`: the data of the loops `each`. `onBlock` gets each `catch` and `finally` block that begins. Resolves to whether the
 * program has thrown.
 */
export async function runHandler(
  program: Block,
  rows: readonly number[],
  perform: Perform,
  onBlock: (name: string) => void,
  lock: (name: string, work: () => Promise<void>) => Promise<void> = (_, work) => work(),
): Promise<boolean> {
  const run = async (block: Block, path: string): Promise<void> => {
    for (const [i, statement] of block.entries()) {
      const at = `${path}.${i}`;
      if ('label' in statement) await perform(statement, at);
      else if (statement.kind === 'twice') for (const round of 'ab') await run(statement.blocks[0], at + round);
      else if (statement.kind === 'each') for (const row of rows) await run(statement.blocks[0], `${at}r${row}`);
      else if (statement.kind === 'lock') await lock(`db:${at}`, () => run(statement.blocks[0], `${at}l`));
      else if (statement.kind === 'allSettled')
        await Promise.allSettled(statement.blocks.map((branch, n) => run(branch, `${at}p${n}`)));
      else if (statement.kind === 'try')
        try {
          await run(statement.blocks[0], at);
        } catch {
          onBlock(`catch ${at}`);
          await run(statement.blocks[1]!, `${at}c`);
        }
      else {
        let outcome = 'failure';
        try {
          await run(statement.blocks[0], at);
          outcome = 'success';
        } finally {
          onBlock(`finally ${at} after ${outcome}`);
          await run(statement.blocks[1]!, `${at}f`);
        }
      }
    }
  };
  return run(program, '').then(
    () => false,
    () => true,
  );
}
