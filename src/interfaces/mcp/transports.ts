// The transports of the MCP server: stdio, and HTTP on the loopback interface.
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { toNodeHandler } from '@modelcontextprotocol/node';
import {
  createMcpHandler,
  hostHeaderValidationResponse,
  localhostAllowedHostnames,
  localhostAllowedOrigins,
  type McpServerFactory,
  originValidationResponse,
} from '@modelcontextprotocol/server';
import { serveStdio } from '@modelcontextprotocol/server/stdio';
import { errorTable } from '../../app/catalog.js';
import { InvalidConfig } from '../../base/errors/errors.js';
import { MusterError } from '../../base/errors/muster-error.js';
import type { McpAccess } from './access.js';

export interface ServedMcp {
  /** The URL of the server, if it uses HTTP. */
  readonly url?: string;
  /** Over stdio: resolves when the program that started this process has closed the connection. Over HTTP: never. */
  readonly ended: Promise<void>;
  /** Ends all calls, and hands back the tasks of the agent. Does not close the client. */
  stop(): Promise<void>;
}

type OnError = (error: Error) => void;

export function overStdio(build: McpServerFactory, onerror: OnError): ServedMcp {
  const ended = new Promise<void>((resolve) => {
    process.stdin.once('end', resolve);
    process.stdin.once('close', resolve);
  });
  const served = serveStdio(build, { onerror });
  return { ended, stop: () => served.close() };
}

/** Listens on 127.0.0.1 only. Callers that `access` admits act as the agent. Closes `access` when it stops. */
export async function overHttp(
  build: McpServerFactory,
  onerror: OnError,
  port: number,
  access: McpAccess,
  maxHeaderSize: number,
): Promise<ServedMcp> {
  const handler = createMcpHandler(build, { onerror });
  const admitted = async (request: Request): Promise<Response> => {
    const principal = await access
      .admit({ headers: Object.fromEntries(request.headers), address: '127.0.0.1' })
      .catch(refusal);
    if (principal instanceof Response) return principal;
    return handler.fetch(request, {
      authInfo: { token: '', clientId: principal.id, scopes: [], extra: { principal } },
    });
  };
  // Web pages in a local browser can send requests here too, including by DNS rebinding.
  const guarded = async (request: Request): Promise<Response> =>
    hostHeaderValidationResponse(request, localhostAllowedHostnames()) ??
    originValidationResponse(request, localhostAllowedOrigins()) ??
    admitted(request);
  const answer = toNodeHandler({ fetch: guarded }, { onerror });
  const http = createServer({ maxHeaderSize }, (request, response) => void answer(request, response));
  await new Promise<void>((resolve, reject) => {
    http.once('error', ({ message }) => {
      access.close();
      reject(InvalidConfig(`port ${port} cannot be opened (${message}); choose another with --port`));
    });
    http.listen(port, '127.0.0.1', resolve);
  });
  return {
    url: `http://127.0.0.1:${(http.address() as AddressInfo).port}/mcp`,
    ended: new Promise(() => undefined),
    async stop() {
      http.close();
      await handler.close();
      http.closeAllConnections();
      access.close();
    },
  };
}

/** The HTTP status of the error, with a JSON-RPC error as the body. */
function refusal(error: unknown): Response {
  if (!(error instanceof MusterError)) throw error;
  const status = errorTable.get(error.code)?.status ?? 500;
  const body = { jsonrpc: '2.0', id: null, error: { code: -32000, message: `${error.code}: ${error.message}` } };
  return Response.json(body, {
    status,
    headers: status === 401 ? { 'www-authenticate': 'Bearer realm="muster"' } : {},
  });
}
