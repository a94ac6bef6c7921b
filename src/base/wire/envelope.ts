// The coordination message: an envelope around the body of a finding, an action, a request or a response.

import { z } from 'zod';
import { InvalidInput } from '../errors/errors.js';
import { isRecord } from '../is-record.js';
import { agentName } from '../names.js';
import { validate } from '../validation/validate.js';
import type { Fields } from './values.js';

export const ENVELOPE_TYPES = ['finding', 'action', 'request', 'response'] as const;
export type EnvelopeType = (typeof ENVELOPE_TYPES)[number];

/** The fields around the body. Only a thread stores `id` and `timestamp`. */
export const envelopeFields = {
  id: z.string().max(128).nullish(),
  timestamp: z.string().max(64).nullish(),
  source: z.strictObject({ agent: agentName, session: z.string().nullish() }),
};

/** No body that accepts an envelope has a field `source`. */
export const isEnvelope = (given: Fields): boolean => isRecord(given.source);

/** What a route takes: the body of one type, or 'any' whole message. */
export type EnvelopeUse = EnvelopeType | 'any';

interface Opened {
  readonly body: Fields;
  readonly agent: string;
}

/** `session`: the session in the path, if any. Throws INVALID_INPUT. */
export const openEnvelope = (use: EnvelopeUse, given: Fields, session: string | undefined): Opened =>
  use === 'any' ? asThreadMessage(given) : bodyOf(use, given, session);

/** The thread stores the message as it was written. */
function asThreadMessage({ thread_id, to_agent_id, ...message }: Fields): Opened {
  const { type } = validate(z.object({ type: z.enum(ENVELOPE_TYPES) }), message, 'The message');
  const { agent } = bodyOf(type, message, undefined);
  const thread = thread_id ?? (message.source as Fields).session;
  if (thread == null) throw InvalidInput('The message', 'name its thread in thread_id or source.session');
  return { body: { thread, to: to_agent_id, type, text: JSON.stringify(message) }, agent };
}

function bodyOf(type: EnvelopeType, given: Fields, session: string | undefined): Opened {
  const envelope = z.strictObject({
    ...envelopeFields,
    type: z.literal(type, { error: `this route takes the type '${type}'` }),
    [type]: z.looseObject({}),
  });
  // A model with all four bodies writes the unused ones as null.
  const used = Object.entries(given).filter(([name, value]) => value !== null || !isType(name));
  validate(envelope, Object.fromEntries(used), 'The message');
  const source = given.source as z.output<typeof envelopeFields.source>;
  if (session !== undefined && (source.session ?? session) !== session)
    throw InvalidInput('The message', `source.session: it differs from the session in the path, '${session}'`);
  return { body: given[type] as Fields, agent: source.agent };
}

/** A request with `to` is answered by a coordination message. One with `target` gets a response event. */
const isExchange = (sent: unknown): sent is Fields & { readonly source: Fields } =>
  isRecord(sent) && isEnvelope(sent) && sent.type === 'request' && isRecord(sent.request) && sent.request.to != null;

/** Makes the translated body of such a request an event, whose failure is a response too. */
export function asRequestEvent(sent: Fields, body: Fields): Fields {
  if (!isExchange(sent)) return body;
  if (typeof sent.id === 'string' && !/^[!-~]+$/.test(sent.id))
    throw InvalidInput('The message', 'id: the id of a request must be printable ASCII without spaces');
  const { target: target_agent, ...rest } = body;
  return { event_type: 'agent_request', event_id: sent.id, source_agent: sent.source.agent, target_agent, ...rest };
}

/** Adds the coordination message to the event that responds to such a request. The strict form is only that message. */
export function withResponseMessage(sent: unknown, event: Fields, isStrict: boolean): Fields {
  if (!isExchange(sent) || event.event_type !== 'agent_response') return event;
  const { request_id, status, result = null, error } = event;
  const message = {
    id: event.event_id,
    timestamp: event.created_at,
    source: { agent: event.source_agent, session: sent.source.session ?? null },
    type: 'response',
    response:
      status === 'success'
        ? { request_id, status, result }
        : { request_id, status: 'failure', result: result ?? { error } },
  };
  // The caller must still learn that the result is untrusted.
  return isStrict ? { ...message, untrusted: event.untrusted ?? undefined } : { ...event, ...message };
}

const isType = (name: string): boolean => (ENVELOPE_TYPES as readonly string[]).includes(name);
