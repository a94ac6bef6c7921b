// A deleted task has a tombstone while one of its messages may remain (core/queue/timers/tombstones.lua). This service
// finds out that none does, from the lengths of the queues.

import { repeat, type Service } from '../../../base/async/service.js';
import { CLASSES, rescueQueue, taskQueue } from '../../../base/bus/names.js';
import type { PriorityClass } from '../../../base/priority.js';
import { isIngested, waitForIngest } from '../../../core/tasks/unstored.js';
import type { RetentionHost } from './ports.js';

const MIN_INTERVAL_MS = 250;
const MAX_INTERVAL_MS = 30_000;
/** In an endless burst, the ingest queue becomes empty only if its head start is suspended. That slows the agents. */
const MAX_PATIENCE_MS = 1_800_000;

const intervalOf = ({ retention }: RetentionHost['ports']): number =>
  Math.max(MIN_INTERVAL_MS, Math.min(MAX_INTERVAL_MS, retention.known.tasksMs / 4));

/** Call it when the managers have handled all that was published before `at`, on the store's clock. */
export const markIngested = ({ ports }: RetentionHost, at: number): Promise<readonly string[]> =>
  ports.tasks.markIngested(Math.floor(at + 2 * intervalOf(ports)));

export function tombstoneSweeper(instance: RetentionHost): Service {
  const { ports, emitter } = instance;
  let ingestedAt = ports.clock.monotonic();
  const hasCaughtUp = async (signal: AbortSignal): Promise<boolean> => {
    const patienceMs = Math.min(MAX_PATIENCE_MS, 4 * ports.retention.known.tasksMs);
    if (ports.clock.monotonic() < ingestedAt + patienceMs) return isIngested(instance, signal);
    return (await waitForIngest(instance, signal)).unstored === 0;
  };
  const sweep = async (signal: AbortSignal): Promise<number> => {
    const at = await ports.schedules.now();
    if (instance.isLeader && (await hasCaughtUp(signal))) {
      ingestedAt = ports.clock.monotonic();
      await clearQueues(instance, await markIngested(instance, at), at);
    }
    return intervalOf(ports);
  };
  const options = { clock: ports.clock, emitter, everyMs: intervalOf(ports), startsWithWait: true };
  return repeat('tombstones', sweep, options);
}

async function clearQueues(
  { ports, config }: RetentionHost,
  capabilities: readonly string[],
  at: number,
): Promise<void> {
  const { MUSTER_PREFIX: prefix } = config;
  const hasMessages = async (queue: string): Promise<boolean> => ((await ports.bus.inspect(queue))?.messages ?? 0) > 0;
  // The messages that have left an inbox may be of any capability.
  if (capabilities.length === 0 || (await hasMessages(rescueQueue(prefix)))) return;
  const busy = new Map<string, PriorityClass[]>();
  for (const capability of capabilities) {
    const found = await Promise.all(CLASSES.map((priority) => hasMessages(taskQueue(prefix, capability, priority))));
    busy.set(
      capability,
      CLASSES.filter((priority) => found[priority]),
    );
  }
  await ports.tasks.clearTombstones(Math.floor(at), busy);
}
