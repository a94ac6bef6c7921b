// A TLS server keeps sending after the client has given up. Node then emits a second error on the socket, which would
// crash the process without a listener. Jest fails the test in that case.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { createServer as createTlsServer, type Server as TlsServer } from 'node:tls';
import { dial } from '../../src/base/bus/dial.js';
import { openRedis } from '../../src/base/redis/client.js';
import { Authority } from '../access/certificates.js';

/** A TLS record that cannot be decrypted. */
const UNREADABLE = Buffer.concat([Buffer.from([0x17, 0x03, 0x03, 0x00, 0x40]), Buffer.alloc(0x40, 7)]);
const portOf = (server: Server) => (server.address() as AddressInfo).port;

let ours: Authority;
let theirs: Authority;
let server: TlsServer;
/** Forwards the server's data, and appends an unreadable record to its handshake. */
let front: Server;

beforeAll(async () => {
  ours = new Authority('Muster Test');
  theirs = new Authority('Somebody Else');
  const { cert, key } = ours.sign('server');
  server = createTlsServer({ cert: readFileSync(cert), key: readFileSync(key), minVersion: 'TLSv1.3' });
  // The socket must be read, or its end is never seen.
  server.on('secureConnection', (socket) => socket.on('error', () => socket.destroy()).resume());
  server.on('tlsClientError', (_, socket) => socket.destroy());
  front = createServer((near) => {
    const far = connect(portOf(server), '127.0.0.1');
    const end = () => [near, far].forEach((socket: Socket) => void socket.destroy());
    for (const socket of [near, far]) socket.on('error', end).on('close', end);
    near.pipe(far);
    far.once('data', (handshake: Buffer) => near.write(Buffer.concat([handshake, UNREADABLE])));
  });
  for (const listening of [server, front]) await once(listening.listen(0, '127.0.0.1'), 'listening');
});
afterAll(async () => {
  for (const listening of [front, server]) await new Promise((resolve) => listening.close(resolve));
});

const redis = (scheme: string, path: string) => (ca: string) =>
  openRedis({ url: `${scheme}://localhost:${portOf(front)}${path}`, tls: { ca }, name: 'late', openTimeoutMs: 3000 });
const broker = (ca: string) => dial(new URL(`amqps://u:p@localhost:${portOf(front)}`), { ca, timeout: 10_000 });

describe.each<[string, (ca: string) => Promise<unknown>, RegExp]>([
  ['Redis', redis('rediss', ''), /unable to verify/],
  ['a Sentinel', redis('rediss+sentinel', '/main'), /cannot be reached/],
  ['RabbitMQ', broker, /unable to verify/],
])('a late TLS error from %s does not crash the process', (_, open, refusal) => {
  /** Resolves once every socket is closed and has emitted its events. */
  const allClosed = async (): Promise<void> => {
    const count = () => new Promise<number>((resolve) => front.getConnections((_, open) => resolve(open)));
    while ((await count()) > 0) await new Promise(setImmediate);
  };

  it('after its certificate was rejected', async () => {
    await expect(open(readFileSync(theirs.ca, 'utf8'))).rejects.toThrow(refusal);
    await allClosed();
  });

  it('while the first commands are written', async () => {
    await expect(open(readFileSync(ours.ca, 'utf8'))).rejects.toThrow(/bad record mac|cannot be reached/);
    await allClosed();
  });
});
