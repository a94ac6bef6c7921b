// The connection of one attempt to an outside MCP server.
//
// Invariant: it opens on first use and closes with the attempt. The code of a suspended workflow never continues, so a
// `finally` of the application could not close it.

import { errorMessage } from '../../base/errors/record.js';
import { type Context, onEnd } from '../../core/adapter/index.js';
import { McpUnavailable } from './models/errors.js';

/** The parts of the client of `@ai-sdk/mcp` that Muster uses. */
export interface McpClient {
  /** Resolves to the server's tools, by name. */
  tools(): Promise<Readonly<Record<string, object>>>;
  /** Closes the connection. */
  close(): Promise<void>;
}

export class McpConnection {
  readonly #context: Context;
  readonly #server: string;
  readonly #connect: () => PromiseLike<McpClient>;
  #client: Promise<McpClient> | undefined;
  #isOver = false;

  constructor(context: Context, server: string, connect: () => PromiseLike<McpClient>) {
    this.#context = context;
    this.#server = server;
    this.#connect = connect;
    onEnd(context, () => {
      this.#isOver = true;
      this.#close(this.#client);
    });
  }

  /**
   * The tools that the server offers now. Rejects with MCP_UNAVAILABLE. Asking before each call finds a broken
   * connection while a retry is still safe.
   */
  async tools(): Promise<Readonly<Record<string, object>>> {
    if (this.#isOver) throw McpUnavailable(this.#server, 'the attempt has ended');
    this.#client ??= Promise.resolve().then(this.#connect);
    const client = this.#client;
    try {
      return await (await client).tools();
    } catch (cause) {
      this.#close(client);
      throw McpUnavailable(this.#server, errorMessage(cause), { cause });
    }
  }

  #close(client: Promise<McpClient> | undefined): void {
    if (client === undefined || client !== this.#client) return;
    this.#client = undefined;
    client
      // tools() has reported a failure to connect.
      .then((open) => open.close(), Boolean)
      .catch((error) => this.#context.log.warn(`The client of MCP server '${this.#server}' did not close`, error));
  }
}
