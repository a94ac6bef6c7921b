// Programs act on the events that announce an end or ask for a decision. While a durable subscription or a trigger receives
// such an event, it is added to the outbox of replies, and a manager publishes it with a confirm.
//
// Invariant: the event is stored no later than the change that it announces, so it survives the process that makes the change.

import type { Bus } from '../../../base/bus/port.js';
import { eventKey, exchangeName } from '../../../base/bus/topology.js';
import { propertyOf } from '../../../base/errors/record.js';
import { agentOf } from '../../../base/instances.js';
import { digestOf } from '../../../base/json/digest.js';
import { compact } from '../../../base/objects.js';
import { isoTime } from '../../../base/time/clock.js';
import { withEventAliases } from '../../../base/wire/events.js';
import type { EmittedEvents, EmittedName, EmittedRecord } from '../../catalog.js';
import { type EventContent, recordOf } from '../../emitter.js';
import type { TaskMessage } from '../../tasks/contract.js';
import { attemptFields } from '../task/events.js';
import type { TaskLookup } from '../task/lookup.js';
import { undoneBy } from '../task/rules/of-workflow.js';
import type { EndedRun } from '../timers/store.js';
import type { ReplyStore, ReservedReply } from './store.js';

/** An entry of the outbox. That of a handler's completion has no data, which are read from the stored task. */
interface OwedEvent {
  readonly event: EmittedName;
  /** In Unix ms. */
  readonly at: number;
  readonly data?: object;
}

export const isOwedEvent = (request: string): boolean => request.startsWith('{"event":');

/** Call before the change, and pass the result to emit(). Repeating the call with the same arguments repeats the same message. */
export async function oweEvent<Name extends EmittedName>(
  tasks: Pick<ReplyStore, 'oweEvent'>,
  task: string,
  { event, at, data }: { readonly event: Name; readonly at: number; readonly data: EmittedEvents[Name] },
): Promise<EventContent> {
  const { event: _, at: _at, source: _source, ...redacted } = recordOf(event, { at: '', source: '' }, data);
  return { isAnnounced: await tasks.oweEvent(task, event, JSON.stringify({ event, at, data: redacted })) };
}

export const finishedRun = ({
  run,
  status,
  ms,
  type,
  name,
  labels,
  replacedBy,
}: EndedRun): EmittedEvents['run.finished'] => ({
  run,
  status,
  duration_ms: ms,
  ...compact({ workflow_type: type || undefined, name, labels: labels && JSON.parse(labels), replaced_by: replacedBy }),
});

export interface OwedEventDeps {
  readonly bus: Bus;
  readonly tasks: TaskLookup;
  readonly prefix: string;
  readonly hasAliases: boolean;
}

/** Resolves once the broker has confirmed the event. Every manager builds the same message, so that receivers recognize a repeat. */
export async function publishOwedEvent(
  deps: OwedEventDeps,
  { id, request, outcome = '{}' }: ReservedReply,
): Promise<void> {
  const { event, at, data } = JSON.parse(request) as OwedEvent;
  const fields = event === 'run.finished' ? finishedRun(data as EndedRun) : data;
  const record =
    fields === undefined
      ? await completionOf(deps.tasks, id)
      : recordOf(event, { at: isoTime(at), source: 'manager' }, fields as never);
  if (record === undefined) return;
  const output = JSON.stringify(JSON.parse(outcome).output);
  try {
    await deps.bus.publish({
      exchange: exchangeName(deps.prefix, 'event'),
      routingKey: eventKey(event),
      body: Buffer.from(JSON.stringify(deps.hasAliases ? withEventAliases(record, { output }) : record)),
      type: event,
      messageId: digestOf([id, request]),
      appId: 'muster',
    });
  } catch (error) {
    if (propertyOf(error, 'code') !== 'UNROUTABLE') throw error;
  }
}

/** Undefined if the task's tenant has been erased. */
async function completionOf(tasks: TaskLookup, id: string): Promise<EmittedRecord | undefined> {
  const [task, body = '{}'] = await Promise.all([tasks.find(id), tasks.body(id)]);
  if (task?.status !== 'completed') return undefined;
  const { capability, attempt, agent: source = 'manager' } = task;
  const { workflow_type, parameters } = JSON.parse(body) as TaskMessage;
  const at = task.finished_at!;
  return recordOf(
    'task.completed',
    { at, source },
    {
      task: id,
      capability,
      attempt,
      agent: agentOf(source),
      duration_ms: Date.parse(at) - Date.parse(task.started_at ?? at),
      ...attemptFields(id, task.root, task),
      workflow_type,
      undoes: undoneBy(parameters),
    },
  );
}
