// A queue holds messages from Muster and from other programs: JSON bodies, CloudEvents and tasks. This file decodes
// them. Messages from other programs are untrusted and validated here, and the errors are written for the authors of
// those programs.

import { createHash } from 'node:crypto';
import { retryPolicy } from '../../../base/async/retry.js';
import { addressOf } from '../../../base/bus/names.js';
import type { IncomingMessage } from '../../../base/bus/port.js';
import { InvalidInput, Malformed, PayloadTooLarge } from '../../../base/errors/errors.js';
import { isRecord } from '../../../base/is-record.js';
import { decompressed, MAX_BODY_BYTES, parseMessageBody, readPlainBody } from '../../../base/json/body.js';
import { salvageFields } from '../../../base/json/parse.js';
import { limitKey, NAME_PATTERN, splitTaskId, TASK_ID_PATTERN } from '../../../base/names.js';
import { PRIORITIES } from '../../../base/priority.js';
import { withAlternatives } from '../../../base/validation/alternatives.js';
import { depthExceeds, MAX_DEPTH, validate } from '../../../base/validation/validate.js';
import { RUN_ALIASES, TASK_ALIASES, translate } from '../../../base/wire/requests.js';
import { PUBLISHED_ALTERNATIVES } from '../../../base/wire/task-alternatives.js';
import { rootOfBlob } from '../../data/blobs/contract.js';
import {
  constraints,
  type PublishedTask,
  publishedTask,
  type RunSpec,
  runSpec,
  type TaskMessage,
  taskMessage,
  uniqueness,
} from '../../tasks/contract.js';
import { type Limits, type Stated, validateRunSpec } from '../submit/prepare.js';
import { MAX_LINEAGE_BYTES } from '../task/lineage.js';
import { withAddress, withPriorityOfKey } from './envelope.js';

/** More of a refused message is not searched for its id: 64 MiB would block a manager for seconds. */
export const MAX_EXAMINED = 4 * 1024 * 1024;

/** A larger body could be nested deeply enough to make parsing use excessive memory. */
const MAX_UNCHECKED_BYTES = 65_536;

/** The identity of a CloudEvent. Ids are unique only within their source. */
interface EventName {
  readonly id: string;
  readonly source: string;
}

export interface DecodedTask {
  readonly id: string;
  /** For a CloudEvent: the fallback task id, used if an event from another source already has `id`. */
  readonly otherId?: string;
  readonly task: TaskMessage;
  readonly stated: Stated;
  /** Another program published it, so the store may have no record of it yet. */
  readonly foreign: boolean;
  /** Unknown fields, sent by a newer version of Muster. */
  readonly unknown: readonly string[];
}

/** The JSON value in a message body, without its CloudEvents envelope if there is one. Throws MALFORMED. */
export function parseBody(message: IncomingMessage): unknown {
  const { length } = message.body;
  if (length > MAX_BODY_BYTES)
    throw InvalidInput(
      'The message',
      `it has ${length} bytes, and the limit is ${MAX_BODY_BYTES}; submit a large run in parts`,
    );
  return unwrapped(message).data;
}

/** Throws MALFORMED or INVALID_INPUT. */
export const decodeRun = (message: IncomingMessage): RunSpec =>
  validateRunSpec(translate(RUN_ALIASES, runSpec, parseBody(message)));

/**
 * Reads the task of a delivered message. Messages that Muster dispatched were validated when the task was submitted;
 * all others are validated here. Throws MALFORMED, INVALID_INPUT or PAYLOAD_TOO_LARGE if the message can never be run.
 */
export function decodeTask(message: IncomingMessage, limits: Limits): DecodedTask {
  const decoded = decodeBody(message, limits);
  const stated: Stated = decoded.task;
  const prioritized = withPriorityOfKey(decoded.task, message.routingKey);
  if (!decoded.foreign) return { ...decoded, task: prioritized, stated };
  const task = withAddress(prioritized, addressOf(message));
  return { ...decoded, task: task.budget === undefined ? task : { ...task, budgeted: true }, stated };
}

