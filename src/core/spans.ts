// The names and attributes of spans, following OpenTelemetry's conventions for messaging and agents.
// submit -> send (dispatch) and process (attempt), both children of the submit; request -> serve; publish -> delivery.
// No object here starts with a spread: adding fields to such a copy takes V8 ten times as long.
import type { Attributes } from '@opentelemetry/api';
import type { IncomingMessage } from '../base/bus/port.js';
import { PRIORITIES, type Priority, type PriorityClass } from '../base/priority.js';
import { redactText } from '../base/telemetry/redact.js';
import {
  addPastSpan,
  addSpanEvent,
  currentTraceparent,
  failSpan,
  isRecording,
  isTracing,
  newTraceparent,
  type RootSpan,
  startRootSpan,
  tagSpan,
  traceIdOf,
  withSpan,
} from '../base/telemetry/tracing.js';
import type { Random } from '../base/time/clock.js';
import type { EmittedName, EmittedRecord } from './catalog.js';

/** The data of a task that spans need; a ReadyTask of the store has it. */
export interface TracedTask {
  readonly id: string;
  readonly capability: string;
  readonly priority: Priority | PriorityClass;
  readonly attempt: number;
  readonly traceparent?: string | undefined;
  /** The run's label `workflow_type`. */
  readonly workflowType?: string | undefined;
}

/** One submission: a task, or a run of many. */
export interface TracedSubmit {
  /** undefined: the store chooses the id, and submittedRun() adds it. */
  readonly run: string | undefined;
  readonly tasks: number;
  readonly exchange: string;
  readonly capability?: string | undefined;
  readonly priority?: Priority | undefined;
  readonly workflowType?: string | undefined;
  /** The parent if no span is active: the task being handled, or what the caller passed. */
  readonly parent?: string | undefined;
  /** `parent` also replaces an active span of another trace. */
  readonly joinsParent?: boolean;
}

/**
 * Submits inside the span `submit <exchange>`: a child of the active span or of `parent`, or the root of a new trace.
 * `run` receives the traceparent to store with the tasks. It exists even without an SDK, so that later spans can join
 * the trace.
 */
export function submitSpan<T>(about: TracedSubmit, random: Random, run: (traceparent: string) => T): T {
  if (!isTracing()) return run(about.parent ?? newTraceparent(random, true));
  const active = currentTraceparent();
  const isElsewhere = about.joinsParent === true && traceIdOf(active) !== traceIdOf(about.parent);
  const parent = active === undefined || isElsewhere ? about.parent : undefined;
  return withSpan(
    'producer',
    `submit ${about.exchange}`,
    parent,
    () => ofSubmit(about),
    (traceparent) => run(traceparent ?? newTraceparent(random, true)),
  );
}

function ofSubmit(about: TracedSubmit): Attributes {
  const attributes: Attributes = {
    'messaging.batch.message_count': about.tasks,
    ...messaging('submit', 'create', about.exchange),
    ...(about.run === undefined ? {} : ofRun(about.run)),
  };
  if (about.capability !== undefined) attributes['muster.capability'] = about.capability;
  if (about.priority !== undefined) attributes['muster.priority'] = about.priority;
  if (about.workflowType !== undefined) attributes.workflow_type = about.workflowType;
  return attributes;
}

/** Adds the run's id to the active submit span. */
export function submittedRun(run: string): void {
  tagSpan(ofRun(run));
}

const ofRun = (run: string): Attributes => ({ 'messaging.message.conversation_id': run, 'muster.run.id': run });

/**
 * Publishes a task's message inside the span `send <exchange>`, a child of the submit. The message carries the task's
 * own traceparent.
 */
export function dispatchSpan<T>(
  task: TracedTask & { readonly body: string },
  exchange: string,
  routingKey: string,
  run: () => T,
): T {
  if (!isTracing()) return run();
  const attributes = (): Attributes => ({
    'messaging.rabbitmq.destination.routing_key': routingKey,
    ...messaging('send', 'send', `${exchange}:${routingKey}`),
    ...ofTask(task, workflowTypeIn(task.body)),
  });
  return withSpan('producer', `send ${exchange}`, task.traceparent, attributes, run, { detached: true, leaf: true });
}

