// An operator must be able to inspect and replay a dead task, a failed event or a malformed message. This file builds
// their dead letters. The body is the original message, byte for byte, plus the field `defaults` of its task. The reason,
// the error and the past attempts are in headers.

import { z } from 'zod';
import type { Bus, Delivery, HeaderValue, IncomingMessage, OutgoingMessage } from '../../../base/bus/port.js';
import { exchangeName, malformedKey, taskKey } from '../../../base/bus/topology.js';
import { type ErrorRecord, errorRecord, withoutStack } from '../../../base/errors/record.js';
import { compressionOf } from '../../../base/json/body.js';
import { PRIORITIES } from '../../../base/priority.js';
import type { Clock, Names } from '../../../base/time/clock.js';
import { addRefusalSpan } from '../../spans.js';
import { type PastAttempt, pastAttempt, type Task, type TaskReason } from '../../tasks/contract.js';
import { attemptsBegun } from '../../tasks/rules/attempt-count.js';
import { forwardedRequest } from '../replies/request.js';

type Headers = Record<string, HeaderValue>;

export interface DeadLetterMalformedDeps {
  readonly bus: Bus;
  readonly prefix: string;
  /** In bytes. Larger messages are rejected and dead-lettered by RabbitMQ, so their headers lack the error. */
  readonly maxPayload: number;
  /** The instance that could not decode the message. */
  readonly by: string;
  readonly clock: Clock;
  readonly names: Names;
}

/**
 * Moves a malformed message to a dead-letter queue, together with the error. `source` is the kind of queue it came
 * from, such as 'submit'. If RabbitMQ does not confirm the copy, rejects and leaves the delivery unsettled, so the
 * message is not lost.
 */
export async function deadLetterMalformed(
  deps: DeadLetterMalformedDeps,
  delivery: Delivery,
  source: string,
  error: unknown,
): Promise<void> {
  // A dead letter would store the erased data again.
  if (errorRecord(error).code === 'WORK_ERASED') return void delivery.ack();
  const { message } = delivery;
  addRefusalSpan(source, message, deps.clock.now(), error);
  if (message.body.length > deps.maxPayload) {
    delivery.reject();
    return;
  }
  try {
    await deps.bus.publish(malformedLetter(deps, message, source, error));
  } catch (thrown) {
    // RabbitMQ refused the copy (too large, for example), but it can still dead-letter the original.
    if ((thrown as { code?: unknown }).code !== 'MESSAGE_REFUSED') throw thrown;
    delivery.reject();
    return;
  }
  delivery.ack();
}

type LetterDeps = Omit<DeadLetterMalformedDeps, 'bus' | 'maxPayload'>;

type Received = Omit<IncomingMessage, 'queue' | 'redelivered'>;

/** The dead letter for a message that has caused this error. */
export function malformedLetter(deps: LetterDeps, message: Received, source: string, error: unknown) {
  const { code, message: text } = errorRecord(error);
  return letterOf(deps, message, source, {
    'x-muster-reason': 'malformed',
    'x-muster-error-code': cut(code, CODE_BYTES),
    'x-muster-error-message': cut(text, 2000),
    'x-muster-exchange': message.exchange,
    'x-muster-key': message.routingKey,
  });
}

/** The dead letter for a message that is no task. */
function letterOf(deps: LetterDeps, message: Received, source: string, about: Headers) {
  // As a property, because the header in which kombu declares it may not fit.
  const contentEncoding = compressionOf(message);
  const request = forwardedRequest(message);
  return {
    exchange: exchangeName(deps.prefix, 'dlx'),
    routingKey: malformedKey(source),
    body: message.body,
    ...(message.messageId === undefined ? {} : { messageId: message.messageId }),
    ...(message.correlationId === undefined ? {} : { correlationId: message.correlationId }),
    ...(request === undefined ? {} : { replyTo: message.replyTo }),
    ...(message.type === undefined ? {} : { type: message.type }),
    ...(message.contentType === undefined ? {} : { contentType: message.contentType }),
    ...(contentEncoding === undefined ? {} : { contentEncoding }),
    headers: {
      ...fitting(message.headers),
      ...request,
      'x-muster-letter': `aside-${deps.names.name(16)}`,
      'x-muster-died-at': new Date(deps.clock.now()).toISOString(),
      'x-muster-agent': deps.by,
      ...about,
    } as Headers,
  };
}

