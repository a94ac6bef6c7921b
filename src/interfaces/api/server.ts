// The HTTP server: Fastify with the API's routes. Each request is traced, is reported as an http.served event, and
// passes through these steps:
// authenticate (recording any failure) -> rate limit -> reject if unauthenticated or forbidden ->
// read the body within the memory bound -> check schemas, and permissions that depend on the input -> handler.

import type { Socket } from 'node:net';
import type { FastifyInstance, FastifyReply, FastifyRequest, RouteOptions } from 'fastify';
import type { Client } from '../../app/client/client.js';
import { MethodNotAllowed, RateLimited, RouteNotFound } from '../../base/errors/http-errors.js';
import { errorRecord } from '../../base/errors/record.js';
import { serverTls } from '../../base/net/tls.js';
import { defaultCapacity } from '../../base/process/memory-budget.js';
import { loadError } from '../../base/process/packages.js';
import { extrasIn } from '../../base/telemetry/trace-extras.js';
import { failSpan, newTraceparent, parseTraceparent, withSpan } from '../../base/telemetry/tracing.js';
import { validate } from '../../base/validation/validate.js';
import type { Principal } from '../../core/access/contract.js';
import { maxHeaderBytes } from '../../core/access/header-size.js';
import type { Authenticator } from '../../core/access/store.js';
import { holderOf } from '../../core/access/stream-tokens.js';
import { callerOf, originOf } from './actor.js';
import { translateRequest, translateResponse } from './aliases.js';
import { authorizeHead, authorizeInput, requireNamedAgent } from './authorize.js';
import { type BodyAccount, BodyMemory } from './body-memory.js';
import { ANY_TYPE, addBodyParsers, addRawRoute, JSON_TYPE } from './body-parsers.js';
import { handleOnceRelayed } from './committed-ids.js';
import { allowOrigins } from './cors.js';
import { linger } from './linger.js';
import { handleForSurvivor } from './merged-ids.js';
import { refuseMisplacedOptions } from './misplaced-options.js';
import { challengeOf } from './oauth.js';
import { toMusterError, withoutInternals } from './problem.js';
import { canonicalUrl } from './public-url.js';
import { handleOncePerTask } from './recorded-call.js';
import { redactFor } from './redact-response.js';
import { onRequestEnd, REQUEST_ENDED } from './request-end.js';
import { onBodyTimeout, parserError, RECEIVE_TIMEOUT_MS } from './request-timeouts.js';
import type { Call, Route, RouteResponse } from './route.js';
import { handleInScope } from './scope.js';
import { checkBodyType, refuseSocket, sendProblem, sendResponse } from './send-response.js';
import type { Services } from './services.js';
import { streamTokenOf } from './stream-token.js';
import { admitMarked, ResponseMark } from './untrusted.js';
import { isEventsSocket } from './upgrade-requests.js';

export interface ServerDeps {
  readonly client: Client;
  readonly authenticator: Authenticator;
  readonly services: Services;
  readonly routes: readonly Route[];
  /** Aborts at shutdown. Requests that are waiting for a result then return immediately. */
  readonly stopping: AbortSignal;
}

/** Per-request state in addition to Fastify's. */
interface RequestState {
  readonly id: string;
  readonly traceparent: string;
  readonly startedAt: number;
  route?: Route;
  principal?: Principal;
  /** Why authentication failed. */
  authError?: unknown;
  /** The error code of the response. */
  code?: string;
  account?: BodyAccount;
}

const MINUTE_MS = 60_000;
/**
 * These routes have their own, higher rate limit: refusing a heartbeat or a result would waste finished work. With the
 * default rate, the limit is beyond what one process can serve.
 */
const AGENT_WORK =
  /^\/agents\/\{agent_id\}\/(claim|heartbeat|results|(tasks|requests|events|messages|votes)\/.+|subscriptions\/.+\/claim)$/;
const AGENT_RATE_FACTOR = 100;
/** The statuses with which a request is refused while its sender may still be writing a large body. */
const EARLY_REFUSALS: ReadonlySet<number> = new Set([403, 404, 405, 413, 503]);
const NODE_OPTIONS = { shouldUpgradeCallback: isEventsSocket, headersTimeout: RECEIVE_TIMEOUT_MS };
const REQUEST_ID = /^[A-Za-z0-9._:-]{1,128}$/;
/** The principal of requests to routes with the role 'anyone'. */
const ANONYMOUS: Principal = { id: 'anyone', kind: 'local', roles: [] };

function load() {
  try {
    const { default: rateLimit } = require('@fastify/rate-limit') as typeof import('@fastify/rate-limit');
    const { fastify } = require('fastify') as typeof import('fastify');
    return { fastify, rateLimit };
  } catch (error) {
    throw loadError(error);
  }
}

