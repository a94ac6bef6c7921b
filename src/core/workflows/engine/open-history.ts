// Takes over the history of a task for a new attempt, and brings it up to date before any code runs.

import type { ObservedTask } from '../../tasks/effects/store.js';
import { dropCancelledWaits } from './cancelled-subtasks.js';
import { prepareFork } from './forked.js';
import { History } from './history.js';
import { recordHolder } from './holder.js';
import type { Host } from './host.js';
import { reinstateLostFailure } from './lost-failure.js';
import { creditLostProgress } from './lost-progress.js';
import { requireWholeHistory } from './lost-steps.js';
import { discardOutdated, noteEdit } from './outdated.js';
import { TaskView } from './task-view.js';

/** A history that an attempt has taken over. */
export interface Opened {
  readonly history: History;
  readonly view: TaskView;
  /** When the attempt began to read, by the monotonic clock. */
  readonly beganAt: number;
  /** Entries from this time on are the attempt's own. Unix ms, by the clock of the task store. */
  readonly ownSince: number;
}

export interface OpenOptions {
  /** False if an earlier turn of this attempt has opened the history. */
  readonly isFirst?: boolean;
  /** See WorkflowOptions.renewKeys. */
  readonly renewsKeys?: boolean | undefined;
}

export async function openHistory(
  host: Host,
  isWorkflow: boolean,
  { isFirst = true, renewsKeys }: OpenOptions = {},
): Promise<Opened> {
  const beganAt = host.client.instance.ports.clock.monotonic();
  const view = new TaskView(host);
  const task: ObservedTask = await view.observe();
  const history = await History.open(host, task, isWorkflow);
  await requireWholeHistory(host, history);
  if (history.progress.untrusted !== undefined) await host.readUntrusted(history.progress.untrusted);
  const opened = { history, view, beganAt, ownSince: host.grantedAt ?? task.now };
  if (!isFirst) return opened;
  if (isWorkflow) await prepareFork(host, view, history);
  if (isWorkflow) await recordHolder(host, history);
  if (isWorkflow && task.hasLostAgents) await creditLostProgress(host, view, history);
  await reinstateLostFailure(host, view, history);
  await dropCancelledWaits(host, view, history);
  await discardOutdated(host, history, renewsKeys);
  await noteEdit(host, history);
  await host.files?.prepare(history.progress);
  return opened;
}