export interface DeadEvent {
  readonly subscription: string;
  readonly reason: TaskReason;
  readonly error: ErrorRecord;
  readonly attempts: number;
  readonly history: readonly PastAttempt[];
}

/** The dead letter of an event whose handler has failed permanently. */
export function deadEventMessage(deps: LetterDeps, message: IncomingMessage, dead: DeadEvent): OutgoingMessage {
  // A retry has passed through the delay ladder, and carries its original address and its history.
  const { 'x-muster-history': _, ...own } = message.headers;
  const headers = Object.fromEntries(Object.entries(own).filter(([name]) => !/^x-(first|last)-death-/.test(name)));
  const letter = letterOf(deps, { ...message, headers }, 'subscription', {
    'x-muster-subscription': dead.subscription,
    'x-muster-reason': dead.reason,
    'x-muster-error-code': cut(dead.error.code, CODE_BYTES),
    'x-muster-attempts': dead.attempts,
    'x-muster-exchange': own['x-muster-exchange'] ?? message.exchange,
    'x-muster-key': own['x-muster-key'] ?? message.routingKey,
  });
  addDetails(letter.headers, dead.error, dead.history);
  return letter;
}

/**
 * Counts the messages and consumers of a dead-letter queue. A busy queue may wrongly report 0 messages, so a zero is
 * verified by fetching and requeuing one message.
 */
export async function messagesIn(bus: Bus, queue: string): ReturnType<Bus['inspect']> {
  const state = await bus.inspect(queue);
  if (state === undefined || state.messages + state.consumers > 0) return state;
  const first = await bus.get(queue);
  first?.requeue();
  return { messages: first === undefined ? 0 : first.behind + 1, consumers: 0 };
}

export interface DeadTask {
  readonly task: Task;
  /** The message body as submitted or last edited. */
  readonly body: string;
  readonly history: readonly PastAttempt[];
  readonly death: number;
  /** The version of the agent that ran it last, if known. */
  readonly version?: string | undefined;
}

/** The total size of all headers. The bus rejects more than 8 KiB. */
const HEADER_BYTES = 8000;
/** Size limits of individual headers. The full values are stored with the task. */
const CODE_BYTES = 200;
const MESSAGE_BYTES = 2500;
const STACK_BYTES = 2000;
const HISTORY_BYTES = 3000;
const INNER_BYTES = 1000;
/** The overhead of a header in bytes, excluding its name and value. */
const PER_HEADER = 16;

/** Whether it is the dead letter of a task, and not a message that RabbitMQ or a reader has refused. */
export const isLetterOfTask = ({ headers }: Pick<IncomingMessage, 'headers'>): boolean => 'x-muster-death' in headers;

/** The id of the dead letter for a task's nth death. */
export const deadLetterIdOf = (task: string, death: number): string => `${task}:${death}`;

/** undefined: it is the id of a message without a task. */
export function parseDeadLetterId(id: string): { readonly task: string; readonly death: number } | undefined {
  const [, task, death] = /^(.+):(\d+)$/.exec(id) ?? [];
  return task === undefined ? undefined : { task, death: Number(death) };
}

/** The dead letter of a task, for the dead-letter queue of its capability. */
export function deadLetterMessage(prefix: string, { task, body, history, death, version }: DeadTask): OutgoingMessage {
  const priority = PRIORITIES.indexOf(task.priority) as 0 | 1 | 2 | 3;
  const error = task.error ?? { code: 'UNKNOWN', message: 'No error was recorded.' };
  const headers: Record<string, HeaderValue> = {
    ...(task.traceparent === undefined ? {} : { traceparent: task.traceparent }),
    'x-muster-letter': deadLetterIdOf(task.id, death),
    'x-muster-death': death,
    'x-muster-reason': task.reason ?? 'unknown',
    'x-muster-error-code': cut(error.code, CODE_BYTES),
    'x-muster-attempts': attemptsBegun(task),
    ...(task.agent === undefined ? {} : { 'x-muster-agent': task.agent }),
    ...(version === undefined ? {} : { 'x-muster-agent-version': cut(version, 64) }),
    'x-muster-submitted-at': task.submitted_at,
    'x-muster-died-at': task.finished_at ?? '',
    'x-muster-exchange': exchangeName(prefix, 'task'),
    'x-muster-key': taskKey(task.capability, priority),
  };
  addDetails(headers, error as ErrorRecord, history);
  return {
    exchange: exchangeName(prefix, 'dlx'),
    routingKey: taskKey(task.capability, priority),
    body: Buffer.from(withLevel(body, task)),
    messageId: task.id,
    correlationId: task.run,
    type: 'task',
    appId: 'muster',
    contentType: 'application/json',
    headers,
  };
}

