// Accepts WebSocket connections at GET /api/v1/events/ws, checks the credentials and query, and passes the socket to
// event-socket.ts.
import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import type { FastifyInstance } from 'fastify';
import type { WebSocketServer } from 'ws';
import type { Client } from '../../app/client/client.js';
import { Forbidden } from '../../base/errors/http-errors.js';
import { loadError } from '../../base/process/packages.js';
import { validate } from '../../base/validation/validate.js';
import { missingPermission } from '../../core/access/rules.js';
import type { Authenticator } from '../../core/access/store.js';
import type { AuthenticatedCaller } from './credential-recheck.js';
import { EventSocket } from './event-socket.js';
import { type LiveEvents, type SocketQuery, socketQuery } from './live-events.js';
import { toMusterError } from './problem.js';
import { refuseSocket } from './send-response.js';

export interface WebSocketDeps {
  readonly client: Client;
  readonly live: LiveEvents;
  readonly authenticator: Authenticator;
  readonly stopping: AbortSignal;
}

const PROTOCOL = 'muster.events';
/**
 * Browsers cannot set WebSocket headers, so they send the credential as a second subprotocol, which the server never
 * selects.
 */
const BEARER = 'bearer.';
const MAX_MESSAGE_BYTES = 4096;

export function serveWebSockets(app: FastifyInstance, deps: WebSocketDeps): void {
  let server: WebSocketServer | undefined;
  // Emitted for requests to this path only: see upgrade-requests.ts.
  app.server.on('upgrade', (request, socket, head) => {
    // The client may disconnect during authentication, and an unhandled 'error' event would crash the process.
    socket.on('error', () => socket.destroy());
    checkRequest(request, deps)
      .then(({ caller, query }) => {
        if (socket.destroyed) return;
        // Created lazily, so that the rest of the API works without the optional `ws` package.
        server ??= createSocketServer();
        server.handleUpgrade(request, socket, head, (opened) => new EventSocket(opened, caller, deps).subscribe(query));
      })
      .catch((error) => refuse(socket, error, deps));
  });
}

function createSocketServer(): WebSocketServer {
  try {
    const { WebSocketServer } = require('ws') as typeof import('ws');
    return new WebSocketServer({
      noServer: true,
      maxPayload: MAX_MESSAGE_BYTES,
      perMessageDeflate: false,
      handleProtocols: (protocols) => (protocols.has(PROTOCOL) ? PROTOCOL : false),
    });
  } catch (error) {
    throw loadError(error);
  }
}

/** Authenticates the caller and validates the query. Rejects with the same errors as a route. */
async function checkRequest(
  { url = '', headers, socket }: IncomingMessage,
  { authenticator }: WebSocketDeps,
): Promise<{ readonly caller: AuthenticatedCaller; readonly query: SocketQuery }> {
  const bearer = bearerOf(headers['sec-websocket-protocol']);
  const withBearer = bearer === undefined ? headers : { ...headers, authorization: `Bearer ${bearer}` };
  const credentials = { headers: withBearer, address: socket.remoteAddress ?? '' };
  const principal = await authenticator.authenticate(credentials);
  const why = missingPermission(principal, 'viewer');
  if (why !== undefined) throw Forbidden("'socketOfEvents'", why);
  return { caller: { credentials, principal }, query: validate(socketQuery, queryOf(url), 'The query') };
}

/** A parameter that is repeated becomes an array, as in the queries of routes. */
function queryOf(url: string): Readonly<Record<string, string | readonly string[]>> {
  const given = new URLSearchParams(url.split('?', 2)[1]);
  return Object.fromEntries(
    [...new Set(given.keys())].map((name) => {
      const values = given.getAll(name);
      return [name, values.length === 1 ? values[0]! : values];
    }),
  );
}

function bearerOf(protocols: string | undefined): string | undefined {
  const found = protocols?.split(',').find((protocol) => protocol.trim().startsWith(BEARER));
  return found?.trim().slice(BEARER.length);
}

function refuse(socket: Duplex, thrown: unknown, { client }: WebSocketDeps): void {
  const error = toMusterError(thrown, 'socketOfEvents', { type: '', wanted: '' });
  refuseSocket(socket, error, client.instance.ports);
}