function decodeBody(message: IncomingMessage, limits: Limits): Omit<DecodedTask, 'stated'> {
  const maxBytes = limits.maxPayload + MAX_LINEAGE_BYTES + 4096;
  if (message.body.length > maxBytes) throw PayloadTooLarge('The task message', message.body.length, limits.maxPayload);
  const { data, event } = ownBody(message) ?? unwrapped(message, Math.min(maxBytes, MAX_BODY_BYTES));
  // Any program can set the app id 'muster'. If the store has no record of the task, claim.ts validates all of it.
  const capability = (data as { capability?: unknown } | null)?.capability;
  if (message.appId === 'muster' && message.messageId !== undefined && typeof capability === 'string') {
    const task = data as TaskMessage;
    return {
      id: message.messageId,
      task,
      foreign: false,
      unknown: Object.keys(task).filter((name) => !FIELDS.has(name)),
    };
  }
  const task = readForeignTask(data);
  if (task.id === undefined && event !== undefined) {
    const made = idOf(event);
    const names = TASK_ID_PATTERN.test(event.id) ? { id: event.id, otherId: made } : { id: made };
    return { ...names, task: { ...task, event_source: event.source }, foreign: true, unknown: [] };
  }
  // The body wins, because aio-pika and Spring generate a message_id for every publish.
  const id = task.id ?? message.messageId;
  if (id === undefined)
    throw InvalidInput(
      'The task message',
      "it has no id: set the AMQP property message_id, the field 'id', or the header cloudEvents_id",
    );
  if (task.id === undefined) validate(taskMessage.shape.id, id, 'The task id');
  if (task.parameters_blob !== undefined && rootOfBlob(task.parameters_blob) !== splitTaskId(id).run)
    throw InvalidInput(
      'The task message',
      "its 'parameters_blob' belongs to another tree, and is deleted with that tree; submit the input with POST /api/v1/tasks",
    );
  return { id, task, foreign: true, unknown: [] };
}

/**
 * The id that the task or run of a message would have had, and its tenant, even if the message cannot be decoded.
 * Undefined if it has no valid id. Never throws.
 */
export function publishedAs(received: IncomingMessage): { readonly id: string; readonly tenant?: string } | undefined {
  const message = decompressed(received, MAX_EXAMINED);
  const { data, event } = unwrappedOrSalvaged(message);
  const fields = isRecord(data) ? data : {};
  const ofEvent = event && (TASK_ID_PATTERN.test(event.id) ? event.id : idOf(event));
  const candidates = message.appId === 'muster' ? [message.messageId] : [fields.id, ofEvent, message.messageId];
  const id = candidates.map(text).find((candidate) => matches(TASK_ID_PATTERN, candidate));
  const tenant = limitKey.safeParse(fields.tenant).data;
  return id === undefined ? undefined : { id, ...(tenant !== undefined && { tenant }) };
}

/** What can be read of the fields of a task or run, even if the message cannot be decoded. Never throws. */
export function publishedFields(message: IncomingMessage): Readonly<Record<string, unknown>> {
  const { data } = unwrappedOrSalvaged(message);
  return isRecord(data) ? data : {};
}

function unwrappedOrSalvaged(message: IncomingMessage): ReturnType<typeof unwrapped> {
  const body = message.body.subarray(0, MAX_EXAMINED);
  try {
    return unwrapped({ ...message, body }, MAX_EXAMINED);
  } catch {
    // The refusal reports this error.
    return { data: Object.fromEntries(salvageFields(body.toString())), event: eventInHeaders(message) };
  }
}

/**
 * Parses a task body written by Muster. Skips the checks for other programs' mistakes, which cost more than parsing.
 */
function ownBody({ appId, messageId, contentType, body }: IncomingMessage): ReturnType<typeof unwrapped> | undefined {
  const isOwn = appId === 'muster' && messageId !== undefined && contentType === 'application/json';
  if (!isOwn || body.length > MAX_UNCHECKED_BYTES) return undefined;
  try {
    const data = JSON.parse(body.toString());
    return typeof data?.capability === 'string' ? { data } : undefined;
  } catch {
    // unwrapped() reports the position of the error.
    return undefined;
  }
}

