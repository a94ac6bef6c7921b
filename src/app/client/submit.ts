// Submits the tasks and runs of a client, with the context of its caller.
import { exchangeName } from '../../base/bus/topology.js';
import { checkJson } from '../../base/json/encode.js';
import type { OutboxOptions, ReplyOptions } from '../../base/postgres/application.js';
import { currentWork } from '../../core/context/running-work.js';
import { originOfParent } from '../../core/queue/submit/parent.js';
import { validateRunSpec } from '../../core/queue/submit/prepare.js';
import { carriedBy } from '../../core/queue/task/origin.js';
import { submitSpan, submittedRun } from '../../core/spans.js';
import {
  type RunHandle,
  type RunOptions,
  type SubmitOptions,
  submitTask,
  TaskHandle,
  toSpec,
} from '../../core/tasks/client.js';
import { runFields } from '../../core/tasks/option-fields.js';
import { inRunOptions } from '../../core/tasks/option-problems.js';
import { withOutputTypes } from '../../core/tasks/read-result.js';
import { sourceIdOfKey } from '../../core/tasks/source-id.js';
import { checkInput } from '../../core/tasks/typed.js';
import { outbox, type Scope } from './scope.js';

const withoutTransaction = ({
  transaction: _,
  replyTo: __,
  correlationId: ___,
  ...options
}: SubmitOptions & OutboxOptions & ReplyOptions): SubmitOptions => options;

export async function submitOne(
  scope: Scope,
  capability: string | { name: string },
  input: unknown,
  options: SubmitOptions & OutboxOptions & ReplyOptions,
): Promise<TaskHandle> {
  scope.checkOpen();
  const named = typeof capability === 'string' ? { name: capability } : capability;
  checkInput(named, input);
  scope.instance.backup?.types.markDefinition(named);
  const { idempotencyKey, after, parent, transaction } = options;
  const spec = toSpec(named.name, input, transaction === undefined ? options : withoutTransaction(options));
  const { step } = scope.calls;
  spec.step ??= step;
  const onStored = currentWork()?.submitting?.();
  const storing = scope.calls.storeOutput?.();
  if (storing !== undefined) await storing;
  if (transaction === undefined && (parent ?? after ?? options.dependencies) !== undefined)
    await scope.awaitRelay([parent, ...(after ?? []), ...Object.values(options.dependencies ?? {})]);
  const submit = async (): Promise<TaskHandle> => {
    const carried = scope.caller.carriedTo({
      parent,
      tenant: spec.tenant,
      hasBudget: (spec.budget ?? after?.[0]) !== undefined,
    });
    const isOfHandler = step !== undefined || currentWork() !== undefined;
    const sourceId = isOfHandler
      ? undefined
      : sourceIdOfKey(idempotencyKey, { parent: parent ?? scope.origin?.parent });
    const how = { idempotencyKey, sourceId, after: after?.map(String), parent, ...carried };
    const task = await (transaction === undefined
      ? scope.sent(submitTask(scope.instance, spec, scope.origin, how))
      : outbox().submitInTransaction(scope.instance, transaction, spec, options, scope.origin, carried));
    onStored?.([task.id]);
    if (!task.deduplicated) scope.caller.recordStarted([task.id]);
    return task;
  };
  // A transaction may roll back, so its call must not be recorded.
  if (transaction !== undefined) return withOutputTypes(await submit(), named);
  if (idempotencyKey === undefined || spec.unique?.debounce_ms === undefined || step !== undefined)
    return withOutputTypes(await submit(), named);
  // A handler may run again after the surviving task and its aliases were deleted, and would then submit its old
  // input after newer ones. A step records its own result.
  const call = { name: 'submit', content: [idempotencyKey, spec], by: scope.identity, mayVary: true };
  const { id, deduplicated } = await scope.calls.once(call, async () => {
    const task = await submit();
    return { id: task.id, deduplicated: task.deduplicated };
  });
  return withOutputTypes(new TaskHandle(id, deduplicated), named);
}

export async function submitRun(scope: Scope, given: RunOptions): Promise<RunHandle> {
  scope.checkOpen();
  const spec = runFields(given);
  checkJson(spec, 'The run');
  const checked = validateRunSpec(spec, inRunOptions(given));
  const onStored = currentWork()?.submitting?.();
  const storing = scope.calls.storeOutput?.();
  if (storing !== undefined) await storing;
  if (checked.parent !== undefined) await scope.awaitRelay([checked.parent]);
  const { taskCommands, ports, config } = scope.instance;
  const origin =
    checked.parent === undefined ? scope.origin : await originOfParent(ports.tasks, checked.parent, scope.origin);
  const carried = scope.caller.carriedTo({
    parent: checked.parent,
    tenant: checked.tasks.every(({ tenant }) => tenant !== undefined) ? checked.tasks[0]?.tenant : undefined,
    hasBudget: checked.budget !== undefined,
  });
  const parent = checked.traceparent ?? origin?.traceparent;
  const about = {
    run: checked.id,
    name: checked.name,
    labels: checked.labels,
    tasks: checked.tasks.length,
    exchange: exchangeName(config.MUSTER_PREFIX, 'task'),
    parent,
    extras: origin?.traceExtras,
    joinsParent: checked.parent !== undefined,
    workflowType: checked.labels?.workflow_type,
  };
  return submitSpan(about, ports.random, async (traceparent, traceExtras) => {
    const from = { ...origin, traceparent, traceExtras, ...carriedBy(origin, carried) };
    const { run, tasks, deduplicated } = await scope.sent(taskCommands.submissions.submitRun(checked, from));
    onStored?.([run, ...tasks]);
    submittedRun(run);
    if (deduplicated) return { id: run, tasks, deduplicated };
    scope.caller.recordStarted(tasks);
    for (const [i, task] of tasks.entries()) scope.instance.offerWatch?.submitted(checked.tasks[i]!.capability, task);
    return { id: run, tasks };
  });
}
