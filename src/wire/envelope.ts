// The coordination message: an envelope around the body of a finding, an action, a request or a response.
import { z } from 'zod';
import { InvalidInput } from '../base/errors/errors.js';
import { agentName } from '../base/names.js';
import { validate } from '../base/validation/validate.js';
import { type Fields, isFields } from './values.js';

export const ENVELOPE_TYPES = ['finding', 'action', 'request', 'response'] as const;
export type EnvelopeType = (typeof ENVELOPE_TYPES)[number];

/** The fields around the body. `id` and `timestamp` are not stored. */
export const envelopeFields = {
  id: z.string().max(128).nullish(),
  timestamp: z.string().max(64).nullish(),
  source: z.strictObject({ agent: agentName, session: z.string().nullish() }),
};

/** No body that accepts an envelope has a field `source`. */
export const isEnvelope = (given: Fields): boolean => isFields(given.source);

/** `session`: the session in the path, if any. Throws INVALID_INPUT. */
export function openEnvelope(
  type: EnvelopeType,
  given: Fields,
  session: string | undefined,
): { readonly body: Fields; readonly agent: string } {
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

const isType = (name: string): boolean => (ENVELOPE_TYPES as readonly string[]).includes(name);