/**
 * The dispatcher has the message only as a string, which is parsed only if it contains the field and the span is
 * recorded.
 */
function workflowTypeIn(body: string): string | undefined {
  return body.includes('"workflow_type":') ? (JSON.parse(body) as { workflow_type?: string }).workflow_type : undefined;
}

export interface ProcessPlace {
  readonly exchange: string;
  readonly routingKey: string;
  readonly queue: string;
  /** The queue's name without the agent's id, if `queue` is an inbox: keeps the number of span names low. */
  readonly template?: string;
}
export interface TracedAgent {
  readonly id: string;
  readonly name: string;
}

/**
 * Runs an attempt inside the span `process <queue>`, a child of the submit. Spans that the handler creates are its
 * descendants.
 */
export function processSpan<T>(task: TracedTask, place: ProcessPlace, agent: TracedAgent, run: () => T): T {
  if (!isTracing()) return run();
  const attributes = (): Attributes => ({
    'messaging.rabbitmq.destination.routing_key': place.routingKey,
    ...messaging('process', 'process', `${place.exchange}:${place.routingKey}:${place.queue}`),
    ...ofTask(task),
    ...ofAgent(agent),
    ...(place.template === undefined ? {} : { 'messaging.destination.template': place.template }),
  });
  return withSpan('consumer', `process ${place.template ?? place.queue}`, task.traceparent, attributes, run, {
    detached: true,
  });
}

/** Adds the span `process <capability>` for a finished attempt of a bus-only agent, which exports no spans itself. */
export function addProcessSpan(task: TracedTask, agent: TracedAgent, how: Parameters<typeof addPastSpan>[3]): void {
  if (!isTracing()) return;
  const attributes = Object.assign(messaging('process', 'process', task.capability), ofTask(task), ofAgent(agent));
  addPastSpan(`process ${task.capability}`, task.traceparent ?? '', attributes, how, 'consumer');
}

/** Approves inside the span `approve`, a child of the task's submit. It is linked to the active span, or to `by`. */
export function approveSpan<T>(task: TracedTask, by: string | undefined, run: () => T): T {
  const link = currentTraceparent() ?? by;
  return withSpan('internal', 'approve', task.traceparent, () => ofTask(task), run, { detached: true, link });
}

export interface TracedRequest {
  readonly id: string;
  readonly action: string;
  /** An agent id, a capability or 'any'. */
  readonly target: string;
  readonly exchange: string;
  readonly correlationId?: string | undefined;
}

/**
 * Sends a request inside the span `invoke_agent <target>`, which ends with the reply. `run` gets the traceparent for
 * the request's headers. It is undefined if tracing is off and the caller passed none, in which case the agent starts a
 * new trace.
 */
export function requestSpan<T>(
  request: TracedRequest,
  parent: string | undefined,
  run: (traceparent: string | undefined) => T,
): T {
  if (!isTracing()) return run(parent);
  const from = currentTraceparent() === undefined ? parent : undefined;
  const attributes = (): Attributes => ofRequest(request, 'send');
  return withSpan('client', `invoke_agent ${request.target}`, from, attributes, run);
}

/** Serves a request inside the span `process <exchange>`, a child of the caller's span. */
export function serveSpan<T>(
  request: TracedRequest,
  traceparent: string | undefined,
  agent: TracedAgent,
  run: () => T,
): T {
  if (!isTracing()) return run();
  const attributes = (): Attributes => Object.assign(ofRequest(request, 'process'), ofAgent(agent));
  return withSpan('server', `process ${request.exchange}`, traceparent, attributes, run, { detached: true });
}