/** Creates the server. It does not listen yet. */
export async function createServer(deps: ServerDeps): Promise<FastifyInstance> {
  const { fastify, rateLimit } = load();
  const { config } = deps.client.instance;
  const https = serverTls(config);
  const http = { ...NODE_OPTIONS, maxHeaderSize: maxHeaderBytes(config) };
  const app = fastify({
    ...(https === undefined ? { http } : { https: { ...https, ...http } }),
    logger: false,
    bodyLimit: config.MUSTER_MAX_PAYLOAD,
    keepAliveTimeout: 72_000,
    rewriteUrl: ({ url = '' }) => canonicalUrl(url),
    routerOptions: { maxParamLength: 256 },
    clientErrorHandler: (error, socket) => server.sendParserError(error, socket),
    frameworkErrors: (error, request, reply) => server.sendError(error, request, reply as FastifyReply),
  });
  const server = new Server(deps, app);
  const accountOf = (request: FastifyRequest) => server.accountOf(request);
  addBodyParsers(app, deps.client.instance.ports.clock, accountOf);
  // First, so that error responses also carry its headers.
  await allowOrigins(app, config.MUSTER_API_CORS_ORIGINS);
  app.addHook('onRequest', (request, reply) => server.authenticate(request, reply));
  await app.register(rateLimit, {
    max: (request) => server.rateLimit(request),
    timeWindow: MINUTE_MS,
    enableDraftSpec: true,
    keyGenerator: (request) => server.rateLimitKey(request),
    errorResponseBuilder: (_, { max, ttl }) => RateLimited(max, Math.ceil(ttl / 1000)),
  });
  app.addHook('preParsing', async (request, reply) => server.beforeBody(request, reply));
  app.addHook('onSend', async (request, reply) => server.setConnectionHeader(request, reply));
  app.addHook('onResponse', async (request, reply) => server.emitServed(request, reply));
  app.setErrorHandler((error, request, reply) => server.sendError(error, request, reply));
  app.setNotFoundHandler({ preHandler: app.rateLimit() }, (request) => server.notFound(request));
  const maxValue = await deps.client.instance.values.maxBytes();
  for (const route of deps.routes) {
    const options: RouteOptions = {
      ...(route.carriesValues && { bodyLimit: maxValue + (route.extraBytes ?? 0) }),
      method: route.method,
      url: route.path.replace(/\{(\w+)\}/g, ':$1'),
      config: { muster: route, ...(route.role === 'anyone' ? { rateLimit: false as const } : {}) },
      handler: (request, reply) => server.serve(route, request, reply),
    };
    if (route.bodyType === ANY_TYPE) await addRawRoute(app, options, accountOf);
    else app.route(options);
  }
  return app;
}

declare module 'fastify' {
  interface FastifyContextConfig {
    readonly muster?: Route;
  }
}

class Server {
  readonly #deps: ServerDeps;
  readonly #app: FastifyInstance;
  readonly #bodyMemory: BodyMemory;
  readonly #states = new WeakMap<FastifyRequest, RequestState>();
  /** One per running handler. */
  readonly #running = new Set<AbortController>();