// ---------------------------------------------------------------- fields

const FIELDS: ReadonlySet<string> = new Set(Object.keys(publishedTask.shape));
/**
 * Like publishedTask, but rejects unknown fields: ignoring them would make the task do what the sender did not intend.
 */
const foreignTask = withAlternatives(publishedTask, PUBLISHED_ALTERNATIVES)
  .extend({
    constraints: constraints.strict().optional(),
    retry: retryPolicy.optional(),
    unique: uniqueness.optional(),
  })
  .strict();

/** The names of task fields in other task queues, in lower case and without '_' and '-'. */
const TASK_SYNONYMS: Synonyms = {
  parameters: ['input', 'inputs', 'args', 'arguments', 'kwargs', 'params', 'payload', 'data', 'body'],
  capability: ['task', 'name', 'job', 'action', 'function'],
  id: ['taskid', 'messageid', 'jobid'],
  not_before: ['eta', 'runat', 'delayuntil'],
  delay_ms: ['delay', 'countdown'],
  deadline_at: ['deadline', 'expires', 'expiresat'],
  expiration_ms: ['expiration', 'ttl'],
  'constraints.requires_approval': ['requiresapproval'],
  'constraints.timeout': ['timeout'],
  'retry.max_attempts': ['maxattempts', 'attempts', 'retries'],
};
type Synonyms = Readonly<Record<string, readonly string[]>>;

const normalized = (name: string): string => name.toLowerCase().replace(/[-_ ]/g, '');

/** Lists the unknown fields that have a different name in Muster. Returns undefined if there are none. */
export function misnamedIn(data: unknown, known: ReadonlySet<string>, synonyms: Synonyms): string | undefined {
  if (typeof data !== 'object' || data === null || Array.isArray(data)) return undefined;
  const unknown = Object.keys(data).filter((name) => !known.has(name));
  if (unknown.length === 0) return undefined;
  const right = new Map<string, string>();
  for (const [name, others] of Object.entries(synonyms))
    if (known.has(name.split('.', 1)[0]!)) for (const other of others) right.set(other, name);
  for (const name of known) right.set(normalized(name), name);
  const found = unknown.flatMap((name) => {
    const meant = right.get(normalized(name));
    return meant === undefined ? [] : [`unknown field '${name.slice(0, 40)}'; use '${meant}'`];
  });
  return found.length === 0 ? undefined : found.join('; ');
}

/** A task message without aliases and nulls. Throws INVALID_INPUT. */
export const translateTask = (data: unknown): unknown => translate(TASK_ALIASES, publishedTask, data);

const matches = (pattern: RegExp, value: unknown): boolean => typeof value === 'string' && pattern.test(value);

/** Whether a task has only the most common fields, in a form that the schema accepts unchanged. */
function isUsualTask(data: unknown): data is PublishedTask {
  if (!isRecord(data)) return false;
  for (const name in data)
    if (name !== 'id' && name !== 'capability' && name !== 'priority' && name !== 'parameters') return false;
  return (
    matches(NAME_PATTERN, data.capability) &&
    (data.id === undefined || matches(TASK_ID_PATTERN, data.id)) &&
    (data.priority === undefined || PRIORITIES.some((priority) => priority === data.priority)) &&
    !depthExceeds(data, MAX_DEPTH)
  );
}

/** Validates a task from another program. Throws INVALID_INPUT, including for unknown fields. */
export function readForeignTask(data: unknown): PublishedTask {
  if (isUsualTask(data)) return data;
  const misnamed = misnamedIn(data, FIELDS, TASK_SYNONYMS);
  if (misnamed !== undefined) throw InvalidInput('The task message', misnamed);
  const limits = (data as { limits?: unknown } | null)?.limits;
  if (Array.isArray(limits) && limits.some(isRecord))
    throw InvalidInput('The task message', "limits: use 'key=weight', such as 'openai=1200', instead of an object");
  const task = validate(foreignTask, translateTask(data), 'The task message');
  if (task.defaults !== undefined) throw InvalidInput('The task message', "Muster sets 'defaults'; omit it");
  const place = [task.parent, task.root, task.hops];
  if (place.includes(undefined) && place.some((field) => field !== undefined))
    throw InvalidInput(
      'The task message',
      "Muster sets 'parent', 'root' and 'hops'; to submit a child, publish a run with 'parent' to the exchange 'submit'",
    );
  return task;
}

