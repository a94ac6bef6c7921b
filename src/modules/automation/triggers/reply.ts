// The reply that a trigger owes for a delivery: where it goes, and how its template becomes a body. The replies of all
// entrances have one sender, in core/queue/replies/.
import { isGarbled } from '../../../base/bus/codec.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { shortString } from '../../../base/names.js';
import { validate } from '../../../base/validation/validate.js';
import { requireDestination } from '../../../core/queue/replies/destinations.js';
import { oweRefusal, refusalOf } from '../../../core/queue/replies/owe.js';
import { grantedRequest, type ReplyRequest } from '../../../core/queue/replies/request.js';
import type { RenderReply } from '../../../core/queue/replies/sender.js';
import { expressionsIn, fill, parseExpression, type Scope, textOf, valueAt } from '../patterns/template.js';
import { isJsonType } from './body.js';
import type { EventTrigger } from './contract.js';
import { type Arrival, nameOf, requireValues, scopeOf } from './plan.js';
import type { TriggerHost } from './ports.js';

type Traced = Arrival & { readonly traceparent?: string | undefined };

/** Redis keeps the request with its task, and as the name of an entry in the outbox of replies. */
const MAX_REQUEST_BYTES = 16_384;

/** undefined: no reply is wanted. Rejects with INVALID_INPUT if none could be sent. */
export async function replyFor(
  instance: TriggerHost,
  { reply }: EventTrigger,
  arrival: Traced,
): Promise<ReplyRequest | undefined> {
  if (reply === undefined) return undefined;
  const { to, correlation_id: correlation, body, content_type: contentType } = reply;
  const scope = scopeOf(arrival);
  const properties = arrival.message?.properties;
  const named = to === undefined ? textOf(properties?.reply_to) : nameOf(to, 'reply.to', scope);
  if (named === '') return undefined;
  const destination = validate(shortString, named, 'The destination of the reply');
  await requireDestination(instance, destination);
  requireValues(body, 'reply.body', scope);
  const ids = [fill(correlation, scope), properties?.correlation_id, arrival.id].map(textOf);
  const request = grantedRequest(destination, {
    correlationId: ids.find((id) => id !== '' && !isGarbled(id) && Buffer.byteLength(id) <= 255),
    traceparent: arrival.traceparent,
    format: body === undefined ? undefined : { body, contentType, values: valuesRead(body, scope) },
  });
  if (Buffer.byteLength(JSON.stringify(request)) <= MAX_REQUEST_BYTES) return request;
  throw InvalidInput(
    'The reply',
    `reply.body and the values that it reads have more than ${MAX_REQUEST_BYTES} bytes; let the handler return them`,
  );
}

/** Tells the sender that its delivery starts no work. Does nothing if no reply is wanted, or none could be sent. */
export async function refuseDelivery(
  instance: TriggerHost,
  trigger: EventTrigger,
  arrival: Traced,
  error: MusterError,
): Promise<void> {
  const request = await replyFor(instance, trigger, arrival).catch((problem) => {
    if (!(problem instanceof MusterError) || problem.code !== 'INVALID_INPUT') throw problem;
  });
  if (request) await oweRefusal(instance.ports.tasks, request, refusalOf(arrival.id?.slice(0, 255), error));
}

const pathsIn = (template: unknown) => [...expressionsIn(template)].flatMap((text) => parseExpression(text)!.paths);

/** By path, because the rest of the delivery may be large. */
const valuesRead = (template: unknown, scope: Scope): Scope =>
  Object.fromEntries(
    pathsIn(template).flatMap((path) => (path[0] === 'outcome' ? [] : [[path.join('.'), valueAt(scope, path)]])),
  );

/** The inverse of valuesRead(). Longer paths come first, so that a value that was read whole replaces its parts. */
function scopeFrom(values: Scope): Scope {
  const scope: Record<string, unknown> = Object.create(null);
  for (const name of Object.keys(values).sort((a, b) => b.length - a.length)) {
    const path = name.split('.');
    let parent = scope;
    for (const field of path.slice(0, -1)) {
      parent[field] ??= Object.create(null);
      parent = parent[field] as typeof scope;
    }
    parent[path.at(-1)!] = values[name];
  }
  return scope;
}

/** XML 1.0 cannot hold these, not even as references. */
const NOT_XML = /[^\t\n\r\P{Cc}]|[\ufffe\uffff]/gu;

const escapeXml = (text: string): string =>
  text.replace(NOT_XML, '\ufffd').replace(/[&<>"']/g, (one) => `&#${one.charCodeAt(0)};`);

export const renderReply: RenderReply = ({ body, contentType = 'application/json', values }, outcome) => {
  const scope = { ...scopeFrom(values), outcome };
  if (isJsonType(contentType)) return { body: JSON.stringify(fill(body, scope)), contentType };
  // A template that stands alone is the whole document.
  const isMarkup = typeof body === 'string' && /xml/i.test(contentType) && body.includes('<');
  const text = isMarkup
    ? body.replace(/\$\{[^}]*\}/g, (part) => escapeXml(textOf(fill(part, scope))))
    : textOf(fill(body, scope));
  return { body: text, contentType };
};
