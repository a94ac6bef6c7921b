// The names and attributes of spans, following OpenTelemetry's conventions for messaging and agents.
// submit -> run -> task -> process (attempt); request -> serve; publish -> delivery.
// The spans of runs and tasks are exported when these end (queue/task/trace-events.ts).
// No object here starts with a spread: adding fields to such a copy takes V8 ten times as long.

import type { Attributes } from '@opentelemetry/api';
import type { IncomingMessage } from '../base/bus/port.js';
import { exchangeName, taskKey, taskQueue } from '../base/bus/topology.js';
import { errorRecord } from '../base/errors/record.js';
import { salvageFields } from '../base/json/parse.js';
import { PRIORITIES, type Priority, type PriorityClass, toClass } from '../base/priority.js';
import { redactLabels, redactText } from '../base/telemetry/redact.js';
import { extrasIn, type TraceExtras } from '../base/telemetry/trace-extras.js';
import {
  addPastSpan,
  addSpanEvent,
  currentExtras,
  currentTraceparent,
  derivedTraceparent,
  isTracing,
  newTraceparent,
  type PastSpan,
  type RootSpan,
  type SpanSeries,
  startRootSpan,
  tagSpan,
  traceIdOf,
  withSpan,
} from '../base/telemetry/tracing.js';
import type { Random } from '../base/time/clock.js';
import type { EmittedRecord } from './catalog.js';
import type { Labels, Run, Task } from './tasks/contract.js';

/** The data of a task that spans need; a ReadyTask of the store has it. */
export interface TracedTask {
  readonly id: string;
  readonly capability: string;
  readonly priority: Priority | PriorityClass;
  readonly attempt: number;
  readonly traceparent?: string | undefined;
  readonly extras?: TraceExtras | undefined;
  /** The run's label `workflow_type`. */
  readonly workflowType?: string | undefined;
  readonly labels?: Labels | undefined;
}

/** One submission: a task, or a run of many. */
export interface TracedSubmit {
  /** undefined: the store chooses the id, and submittedRun() adds it. */
  readonly run: string | undefined;
  /** The name of the run. */
  readonly name?: string | undefined;
  readonly labels?: Labels | undefined;
  readonly tasks: number;
  readonly exchange: string;
  readonly capability?: string | undefined;
  readonly priority?: Priority | undefined;
  readonly workflowType?: string | undefined;
  /** Set if it submits a workflow: its label `workflow_type`, or else its name. */
  readonly workflow?: string | undefined;
  /** The parent if no span is active: the task being handled, or what the caller passed. */
  readonly parent?: string | undefined;
  readonly extras?: TraceExtras | undefined;
  /** `parent` also replaces an active span of another trace. */
  readonly joinsParent?: boolean;
}

/**
 * Submits inside the span `submit <run's name, or exchange>`: a child of the active span or of `parent`, or the root of a new trace.
 * `run` receives the trace context to store with the tasks. The traceparent exists even without an SDK, so that later
 * spans can join the trace.
 */
