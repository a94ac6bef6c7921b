// An external store that checks fencing tokens: GET /<token> is a write, rejected with 409 if a greater token has
// written before.
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';

export interface Write {
  readonly token: number;
  readonly status: 200 | 409;
}

export class FencedStore {
  readonly writes: Write[] = [];
  #greatest = 0;
  readonly #server: Server;

  private constructor() {
    this.#server = createServer((request, response) => {
      const { status } = this.write(Number(request.url!.slice(1)));
      response.writeHead(status, { connection: 'close' }).end();
    });
  }

  static async open(): Promise<FencedStore> {
    const store = new FencedStore();
    await new Promise<void>((resolve) => store.#server.listen(0, '127.0.0.1', resolve));
    return store;
  }

  write(token: number): Write {
    const write = { token, status: token < this.#greatest ? 409 : 200 } as const;
    this.#greatest = Math.max(this.#greatest, token);
    this.writes.push(write);
    return write;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  async close(): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}
