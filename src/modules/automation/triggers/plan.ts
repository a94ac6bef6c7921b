// What a trigger does with an event: the work that its templates describe. Pure functions.

import { EVENT_NAMES } from '../../../app/catalog.js';
import { isGarbled } from '../../../base/bus/codec.js';
import { PROPERTIES, ROUNDED } from '../../../base/bus/original.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { limitKey, show } from '../../../base/names.js';
import { mapValues } from '../../../base/objects.js';
import { closest } from '../../../base/validation/closest.js';
import { validate } from '../../../base/validation/validate.js';
import { tenantPassedOn } from '../../../core/messaging/events/topics.js';
import { withKeysOf } from '../../../core/queue/submit/confine.js';
import { isForeign, ownedBy } from '../../../core/queue/submit/tenant-names.js';
import {
  type Expression,
  expressionsIn,
  fill,
  parseExpression,
  type Scope,
  textOf,
  valueAt,
} from '../patterns/template.js';
import { timesOfCeleryTask } from './celery.js';
import { cloudEventOf, requireCloudEvent } from './cloud-event.js';
import { type EventTrigger, type Plan, type QueueMessage, recipient, timedTask } from './contract.js';
import { mismatch, type Path, pathsOfFilter } from './filter.js';
import { keepsUnmatched } from './rules.js';

/** A verified webhook, an event on a topic, or a message in a queue. */
export interface Arrival {
  /** The sender's id of the delivery. */
  readonly id?: string | undefined;
  /** The sender's event type, the topic, or the routing key. */
  readonly type?: string | undefined;
  readonly event: unknown;
  readonly message?: QueueMessage | undefined;
  /** The tenant whose work has published the event, or whose task it is about. */
  readonly tenant?: string | undefined;
}

export type Work = Exclude<Plan, { action: 'ignore' }>;
type Task = EventTrigger['task'];

const WHOLE_EVENT = '${event}';
const READABLE = /^(event(\..+)?|delivery(\.(id|type))?)$/;

const OF_MESSAGE = new RegExp(
  `^delivery\\.(exchange|routing_key|(headers|cloudevent)(\\..+)?|properties(\\.(${Object.keys(PROPERTIES).join('|')}))?)$`,
);

/** `when`: the condition of its trigger. Only a message in a queue has headers and properties. */
export const isReadable = (expression: Expression | undefined, when?: EventTrigger['when']): boolean =>
  expression?.paths.every((path) => {
    const text = path.join('.');
    return READABLE.test(text) || ((when === undefined || 'queue' in when) && OF_MESSAGE.test(text));
  }) === true;

/** What a template or condition of this trigger may read. */
export const readableIn = (when: EventTrigger['when']): string =>
  'queue' in when
    ? 'event, delivery.id, delivery.routing_key, delivery.exchange, delivery.headers.NAME, delivery.cloudevent or a property such as delivery.properties.correlation_id'
    : 'event, delivery.type or delivery.id';

/** The values of a definition that are evaluated. */
export function templatesOf({ when, task, send }: EventTrigger): unknown[] {
  const id = 'queue' in when ? when.id : undefined;
  const { parameters = WHOLE_EVENT, priority, labels, order_key, tenant, locks, limits, unique } = task;
  if (send !== undefined) return [id, tenant, { data: WHOLE_EVENT, ...send }];
  return [id, parameters, priority, labels, order_key, tenant, locks, limits, unique?.key];
}

function allPathsRead(trigger: EventTrigger): Path[] {
  const expressions = [...expressionsIn([templatesOf(trigger), trigger.reply])];
  return [...pathsOfFilter(trigger.when), ...expressions.flatMap((text) => parseExpression(text)?.paths ?? [])];
}

/** The paths in an event that the filter and the templates read. */
export const pathsRead = (trigger: EventTrigger): Path[] =>
  allPathsRead(trigger).flatMap(([first, ...rest]) => (first === 'event' ? [rest] : []));

/** Replaces the strings that name a tenant, a lock, a limit or a unique key. */
export function withNames(task: Task, nameOf: (template: string, field: string) => string): Task {
  const { tenant, locks, limits, unique } = task;
  const limitOf = (limit: NonNullable<typeof limits>[number]) =>
    typeof limit === 'string' ? nameOf(limit, 'limits') : { ...limit, key: nameOf(limit.key, 'limits') };
  return {
    ...task,
    ...(tenant && { tenant: nameOf(tenant, 'tenant') }),
    ...(locks && { locks: [...new Set(locks.map((lock) => nameOf(lock, 'locks')))] }),
    ...(limits && { limits: limits.map(limitOf) }),
    ...(unique && { unique: { ...unique, key: nameOf(unique.key, 'unique.key') } }),
  };
}

