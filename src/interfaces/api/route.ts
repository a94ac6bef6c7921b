// The Route type: a path with its schemas, required role and handler. The server (server.ts), the OpenAPI document
// (openapi.ts) and the contract tests share these definitions.

import type { Socket } from 'node:net';
import type { z } from 'zod';
import type { Client } from '../../app/client/client.js';
import type { Principal, Role } from '../../core/access/contract.js';
import type { Scoping } from '../operations/scoping.js';
import type { Services } from './services.js';

export const METHODS = ['GET', 'POST', 'PUT', 'PATCH', 'DELETE'] as const;
export type Method = (typeof METHODS)[number];

/**
 * A handler's result. `body` is sent as JSON, unless the response declares a `content` type: then it is a string or a
 * stream, and is sent unchanged.
 */
export interface RouteResponse {
  readonly status: number;
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  /** Called if the client disconnects before receiving the whole response. */
  readonly onUndelivered?: () => Promise<void>;
}

/** A successful response, for the OpenAPI document. Without `schema`, the body is empty or of type `content`. */
export interface ResponseSpec {
  readonly description: string;
  readonly schema?: z.ZodType;
  /** Default application/json. */
  readonly content?: string;
  /** The response may be server-sent events instead. */
  readonly mayStream?: true;
  readonly headers?: Readonly<Record<string, string>>;
}

/** A request as passed to a handler. `params`, `query` and `body` have been validated. */
export interface Call<Params = unknown, Query = unknown, Body = unknown> {
  readonly params: Params;
  readonly query: Query;
  readonly body: Body;
  /** Names in lower case. */
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  /** The client's IP address. */
  readonly address: string;
  readonly connection?: Socket;
  readonly principal: Principal;
  /** Submits within the caller's trace. */
  readonly client: Client;
  readonly services: Services;
  readonly traceparent: string;
  /** Aborts when the client disconnects or the server stops. A waiting handler must then return. */
  readonly signal: AbortSignal;
}

/** A call of any route. */
export type AnyCall = Call<never, never, never>;
export type Handle = (call: AnyCall) => Promise<RouteResponse>;

export interface Route {
  readonly method: Method;
  /** In OpenAPI syntax: '/api/v1/tasks/{task_id}'. */
  readonly path: string;
  /** Unique, in camelCase: the operation's name in the OpenAPI document, in events and in metrics. */
  readonly id: string;
  readonly tag: string;
  readonly summary: string;
  readonly description?: string;
  /** The role a caller needs. 'anyone': no credentials are needed. */
  readonly role: Role | 'anyone';
  /** A stream token replaces the role. The handler must then check its scope; see stream-token.ts. */
  readonly acceptsStreamToken?: true;
  /** The request headers it reads, with their descriptions. */
  readonly headers?: Readonly<Record<string, string>>;
  /** The content type of the request body. Default: application/json. Other types reach the handler as a stream. */
  readonly bodyType?: string;
  /** The body is JSON-RPC, so the error for an unreadable body is also a JSON-RPC error. */
  readonly isJsonRpc?: true;
  /** See Operation. */
  readonly carriesValues?: true | undefined;
  readonly extraBytes?: number | undefined;
  /** By status code. */
  readonly responses: Readonly<Record<number, ResponseSpec>>;
  /** Error codes in addition to those from commonErrors() in problem.ts. */
  readonly errors?: readonly string[] | undefined;
  readonly params?: z.ZodObject;
  readonly query?: z.ZodObject;
  readonly body?: z.ZodType;
  /** See Operation. */
  readonly scope?: Scoping<never> | undefined;
  /** The agent that the request acts for. An agent's credentials are valid only for that agent. */
  readonly ofAgent?: (call: AnyCall) => string | undefined;
  /** The capabilities that the agent wants to offer, which its credentials may restrict. */
  readonly offers?: (call: AnyCall) => readonly string[];
  readonly handle: Handle;
}

interface Definition<P, Q, B>
  extends Omit<Route, 'params' | 'query' | 'body' | 'scope' | 'ofAgent' | 'offers' | 'handle'> {
  readonly params?: P;
  readonly query?: Q;
  readonly body?: B;
  readonly scope?: Scoping<Fields<P> & Fields<Q> & Fields<B>>;
  readonly ofAgent?: (call: CallOf<P, Q, B>) => string | undefined;
  readonly offers?: (call: CallOf<P, Q, B>) => readonly string[];
  readonly handle: (call: CallOf<P, Q, B>) => Promise<RouteResponse>;
}
type CallOf<P, Q, B> = Call<Given<P>, Given<Q>, Given<B>>;
type Fields<S> = S extends z.ZodType ? z.output<S> : unknown;
type Given<S> = S extends z.ZodType ? z.output<S> : undefined;

/** Defines a route. The handler's parameter types are inferred from the schemas. */
export function route<
  P extends z.ZodObject | undefined = undefined,
  Q extends z.ZodObject | undefined = undefined,
  B extends z.ZodType | undefined = undefined,
>(definition: Definition<P, Q, B>): Route {
  return definition as unknown as Route;
}

export const ok = (body: unknown): RouteResponse => ({ status: 200, body });
