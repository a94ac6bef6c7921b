// Identifies the caller of an HTTP request for the journal, per-caller limits and idempotency keys.

import type { z } from 'zod';
import { agentName, limitKey, taskId } from '../../base/names.js';
import { priorityInput } from '../../base/priority.js';
import type { Config } from '../../base/process/config.js';
import { extrasIn } from '../../base/telemetry/trace-extras.js';
import { validate } from '../../base/validation/validate.js';
import type { Principal } from '../../core/access/contract.js';
import { authorOf, isOnly, missingPermission, statedScope, tenantWithin } from '../../core/access/rules.js';
import { currentActor } from '../../core/journal/actor.js';
import { readChain } from '../../core/messaging/requests/chain.js';
import type { Origin } from '../../core/queue/task/origin.js';

/**
 * The caller's name in the journal. A `local` caller needs no credentials, because only this machine can connect. It
 * acts as the user who runs this process.
 */
export function actorOf({ kind, id }: Principal, config: Config): string {
  return kind === 'local' ? currentActor(config) : `${kind}:${id}`;
}

/** Unique per caller. Includes the kind, because a key id and a token subject may be equal. */
export const callerOf = ({ kind, id }: Principal): string => `${kind} ${id}`;

type Headers = Readonly<Record<string, string | string[] | undefined>>;

/** The agent that the header `muster-agent` names. The server checks that the caller may act for it. */
export function namedAgent({ 'muster-agent': agent }: Headers): string | undefined {
  return agent === undefined ? undefined : validate(agentName, agent, 'The muster-agent header');
}

/**
 * The origin of the tasks that this caller submits. An operator who acts for an agent uses its name, but remains a
 * person in the journal.
 */
export function originOf(call: { principal: Principal; traceparent: string; headers?: Headers }): Origin {
  const { principal, traceparent, headers = {} } = call;
  const agent = namedAgent(headers);
  const { 'muster-chain': chain, 'muster-priority': priority } = headers;
  const link = chain === undefined ? undefined : readChain(String(chain));
  const place = {
    traceparent,
    traceExtras: extrasIn(headers),
    ...link,
    ...workOf(principal, headers),
    ...(link?.untrusted !== undefined && { forTask: link.untrusted.via?.at(-1) }),
    ...(priority !== undefined && { priority: validate(priorityInput, priority, 'The muster-priority header') }),
  };
  if (principal.kind === 'local') return agent === undefined ? place : { ...place, author: agent, isAgent: true };
  const author = agent ?? authorOf(principal);
  // One subject may hold a token for each of several tenants.
  const caller = [callerOf(principal), ...(principal.scope?.tenants?.toSorted() ?? [])].join(' ');
  return {
    ...place,
    caller,
    sharesTaskKeys: true,
    author,
    isAgent: isOnly(principal, 'agent'),
    scope: principal.scope,
  };
}

/** What the headers say about the work for which an agent calls. A tenant's credentials always call for that tenant. */
function workOf(principal: Principal, headers: Headers): Pick<Origin, 'tenant' | 'payer'> {
  if (missingPermission(principal, 'agent') !== undefined) return {};
  const { scope } = principal;
  const read = <T>(schema: z.ZodType<T>, name: string): T | undefined =>
    headers[name] === undefined ? undefined : validate(schema, headers[name], `The ${name} header`);
  const named = read(limitKey, 'muster-tenant');
  const isKnown = named !== undefined || scope?.tenants?.length === 1;
  return {
    tenant: isKnown ? tenantWithin(scope, named, 'The muster-tenant header') : undefined,
    // Scoped credentials could otherwise spend the budget of a task outside their scope.
    payer: statedScope(scope) === undefined ? read(taskId, 'muster-payer') : undefined,
  };
}