export function scopeOf({ id, type, event, message }: Arrival): Scope {
  if (message === undefined) return { event, delivery: { id, type } };
  // A path cannot spell a name such as 'cloudEvents:id'.
  const headers = Object.entries(message.headers).map(([name, value]) => [name.replace(/[^\w-]/g, '_'), value]);
  const cloudevent = cloudEventOf(event, message);
  return {
    event,
    delivery: { id, type, ...message, headers: Object.fromEntries(headers), ...(cloudevent && { cloudevent }) },
  };
}

/** The first template without a value. Unrelated events would share a name that lacks a part. */
const emptyIn = (template: string, scope: Scope): string | undefined =>
  [...expressionsIn(template)]
    .map((text) => `\${${text}}`)
    .find((one) => textOf(fill(one, scope)) === '' || isRounded(one, scope));

const isRounded = (template: string, scope: Scope): boolean =>
  template.includes('delivery') && textOf(fill(template, scope)).includes(ROUNDED);

/** A hint at the field that the first missing segment of a template's path resembles. */
function nearestField(template: string, scope: Scope): string {
  const [path = []] = parseExpression([...expressionsIn(template)][0]!)!.paths;
  const missing = path.findIndex((_, i) => valueAt(scope, path.slice(0, i + 1)) === undefined);
  const meant =
    missing < 0 ? undefined : closest(path[missing]!, Object.keys(Object(valueAt(scope, path.slice(0, missing)))));
  return meant === undefined ? '' : ` (did you mean '${meant}'?)`;
}

export function nameOf(template: string, field: string, scope: Scope): string {
  // Version 0.1 stored any text as the name of a lock.
  if (![...expressionsIn(template)].every((text) => isReadable(parseExpression(text)))) return template;
  const empty = emptyIn(template, scope);
  if (empty !== undefined) throw noValue(field, empty, scope);
  return textOf(fill(template, scope));
}

function noValue(field: string, template: string, scope: Scope, next = ''): Error {
  const why = isRounded(template, scope)
    ? `${show(template)} has an integer above 2^53, which cannot be read exactly; publish it as a string`
    : `the event has no value for ${show(template)}${nearestField(template, scope)}${next}`;
  return InvalidInput('The task', `${field}: ${why}`);
}

/** The names of a message's properties are checked when the trigger is set, so they cannot be misspelled. */
function isAbsent(path: Path, scope: Scope): boolean {
  if (path[0] === 'delivery' && path[1] !== 'headers' && path[1] !== 'cloudevent') return false;
  return valueAt(scope, path) === undefined;
}

/** Throws INVALID_INPUT if a template reads a field that the delivery lacks, since the path may be misspelled. */
export function requireValues(templates: unknown, field: string, scope: Scope): void {
  for (const text of expressionsIn(templates)) {
    const { paths, fallback, compared, not } = parseExpression(text)!;
    const isMissing =
      !not &&
      (fallback ?? compared) === undefined &&
      paths.every((path) => path[0] !== 'outcome' && isAbsent(path, scope));
    const template = `\${${text}}`;
    if (isMissing || isRounded(template, scope))
      throw noValue(field, template, scope, `; if the field is optional, write \${${text} ?? null}`);
  }
}

/** A message with its id: the value of `when.id`, or else its `message_id`. It has none if that is missing or binary. */
export function identified({ when }: EventTrigger, arrival: Arrival): Arrival {
  const given = { ...arrival, id: usableId(textOf(arrival.message?.properties.message_id)) };
  if (!('queue' in when) || when.id === undefined) return given;
  const scope = scopeOf(given);
  return { ...arrival, id: emptyIn(when.id, scope) === undefined ? usableId(textOf(fill(when.id, scope))) : undefined };
}

const usableId = (id: string): string | undefined => (id === '' || isGarbled(id) ? undefined : id);

/** Deliveries with the same key must become work in their order. Without an order key, all have the same. */
export const orderKeyOf = ({ task }: EventTrigger, arrival: Arrival): string =>
  textOf(fill(task.order_key ?? (task.unique?.replace === true ? task.unique.key : undefined), scopeOf(arrival)));

