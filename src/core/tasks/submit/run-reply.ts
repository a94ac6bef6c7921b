// Builds the reply to a published run from its stored tasks.

import { clip } from '../../../base/clip.js';
import type { RunReply } from '../../queue/replies/contract.js';
import type { ReadRunReply } from '../../queue/replies/sender.js';
import type { TaskStore } from '../../stores.js';
import { isFinal } from '../contract.js';
import { eachTask } from '../views/list.js';

const MAX_MESSAGE = 1000;

/** Lists as many tasks as fit into `maxBytes`. */
export async function readRunReply(store: TaskStore, id: string, maxBytes: number): ReturnType<ReadRunReply> {
  const run = await store.findRun(id);
  if (run?.status !== 'completed' && run?.status !== 'failed') return undefined;
  const tasks: RunReply['tasks'] = [];
  let bytes = Buffer.byteLength(JSON.stringify(run));
  let traceparent: string | undefined;
  for await (const task of eachTask(store, { run: id, limit: run.total })) {
    // A replay has reopened the run, and its next end makes the reply due again.
    if (!isFinal(task.status)) return undefined;
    const { key, status, reason, error } = task;
    const brief =
      status === 'completed' ? undefined : error && { code: error.code, message: clip(error.message, MAX_MESSAGE) };
    const entry = { id: task.id, key, status, reason, error: brief };
    traceparent ??= task.traceparent;
    bytes += Buffer.byteLength(JSON.stringify(entry)) + 1;
    if (bytes > maxBytes) break;
    tasks.push(entry);
  }
  if ((await store.findRun(id))?.finished_at !== run.finished_at) return undefined;
  const omitted = run.total - tasks.length;
  const reply: RunReply = { ...run, status: run.status, tasks, ...(omitted > 0 && { omitted_tasks: omitted }) };
  return { outcome: JSON.stringify(reply), traceparent };
}
