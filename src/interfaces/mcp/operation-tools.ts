// Creates MCP tools from operations, so that a model can be given any operation of the HTTP API or CLI.

import { z } from 'zod';
import type { Client } from '../../app/client/client.js';
import { storeReader } from '../../app/stores.js';
import { tenantReader } from '../../app/tenant-reader.js';
import { InvalidConfig } from '../../base/errors/errors.js';
import { Forbidden } from '../../base/errors/http-errors.js';
import { MusterError } from '../../base/errors/muster-error.js';
import { isRecord } from '../../base/is-record.js';
import { newTraceparent } from '../../base/telemetry/tracing.js';
import { unknownName } from '../../base/validation/closest.js';
import { validate } from '../../base/validation/validate.js';
import { LOCAL } from '../../core/access/authenticator.js';
import { highestRole } from '../../core/access/contract.js';
import { chainOf } from '../../core/messaging/requests/chain.js';
import { requireOwnership } from '../api/ownership.js';
import type { Call, Route } from '../api/route.js';
import { OF_EVENT } from '../api/routes/requests.js';
import { ROUTES } from '../api/routes.js';
import { FEATURES, operationsOf } from '../operations/catalog.js';
import { checked, type Operation, perform, type StoreQuery } from '../operations/operation.js';
import { SHARED_BY_AGENTS } from '../operations/scoping.js';
import { authorizeMarked, markOfRead, markShownIn } from '../operations/untrusted.js';
import { requirePermission } from './access.js';
import { MAX_WAIT_S, type Tool } from './tools.js';

/** The routes that are not feature operations but do not depend on HTTP, each with the name of its timeout field. */
const WAITING_ROUTES: Readonly<Record<string, string>> = {
  taskResult: 'wait',
  runResult: 'wait',
  askAgent: 'timeout_seconds',
};

type UsedByWaitingRoutes = 'params' | 'query' | 'body' | 'headers' | 'principal' | 'traceparent' | 'client' | 'signal';

/** This process delivers no callbacks, and a model cannot name another sender in a request event. */
const OMITTED: readonly string[] = ['callback_url', 'event_type', ...OF_EVENT];

/** The tools `muster.<id>` of these operations. Throws INVALID_CONFIG for an unknown id. */
export function operationTools(client: Client, ids: readonly string[]): readonly Tool[] {
  if (ids.length === 0) return [];
  const all = new Map(FEATURES.flatMap(operationsOf).map((operation) => [operation.id, operation]));
  return ids.map((id) => {
    const operation = all.get(id);
    if (operation !== undefined) return marking(client, operation, toolOf(client, operation));
    const route = ROUTES.find((each) => each.id === id);
    if (route !== undefined && id in WAITING_ROUTES)
      return marking(client, route, toolOfRoute(route, WAITING_ROUTES[id]!));
    const why =
      route === undefined
        ? unknownName(id, [...all.keys(), ...Object.keys(WAITING_ROUTES)])
        : `'${id}' works only over HTTP and cannot be a tool; remove it`;
    throw InvalidConfig(`MUSTER_MCP_OPERATIONS: ${why}`);
  });
}

/** The tool refuses an operator action to a marked model, and marks its tasks before it returns untrusted data. */
function marking(client: Client, declared: Pick<Route, 'id' | 'role'>, tool: Tool): Tool {
  return {
    ...tool,
    async run(agent, given, ...call) {
      authorizeMarked(declared, agent.untrusted);
      const answer = await tool.run(agent, given, ...call).catch(async (error) => {
        if (error instanceof MusterError) await agent.client().callerContext.read(markShownIn(error.details));
        throw error;
      });
      const stores = tenantReader(storeReader(client.instance), client.callerContext);
      const mark = tool.readOnly ? await markOfRead(stores, given, answer) : markShownIn(answer, given);
      await agent.client().callerContext.read(mark);
      return answer;
    },
  };
}

const isSharedByAgents = (operation: Operation | StoreQuery): boolean =>
  operation.id !== 'subscribe' &&
  operation.scope === undefined &&
  FEATURES.some((feature) => SHARED_BY_AGENTS.has(feature.tag) && operationsOf(feature).includes(operation));

function toolOf(client: Client, operation: Operation | StoreQuery): Tool {
  const { id, summary, description, params, input } = operation;
  const shape = { ...(input as z.ZodObject | undefined)?.shape, ...params?.shape };
  return {
    name: `muster.${id}`,
    description: description === undefined ? summary : `${summary}. ${description}`,
    // Validated by the operation's own schemas, which may have constraints across fields.
    input: z.looseObject(shape),
    checksInput: true,
    needsBroker: operation.needs === 'client',
    readOnly: operation.path.startsWith('GET '),
    async run(agent, given: Readonly<Record<string, unknown>>, signal, principal) {
      const own = checked(operation, given, 'The input') as never;
      if (principal !== undefined) {
        requirePermission(principal, `'${id}'`, operation.role, {
          agent: operation.ofAgent?.(own),
          offers: operation.offers?.(own),
        });
        // Unlike the API, this server does not restrict an operation to a scope.
        if (principal.scope !== undefined && !isSharedByAgents(operation))
          throw Forbidden(`'${id}'`, "it can reach the tasks of other agents, so it needs a key with --only '*'");
        await requireOwnership(operation, principal, client.instance.ports, own);
      }
      const origin = agent.origin();
      const caller = { client: agent.client(), actor: agent.id, signal, ...(origin.untrusted && { origin }) };
      const role = principal && highestRole(principal.roles);
      const answer =
        operation.needs === 'stores'
          ? await operation.run(tenantReader({ ...storeReader(client.instance), role }, client.callerContext), own)
          : await perform(operation, caller, own);
      if (operation.output === undefined) return { done: true };
      return isRecord(answer) ? answer : { answer };
    },
  };
}

/** `waitField` is capped below the timeout of MCP clients. */
function toolOfRoute({ id, method, summary, params, query, body, handle }: Route, waitField: string): Tool {
  const fields = { ...query?.shape, ...(body as z.ZodObject | undefined)?.shape, ...params?.shape };
  const shape = Object.fromEntries(Object.entries(fields).filter(([field]) => !OMITTED.includes(field)));
  const seconds = z.number().min(0).max(MAX_WAIT_S).default(10).meta({ description: 'How many seconds to wait.' });
  return {
    name: `muster.${id}`,
    description: summary,
    input: z.strictObject({ ...shape, [waitField]: seconds }),
    readOnly: method === 'GET',
    needsBroker: true,
    async run(agent, given: Readonly<Record<string, unknown>>, signal, principal = LOCAL) {
      const client = agent.client();
      const { untrusted: mark } = agent;
      const call: Pick<Call<unknown, unknown, unknown>, UsedByWaitingRoutes> = {
        params: given,
        query: given,
        body: body && validate(body, given, 'The input'),
        headers: {
          'muster-agent': agent.id,
          'muster-tenant': agent.tenant,
          ...(mark && { 'muster-chain': chainOf({ 'x-muster-asked': 0 }, mark) }),
        },
        principal,
        traceparent: newTraceparent(client.instance.ports.random, true),
        client,
        signal,
      };
      return (await handle(call as Call<never, never, never>)).body as object;
    },
  };
}