const inheritedFrom = ({ type, tenant }: Arrival): string | undefined =>
  tenantPassedOn({ event: type, tenant }, EVENT_NAMES);

/** The tenant that a delivery belongs to, even if its work is invalid for another reason. */
export function tenantOf({ task: { tenant } }: EventTrigger, arrival: Arrival): string | undefined {
  const scope = scopeOf(arrival);
  if (tenant === undefined || emptyIn(tenant, scope) !== undefined) return inheritedFrom(arrival);
  return limitKey.safeParse(textOf(fill(tenant, scope))).data;
}

export function reasonToIgnore(trigger: EventTrigger, arrival: Arrival): string | undefined {
  // Before the filter, whose reason quotes the event.
  if (isForeign({ tenant: tenantOf(trigger, arrival) }, arrival)) return 'it belongs to another tenant';
  const reason = mismatch(trigger.when, arrival.type, scopeOf(arrival));
  if (reason === undefined || !keepsUnmatched(trigger)) return reason;
  return `${reason}, so it becomes a dead letter; set when.unmatched to 'drop' to discard such messages`;
}

/**
 * A template without a value leaves the priority to the message. RabbitMQ treats no priority as 0, its lowest, so no
 * AMQP priority ranks below the default.
 */
function priorityOf({ priority }: Task, scope: Scope, message: QueueMessage | undefined): unknown {
  const stated = fill(priority, scope);
  if (stated) return stated;
  const ofMessage = Number(message?.properties.priority);
  if (ofMessage >= 9) return 'P0';
  return ofMessage >= 5 ? 'P1' : undefined;
}

/** Throws INVALID_INPUT if the templates yield an invalid task or recipient. */
export function workOf(trigger: EventTrigger, arrival: Arrival): Work {
  const { when, task: given, pattern, send } = trigger;
  if (
    arrival.message !== undefined &&
    allPathsRead(trigger).some((path) => path.join('.').startsWith('delivery.cloudevent'))
  )
    requireCloudEvent(arrival.event, arrival.message);
  if ('queue' in when && when.id !== undefined && arrival.id === undefined)
    throw InvalidInput('The message', `it has no UTF-8 value for when.id, ${show(when.id)}`);
  const times = timesOfCeleryTask(arrival.event, arrival.message);
  const scope = scopeOf(arrival);
  const task = withNames(given, (template, field) => nameOf(template, field, scope));
  const text = (template: string): string => textOf(fill(template, scope));
  const texts = (templates: Readonly<Record<string, string>>) => mapValues(templates, (template) => text(template));
  if (send !== undefined) {
    if (Object.keys(times).length > 0)
      throw InvalidInput(
        'The message',
        'its Celery task has an eta or expires, which a trigger with `send` cannot apply',
      );
    const { data = WHOLE_EVENT, labels, ...names } = send;
    requireValues([data, labels], 'send', scope);
    const to = {
      ...mapValues(names, (name, field) => nameOf(name, field, scope)),
      ...(labels && { labels: texts(labels) }),
      ...(task.tenant && { tenant: task.tenant }),
      data: fill(data, scope),
    };
    return { action: 'send', send: validate(recipient, to, 'The recipient') };
  }
  requireValues(task.parameters, 'parameters', scope);
  requireValues(task.labels, 'labels', scope);
  const input = fill(task.parameters === undefined ? WHOLE_EVENT : task.parameters, scope);
  // A constant unique key asks for one task for all events, which therefore belongs to none of their tenants.
  const isSingleton = given.unique !== undefined && !given.unique.key.includes('${');
  const priority = priorityOf(given, scope, arrival.message);
  const { priority: _, ...options } = task;
  const filled = {
    ...options,
    ...(priority !== undefined && { priority }),
    ...times,
    ...ownedBy(task.tenant ?? (isSingleton ? undefined : inheritedFrom(arrival))),
    parameters: pattern === undefined ? input : { pattern, input },
    ...(task.labels && { labels: texts(task.labels) }),
    ...(task.order_key && { order_key: nameOf(task.order_key, 'order_key', scope) }),
  };
  const planned = validate(timedTask, filled, 'The task');
  if (planned.tenant === undefined) return { action: 'start', task: planned };
  const own = withKeysOf(planned.tenant, planned);
  // Unless a template names the tenant, the order key may be meant to match that of tasks from elsewhere.
  return { action: 'start', task: task.tenant === given.tenant ? { ...own, order_key: planned.order_key } : own };
}
