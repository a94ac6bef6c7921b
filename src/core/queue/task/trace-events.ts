// Puts the state changes of tasks and runs into their traces.
//
// A task or run outlives processes, so none can hold its span open. The process that ends it exports the span from its
// record, with an id that its children have derived before. A failure marks the span of its attempt, or gets a span of
// its own if the agent was lost or another process has ended the attempt.

import { reportFailure } from '../../../base/async/service.js';
import type { ErrorRecord } from '../../../base/errors/record.js';
import { BUS_ONLY } from '../../../base/instances.js';
import { failSpan, isRecording, isTracing, wouldRecord } from '../../../base/telemetry/tracing.js';
import type { EmittedName, EmittedRecord } from '../../catalog.js';
import type { EventContent } from '../../emitter.js';
import type { CoreInstance } from '../../instance.js';
import { addRunSpan, addSpanToTask, addTaskEvent, addTaskSpan } from '../../spans.js';
import type { Task, TaskMessage } from '../../tasks/contract.js';
import { WORKFLOW_TAG } from './rules/of-workflow.js';

const ENDS: ReadonlySet<EmittedName> = new Set(['task.completed', 'task.dead', 'task.cancelled']);
const TRACED: ReadonlySet<EmittedName> = new Set([
  ...ENDS,
  'task.retrying',
  'task.rescued',
  'task.redriven',
  'run.finished',
]);

/** Returns a function that waits for the spans whose records are being read. */
export function traceTaskEvents(instance: CoreInstance): () => Promise<unknown> {
  const { emitter } = instance;
  const pending = new Set<Promise<unknown>>();
  emitter.on(addTaskEvent, (event) => event.startsWith('task.') && isRecording());
  emitter.on(
    (record, content) => {
      const traced = traceEvent(instance, record, content)
        .catch((error) => reportFailure(emitter, 'trace', error))
        .finally(() => pending.delete(traced));
      pending.add(traced);
    },
    (event) => TRACED.has(event) && isTracing(),
  );
  return () => Promise.all(pending);
}

/** If the event ends an attempt, `content` has its traceparent, and after a failure also its agent. */
async function traceEvent(instance: CoreInstance, record: EmittedRecord, content?: EventContent): Promise<void> {
  if (record.event === 'run.finished') return traceRunEnd(instance, record.run);
  const { agent, traceparent } = content ?? {};
  const failure = failureOf(record, agent !== undefined);
  const isOwnAttempt = agent !== undefined && agent === instance.agentId;
  if (failure !== undefined && isOwnAttempt) failSpan(failure.message, failure.code);
  if (!('task' in record) || (typeof traceparent === 'string' && !wouldRecord(traceparent))) return;
  if (!ENDS.has(record.event) && record.event !== 'task.redriven' && (failure === undefined || isOwnAttempt)) return;

  const { tasks } = instance.ports;
  const id = record.task!;
  // Read immediately, because the replayed task may soon end again.
  const death = record.event === 'task.redriven' ? tasks.traceEnd(id, 'task') : undefined;
  const [task, body, died] = await Promise.all([tasks.find(id), tasks.body(id), death]);
  if (task === undefined || body === undefined || !wouldRecord(task.traceparent)) return;
  const message = JSON.parse(body) as TaskMessage;
  const attempt = ('attempt' in record && record.attempt) || task.attempt;
  const traced = { ...task, attempt, workflowType: message.workflow_type, extras: message.trace_extras };
  const at = Date.parse(record.at);
  if (died !== undefined) addSpanToTask('dead letter', traced, { from: Math.min(died.previous ?? at, at), to: at });
  // settleFor() adds the span of a bus-only agent's attempt, with its error.
  const isShown = isOwnAttempt || (agent !== undefined && task.agent?.startsWith(BUS_ONLY));
  if (failure !== undefined && !isShown)
    addSpanToTask(`fail ${task.capability}`, traced, { from: at, to: at, error: failure });
  if (ENDS.has(record.event)) await traceTaskEnd(instance, task, message);
}

async function traceTaskEnd(instance: CoreInstance, task: Task, message: TaskMessage): Promise<void> {
  if (task.finished_at === undefined) return;
  const at = Date.parse(task.finished_at);
  const { previous, first, dependencies } = await instance.ports.tasks.traceEnd(task.id, 'task', at);
  if (previous === at) return;
  addTaskSpan(task, {
    isFirst: previous === undefined,
    extras: message.trace_extras,
    workflowType: message.workflow_type,
    workflow: await workflowTypeOf(instance, task),
    run: first?.traceparent,
    dependencies,
  });
}

async function traceRunEnd({ ports: { tasks } }: CoreInstance, id: string): Promise<void> {
  const run = await tasks.findRun(id);
  if (run?.finished_at === undefined) return;
  const at = Date.parse(run.finished_at);
  const { previous, first } = await tasks.traceEnd(id, 'run', at);
  if (previous === at || first === undefined || !wouldRecord(first.traceparent)) return;
  const { trace_extras: extras } = JSON.parse((await tasks.body(first.id)) ?? '{}') as Partial<TaskMessage>;
  addRunSpan(run, first.traceparent, { isFirst: previous === undefined, extras });
}

/** undefined: no agent offers the capability as a workflow. */
export async function workflowTypeOf(
  instance: CoreInstance,
  { capability, labels }: Pick<Task, 'capability' | 'labels'>,
) {
  const offers = (await instance.agents()).byCapability(capability).flatMap(({ capabilities }) => capabilities);
  const isWorkflow = offers.some(({ name, tags }) => name === capability && tags.includes(WORKFLOW_TAG));
  return isWorkflow ? (labels?.workflow_type ?? capability) : undefined;
}

/** undefined: the event is no failure of an attempt. */
function failureOf(record: EmittedRecord, endsAttempt: boolean): ErrorRecord | undefined {
  if (record.event === 'task.retrying') return { code: 'attempt_failed', message: record.error };
  if (record.event === 'task.dead' && endsAttempt) return { code: record.reason, message: record.error };
  if (record.event === 'task.rescued' && record.cause !== 'handed_back')
    return { code: record.cause, message: `Agent ${record.agent} was lost.` };
  return undefined;
}