/** Publishes an event inside the span `send <exchange>`. `run` gets the traceparent for its headers, like requestSpan(). */
export function publishSpan<T>(
  { id, topic, exchange }: { readonly id: string; readonly topic: string; readonly exchange: string },
  parent: string | undefined,
  run: (traceparent: string | undefined) => T,
): T {
  if (!isTracing()) return run(parent);
  const from = currentTraceparent() === undefined ? parent : undefined;
  const attributes = (): Attributes => ({
    'messaging.message.id': id,
    'muster.topic': topic,
    ...messaging('send', 'send', exchange),
  });
  return withSpan('producer', `send ${exchange}`, from, attributes, run, { leaf: true });
}

/** Calls a subscription's handler inside the span `process <subscription>`, a child of the publisher's span. */
export function deliverySpan<T>(subscription: string, message: IncomingMessage, attempt: number, run: () => T): T {
  if (!isTracing()) return run();
  const { traceparent } = message.headers;
  const attributes = (): Attributes => ({
    'messaging.message.id': message.messageId,
    'messaging.destination.subscription.name': subscription,
    'muster.topic': message.type,
    'muster.event.attempt': attempt,
    ...messaging('process', 'process', message.queue),
  });
  const parent = typeof traceparent === 'string' ? traceparent : undefined;
  return withSpan('consumer', `process ${subscription}`, parent, attributes, run, { detached: true });
}

/** The span `submit <exchange>` for a task that another program has published without a trace context. */
export const publishedTaskSpan = (task: TracedTask, exchange: string): RootSpan | undefined =>
  startRootSpan('producer', `submit ${exchange}`, Object.assign(messaging('submit', 'create', exchange), ofTask(task)));

/** The events that traceEvents() currently needs. */
export const tracedEvents = (event: EmittedName): boolean => event.startsWith('task.') && isRecording();

/**
 * A listener for `Emitter.on`: adds the state changes of tasks as events to the active span. A failed attempt marks its
 * span as failed; tasks that die because of another's failure do not.
 */
export function traceEvents(record: EmittedRecord): void {
  const attributes: Attributes = {};
  for (const [name, value] of Object.entries(record)) {
    if (name === 'event' || name === 'at' || name === 'source') continue;
    attributes[`muster.${name}`] = typeof value === 'string' ? redactText(value) : value;
  }
  addSpanEvent(record.event, attributes);
  if (record.event === 'task.retrying') failSpan(record.error, 'attempt_failed');
  if (record.event === 'task.dead' && !record.reason.startsWith('dependency_')) failSpan(record.error, record.reason);
}

// Sets both attributes for the messaging system: version 1.45 of the conventions renames the first to the second, and
// is not stable yet.
function messaging(name: string, type: 'create' | 'send' | 'process', destination: string): Attributes {
  return {
    'messaging.system': 'rabbitmq',
    'messaging.system.name': 'rabbitmq',
    'messaging.operation.name': name,
    'messaging.operation.type': type,
    'messaging.destination.name': destination,
  };
}

function ofTask(task: TracedTask, workflowType = task.workflowType): Attributes {
  const dot = task.id.indexOf('.');
  const run = dot < 0 ? task.id : task.id.slice(0, dot);
  const attributes: Attributes = {
    'messaging.message.id': task.id,
    'messaging.message.conversation_id': run,
    'muster.task.id': task.id,
    'muster.task.attempt': task.attempt,
    'muster.run.id': run,
    'muster.capability': task.capability,
    'muster.priority': typeof task.priority === 'number' ? PRIORITIES[task.priority] : task.priority,
  };
  if (workflowType !== undefined) attributes.workflow_type = workflowType;
  return attributes;
}

function ofAgent(agent: TracedAgent): Attributes {
  return { 'gen_ai.operation.name': 'invoke_agent', 'gen_ai.agent.id': agent.id, 'gen_ai.agent.name': agent.name };
}

function ofRequest(request: TracedRequest, type: 'send' | 'process'): Attributes {
  const attributes: Attributes = {
    'messaging.message.id': request.id,
    ...messaging(type, type, request.exchange),
    'muster.request.action': request.action,
    'muster.request.target': request.target,
    'gen_ai.operation.name': 'invoke_agent',
  };
  if (request.correlationId !== undefined) attributes['messaging.message.conversation_id'] = request.correlationId;
  return attributes;
}
