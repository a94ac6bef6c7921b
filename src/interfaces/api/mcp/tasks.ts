// MCP's tasks extension on the stores: the MCP task is the Muster task.
import { ProtocolError, ProtocolErrorCode } from '@modelcontextprotocol/server';
import { type DetailedTask, type Task as McpTask, TasksExtension } from '@modelcontextprotocol/server/ext/tasks';
import { MusterError } from '../../../base/errors/muster-error.js';
import { isFinal, type Task } from '../../../core/tasks/contract.js';
import type { Guest } from '../../../modules/tenancy/exposure/guest.js';
import { resultOf } from './tools.js';

const POLL_MS = 1000;

/** A dead task is 'completed' with a tool error, because the extension reserves 'failed' for protocol errors. */
export function taskOf(task: Task): McpTask {
  const { id, status, progress, submitted_at, started_at, finished_at } = task;
  return {
    taskId: id,
    status: !isFinal(status) ? 'working' : status === 'cancelled' ? status : 'completed',
    ...(!isFinal(status) && progress?.note !== undefined && { statusMessage: progress.note }),
    createdAt: submitted_at,
    lastUpdatedAt: finished_at ?? started_at ?? submitted_at,
    // Retention starts only when the task has finished.
    ttlMs: null,
    pollIntervalMs: POLL_MS,
  };
}

/** `explain`: the text of an error for the caller. */
export function tasksExtension(guest: Guest, explain: (error: unknown) => string): TasksExtension {
  const found = (reading: Promise<Task>): Promise<Task | undefined> =>
    reading.catch((error) => {
      if (error instanceof MusterError && error.code === 'TASK_NOT_FOUND') return undefined;
      throw new ProtocolError(ProtocolErrorCode.InternalError, explain(error));
    });
  return new TasksExtension({
    create: () =>
      Promise.reject(new ProtocolError(ProtocolErrorCode.InternalError, 'A task is created by calling a tool.')),
    async get(id) {
      const task = await found(guest.task(id));
      if (task === undefined) return undefined;
      const view = taskOf(task);
      return (view.status === 'completed' ? { ...view, result: resultOf(task) } : view) as DetailedTask;
    },
    // No input is ever requested, and the extension ignores responses to unknown requests.
    update: async (id) => (await found(guest.task(id))) !== undefined,
    cancel: async (id) => (await found(guest.cancel(id))) !== undefined,
  });
}
