// Reconciles a dead-letter queue with the index: removes duplicates and the messages of replayed or discarded dead
// letters, and indexes those that are missing.

import type { Emitter } from '../../core/emitter.js';
import type { CorePorts } from '../../core/instance.js';
import type { DeadLetter } from '../../core/queue/dead-letters/contract.js';
import { isNameless, letterMessage } from '../../core/queue/dead-letters/letter.js';
import { type QueuedLetter, type WalkDeps, walkQueue } from './walk.js';

export interface ScanDeps extends WalkDeps, Pick<CorePorts, 'letters' | 'names'> {
  readonly emitter: Emitter;
  readonly prefix: string;
}

export interface ScanResult {
  /** Messages that were in the queue, and how many of them were removed. */
  readonly seen: number;
  readonly taken: number;
  /** Dead letters added to the index. */
  readonly indexed: number;
  /** Whether every message of the queue was read. */
  readonly isWhole: boolean;
}

export interface ScanOptions {
  /** Dead letters to remove, as '<id>@<time of death in ms>'. The scan ends when all are found. */
  readonly wanted?: Set<string>;
  /** The scan also ends after about this many messages. */
  readonly maxSeen?: number;
  readonly onLetter?: (letter: DeadLetter) => void;
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?: ((seen: number) => void) | undefined;
  /** How long to wait for other consumers of the queue. */
  readonly maxWaitMs?: number;
}

export const nameOf = ({ id, died_at }: Pick<DeadLetter, 'id' | 'died_at'>): string => `${id}@${Date.parse(died_at)}`;

/**
 * The store validates each dead letter, so a scan never restores a replayed or discarded one. Identical messages
 * without an id each get a unique id.
 */
export async function scanQueue(deps: ScanDeps, queue: string, options: ScanOptions = {}): Promise<ScanResult> {
  const { letters, emitter } = deps;
  const { wanted, maxSeen = Number.POSITIVE_INFINITY, signal, onProgress, onLetter, maxWaitMs } = options;
  const names = new Set<string>();
  let [visited, taken, indexed] = [0, 0, 0];
  const { seen, isWhole } = await walkQueue(
    deps,
    queue,
    async (some) => {
      const statuses = await letters.keep(some.map(({ letter }) => letter));
      const twins: QueuedLetter[] = [];
      const take = some.map(({ letter, message }, i) => {
        onLetter?.(letter);
        const name = nameOf(letter);
        const isCopy = names.has(name);
        names.add(name);
        wanted?.delete(name);
        if (statuses[i] === 'kept') {
          const { id, capability, reason } = letter;
          emitter.emit('letter.kept', { letter: id, capability, reason, queue });
          indexed += 1;
        }
        if (isCopy && statuses[i] !== 'gone' && isNameless(message, letter)) twins.push({ letter, message });
        return statuses[i] === 'gone' || isCopy;
      });
      await Promise.all(twins.map((twin) => giveOwnId(deps, twin)));
      indexed += twins.length;
      taken += take.filter(Boolean).length;
      visited += some.length;
      onProgress?.(visited);
      return { take, enough: wanted?.size === 0 || visited >= maxSeen };
    },
    {
      signal,
      maxWaitMs,
      // The broker redelivers every message. If their names stayed in the set, they would be removed as duplicates.
      onRestart() {
        names.clear();
        visited = 0;
      },
    },
  );
  return { seen, taken, indexed, isWhole };
}

/**
 * Republishes the message under a unique id before the original is removed. A crash in between leaves a duplicate, and
 * never loses the message.
 */
async function giveOwnId(
  { bus, letters, emitter, names, prefix }: ScanDeps,
  { letter: twin, message }: QueuedLetter,
): Promise<void> {
  const letter = { ...twin, id: `aside-${names.name(16)}` };
  await bus.publish(letterMessage(prefix, letter, message));
  const [status] = await letters.keep([letter]);
  const { id, capability, reason, queue } = letter;
  // A manager may have indexed its copy first.
  if (status === 'kept') emitter.emit('letter.kept', { letter: id, capability, reason, queue });
}
