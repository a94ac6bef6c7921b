// Applies the aliases of src/base/wire/ to requests and responses. Operations see only the names of the core.

import { z } from 'zod';
import type { Instance } from '../../app/instance.js';
import { isRecord } from '../../base/is-record.js';
import { REQUEST_SCHEMAS, RESPONSE_SCHEMAS } from '../../base/validation/named-schemas.js';
import { validate } from '../../base/validation/validate.js';
import { STRICT_EVENTS, selectsStrict } from '../../base/wire/agent-events.js';
import { withResponseMessage } from '../../base/wire/envelope.js';
import { ACTING_AGENT, fromAliases, type Lookup, REQUEST_ALIASES } from '../../base/wire/requests.js';
import { RESPONSE_ALIASES, withAliases } from '../../base/wire/responses.js';
import { LeaseLost, TaskNotFound } from '../../core/queue/task/errors.js';
import { namedAgent } from './actor.js';
import type { Call, Route, RouteResponse } from './route.js';

type Sent = Pick<Call, 'body' | 'headers'>;

const strictHeader = z.enum(['true', 'false']).optional();

/** Rejects with INVALID_INPUT, or with the error of a lookup. */
export async function translateRequest(
  route: Route,
  { body, headers, params }: Sent & { readonly params: unknown },
  instance: Instance,
): Promise<Sent> {
  if (STRICT_EVENTS in headers) validate(strictHeader, headers[STRICT_EVENTS], `The ${STRICT_EVENTS} header`);
  const table = route.body && REQUEST_ALIASES[REQUEST_SCHEMAS.get(route.body)?.id ?? ''];
  if (table === undefined || !isRecord(body)) return { body, headers };
  const { session_id: session } = params as { readonly session_id?: string };
  const own = await fromAliases(table, route.body as z.ZodObject, body, lookupIn(instance), {
    actingAgent: namedAgent(headers),
    session,
  });
  return { body: own.body, headers: { ...headers, [ACTING_AGENT]: own.actingAgent } };
}

/** `sent`: the request, with its body as it was written. */
export function translateResponse({ responses }: Route, response: RouteResponse, sent: Sent): RouteResponse {
  const schema = responses[response.status]?.schema;
  const { body } = response;
  if (schema === undefined || !isRecord(body)) return response;
  const name = RESPONSE_SCHEMAS.get(schema)?.id ?? '';
  const isStrict = selectsStrict(sent.headers);
  if (name === 'AgentResponse') return { ...response, body: withResponseMessage(sent.body, body, isStrict) };
  const table = RESPONSE_ALIASES[name];
  return table === undefined ? response : { ...response, body: withAliases(table, body, isStrict) };
}

const lookupIn = (instance: Instance): Lookup => ({
  async attempt(id) {
    const { tasks } = instance.ports;
    const task = await tasks.find(id);
    if (task === undefined) throw TaskNotFound(id);
    // The operation checks that the caller is the agent of this attempt.
    const token = task.agent === undefined ? undefined : await tasks.token(id, task.agent);
    if (token === undefined) throw LeaseLost(id);
    return { capability: task.capability, token };
  },
});
