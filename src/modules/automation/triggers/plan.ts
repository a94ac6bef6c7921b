// What a trigger does with an event: the work that its templates describe. Pure functions.

import { EVENT_NAMES } from '../../../app/catalog.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { limitKey, show } from '../../../base/names.js';
import { validate } from '../../../base/validation/validate.js';
import { tenantPassedOn } from '../../../core/queue/events/topics.js';
import { withKeysOf } from '../../../core/queue/tasks/confine.js';
import { isForeign, ownedBy } from '../../../core/queue/tasks/tenant-names.js';
import { type Expression, expressionsIn, fill, parseExpression, type Scope, textOf } from '../patterns/template.js';
import { type EventTrigger, type Plan, plannedTask, recipient } from './contract.js';
import { mismatch, type Path, pathsOfFilter } from './filter.js';

/** A verified webhook, or an event on a topic. */
export interface Arrival {
  /** The sender's id of the delivery. */
  readonly id?: string | undefined;
  /** The sender's event type, or the topic. */
  readonly type?: string | undefined;
  readonly event: unknown;
  /** The tenant whose work has published the event, or whose task it is about. */
  readonly tenant?: string | undefined;
}

export type Work = Exclude<Plan, { action: 'ignore' }>;
type Task = EventTrigger['task'];

const WHOLE_EVENT = '${event}';
const READABLE = /^(event(\..+)?|delivery(\.(id|type))?)$/;

export const isReadable = (expression: Expression | undefined): boolean =>
  expression?.paths.every((path) => READABLE.test(path.join('.'))) === true;

/** The values of a definition that are evaluated. */
export function templatesOf({ task, send }: EventTrigger): unknown[] {
  const { parameters = WHOLE_EVENT, labels, order_key, tenant, locks, limits, unique } = task;
  if (send !== undefined) return [tenant, { data: WHOLE_EVENT, ...send }];
  return [parameters, labels, order_key, tenant, locks, limits, unique?.key];
}

/** The paths in an event that the filter and the templates read. */
export function pathsRead(trigger: EventTrigger): Path[] {
  const ofTemplates = [...expressionsIn(templatesOf(trigger))].flatMap((text) => parseExpression(text)?.paths ?? []);
  return [...pathsOfFilter(trigger.when), ...ofTemplates].flatMap(([first, ...rest]) =>
    first === 'event' ? [rest] : [],
  );
}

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

const scopeOf = ({ id, type, event }: Arrival): Scope => ({ event, delivery: { id, type } });

/** The first template without a value. Unrelated events would share a name that lacks a part. */
const emptyIn = (template: string, scope: Scope): string | undefined =>
  [...expressionsIn(template)].map((text) => `\${${text}}`).find((one) => textOf(fill(one, scope)) === '');

function nameOf(template: string, field: string, scope: Scope): string {
  // An earlier version stored any text as the name of a lock.
  if (![...expressionsIn(template)].every((text) => isReadable(parseExpression(text)))) return template;
  const empty = emptyIn(template, scope);
  if (empty !== undefined) throw InvalidInput('The task', `${field}: the event has no value for ${show(empty)}`);
  return textOf(fill(template, scope));
}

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
  return mismatch(trigger.when, arrival.type, scopeOf(arrival));
}

/** Throws INVALID_INPUT if the templates yield an invalid task or recipient. */
export function workOf({ task: given, pattern, send }: EventTrigger, arrival: Arrival): Work {
  const scope = scopeOf(arrival);
  const task = withNames(given, (template, field) => nameOf(template, field, scope));
  const text = (template: string): string => textOf(fill(template, scope));
  const texts = (templates: Readonly<Record<string, string>>) =>
    Object.fromEntries(Object.entries(templates).map(([name, template]) => [name, text(template)]));
  if (send !== undefined) {
    const { data = WHOLE_EVENT, labels, ...names } = send;
    const to = {
      ...texts(names),
      ...(labels && { labels: texts(labels) }),
      ...(task.tenant && { tenant: task.tenant }),
      data: fill(data, scope),
    };
    return { action: 'send', send: validate(recipient, to, 'The recipient') };
  }
  const input = fill(task.parameters === undefined ? WHOLE_EVENT : task.parameters, scope);
  // A constant unique key asks for one task for all events, which therefore belongs to none of their tenants.
  const isSingleton = given.unique !== undefined && !given.unique.key.includes('${');
  const filled = {
    ...task,
    ...ownedBy(task.tenant ?? (isSingleton ? undefined : inheritedFrom(arrival))),
    parameters: pattern === undefined ? input : { pattern, input },
    ...(task.labels && { labels: texts(task.labels) }),
    ...(task.order_key && { order_key: text(task.order_key) }),
  };
  const planned = validate(plannedTask, filled, 'The task');
  if (planned.tenant === undefined) return { action: 'start', task: planned };
  const own = withKeysOf(planned.tenant, planned);
  // Unless a template names the tenant, the order key may be meant to match that of tasks from elsewhere.
  return { action: 'start', task: task.tenant === given.tenant ? { ...own, order_key: planned.order_key } : own };
}
