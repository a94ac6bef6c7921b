// The service that the triggers of scenarios watch.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';

export interface Service {
  readonly url: string;
  stop(): void;
}

/** Responds with 200 at the paths in `healthy`, and with 500 at all others. */
export async function startService(healthy: readonly string[]): Promise<Service> {
  const server = createServer(({ url }, response) => response.writeHead(healthy.includes(url!) ? 200 : 500).end());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    stop: () => server.close().closeAllConnections(),
  };
}
