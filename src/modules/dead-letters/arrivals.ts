// Waits until recent dead letters are indexed. A task that has just died stays on a list in the store until a manager
// has published and indexed its dead letter (publisher.ts). An unreadable message becomes a dead letter immediately,
// but is indexed a moment later (indexer.ts).

import { lettersQueue, malformedQueue } from '../../base/bus/topology.js';
import { splitTaskId } from '../../base/names.js';
import { sleep } from '../../base/time/clock.js';
import type { CorePorts } from '../../core/instance.js';
import { messagesIn } from '../../core/queue/dead-letters/message.js';
import { attributeLetters } from './release-0.1/attribute.js';
import type { LetterFilter } from './rules/filter.js';

export type ArrivalDeps = Pick<CorePorts, 'agents' | 'bus' | 'clock' | 'letters' | 'random' | 'tasks'> & {
  readonly prefix: string;
};

const POLL_MS = 100;
/** Managers publish hundreds of dead letters per second. If the count does not fall for this long, they are stalled. */
const STALLED_MS = 10_000;
/** The indexer needs only a fraction of this for the messages it has already consumed. */
const INDEXING_MS = 2000;

export interface ArrivalOptions {
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?: ((arrived: number, of: number) => void) | undefined;
}

/**
 * Resolves once the dead letters of everything that died before this call are indexed. The result is the number that
 * are still missing, because no manager is running or making progress. Waits only for dead letters that may match
 * `filter`.
 */
export async function waitForLetters(
  deps: ArrivalDeps,
  filter: LetterFilter = {},
  { signal, onProgress }: ArrivalOptions = {},
): Promise<number> {
  const { tasks, bus, prefix } = deps;
  const { tenant } = filter;
  if (tenant !== undefined) await attributeLetters(deps);
  const named = (await tasks.unpublishedDeadLetters()).filter((task) => mayMatch(filter, task));
  const dead =
    tenant === undefined
      ? named
      : (await tasks.findTreeTasks(named)).flatMap((task) => (task.tenant === tenant ? [task.id] : []));
  let left: readonly string[] = dead;
  const countUnpublished = async (): Promise<number> => {
    left = left.length === 0 ? left : await tasks.unpublishedDeadLetters(left);
    return left.length;
  };
  const unpublished = await waitForZero(deps, countUnpublished, signal, (count) =>
    onProgress?.(dead.length - count, dead.length),
  );
  if (filter.task !== undefined || filter.run !== undefined || filter.unreadable === false) return unpublished;
  const countReady = async () => (await bus.inspect(lettersQueue(prefix)))?.messages ?? 0;
  const unindexed = await waitForZero(deps, countReady, signal);
  // Unread messages cannot be counted by tenant, and malformed ones have none.
  if (tenant !== undefined) return unpublished;
  // The indexer may still hold the last messages. A difference that persists has another cause: duplicates in the
  // queue, or entries that the index lost.
  if (unindexed === 0)
    await waitForZero(deps, () => countUnindexed(deps, malformedQueue(prefix)), signal, undefined, INDEXING_MS);
  return unpublished + unindexed;
}

/** Compares ids only: nothing else is known about an unpublished dead letter. */
function mayMatch({ ids, task, run, unreadable }: LetterFilter, id: string): boolean {
  return (
    unreadable !== true &&
    (ids === undefined || ids.some((name) => name.split(':', 1)[0] === id)) &&
    (task === undefined || task === id) &&
    (run === undefined || splitTaskId(id).run === run)
  );
}

/** Waits until a count is 0 and gives up when it stops falling. Resolves to the last count. */
async function waitForZero(
  { agents, clock }: ArrivalDeps,
  count: () => Promise<number>,
  signal: AbortSignal | undefined,
  onCount?: (count: number) => void,
  stalledMs = STALLED_MS,
): Promise<number> {
  let lowest = await count();
  let since = clock.monotonic();
  while (lowest > 0 && signal?.aborted !== true && clock.monotonic() - since < stalledMs) {
    if ((await agents.managers()).length === 0) break;
    onCount?.(lowest);
    await sleep(clock, POLL_MS);
    const left = await count();
    if (left < lowest) [lowest, since] = [left, clock.monotonic()];
  }
  return lowest;
}

/** The number of messages in a queue minus its entries in the index. */
async function countUnindexed({ bus, letters }: ArrivalDeps, queue: string): Promise<number> {
  const messages = (await messagesIn(bus, queue))?.messages ?? 0;
  if (messages === 0) return 0;
  return Math.max(0, messages - (await letters.count(queue)));
}