  constructor(deps: ServerDeps, app: FastifyInstance) {
    this.#deps = deps;
    this.#app = app;
    this.#bodyMemory = new BodyMemory(deps.client.instance.config.MUSTER_API_BODY_MEMORY ?? defaultCapacity());
    deps.stopping.addEventListener('abort', () => {
      for (const controller of this.#running) controller.abort(deps.stopping.reason);
    });
  }

  #stateOf(request: FastifyRequest): RequestState {
    return this.#states.getOrInsertComputed(request, () => {
      const { names, random, clock } = this.#deps.client.instance.ports;
      const [id, given] = [request.headers['x-request-id'], request.headers.traceparent];
      return {
        id: typeof id === 'string' && REQUEST_ID.test(id) ? id : names.name(20),
        traceparent:
          typeof given === 'string' && parseTraceparent(given) !== undefined ? given : newTraceparent(random, true),
        startedAt: clock.monotonic(),
      };
    });
  }

  async authenticate(request: FastifyRequest, reply: FastifyReply): Promise<void> {
    const state = this.#stateOf(request);
    const route = request.routeOptions.config.muster;
    reply.headers({ 'x-request-id': state.id, 'x-content-type-options': 'nosniff', 'cache-control': 'no-store' });
    if (route === undefined) return;
    state.route = route;
    if (route.role === 'anyone') return;
    try {
      const { headers, ip } = request;
      const credentials = { headers, address: ip };
      const token = route.acceptsStreamToken === true ? streamTokenOf(credentials, request.query) : undefined;
      state.principal = await (token === undefined
        ? this.#deps.authenticator.authenticate(credentials)
        : holderOf(this.#deps.client.instance.ports, token));
    } catch (error) {
      // Thrown in beforeBody(), after the rate limiter has counted the request, which throttles key guessing.
      state.authError = error;
    }
  }

  rateLimit(request: FastifyRequest): number {
    const rate = this.#deps.client.instance.config.MUSTER_API_RATE;
    return rate === 0 ? Number.MAX_SAFE_INTEGER : rate * (this.#isAgentWork(request) ? AGENT_RATE_FACTOR : 1);
  }

  #isAgentWork(request: FastifyRequest): boolean {
    const { principal, route } = this.#stateOf(request);
    return principal !== undefined && AGENT_WORK.test(route?.path ?? '');
  }

  /** Requests with the same key share one rate limit. */
  rateLimitKey(request: FastifyRequest): string {
    const { principal } = this.#stateOf(request);
    if (principal === undefined) return `at ${request.ip}`;
    return `${this.#isAgentWork(request) ? 'work of' : 'by'} ${callerOf(principal)}`;
  }

  accountOf(request: FastifyRequest): BodyAccount {
    const state = this.#stateOf(request);
    state.account ??= this.#bodyMemory.open(state.principal && callerOf(state.principal));
    return state.account;
  }

  /** Rejects unauthorized requests and starts the body timeout. Streaming routes apply their own timeout. */
  beforeBody(request: FastifyRequest, reply: FastifyReply): void {
    const { authError, route, principal = ANONYMOUS } = this.#stateOf(request);
    if (authError !== undefined) throw authError;
    if (route !== undefined) authorizeHead(route, principal, request);
    if (request.method !== 'GET') onRequestEnd(request, reply, this.accountOf(request).hold());
    if (route?.bodyType !== undefined && route.bodyType !== ANY_TYPE) return;
    const onTimeout = (): void => this.sendParserError({ code: 'ERR_HTTP_REQUEST_TIMEOUT' }, request.raw.socket);
    onBodyTimeout(request, reply, this.#deps.client.instance.ports.clock, onTimeout);
  }

  async serve(route: Route, request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
    const state = this.#stateOf(request);
    const controller = new AbortController();
    this.#running.add(controller);
    if (this.#deps.stopping.aborted) controller.abort(this.#deps.stopping.reason);
    onRequestEnd(request, reply, () => {
      this.#running.delete(controller);
      controller.abort(REQUEST_ENDED);
      // A response that started before shutdown lacks `connection: close`, so its connection would stay open.
      if (this.#deps.stopping.aborted) this.#app.server.closeIdleConnections();
    });
    const attributes = { 'http.request.method': route.method, 'http.route': route.path, 'muster.operation': route.id };
    const serve = async (own: string | undefined): Promise<FastifyReply> => {
      // A handler keeps its body after the client has disconnected.
      const release = state.account?.hold();
      try {
        const marks = ResponseMark.of(state.principal ?? ANONYMOUS, request.headers);
        const call = await this.#check(
          route,
          request,
          { ...state, traceparent: own ?? state.traceparent },
          controller.signal,
          marks,
        );
        const response = await handleOncePerTask(route, call, async (unrecorded) => {
          const handled = await handleOnceRelayed(route, unrecorded, (each) =>
            handleInScope(route, each, (allowed) => handleForSurvivor(route, allowed)),
          );
          return marks === undefined ? handled : marks.addTo(handled, route, call);
        });
        watchDelivery(request, reply, response);
        return sendResponse(
          reply,
          route,
          await redactFor(call.principal, route, translateResponse(route, response, request)),
        );
      } catch (error) {
        const status = this.sendError(error, request, reply).statusCode;
        if (status >= 500) failSpan(error);
        return reply;
      } finally {
        release?.();
      }
    };
    const extras = extrasIn(request.headers);
    return withSpan('server', `${route.method} ${route.path}`, state.traceparent, attributes, serve, { extras });
  }

  /** Checks the input. Throws FORBIDDEN, INVALID_INPUT or UNSUPPORTED_MEDIA_TYPE. */
  async #check(
    route: Route,
    request: FastifyRequest,
    state: RequestState,
    signal: AbortSignal,
    marks: ResponseMark | undefined,
  ): Promise<Call<never, never, never>> {
    const { client, services } = this.#deps;
    const principal = state.principal ?? ANONYMOUS;
    const { body: sent, headers: given } = await translateRequest(route, request, client.instance);
    const headers = await admitMarked(route, { principal, headers: given, body: sent }, client.instance.ports);
    // An alias in the body may have named the agent.
    requireNamedAgent(route, principal, headers);
    const read = (schema: Route['body'], value: unknown, what: string): unknown =>
      schema === undefined ? undefined : validate(schema, value ?? {}, what);
    refuseMisplacedOptions(route, request.query as object, request.body);
    const params = read(route.params, { ...(request.params as object) }, 'The path');
    const query = read(route.query, { ...(request.query as object) }, 'The query');
    checkBodyType(route, request);
    const body = route.bodyType === undefined ? read(route.body, sent ?? emptyBody(route), 'The body') : sent;
    const { ip: address } = request;
    const { traceparent } = state;
    const input = { params, query, body, headers, address, principal, connection: request.raw.socket };
    const call = {
      ...input,
      services,
      traceparent,
      signal,
      client: client.onBehalfOf({ ...originOf({ principal, traceparent, headers }), onUntrusted: marks?.onUntrusted }),
    } as unknown as Call<never, never, never>;
    authorizeInput(route, call);
    return call;
  }

  sendError(thrown: unknown, request: FastifyRequest, reply: FastifyReply): FastifyReply {
    const state = this.#stateOf(request);
    const operation = state.route?.id ?? 'The request';
    const error = toMusterError(thrown, operation, {
      type: request.headers['content-type'] ?? '',
      wanted: state.route?.bodyType ?? JSON_TYPE,
    });
    if (error.code === 'INTERNAL') {
      const { message, stack } = errorRecord(thrown);
      this.#deps.client.instance.emitter.emit('http.failed', {
        operation,
        request: state.id,
        error: stack ?? message,
      });
    }
    state.code = error.code;
    const isForOutsiders = state.route?.role === 'guest' || state.route?.tag === 'a2a';
    const challenge = () => challengeOf(this.#deps.client.instance.config, request.headers, state.route?.path);
    return sendProblem(reply, isForOutsiders ? withoutInternals(error) : error, state, challenge);
  }

  /**
   * Closes the connection after this response if the server is stopping, or if the body was not fully read: the
   * remainder would be parsed as the next request.
   */
  setConnectionHeader({ raw }: FastifyRequest, reply: FastifyReply): void {
    if (this.#deps.stopping.aborted || !raw.complete) reply.header('connection', 'close');
    if (!raw.complete && EARLY_REFUSALS.has(reply.statusCode))
      linger(raw.socket, this.#deps.client.instance.ports.clock);
  }

  /** Responds on a connection whose request Node could not parse. There is no Fastify reply, only the socket. */
  sendParserError({ code }: { readonly code?: string }, socket: Socket): void {
    if (code === 'ECONNRESET' || socket.destroyed || !socket.writable) return void socket.destroy();
    const { config, ports } = this.#deps.client.instance;
    refuseSocket(socket, parserError(maxHeaderBytes(config), code), ports);
  }

  notFound(request: FastifyRequest): never {
    const path = request.url.split('?', 1)[0]!.slice(0, 200);
    const allowed = this.#deps.routes.filter((route) => patternOf(route).test(path)).map(({ method }) => method);
    if (allowed.length === 0) throw RouteNotFound(JSON.stringify(path));
    throw MethodNotAllowed(request.method, path, [...new Set(allowed)].join(' and '), { details: { allowed } });
  }

  emitServed(request: FastifyRequest, reply: FastifyReply): void {
    const { emitter, ports } = this.#deps.client.instance;
    const state = this.#stateOf(request);
    emitter.emit('http.served', {
      operation: state.route?.id ?? 'none',
      method: request.method,
      status: reply.statusCode,
      duration_ms: Math.round((ports.clock.monotonic() - state.startedAt) * 10) / 10,
      ...(state.principal === undefined ? {} : { by: state.principal.id }),
      code: state.code,
    });
  }
}

/** Calls the response's onUndelivered() if the client disconnects before receiving all of it. */
function watchDelivery(request: FastifyRequest, reply: FastifyReply, { onUndelivered }: RouteResponse): void {
  if (onUndelivered === undefined) return;
  onRequestEnd(request, reply, () => {
    if (!reply.raw.writableFinished) void onUndelivered();
  });
}

function patternOf({ path }: Route): RegExp {
  return new RegExp(`^${path.replace(/[.]/g, '\\.').replace(/\{\w+\}/g, '[^/]+')}$`);
}

/** A missing body counts as an empty object if the operation has no required fields. */
const emptyBody = ({ body }: Route): object | undefined => (body?.safeParse({}).success === true ? {} : undefined);
