// Decides which requests are upgraded to a WebSocket. For all others the Upgrade header is ignored, as RFC 9110 (7.8)
// allows: `curl --http2` sends it with every request.
import { IncomingMessage } from 'node:http';

export const EVENTS_SOCKET_PATH = '/api/v1/events/ws';

/**
 * The server's request class. Once a server listens for 'upgrade', Node emits that event, without reading the body, for
 * every request whose `upgrade` is true. This class limits `upgrade` to the WebSocket path. Node reads the property
 * after parsing the headers.
 */
export class UpgradeFilter extends IncomingMessage {
  #hasUpgradeHeader: unknown;

  get upgrade(): unknown {
    const { method, headers, url = '' } = this;
    const isSocket =
      headers.upgrade?.trim().toLowerCase() === 'websocket' && url.split('?', 1)[0] === EVENTS_SOCKET_PATH;
    return this.#hasUpgradeHeader === true && method === 'GET' && isSocket;
  }

  set upgrade(value: unknown) {
    // The constructor of IncomingMessage sets it first, before the private field exists.
    if (#hasUpgradeHeader in this) this.#hasUpgradeHeader = value;
  }
}