/** In order of importance: each header gets the space that the previous ones left. */
function addDetails(headers: Headers, error: ErrorRecord, history: readonly PastAttempt[]): void {
  const add = (name: string, max: number, textWithin: (bytes: number) => string): void => {
    const text = textWithin(Math.max(0, Math.min(max, HEADER_BYTES - bytesOf(headers) - name.length - PER_HEADER)));
    if (text !== '') headers[name] = text;
  };
  add('x-muster-error-message', MESSAGE_BYTES, (bytes) => cut(error.message, bytes));
  add('x-muster-error-stack', STACK_BYTES, (bytes) => cut(error.stack ?? '', bytes));
  add('x-muster-error-inner', INNER_BYTES, (bytes) => innerErrorsOf(error, bytes));
  add('x-muster-history', HISTORY_BYTES, (bytes) => shortHistory(history, bytes));
}

/** More lenient than the contract, because a later version may add fields to an attempt. */
const histories = z.object(pastAttempt.shape).array();

/** The past attempts in the headers of a dead letter or a retried event, which any client may have set. */
export function historyIn({ 'x-muster-history': given = '[]' }: IncomingMessage['headers']): PastAttempt[] {
  try {
    return histories.safeParse(JSON.parse(String(given))).data ?? [];
  } catch {
    return [];
  }
}

/** The level is in the body, so that it outlasts the task's record, an export and an import. */
function withLevel(body: string, { defaults }: Task): string {
  return defaults === undefined ? body : JSON.stringify({ ...JSON.parse(body), defaults });
}

/** Truncates the message and stack of an error to their lengths in a dead letter. */
export function truncateError<E extends { readonly message: string; readonly stack?: string | undefined }>(
  error: E,
): E {
  const { message, stack } = error;
  const shorter = { message: cut(message, MESSAGE_BYTES), ...(stack && { stack: cut(stack, STACK_BYTES) }) };
  return { ...error, ...shorter };
}

/** The `cause` and `errors` of an error as JSON, or '' if it has none or they exceed `bytes`. */
export function innerErrorsOf(error: unknown, bytes = INNER_BYTES): string {
  const { cause, errors } = withoutStack(errorRecord(error));
  if (cause === undefined && errors === undefined) return '';
  const text = JSON.stringify({ cause, errors });
  return Buffer.byteLength(text) <= bytes ? text : '';
}

/** The past attempts as JSON, without stacks and with truncated messages. The oldest are dropped to fit `bytes`. */
export function shortHistory(history: readonly PastAttempt[], bytes: number): string {
  const kept: PastAttempt[] = [];
  let room = bytes - 2;
  for (const attempt of [...history].reverse()) {
    const { code, message } = attempt.error;
    const short = { ...attempt, error: { code: code.slice(0, 100), message: message.slice(0, 160) } };
    room -= Buffer.byteLength(JSON.stringify(short)) + 1;
    if (room < 0) break;
    kept.unshift(short);
  }
  return JSON.stringify(kept);
}

/** The original headers that fit the size budget. Unfiltered, they could use up the entire header limit. */
function fitting(headers: Delivery['message']['headers']): Record<string, string | number | boolean> {
  const kept: Record<string, string | number | boolean> = {};
  let room = 4000;
  for (const [name, value] of Object.entries(headers)) {
    room -= bytesOf({ [name]: value });
    if (room < 0) break;
    kept[name] = value;
  }
  return kept;
}

function bytesOf(headers: Readonly<Record<string, HeaderValue>>): number {
  return Object.entries(headers).reduce(
    (sum, [name, value]) =>
      sum + Buffer.byteLength(name) + (typeof value === 'string' ? Buffer.byteLength(value) : 8) + PER_HEADER,
    0,
  );
}

/** Truncates a string to at most `bytes` bytes of UTF-8 without splitting a character. */
function cut(text: string, bytes: number): string {
  if (Buffer.byteLength(text) <= bytes) return text;
  // Each UTF-16 unit takes at least one byte, so the rest of the string is irrelevant.
  const encoded = Buffer.from(text.slice(0, bytes + 1));
  let end = bytes;
  while (end > 0 && (encoded[end]! & 0xc0) === 0x80) end -= 1;
  return encoded.subarray(0, end).toString();
}
