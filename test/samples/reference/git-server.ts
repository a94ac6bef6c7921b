/** A git server on loopback, which serves the repositories of `aRepository` through `git http-backend`. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { cleanEnvironment } from '../../../src/integrations/repositories/command.js';

const servers: Server[] = [];

afterAll(() => {
  for (const server of servers.splice(0)) server.close().closeAllConnections();
});

export interface GitServer {
  /** For MUSTER_GIT_HOSTS. */
  readonly host: string;
  /** The paths that were requested. */
  readonly requests: string[];
  connections: number;
  /** Returns true if it has handled the request. */
  intercept?: ((request: IncomingMessage, response: ServerResponse) => boolean) | undefined;
  /** Serves a local repository, also for pushes, and returns its URL. */
  serve(repo: string, name?: string): string;
}

export async function aGitServer(): Promise<GitServer> {
  const repositories = new Map<string, string>();
  const server = createServer((request, response) => {
    self.requests.push(request.url!);
    if (self.intercept?.(request, response)) return;
    const [, name = '', rest, query = ''] =
      /^\/(.+?)(\/info\/refs|\/git-\w+-pack)(?:\?(.*))?$/.exec(request.url!) ?? [];
    const repo = repositories.get(name);
    if (repo === undefined) return void response.writeHead(404).end();
    const env = {
      ...cleanEnvironment(),
      GIT_PROJECT_ROOT: repo,
      GIT_HTTP_EXPORT_ALL: '1',
      GIT_PROTOCOL: String(request.headers['git-protocol'] ?? ''),
      REMOTE_USER: 'test',
      PATH_INFO: rest,
      QUERY_STRING: query,
      REQUEST_METHOD: request.method,
      CONTENT_TYPE: request.headers['content-type'],
      HTTP_CONTENT_ENCODING: request.headers['content-encoding'],
    };
    const backend = spawn('git', ['http-backend'], { env, stdio: ['pipe', 'pipe', 'ignore'] });
    // The backend need not read the request to its end.
    request.pipe(backend.stdin).on('error', () => undefined);
    const chunks: Buffer[] = [];
    backend.stdout.on('data', (chunk) => chunks.push(chunk));
    backend.on('close', () => {
      const output = Buffer.concat(chunks);
      const end = output.indexOf('\r\n\r\n');
      const lines = output.subarray(0, end).toString().split('\r\n');
      const { Status = '200', ...headers } = Object.fromEntries(lines.map((line) => line.split(': ')));
      response.writeHead(Number.parseInt(Status, 10), headers).end(output.subarray(end + 4));
    });
  });
  servers.push(server);
  server.on('connection', () => self.connections++);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const self: GitServer = {
    host: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    requests: [],
    connections: 0,
    serve(repo, name = `acme/shop-${repositories.size}.git`) {
      repositories.set(name, repo);
      return `http://${self.host}/${name}`;
    },
  };
  return self;
}
