// Puts the state changes of tasks into their traces. A failure marks the span of its attempt. A failure that has no
// such span gets one of its own: the task never started, its agent was lost, or another process ended the attempt.

import { inBackground } from '../../../base/async/service.js';
import type { ErrorRecord } from '../../../base/errors/record.js';
import { BUS_ONLY } from '../../../base/instances.js';
import { failSpan, isRecording, isTracing } from '../../../base/telemetry/tracing.js';
import type { EmittedName, EmittedRecord } from '../../catalog.js';
import type { EventContent } from '../../emitter.js';
import type { CoreInstance } from '../../instance.js';
import { addTaskEvent, addTaskSpan } from '../../spans.js';
import type { TaskMessage } from '../../tasks/contract.js';

const WITH_SPAN: ReadonlySet<EmittedName> = new Set([
  'task.retrying',
  'task.dead',
  'task.cancelled',
  'task.rescued',
  'task.redriven',
]);

export function traceTaskEvents(instance: CoreInstance): void {
  const { emitter } = instance;
  emitter.on(addTaskEvent, (event) => event.startsWith('task.') && isRecording());
  emitter.on(
    (record, content) => inBackground(emitter, 'trace', traceEvent(instance, record, content)),
    (event) => WITH_SPAN.has(event) && isTracing(),
  );
}

/** `content.agent` is set if the event ends an attempt. */
async function traceEvent(instance: CoreInstance, record: EmittedRecord, content?: EventContent): Promise<void> {
  const error = errorOf(record);
  if (!('task' in record) || (error === undefined && record.event !== 'task.redriven')) return;
  const endsAttempt = content?.agent !== undefined;
  if (error !== undefined && endsAttempt && content.agent === instance.agentId)
    return failSpan(error.message, error.code);
  const { tasks } = instance.ports;
  const [task, body] = await Promise.all([tasks.find(record.task!), tasks.body(record.task!)]);
  if (task === undefined || body === undefined) return;
  // settleFor() adds the span of such an attempt, with its error.
  if (endsAttempt && task.agent?.startsWith(BUS_ONLY)) return;
  const { workflow_type: workflowType, trace_extras: extras } = JSON.parse(body) as TaskMessage;
  const attempt = 'attempt' in record ? record.attempt : undefined;
  const traced = { ...task, attempt: attempt || task.attempt, workflowType, extras };
  const name = error === undefined ? 'replay' : 'fail';
  addTaskSpan(name, instance.config.MUSTER_PREFIX, traced, Date.parse(record.at), error);
}

/** undefined: the event is no failure. */
function errorOf(record: EmittedRecord): ErrorRecord | undefined {
  if (record.event === 'task.retrying') return { code: 'attempt_failed', message: record.error };
  if (record.event === 'task.dead') return { code: record.reason, message: record.error };
  if (record.event === 'task.cancelled' && record.reason === 'refused')
    return { code: record.reason, message: 'The approval was refused.' };
  if (record.event === 'task.rescued' && record.cause !== 'handed_back')
    return { code: record.cause, message: `Agent ${record.agent} was lost.` };
  return undefined;
}
