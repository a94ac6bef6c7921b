// Builds a route from an operation, which supplies the path, schemas, role, errors and handler.

import type { z } from 'zod';
import { scopedReader } from '../../app/scoped-reader.js';
import { type StoreReader, storeReader } from '../../app/stores.js';
import { tenantReader } from '../../app/tenant-reader.js';
import { InvalidInput } from '../../base/errors/errors.js';
import { type Caller, type Operation, perform, type StoreQuery } from '../operations/operation.js';
import { actorOf, originOf } from './actor.js';
import { NOTICE_HEADER, noticeHeader } from './notice-header.js';
import { requireOwnership } from './ownership.js';
import type { Call, Method, ResponseSpec, Route, RouteResponse } from './route.js';

type Fields = Readonly<Record<string, unknown>>;
type AnyCall = Call<Fields | undefined, Fields | undefined, Fields | undefined>;

export function routeOf(operation: Operation | StoreQuery, tag: string): Route {
  const { id, summary, description, role, params, input, errors, idempotency, ofAgent, offers } = operation;
  const [method, path] = operation.path.split(' ') as [Method, string];
  return {
    method,
    path,
    id,
    tag,
    summary,
    description,
    role,
    scope: operation.scope,
    headers: idempotency === undefined ? undefined : { 'idempotency-key': idempotency },
    params,
    ...(method === 'GET' ? { query: input as z.ZodObject | undefined } : { body: input }),
    carriesValues: operation.carriesValues,
    extraBytes: operation.extraBytes,
    responses: responsesOf(operation),
    errors,
    ofAgent: ofAgent && ((call) => ofAgent(inputOf(call) as never)),
    offers: offers && ((call) => offers(inputOf(call) as never)),
    handle: (call) => run(operation, call),
  };
}

function statusOf({ output, creates }: Operation | StoreQuery): number {
  return creates !== undefined ? 201 : output === undefined ? 204 : 200;
}

function responsesOf(operation: Operation | StoreQuery): Record<number, ResponseSpec> {
  const { answer, output, creates, capabilities, later } = operation;
  const location = creates?.locationMeans;
  const headers = { ...(location && { location }), ...(capabilities && NOTICE_HEADER) };
  const responses: Record<number, ResponseSpec> = {
    [statusOf(operation)]: { description: answer, schema: output, headers },
  };
  if (later !== undefined)
    responses[202] = {
      description: later.answer,
      schema: later.output,
      headers: { location: later.locationMeans },
    };
  return responses;
}

async function run(operation: Operation | StoreQuery, call: AnyCall): Promise<RouteResponse> {
  const { output, creates, capabilities } = operation;
  const { client } = call;
  const input = inputOf(call) as never;
  await requireOwnership(operation, call.principal, client.instance.ports, input);
  const later = operation.later?.when(input) === true ? operation.later : undefined;
  const answer = (): Promise<unknown> => {
    if (operation.needs === 'stores') return operation.run(readerOf(call), input);
    const caller = callerOf(operation, call);
    // With `later`, the work is only recorded for background execution.
    return perform(operation, caller, input, () => (later ?? operation).run(caller, input));
  };
  const body = await answer();
  const location = (later ?? creates)?.location?.replace(/\{(\w+)\}/g, (_, name) => String((body as Fields)[name]));
  const notice = capabilities && (await noticeHeader(client.instance, capabilities(input)));
  return {
    status: later === undefined ? statusOf(operation) : 202,
    body: output && body,
    headers: { ...(location && { location }), ...notice },
  };
}

function callerOf({ idempotency }: Operation, call: AnyCall): Caller {
  const { client, principal, signal, headers } = call;
  return {
    client,
    actor: actorOf(principal, client.instance.config),
    label: principal.label,
    origin: originOf(call),
    idempotencyKey: idempotency === undefined ? undefined : idempotencyKeyOf(headers['idempotency-key']),
    signal,
    http: call.connection && { leases: call.services.leases, connection: call.connection },
  };
}

/** Merges the path parameters with the query or body. Throws INVALID_INPUT if they disagree on a field. */
function inputOf({ params = {}, query, body }: AnyCall): Fields {
  const input = query ?? body ?? {};
  for (const [name, value] of Object.entries(params)) {
    if (name in input && input[name] !== value)
      throw InvalidInput(
        query === undefined ? 'The body' : 'The query',
        `${name}: it is '${input[name]}', but '${value}' in the path`,
      );
  }
  return { ...input, ...params };
}

/** Throws INVALID_INPUT if the header is empty, too long, or was sent twice. */
function idempotencyKeyOf(header: string | string[] | undefined): string | undefined {
  if (header === undefined) return undefined;
  if (typeof header === 'string' && header.length >= 1 && header.length <= 256) return header;
  throw InvalidInput('The idempotency-key header', 'send it once, with 1 to 256 characters');
}

/** A scope of tenants is stricter than the names of one. */
function readerOf({ client, principal }: Pick<Call, 'client' | 'principal'>): StoreReader {
  const stores = scopedReader(storeReader(client.instance), principal);
  return principal.scope?.tenants === undefined ? tenantReader(stores, client.callerContext) : stores;
}
