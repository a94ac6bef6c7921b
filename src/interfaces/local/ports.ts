/** Loopback ports for private servers: finds free ones, and checks whether the expected server listens on one. */
import { type AddressInfo, createConnection, createServer, type Server } from 'node:net';
import { systemRandom } from '../../base/time/clock.js';

export const LOOPBACK = '127.0.0.1';

// Below the ephemeral port range (from 32768 on Linux). Clients keep connecting to a server's port while it restarts.
// Within that range a client could get the port as its source port, connect to itself, and block the server.
const MIN_PORT = 20_000;
const MAX_PORT = 29_999;
const MAX_TRIES = 200;

/** Finds a free port for each entry of `wanted`. An entry may name one or several ports to try first. */
export async function freePorts(wanted: readonly (number | readonly number[] | undefined)[]): Promise<number[]> {
  // Keeps all of them open until the last one is found. Otherwise the same port could be returned twice.
  const held: Server[] = [];
  try {
    for (const port of wanted) held.push(await hold(port));
    return held.map((server) => (server.address() as AddressInfo).port);
  } finally {
    await Promise.all(held.map((server) => new Promise((resolve) => server.close(resolve))));
  }
}

async function hold(wanted: number | readonly number[] | undefined): Promise<Server> {
  for (const port of wanted === undefined ? [] : [wanted].flat()) {
    const server = await listen(port);
    if (server) return server;
  }
  for (let attempt = 0; attempt < MAX_TRIES; attempt++) {
    const server = await listen(MIN_PORT + Math.floor(systemRandom() * (MAX_PORT - MIN_PORT + 1)));
    if (server) return server;
  }
  throw new Error(
    `No free port between ${MIN_PORT} and ${MAX_PORT} on ${LOOPBACK} after ${MAX_TRIES} tries, so no private server can be started. ` +
      'Next: see what holds them with `ss -ltn` (Linux) or `lsof -iTCP -sTCP:LISTEN` (macOS).',
  );
}

function listen(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(undefined));
    server.listen({ port, host: LOOPBACK, exclusive: true }, () => resolve(server));
  });
}

/**
 * Sends `request` to `port`, and resolves to whether `accept` accepts the reply in time. An empty request only checks
 * that something is listening. Never rejects.
 */
export function respondsWith(
  port: number,
  request: string,
  accept: (reply: string) => boolean,
  timeoutMs = 1000,
): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createConnection({ port, host: LOOPBACK });
    let reply = '';
    const settle = (accepted: boolean) => {
      socket.destroy();
      resolve(accepted);
    };
    socket.setEncoding('latin1');
    // Covers the whole exchange. With an idle timeout, a server that trickles bytes could delay the caller
    // indefinitely.
    const timer = setTimeout(() => settle(false), timeoutMs);
    socket.once('close', () => clearTimeout(timer));
    socket.once('error', () => settle(false));
    socket.once('end', () => settle(accept(reply)));
    socket.once('connect', () => {
      if (request === '') return settle(true);
      socket.write(request, 'latin1');
    });
    socket.on('data', (chunk: string) => {
      reply += chunk;
      if (accept(reply)) settle(true);
    });
  });
}
