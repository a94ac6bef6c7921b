// What a trigger does with an event: its filter, and the work that its templates describe. Pure functions.
import { InvalidInput } from '../../base/errors/errors.js';
import { canonical } from '../../base/json/digest.js';
import { show } from '../../base/names.js';
import { validate } from '../../base/validation/validate.js';
import {
  CONDITION,
  expressionsIn,
  fill,
  holds,
  parseExpression,
  type Scope,
  textOf,
  valueAt,
} from '../patterns/template.js';
import { TRUTH } from '../patterns/truth.js';
import { scheduledTask } from '../schedules/contract.js';
import { type EventTrigger, type Plan, recipient } from './contract.js';

/** A verified webhook, or an event on a topic. */
export interface Arrival {
  /** The sender's id of the delivery. */
  readonly id?: string | undefined;
  /** GitHub's event name, the `type` of a standard webhook, or the topic. */
  readonly type?: string | undefined;
  readonly event: unknown;
}

const WHOLE_EVENT = '${event}';
const READABLE = /^(event(\..+)?|delivery(\.(id|type))?)$/;

/** Throws INVALID_INPUT for a template that cannot be evaluated. */
export function checkTemplates({ when: { match }, task, send }: EventTrigger): void {
  const condition = typeof match === 'string' ? match : undefined;
  if (condition !== undefined && !CONDITION.test(condition))
    throw InvalidInput(
      'The trigger',
      `when.match: a condition needs a template and no other text, as in \${event.action == 'opened'}; to require several values, use an object`,
    );
  if (typeof match === 'object' && [...expressionsIn([Object.keys(match), match])].length > 0)
    throw InvalidInput('The trigger', 'when.match: an object holds paths and values; use a string for a template');
  for (const text of expressionsIn([condition, task.parameters, task.labels, task.order_key, send])) {
    if (parseExpression(text)?.paths.every((path) => READABLE.test(path.join('.'))) === true) continue;
    throw InvalidInput(
      'The trigger',
      `the template ${show(`\${${text}}`)} must read event, delivery.type or delivery.id, as in \${event.action}`,
    );
  }
}

/** Throws INVALID_INPUT if the templates yield an invalid task or recipient. */
export function planOf({ when, task, pattern, send }: EventTrigger, { id, type, event }: Arrival): Plan {
  const scope = { event, delivery: { id, type } };
  const reason = typeMismatch(when, type) ?? mismatch(when.match, scope);
  if (reason !== undefined) return { action: 'ignore', reason };
  const text = (template: string): string => textOf(fill(template, scope));
  const texts = (templates: Readonly<Record<string, string>>) =>
    Object.fromEntries(Object.entries(templates).map(([name, template]) => [name, text(template)]));
  if (send !== undefined) {
    const { data = WHOLE_EVENT, labels, ...names } = send;
    const to = { ...texts(names), ...(labels && { labels: texts(labels) }), data: fill(data, scope) };
    return { action: 'send', send: validate(recipient, to, 'The recipient') };
  }
  const input = fill(task.parameters === undefined ? WHOLE_EVENT : task.parameters, scope);
  const filled = {
    ...task,
    parameters: pattern === undefined ? input : { pattern, input },
    ...(task.labels && { labels: texts(task.labels) }),
    ...(task.order_key && { order_key: text(task.order_key) }),
  };
  return { action: 'start', task: validate(scheduledTask, filled, 'The task') };
}

function typeMismatch(when: EventTrigger['when'], type: string | undefined): string | undefined {
  if (!('webhook' in when)) return undefined;
  if (when.webhook === 'github' && type === 'ping') return "it is GitHub's ping";
  if (when.types === undefined || (type !== undefined && when.types.includes(type))) return undefined;
  return `its type is ${type === undefined ? 'missing' : show(type)}, not ${when.types.join(' or ')}`;
}

/** The reason never includes a value of the event, since viewers read it. */
function mismatch(match: EventTrigger['when']['match'], scope: Scope): string | undefined {
  if (typeof match === 'string') return holds(match, scope, TRUTH) ? undefined : `${match} is false`;
  for (const [path, wanted] of Object.entries(match ?? {})) {
    const found = valueAt(scope.event, path.split('.')) ?? null;
    const choices = [wanted].flat();
    if (!choices.some((choice) => choice === found)) return `${path} is not ${choices.map(canonical).join(' or ')}`;
  }
  return undefined;
}