export function submitSpan<T>(
  about: TracedSubmit,
  random: Random,
  run: (traceparent: string, extras: TraceExtras | undefined) => T,
): T {
  const { extras } = about;
  if (!isTracing()) return run(about.parent ?? newTraceparent(random, true), extras);
  const active = currentTraceparent();
  const isElsewhere = about.joinsParent === true && traceIdOf(active) !== traceIdOf(about.parent);
  const parent = active === undefined || isElsewhere ? about.parent : undefined;
  return withSpan(
    'producer',
    `submit ${about.name === undefined ? about.exchange : redactText(about.name)}`,
    parent,
    () => ofSubmit(about),
    (traceparent) => run(traceparent ?? newTraceparent(random, true), currentExtras(extras)),
    { extras, workflow: about.workflow },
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
  return withLabels(attributes, about.labels);
}

/** Adds the run's id to the active submit span. */
export function submittedRun(run: string): void {
  tagSpan(ofRun(run));
}

const ofRun = (run: string): Attributes => ({ 'messaging.message.conversation_id': run, 'muster.run.id': run });

/** The span of a task, which is the parent of its attempts and steps. `traceparent` is that of its submission. */
export const taskTraceparent = <Given extends string | undefined>(id: string, traceparent: Given) =>
  derivedTraceparent(traceparent, id);
const runTraceparent = (id: string, traceparent: string): string => derivedTraceparent(traceparent, `run ${id}`);

/** Work that is replayed ends again. Its first span is exported by then, so each later end adds one with a random id. */
interface Ending {
  readonly isFirst: boolean;
  readonly extras: TraceExtras | undefined;
}

export interface TaskEnding extends Ending {
  readonly workflowType: string | undefined;
  /** See TracedSubmit. */
  readonly workflow: string | undefined;
  /** The trace context with which its run was submitted, unless it is a standalone task. */
  readonly run: string | undefined;
  readonly dependencies: readonly { readonly id: string; readonly traceparent: string }[];
}

/** Adds the span of a finished task, named by its key or else its capability. */
export function addTaskSpan(task: Task, ending: TaskEnding): void {
  const { isFirst, extras, workflowType, workflow, run, dependencies } = ending;
  const { id, status, reason, traceparent = '' } = task;
  const attributes = ofTask({ ...task, workflowType });
  attributes['muster.task.status'] = status;
  if (reason !== undefined) attributes['muster.task.reason'] = reason;
  if (!isFirst) attributes['muster.task.replay'] = true;
  // A task that was added to a run from another trace stays below its own submission.
  const isBelowRun = run !== undefined && traceIdOf(run) === traceIdOf(traceparent);
  const hasFailed = status === 'dead' || reason === 'refused';
  addPastSpan(task.key || task.capability, isBelowRun ? runTraceparent(task.run, run) : traceparent, attributes, {
    from: Date.parse(task.submitted_at),
    to: Date.parse(task.finished_at!),
    error: hasFailed ? { code: reason ?? status, message: task.error?.message ?? status } : undefined,
    extras,
    workflow,
    as: isFirst ? taskTraceparent(id, traceparent) : undefined,
    links: dependencies.map((dependency) => taskTraceparent(dependency.id, dependency.traceparent)),
  });
}

/** Adds the span of a finished run, named by its name. `traceparent` is that of its submission. */
export function addRunSpan(run: Run, traceparent: string, { isFirst, extras }: Ending): void {
  const { id, status, failed, total, labels } = run;
  const attributes = withLabels(Object.assign(ofRun(id), { 'muster.run.status': status }), labels);
  addPastSpan(redactText(run.name ?? labels.workflow_type ?? 'run'), traceparent, attributes, {
    from: Date.parse(run.submitted_at),
    to: Date.parse(run.finished_at!),
    error: status === 'failed' ? { code: status, message: `${failed} of ${total} tasks did not complete.` } : undefined,
    extras,
    as: isFirst ? runTraceparent(id, traceparent) : undefined,
  });
}

/** Attributes to which Muster, OpenTelemetry or Jaeger give a meaning. */
const RESERVED = /^(?:error$|(?:error|muster|messaging|gen_ai|otel|span|service|internal|label)\.)/;

/** Adds each label under its own name, so that a search for `repo=ledger` finds it. */
function withLabels(attributes: Attributes, labels: Labels | undefined): Attributes {
  if (labels === undefined) return attributes;
  for (const [name, value] of Object.entries(redactLabels(labels)))
    attributes[RESERVED.test(name) ? `label.${name}` : name] ??= value;
  return attributes;
}

export interface TracedAgent {
  readonly id: string;
  readonly name: string;
  /** The name that its replicas share. Default: that of the process. */
  readonly service?: string;
}

/** Attributes name the queue of the task's capability and class, even if the task bypassed it. */
const queueOf = (prefix: string, task: TracedTask): string => taskQueue(prefix, task.capability, classOf(task));
const classOf = ({ priority }: TracedTask): PriorityClass =>
  typeof priority === 'number' ? priority : toClass(priority);

/** Describes an attempt by its task alone, so that a trace does not depend on how the task reached its agent. */
function ofAttempt(prefix: string, task: TracedTask, agent: TracedAgent): Attributes {
  const key = taskKey(task.capability, classOf(task));
  return {
    'messaging.rabbitmq.destination.routing_key': key,
    ...messaging('process', 'process', `${exchangeName(prefix, 'task')}:${key}:${queueOf(prefix, task)}`),
    ...ofTask(task),
    ...ofAgent(agent),
  };
}

/**
 * Runs an attempt inside the span `process <capability>`, a child of its task. `run` gets the span's traceparent, and spans
 * that the handler creates are its descendants.
 */
export function processSpan<T>(
  prefix: string,
  task: TracedTask,
  agent: TracedAgent,
  run: (traceparent: string | undefined) => T,
  { series, isWorkflow }: { readonly series?: SpanSeries; readonly isWorkflow?: boolean } = {},
): T {
  if (!isTracing()) return run(task.traceparent);
  const attributes = (): Attributes => ofAttempt(prefix, task, agent);
  const options = {
    detached: true,
    extras: task.extras,
    series,
    service: agent.service,
    workflow: isWorkflow ? (task.workflowType ?? task.capability) : undefined,
  };
  const parent = taskTraceparent(task.id, task.traceparent);
  return withSpan('consumer', `process ${task.capability}`, parent, attributes, run, options);
}

/** Adds the span of a finished attempt of a bus-only agent, which exports no spans itself. */
export function addProcessSpan(prefix: string, task: TracedTask, agent: TracedAgent, how: PastSpan): void {
  if (!isTracing()) return;
  const past = { ...how, extras: task.extras, service: agent.name };
  const parent = taskTraceparent(task.id, task.traceparent ?? '');
  addPastSpan(`process ${task.capability}`, parent, ofAttempt(prefix, task, agent), past, 'consumer');
}

/** Adds a child to the span of a task, for something that has happened to it outside an attempt. */
export function addSpanToTask(name: string, task: TracedTask, how: PastSpan): void {
  addPastSpan(name, taskTraceparent(task.id, task.traceparent ?? ''), ofTask(task), { ...how, extras: task.extras });
}

/** Approves inside the span `approve`, a child of the task. It is linked to the active span, or to `by`. */
export function approveSpan<T>(task: TracedTask, by: string | undefined, run: () => T): T {
  const link = currentTraceparent() ?? by;
  const parent = taskTraceparent(task.id, task.traceparent);
  return withSpan('internal', 'approve', parent, () => ofTask(task), run, { detached: true, link });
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

/** Serves a request inside the span `serve <action>`, a child of the caller's span. */
export function serveSpan<T>(
  request: TracedRequest,
  headers: IncomingMessage['headers'],
  agent: TracedAgent,
  run: () => T,
): T {
  if (!isTracing()) return run();
  const attributes = (): Attributes => Object.assign(ofRequest(request, 'process'), ofAgent(agent));
  const options = { detached: true, extras: extrasIn(headers), service: agent.service };
  return withSpan('server', `serve ${request.action}`, traceparentIn(headers), attributes, run, options);
}

/** Publishes an event inside the span `send <exchange>`. `run` gets the traceparent for its headers, like requestSpan(). */
export function publishSpan<T>(
  { id, topic, exchange }: { readonly id: string; readonly topic: string; readonly exchange: string },
  parent: string | undefined,
  extras: TraceExtras | undefined,
  run: (traceparent: string | undefined) => T,
): T {
  if (!isTracing()) return run(parent);
  const from = currentTraceparent() === undefined ? parent : undefined;
  const attributes = (): Attributes => ({
    'messaging.message.id': id,
    'muster.topic': topic,
    ...messaging('send', 'send', exchange),
  });
  return withSpan('producer', `send ${exchange}`, from, attributes, run, { leaf: true, extras });
}

/** Calls a subscription's handler inside the span `process <subscription>`, a child of the publisher's span. */
export function deliverySpan<T>(subscription: string, message: IncomingMessage, attempt: number, run: () => T): T {
  if (!isTracing()) return run();
  const attributes = (): Attributes => ({
    'messaging.message.id': message.messageId,
    'messaging.destination.subscription.name': subscription,
    'muster.topic': message.type,
    'muster.event.attempt': attempt,
    ...messaging('process', 'process', message.queue),
  });
  const options = { detached: true, extras: extrasIn(message.headers) };
  return withSpan('consumer', `process ${subscription}`, traceparentIn(message.headers), attributes, run, options);
}

const traceparentIn = ({ traceparent }: Readonly<Record<string, unknown>>): string | undefined =>
  typeof traceparent === 'string' ? traceparent : undefined;

/** How much of a refused body is searched for the field `traceparent`. */
const MAX_SEARCHED_BYTES = 65_536;

/** Adds the failed span `refuse <source>` to the trace of a message that could not be accepted. */
export function addRefusalSpan(
  source: string,
  message: Pick<IncomingMessage, 'exchange' | 'messageId' | 'headers' | 'body'>,
  at: number,
  error: unknown,
): void {
  if (!isTracing()) return;
  const fields = Object.fromEntries(salvageFields(message.body.toString('utf8', 0, MAX_SEARCHED_BYTES)));
  const traceparent = traceparentIn(message.headers) ?? traceparentIn(fields) ?? '';
  const attributes = messaging('refuse', 'process', message.exchange);
  attributes['messaging.message.id'] = message.messageId;
  const how = { from: at, to: at, error: errorRecord(error), extras: extrasIn(message.headers) };
  addPastSpan(`refuse ${source}`, traceparent, attributes, how, 'consumer');
}

/** The span `submit <exchange>` for a task that another program has published without a trace context. */
export const publishedTaskSpan = (task: TracedTask, exchange: string): RootSpan | undefined =>
  startRootSpan('producer', `submit ${exchange}`, Object.assign(messaging('submit', 'create', exchange), ofTask(task)));

/** A note may quote an input. */
const UNTRACED_FIELDS: ReadonlySet<string> = new Set(['event', 'at', 'source', 'note']);

/** Adds a state change of a task as an event to the active span. */
export function addTaskEvent(record: EmittedRecord): void {
  const attributes: Attributes = {};
  for (const [name, value] of Object.entries(record)) {
    if (UNTRACED_FIELDS.has(name)) continue;
    attributes[`muster.${name}`] = typeof value === 'string' ? redactText(value) : value;
  }
  addSpanEvent(record.event, attributes);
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

function ofTask(task: TracedTask): Attributes {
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
  if (task.workflowType !== undefined) attributes.workflow_type = task.workflowType;
  return withLabels(attributes, task.labels);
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
