// Decides which requests are upgraded to a WebSocket. For all others the Upgrade header is ignored, as RFC 9110 (7.8)
// allows: `curl --http2` sends it with every request.
import type { IncomingMessage } from 'node:http';

export const EVENTS_SOCKET_PATH = '/api/v1/events/ws';

export const isEventsSocket = ({ method, headers, url = '' }: IncomingMessage): boolean =>
  method === 'GET' &&
  headers.upgrade?.trim().toLowerCase() === 'websocket' &&
  url.split('?', 1)[0] === EVENTS_SOCKET_PATH;
