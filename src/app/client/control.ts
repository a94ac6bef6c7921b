// Changes tasks that were already submitted: cancels, skips or completes them, or decides on their approvals.

import { type Priority, type PriorityInput, priorityInput, toPriority } from '../../base/priority.js';
import { isTracing } from '../../base/telemetry/tracing.js';
import { checkOptions } from '../../base/validation/options.js';
import { validate } from '../../base/validation/validate.js';
import { requireOwnWork, requireTrusted } from '../../core/policies/untrusted/operator-actions.js';
import { type CancelOptions, checkCancelOptions } from '../../core/queue/graph/cancellation/options.js';
import type { Cancelled } from '../../core/queue/graph/cancellation/sweep.js';
import { workflowTypeOf } from '../../core/queue/task/trace-events.js';
import { approveSpan } from '../../core/spans.js';
import { requireDecider } from '../../core/tasks/approvals/deciders.js';
import type { ApproveOptions, RefuseOptions, ResolveOptions, RunHandle, TaskHandle } from '../../core/tasks/client.js';
import type { TaskMessage } from '../../core/tasks/contract.js';
import { skipReason } from '../../core/tasks/contract.js';
import { runIdOf, type Scope } from './scope.js';

export async function cancelTask(scope: Scope, task: TaskHandle | string, options: CancelOptions): Promise<Cancelled> {
  const { taskCommands, ports } = scope.instance;
  checkCancelOptions(options);
  if (scope.caller.mark !== undefined) {
    await scope.awaitRelay([task]);
    await requireOwnWork(ports.tasks, scope.caller, {
      task: (await ports.tasks.survivorOf(String(task))) ?? String(task),
    });
  }
  return scope.withTask(String(task), (id) => scope.sent(taskCommands.cancel(id, { by: scope.identity })));
}

export function setPriority(
  scope: Scope,
  task: TaskHandle | RunHandle | string,
  priority: PriorityInput,
): Promise<Priority> {
  requireTrusted(scope.caller.mark, 'setPriority');
  const { taskCommands } = scope.instance;
  const wanted = toPriority(validate(priorityInput, priority, 'The priority'));
  return scope.withTask(typeof task === 'string' ? task : task.id, (id) =>
    scope.sent(taskCommands.setPriority(id, wanted, scope.identity)),
  );
}

/** Without `completion`, skips the task. Either lets its dependents start without its work or its approval. */
export async function resolveTask(
  scope: Scope,
  task: TaskHandle | string,
  options: ResolveOptions,
  completion?: { readonly result: unknown },
): Promise<boolean> {
  const method = completion === undefined ? 'skip' : 'complete';
  await requireDecider(scope.instance.ports, scope.caller, method);
  checkOptions(method, options, { reason: true, by: true, byLabel: true });
  validate(skipReason, options?.reason, `The option 'reason' of ${method}()`);
  const resolve = require('../../core/tasks/resolve.js') as typeof import('../../core/tasks/resolve.js');
  const request = { ...options, by: options.by ?? scope.identity, completion };
  return scope.withTask(String(task), (id) => scope.sent(resolve.resolveTask(scope.instance, id, request)));
}

export async function cancelRun(scope: Scope, run: RunHandle | string): Promise<number> {
  const { ports, taskCommands } = scope.instance;
  const id = runIdOf(run);
  await requireOwnWork(ports.tasks, scope.caller, { run: id });
  return (await scope.onceStored(id, () => scope.sent(taskCommands.trees.cancelRun(id, scope.identity)))).cancelled;
}

export async function approveTask(scope: Scope, task: TaskHandle | string, options: ApproveOptions): Promise<boolean> {
  await requireDecider(scope.instance.ports, scope.caller, 'approve');
  checkOptions('approve', options, {
    key: true,
    note: true,
    by: true,
    byLabel: true,
    data: true,
    question: true,
    risk: true,
  });
  const { taskCommands, ports } = scope.instance;
  const id = String(task);
  const byAgent = scope.participant.isAgent && { isByAgent: true };
  const answer = { by: scope.identity, ...options, ...byAgent };
  const approve = (): Promise<boolean> =>
    scope.withTask(id, (found) => scope.sent(taskCommands.approvals.approve(found, answer)));
  if (!isTracing()) return approve();
  const [stored, body = '{}'] = await Promise.all([ports.tasks.find(id), ports.tasks.body(id)]);
  if (stored === undefined) return approve();
  const { workflow_type: labelled } = JSON.parse(body) as Partial<TaskMessage>;
  const about = { ...stored, workflowType: labelled ?? (await workflowTypeOf(scope.instance, stored)) };
  return approveSpan(about, scope.origin?.traceparent, approve);
}

export async function refuseTask(scope: Scope, task: TaskHandle | string, options: RefuseOptions): Promise<boolean> {
  await requireDecider(scope.instance.ports, scope.caller, 'refuse');
  checkOptions('refuse', options, { reason: true, key: true, by: true, byLabel: true, question: true });
  const { taskCommands } = scope.instance;
  return scope.withTask(String(task), (id) =>
    scope.sent(taskCommands.approvals.refuse(id, { by: scope.identity, ...options })),
  );
}
