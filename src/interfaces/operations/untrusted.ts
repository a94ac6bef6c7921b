// What the untrusted mark means for operations, over HTTP and as MCP tools.

import { z } from 'zod';
import type { Stores } from '../../app/stores.js';
import { taskId } from '../../base/names.js';
import type { Role } from '../../core/access/contract.js';
import { markOfTasks } from '../../core/policies/untrusted/marked.js';
import { requireTrusted } from '../../core/policies/untrusted/operator-actions.js';
import { passedOn, strictest, type Untrusted, untrusted } from '../../core/queue/task/untrusted/contract.js';

interface Declared {
  readonly id: string;
  readonly role: Role | 'anyone';
}

/** These let marked work cancel what it has started; see requireOwnWork(). */
const CANCELLATIONS = ['cancelTask', 'cancelTree', 'cancelRun', 'cancelWorkflow'];

/** An agent may remove itself, but with an operator's credentials the same operation removes any agent. */
export const isOperatorAction = ({ id, role }: Declared): boolean =>
  role === 'operator' || role === 'admin' || id === 'removeAgent';

/** Throws FORBIDDEN if marked work may not call the operation, whatever its credentials. */
export function authorizeMarked(operation: Declared, mark: Untrusted | undefined): void {
  if (isOperatorAction(operation) && !CANCELLATIONS.includes(operation.id)) requireTrusted(mark, operation.id);
}

const optional = <T extends z.ZodType>(schema: T) => schema.optional().catch(undefined);
/** The fields by which a record shows a mark, or names the task that has produced it. */
const record = z.object({
  id: optional(z.string()),
  capability: optional(z.string()),
  untrusted: optional(untrusted),
  task: optional(taskId),
  task_id: optional(taskId),
  error: z.unknown().optional(),
});
const subject = z.object({
  task_id: optional(taskId),
  task: optional(taskId),
  workflow_id: optional(taskId),
  session_id: optional(z.string()),
});
/** They hold a caller's own JSON. */
const PAYLOADS = ['output', 'result', 'parameters', 'data'];

/** The response, and the items of its lists. */
function recordsIn(answer: unknown): z.infer<typeof record>[] {
  if (typeof answer !== 'object' || answer === null || ArrayBuffer.isView(answer)) return [];
  const lists = Object.entries(answer).filter(([name, value]) => Array.isArray(value) && !PAYLOADS.includes(name));
  return [answer, ...lists.flatMap(([, items]) => items)].flatMap((each) => record.safeParse(each).data ?? []);
}

/** The strictest mark that a response or the details of an error show. `given`: the parameters of the call. */
export function markShownIn(answer: unknown, given: object = {}): Untrusted | undefined {
  const marks = recordsIn(answer).map(({ id, capability, untrusted: mark }) => {
    if (mark === undefined || id === undefined) return mark;
    return capability !== undefined || id === subject.parse(given).task_id ? passedOn(id, mark) : mark;
  });
  return strictest(marks);
}

/**
 * The mark that the caller of a read gets: one that the response shows, or that of the session, workflow or tasks that
 * it is about. Call it after the read, since a running task may acquire a mark.
 */
export async function markOfRead(stores: Stores, given: object, answer: unknown): Promise<Untrusted | undefined> {
  const shown = markShownIn(answer, given);
  if (shown !== undefined) return shown;
  const { task_id, task, workflow_id, session_id } = subject.parse(given);
  if (session_id !== undefined) return stores.sessions.markOf(session_id);
  const ofWorkflow = workflow_id === undefined ? undefined : (await stores.workflows.find(workflow_id))?.untrusted;
  const named = recordsIn(answer).flatMap((each) => [
    each.task,
    each.task_id,
    each.error === undefined ? undefined : taskId.safeParse(each.id).data,
  ]);
  const ids = [task_id, task, workflow_id, ...named].filter((id) => id !== undefined);
  return ofWorkflow ?? markOfTasks(stores.tasks, ids);
}
