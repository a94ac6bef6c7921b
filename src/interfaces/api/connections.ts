// Tracks open connections so that the server can stop in time. Node's server.close() ends idle connections, but waits
// indefinitely for the others.
import type { Server } from 'node:http';
import type { Socket } from 'node:net';

export class Connections {
  readonly #open = new Set<Socket>();
  /** Connections that have sent no request. Browsers preconnect, and Node does not treat these as idle. */
  readonly #unused = new Set<Socket>();
  #stopping = false;

  /** `encrypted`: with TLS, requests carry the TLS socket, which is a different object from the TCP socket. */
  constructor(server: Server, encrypted: boolean) {
    const add = (sockets: Set<Socket>, socket: Socket): void => {
      if (this.#stopping) return void socket.destroy();
      sockets.add(socket);
      socket.once('close', () => sockets.delete(socket));
    };
    server.on('connection', (socket: Socket) => add(this.#open, socket));
    server.on(encrypted ? 'secureConnection' : 'connection', (socket: Socket) => {
      // Each pipelined request adds listeners, and Node warns of a leak above ten.
      socket.setMaxListeners(0);
      add(this.#unused, socket);
    });
    for (const event of ['request', 'upgrade'])
      server.on(event, ({ socket }: { readonly socket: Socket }) => this.#unused.delete(socket));
  }

  /** Refuses new connections and closes unused ones. */
  refuseNew(): void {
    this.#stopping = true;
    for (const socket of this.#unused) socket.destroy();
  }

  /** Closes all connections, even mid-response. */
  destroyAll(): void {
    for (const socket of this.#open) socket.destroy();
  }
}
