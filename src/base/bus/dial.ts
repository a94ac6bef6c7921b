// Opens a connection with amqplib, and adds what amqplib lacks: a password from a file, and the reason for a refusal.

import { connect as connectPlain, type Socket } from 'node:net';
import { connect as connectTls, type TLSSocket } from 'node:tls';
import { type ChannelModel, connect, credentials } from 'amqplib';
import { followPassword, passwordFileOf, readPassword } from '../net/password-file.js';
import { emitTraceable, untraced } from '../telemetry/untraced.js';
import { isCertificateLogin, mechanismRefusal } from './certificate-login.js';

/** The TLS options ca, cert, key, passphrase and servername, and amqplib's own. */
export type DialSettings = Readonly<Record<string, unknown>> & { readonly timeout: number };

/** Connects and logs in with the user and password of the address, or with the client certificate. */
export async function dial(
  url: URL,
  settings: DialSettings,
  onLoginFailure?: (error: unknown) => void,
): Promise<ChannelModel> {
  const file = passwordFileOf(url.href);
  const { user, password: inUrl } = loginOf(url);
  const password = file === undefined ? inUrl : readPassword(file);
  const login = isCertificateLogin(url) ? credentials.external() : credentials.plain(user, password);
  try {
    const options = { ...settings, credentials: login };
    const open = () => connect(url.href, options);
    const model = await untraced(() => (url.protocol === 'amqps:' ? withTlsErrorListener(open) : open()));
    // The model only repeats the events of its connection.
    emitTraceable(model.connection as unknown as NodeJS.EventEmitter);
    if (file !== undefined && onLoginFailure !== undefined) keepLoggedIn(model, file, password, onLoginFailure);
    return model;
  } catch (error) {
    const refusal = mechanismRefusal(error);
    if (refusal !== undefined) throw new Error(refusal, { cause: error });
    // Any other error already has the broker's reason. In this case amqplib drops it and names only the AMQP method.
    if (!(error instanceof Error && error.message.startsWith('Expected ConnectionOpenOk; got <ConnectionClose')))
      throw error;
    const closeText = await untraced(() => readCloseReason(url, settings, login)).catch(() => undefined);
    throw closeText === undefined ? error : new Error(closeText, { cause: error });
  }
}

/** RabbitMQ ignores the new secret unless the login expires, as an OAuth 2 token does. */
function keepLoggedIn(model: ChannelModel, file: string, first: string, onFailure: (error: unknown) => void): void {
  let password = first;
  const renew = async (next: string): Promise<void> => {
    await model.updateSecret(Buffer.from(next), 'the password file has changed');
    password = next;
  };
  model.once('close', followPassword(file, { current: () => password, renew, onFailure }));
}

/**
 * Adds an error listener to the TLS sockets that `open` creates synchronously. amqplib handles only one error before
 * the handshake completes, but Node may emit a second, such as the broker's alert after its certificate was rejected.
 * An unhandled error would terminate the process, and amqplib exposes the socket only once the connection is open.
 */
function withTlsErrorListener<T>(open: () => T): T {
  const tls = require('node:tls') as { connect: (...args: unknown[]) => TLSSocket };
  const connectSocket = tls.connect;
  tls.connect = (...args) => {
    const socket = connectSocket(...args);
    return socket.on('error', () => socket.destroy());
  };
  try {
    return open();
  } finally {
    tls.connect = connectSocket;
  }
}

export function loginOf(url: URL): { readonly user: string; readonly password: string } {
  if (url.username === '' && url.password === '') return { user: 'guest', password: 'guest' };
  return { user: decoded(url.username), password: decoded(url.password) };
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    // A literal '%', or Latin-1: decode it like amqplib.
    return unescape(text);
  }
}

const [START, TUNE, OPEN_OK, CLOSE] = [10, 30, 41, 50];
const FRAME_END = 0xce;

/**
 * Reconnects to read the reply text with which the broker closes the connection. Undefined if the connection succeeds.
 */
function readCloseReason(
  url: URL,
  settings: DialSettings,
  login: { readonly mechanism: string; response(): Buffer },
): Promise<string | undefined> {
  const host = url.hostname.replace(/^\[|\]$/g, '');
  const isTls = url.protocol === 'amqps:';
  const port = url.port === '' ? (isTls ? 5671 : 5672) : Number(url.port);
  const vhost = url.pathname.length > 1 ? decoded(url.pathname.slice(1)) : '/';
  return new Promise((resolve, reject) => {
    const socket: Socket = isTls
      ? connectTls({ servername: host, ...settings, host, port })
      : connectPlain({ host, port });
    const end = (closeText?: string): void => {
      socket.destroy();
      resolve(closeText);
    };
    const send = (method: number, ...args: readonly Buffer[]): void => void socket.write(methodFrame(method, args));
    let received = Buffer.alloc(0);
    socket.setTimeout(settings.timeout, () => socket.destroy(new Error('no response')));
    socket.on('error', reject);
    socket.on('close', () => end());
    socket.on('data', (chunk: Buffer) => {
      received = Buffer.concat([received, chunk]);
      while (received.length >= 8 && received.length >= received.readUInt32BE(3) + 8) {
        const size = received.readUInt32BE(3);
        const payload = received.subarray(7, 7 + size);
        received = received.subarray(size + 8);
        const method = payload.readUInt16BE(2);
        if (method === START) send(11, long(''), short(login.mechanism), long(login.response()), short('en_US'));
        else if (method === TUNE) {
          // Accept the broker's limits for channels, frame size and heartbeat.
          send(31, payload.subarray(4, 12));
          send(40, short(vhost), short(''), Buffer.alloc(1));
        } else if (method === CLOSE) end(payload.subarray(7, 7 + payload[6]!).toString());
        else if (method === OPEN_OK) end();
      }
    });
    socket.write(Buffer.from('AMQP\0\0\x09\x01', 'latin1'));
  });
}

function methodFrame(method: number, args: readonly Buffer[]): Buffer {
  const payload = Buffer.concat([Buffer.from([0, 10, 0, method]), ...args]);
  const head = Buffer.alloc(7);
  head[0] = 1;
  head.writeUInt32BE(payload.length, 3);
  return Buffer.concat([head, payload, Buffer.from([FRAME_END])]);
}

function short(text: string): Buffer {
  const bytes = Buffer.from(text);
  return Buffer.concat([Buffer.from([bytes.length]), bytes]);
}

function long(text: string | Buffer): Buffer {
  const bytes = Buffer.from(text);
  const length = Buffer.alloc(4);
  length.writeUInt32BE(bytes.length);
  return Buffer.concat([length, bytes]);
}