// ---------------------------------------------------------------- CloudEvents

/** The id and source of a CloudEvent as headers, to preserve them when a message is forwarded without its envelope. */
export function eventHeaders(message: IncomingMessage): Readonly<Record<string, string>> {
  const { event } = unwrapped(message);
  return event === undefined ? {} : { cloudEvents_id: event.id, cloudEvents_source: event.source };
}

/**
 * The task id for an event whose id is not a valid task id or is used by another source. A space separates source and
 * id, because a source cannot contain one.
 */
function idOf({ source, id }: EventName): string {
  return `event-${createHash('sha256').update(`${source} ${id}`).digest('hex').slice(0, 40)}`;
}

const text = (value: unknown): string | undefined =>
  typeof value === 'string' && value !== '' ? value : typeof value === 'number' ? String(value) : undefined;

/**
 * The data of a message and, for a CloudEvent, its id and source. In structured mode the body is an envelope around the
 * data; in binary mode the attributes are headers with one of three prefixes.
 */
function unwrapped(
  message: IncomingMessage,
  maxBytes = MAX_BODY_BYTES,
): { readonly data: unknown; readonly event?: EventName } {
  const contentType = message.contentType?.trim().toLowerCase() ?? '';
  const isStructured = contentType.startsWith('application/cloudevents');
  if (contentType.startsWith('application/cloudevents-batch')) throw batched();
  if (isStructured && !/^application\/cloudevents(\+json)?\s*(;|$)/.test(contentType))
    throw Malformed('The CloudEvent', `its format is '${contentType.slice(0, 80)}'; send application/cloudevents+json`);
  const body = parseMessageBody(message, maxBytes, 'The message body');
  if (isStructured) return unwrappedEnvelope(body);
  return { data: body, event: eventInHeaders(message) };
}

function eventInHeaders({ headers }: IncomingMessage): EventName | undefined {
  for (const prefix of ['cloudEvents_', 'cloudEvents:', 'ce-']) {
    const id = text(headers[`${prefix}id`]);
    if (id !== undefined) return { id, source: text(headers[`${prefix}source`]) ?? '' };
  }
  return undefined;
}

const batched = (): Error =>
  Malformed('The message', 'it is a batch of CloudEvents; publish each event as a message of its own');

function unwrappedEnvelope(envelope: unknown): { readonly data: unknown; readonly event?: EventName } {
  if (Array.isArray(envelope)) throw batched();
  const { specversion, data, data_base64: encoded, id, source } = (envelope ?? {}) as Record<string, unknown>;
  const wrong = (why: string): Error => Malformed('The CloudEvents envelope', why);
  if (specversion !== '1.0') throw wrong("it has no specversion '1.0'");
  if (data !== undefined && encoded !== undefined) throw wrong('it has both data and data_base64');
  const name = text(id);
  const event = name === undefined ? {} : { event: { id: name, source: text(source) ?? '' } };
  if (data !== undefined) return { data, ...event };
  if (encoded === undefined) throw wrong('it has no data');
  if (typeof encoded !== 'string' || !/^[A-Za-z0-9+/\s]*={0,2}\s*$/.test(encoded))
    throw wrong('its data_base64 is not base64');
  return { data: read(Buffer.from(encoded, 'base64'), 'The data of the CloudEvent'), ...event };
}

function read(bytes: Buffer, what: string): unknown {
  const json = readPlainBody(bytes);
  if ('problem' in json) throw Malformed(what, json.problem);
  return json.value;
}
