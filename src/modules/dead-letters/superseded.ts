// Finds the superseded ones among indexed dead letters, without reading their queues.

import { errorRecord } from '../../base/errors/record.js';
import { inBatches } from '../../base/in-batches.js';
import { splitTaskId } from '../../base/names.js';
import type { DeadLetter, Superseded } from '../../core/queue/dead-letters/contract.js';
import { below } from '../../core/queue/dead-letters/entries.js';
import { positionIn } from '../../core/queue/dead-letters/position.js';
import { BY_DEADLINE } from '../../core/queue/graph/cancellation/rules.js';
import type { Task } from '../../core/tasks/contract.js';
import { Ancestry, type AncestryStores } from '../../core/tasks/replay/ancestry.js';
import { adoptedBy } from '../../core/tasks/replay/client-waits.js';
import { findStanding, type Standing } from '../../core/tasks/replay/superseded.js';

const BATCH_SIZE = 100;

export type Positioned = Pick<DeadLetter, 'task' | 'root' | 'position'>;
export type Judged<Letter> = Letter & { readonly superseded?: Superseded };

/**
 * Lists must work while PostgreSQL is unavailable, so `isLenient` then yields empty standings. That is safe, because a
 * replay is never lenient.
 */
export async function standingsOf(
  stores: AncestryStores,
  letters: readonly Positioned[],
  { isLenient = false, ancestry = new Ancestry(stores) } = {},
): Promise<Standing[]> {
  const judge = async ({ task, root, position }: Positioned): Promise<Standing> => {
    if (task === undefined) return {};
    // A dead letter indexed before 0.3 has no position.
    const isUnplaced = position === undefined && root !== undefined;
    return findStanding(ancestry, task, isUnplaced ? positionIn(task, await stores.tasks.body(task)) : position);
  };
  const standings: Standing[] = [];
  try {
    for (const some of inBatches(letters, BATCH_SIZE)) standings.push(...(await Promise.all(some.map(judge))));
  } catch (error) {
    if (!isLenient || errorRecord(error).code !== 'STORE_UNAVAILABLE') throw error;
  }
  return letters.map((_, i) => standings[i] ?? {});
}

export const judged = <Letter extends object>(letter: Letter, { superseded }: Standing): Judged<Letter> =>
  superseded === undefined ? letter : { ...letter, superseded };

/** Adds the field `superseded` where it is known to apply. */
export async function withSuperseded<Letter extends Positioned>(
  stores: AncestryStores,
  letters: readonly Letter[],
): Promise<Judged<Letter>[]> {
  const standings = await standingsOf(stores, letters, { isLenient: true });
  return letters.map((letter, i) => judged(letter, standings[i]!));
}

/** The dead task that waits for this one again when it is replayed, although a replay skips this one. */
export const callerOf = ({ superseded }: Standing): string | undefined =>
  superseded?.cause === 'failed' ? superseded.by : undefined;

/** Whether this dead task is the callerOf() a dead letter. */
export async function awaitsSuperseded(stores: AncestryStores, { id }: Task): Promise<boolean> {
  const runOf = (task: string): string => splitTaskId(task).run;
  const readers = await Promise.all([...new Set([id, runOf(id)])].map((run) => stores.tasks.readers(run)));
  const adopted = new Set(adoptedBy(id, readers.flat()).map(runOf));
  const isBelow = ({ task = '', position }: DeadLetter): boolean =>
    position?.ancestors.includes(id) || adopted.has(runOf(position?.ancestors[0] ?? task));
  const names = [below(id), ...[...adopted].flatMap((run) => [run, below(run)])];
  for await (const page of stores.letters.all({ names }))
    if ((await withSuperseded(stores, page.filter(isBelow))).some((letter) => callerOf(letter) === id)) return true;
  return false;
}

/** Also marks the dead letters of cancelled trees and runs. A replay that names such a task needs no force. */
export function withCancelled<Letter extends Positioned>(
  { tasks }: AncestryStores,
  letters: readonly Judged<Letter>[],
): Promise<Judged<Letter>[]> {
  const judge = async (letter: Judged<Letter>): Promise<Judged<Letter>> => {
    const { task, root, superseded } = letter;
    if (task === undefined || superseded !== undefined) return letter;
    const [covered] = await tasks.covered(root ?? splitTaskId(task).run, [task]);
    // A deadline is a failure, which a replay may repair.
    if (covered === undefined || covered.mark.by === BY_DEADLINE) return letter;
    return { ...letter, superseded: { by: task, cause: 'cancelled', why: 'its tree or run was cancelled' } };
  };
  return Promise.all(letters.map(judge));
}
