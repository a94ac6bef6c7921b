// The HTTP server for Prometheus and for an orchestrator's probes: GET /metrics, /healthz and /readyz.
// It listens on loopback by default, since metrics name capabilities and agents and need no login.
import { once } from 'node:events';
import http from 'node:http';
import { type AddressInfo, isIPv6 } from 'node:net';
import type { Exposition } from './exposition.js';

export interface MetricsServer {
  readonly port: number;
  close(): Promise<void>;
}

/** The response to a probe: 200 or 503, with the reason as JSON. */
export interface Report {
  readonly ok: boolean;
  readonly body: object;
}

export interface Probes {
  /**
   * Whether the process itself works. An orchestrator restarts it if not, so an outage of the broker or of Redis does
   * not count.
   */
  alive(): Report;
  /** Whether the process can work now. */
  ready(): Promise<Report>;
}

export interface ServerOptions {
  /** 0: any free port. */
  readonly port: number;
  /** Default 127.0.0.1. */
  readonly host?: string;
  /** Without them, /healthz and /readyz do not exist. */
  readonly probes?: Probes;
}

export const LOOPBACK = '127.0.0.1';

/** Rejects if the port is taken. The server does not keep the process alive. */
export async function servePrometheus(
  exposed: Pick<Exposition, 'expose'>,
  options: ServerOptions,
): Promise<MetricsServer> {
  const server = http.createServer((request, response) => {
    void respond(exposed, options.probes, request, response);
  });
  await once(server.listen(options.port, options.host ?? LOOPBACK), 'listening');
  server.unref();
  return {
    port: (server.address() as AddressInfo).port,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

/** The URL by which this machine reaches a server that listens on `host`. */
export function localUrl(host: string, port: number, path = ''): string {
  const name = host === '0.0.0.0' ? LOOPBACK : host === '::' ? '[::1]' : isIPv6(host) ? `[${host}]` : host;
  return `http://${name}:${port}${path}`;
}

type Response = http.ServerResponse;

async function respond(
  exposed: Pick<Exposition, 'expose'>,
  probes: Probes | undefined,
  request: http.IncomingMessage,
  response: Response,
): Promise<void> {
  const path = (request.url ?? '').split('?')[0];
  const probe = path === '/healthz' ? probes?.alive : path === '/readyz' ? probes?.ready : undefined;
  if (path !== '/metrics' && probe === undefined) {
    return refuse(
      response,
      404,
      `Not found. Available: /metrics${probes === undefined ? '' : ', /healthz and /readyz'}.`,
    );
  }
  if (request.method !== 'GET' && request.method !== 'HEAD') return refuse(response, 405, 'Use GET.');
  const send = (status: number, headers: http.OutgoingHttpHeaders, text: string): void => {
    response.writeHead(status, headers).end(request.method === 'HEAD' ? '' : text);
  };
  try {
    if (probe !== undefined) {
      const { ok, body } = await probe();
      // A cached response would be stale.
      const headers = { 'content-type': 'application/json', 'cache-control': 'no-store' };
      return send(ok ? 200 : 503, headers, `${JSON.stringify(body)}\n`);
    }
    const { contentType, text } = await exposed.expose(request.headers.accept);
    send(200, { 'content-type': contentType, vary: 'Accept' }, text);
  } catch {
    refuse(response, 500, probe === undefined ? 'The metrics cannot be collected.' : 'The probe failed.');
  }
}

function refuse(response: Response, status: number, why: string): void {
  response.writeHead(status, { 'content-type': 'text/plain; charset=utf-8' }).end(`${why}\n`);
}
