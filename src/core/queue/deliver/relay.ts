// A ready task lacks a message if its process died before publishing it, or if its queue was purged. The relay finds
// such tasks and publishes them. It runs in every manager; the store gives each task to only one relay.
//
// Invariant: waiting is no evidence of a loss. A queue delivers in order, so a task gets another message only if its
// queue is empty or missing, if the queue has delivered a later message, or if its sender never reports a confirm.

import { Memoized } from '../../../base/async/memoized.js';
import { repeat, type Service } from '../../../base/async/service.js';
import type { QueueState } from '../../../base/bus/port.js';
import { taskQueue } from '../../../base/bus/topology.js';
import { type PendingWork, whenPending } from '../../pending-work.js';
import type { ReadyTask } from '../task/store-types.js';
import { type Confirmations, messageOf } from './confirmations.js';
import type { DispatcherDeps, Sending } from './deps.js';
import { DEFERRED_MS, LONG_QUEUE, RECHECK_MS, REORDER_MS, recheck } from './rules/outbox.js';
import type { DueTask } from './store.js';

const RELAY_MS = 250;
const RELAY_BATCH = 256;

/** The parts of the dispatcher that a relay uses. */
export interface RelayOutlet {
  readonly confirmations: Confirmations;
  isFull(): boolean;
  /** Whether this process is publishing the task, or has yet to record its confirm. */
  isSending(task: ReadyTask): boolean;
  send(tasks: readonly Sending[]): void;
}

/** Ends the deferral of checks (rules/outbox.ts) in time. That needs an index of the tasks in the order of each queue. */
export interface Deferrals {
  /** A repeated check of this task has not been deferred. */
  doubt(task: ReadyTask): void;
  /** Called in each turn of a relay. */
  restore(): Promise<void>;
}

export function relay(deps: DispatcherDeps, outlet: RelayOutlet, deferred: Deferrals, pending?: PendingWork): Service {
  const turn = async (signal: AbortSignal): Promise<void> => {
    while (await relayOnce(deps, outlet, deferred)) if (signal.aborted) return;
    await deferred.restore();
  };
  return repeat('relay', whenPending(pending, 'ready', turn), { ...deps, everyMs: RELAY_MS });
}

/** Resolves to whether more tasks may be due. */
async function relayOnce(deps: DispatcherDeps, outlet: RelayOutlet, deferred: Deferrals): Promise<boolean> {
  const { tasks, bus } = deps;
  // Tasks waiting in this dispatcher go first. Tasks in the store stay due until the next iteration.
  if (bus.state !== 'ready' || outlet.isFull()) return false;
  const due = await tasks.due(RELAY_BATCH);
  if (due.length === 0) return false;
  const queues = new Map<string, Memoized<QueueState | undefined>>();
  const send: Sending[] = [];
  for (const one of due) {
    const { task } = one;
    if (task.isListed === true || outlet.isSending(task)) continue;
    const name = taskQueue(deps.prefix, task.capability, one.queuedIn ?? task.priority);
    const queue = queues.getOrInsertComputed(name, () => new Memoized(() => bus.inspect(name)));
    const action = await relayAction(one, () => queue.get());
    if (action === 'await confirm') continue;
    if (one.checks > 0 && action !== 'defer' && task.assignedTo === undefined) deferred.doubt(task);
    const { checks, nextInMs } = recheck(one.checks);
    if (action === 'send') send.push(task);
    else if (action === 'send with backoff') send.push({ ...task, checks });
    else if (action === 'recheck') outlet.confirmations.add(messageOf(task, checks), nextInMs);
    else outlet.confirmations.add(messageOf(task, checks), RECHECK_MS + DEFERRED_MS);
  }
  outlet.send(send);
  return due.length === RELAY_BATCH;
}

/**
 * What a relay does with a due task. 'recheck': its message is probably queued. 'defer': the same, in a long queue.
 */
async function relayAction(
  { task, confirmed, checks, overtakenByMs = 0, isRecent, isRequeued, queuedIn = task.priority }: DueTask,
  readQueue: () => Promise<QueueState | undefined>,
): Promise<'send' | 'send with backoff' | 'await confirm' | 'recheck' | 'defer'> {
  if (task.assignedTo !== undefined) return 'send';
  const queue = await readQueue();
  const hasBacklog = queue !== undefined && queue.messages > 0;
  // The sender of a burst is late with its confirms. Waiting for them costs nothing while older tasks are queued.
  if (!confirmed) return isRecent && task.attempt === 1 && hasBacklog && overtakenByMs === 0 ? 'await confirm' : 'send';
  if (queue === undefined) return recheck(checks).copy ? 'send with backoff' : 'recheck';
  // Checks are restored by the order of the backlog index, so that must be the order of the queue.
  const isInOrder = overtakenByMs <= REORDER_MS && !isRequeued && queuedIn === task.priority;
  if (queue.messages >= LONG_QUEUE && isInOrder) return 'defer';
  return hasBacklog && overtakenByMs <= REORDER_MS ? 'recheck' : 'send';
}
