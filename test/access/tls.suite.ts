// Mutual TLS with real certificates to RabbitMQ, Redis and the HTTP API: tasks run over it, and both sides reject wrong
// certificates.
import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import type { AddressInfo } from 'node:net';
import { createServer, type Server } from 'node:tls';
import { connect } from '../../src/app/client/connect.js';
import { refusePlaintext } from '../../src/base/process/config.js';
import { capability } from '../../src/core/worker/capability.js';
import { environmentOf, json, muster } from '../interfaces/cli/terminal.js';
import { dial } from '../support/event-socket.js';
import { serving } from '../support/http.js';
import { type Settings, type World, world } from '../support/world.js';
import { Authority } from './certificates.js';
import { giveServersBack, takeServers } from './locked-world.js';

jest.setTimeout(300_000);

let ours: Authority;
let theirs: Authority;
let secure: Settings;
let w: World;

beforeAll(async () => {
  const services = await takeServers();
  const { amqps, rediss } = services.tlsPorts;
  ours = services.authority;
  theirs = new Authority('Somebody Else');
  const client = ours.sign('agent', 'DNS:agent');
  const at = (url: string, scheme: string, port: number): string => {
    const { username, password } = new URL(url);
    return `${scheme}://${username}:${password}@localhost:${port}`;
  };
  secure = {
    AMQP_URL: at(services.amqpUrl!, 'amqps', amqps),
    REDIS_URL: at(services.redisUrl!, 'rediss', rediss),
    MUSTER_TLS_CA: ours.ca,
    MUSTER_TLS_CERT: client.cert,
    MUSTER_TLS_KEY: client.key,
  };
  w = await world({ amqpUrl: services.amqpUrl, redisUrl: services.redisUrl });
});
afterAll(async () => {
  await w.close();
  await giveServersBack();
});

const environment = (over: Settings = {}) =>
  Object.fromEntries(
    Object.entries({ ...w.settings, ...secure, ...over }).map(([name, value]) => [name, String(value)]),
  );
const opened = (over: Settings = {}) =>
  connect({ settings: { ...w.settings, ...secure, ...over } }).then(
    (client) => client.close().then(() => 'opened'),
    (error) => error as { code: string; message: string },
  );

it('carries a task from a client to an agent and back', async () => {
  await w.manager();
  await w.join(
    'ann',
    capability('work').handle(() => 'done'),
    {},
    secure,
  );
  const client = await w.connect('client', secure);
  expect(await client.result(await client.submit('work', {}))).toBe('done');
});

it('is used by the CLI', async () => {
  expect(await json(['agent', 'list'], environment())).toMatchObject({ code: 0 });
  const doctor = await json(['doctor'], environment());
  expect(JSON.stringify(doctor.document)).toContain('amqps://');
});

it('trusts an authority for each server', async () => {
  const own = { MUSTER_TLS_CA: theirs.ca, MUSTER_AMQP_CA: ours.ca, MUSTER_REDIS_CA: ours.ca };
  expect(await opened(own)).toBe('opened');
  expect(await opened({ ...own, MUSTER_AMQP_CA: theirs.ca })).toMatchObject({ code: 'BROKER_UNAVAILABLE' });
});

it('rejects a server certificate from an unknown authority', async () => {
  const error = await opened({ MUSTER_TLS_CA: theirs.ca });
  expect(error).toMatchObject({
    message: expect.stringMatching(
      /(self[- ]signed certificate|unable to (get|verify)).* \(check the settings MUSTER_TLS_/,
    ),
  });
});

it("rejects it even if Node's certificate verification is disabled", async () => {
  const { code, err } = await muster(['agent', 'list'], {
    ...environment({ MUSTER_TLS_CA: theirs.ca }),
    NODE_TLS_REJECT_UNAUTHORIZED: '0',
  });
  expect([code, err]).toEqual([4, expect.stringMatching(/self[- ]signed certificate|unable to (get|verify)/)]);
});

it('rejects a server certificate with the wrong name', async () => {
  const error = await opened({ MUSTER_TLS_SERVERNAME: 'other.example' });
  expect(error).toMatchObject({ message: expect.stringMatching(/Hostname\/IP does not match certificate's altnames/) });
});

it('the servers reject a client with a missing or untrusted certificate', async () => {
  const stranger = theirs.sign('agent', 'DNS:agent');
  const without: Settings = { ...secure };
  delete without.MUSTER_TLS_CERT;
  delete without.MUSTER_TLS_KEY;
  const none = await connect({ settings: { ...w.settings, ...without } }).catch((error) => error);
  expect(none).toMatchObject({ code: expect.stringMatching(/_UNAVAILABLE$/) });
  expect(await opened({ MUSTER_TLS_CERT: stranger.cert, MUSTER_TLS_KEY: stranger.key })).toMatchObject({
    code: expect.stringMatching(/_UNAVAILABLE$/),
  });
});

describe('an expired certificate', () => {
  let server: Server;
  let port: number;
  beforeAll(async () => {
    const { cert, key } = ours.sign('broker', 'DNS:localhost,IP:127.0.0.1', ['20200101000000Z', '20200102000000Z']);
    server = createServer({ cert: readFileSync(cert), key: readFileSync(key) });
    server.on('tlsClientError', () => undefined);
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    port = (server.address() as AddressInfo).port;
  });
  afterAll(() => new Promise((resolve) => server.close(resolve)));

  it.each([
    ['REDIS_URL', 'rediss'],
    ['AMQP_URL', 'amqps'],
  ])('is rejected: %s', async (name, scheme) => {
    const error = await opened({ [name]: `${scheme}://u:s3cret@localhost:${port}` });
    expect(error).toMatchObject({ message: expect.stringContaining('certificate has expired') });
    expect(JSON.stringify([error, (error as { message: string }).message])).not.toContain('s3cret');
  });
});

describe('invalid settings', () => {
  it.each<[string, () => Settings, RegExp]>([
    ['a file that is not there', () => ({ MUSTER_TLS_CA: '/nowhere/ca.pem' }), /MUSTER_TLS_CA cannot be read/],
    [
      'a file that is no certificate',
      () => ({ MUSTER_TLS_CERT: secure.MUSTER_TLS_KEY! }),
      /MUSTER_TLS_CERT cannot be used: .*: it contains a PRIVATE KEY but no certificate/,
    ],
    [
      'a key of another certificate',
      () => ({ MUSTER_TLS_KEY: ours.sign('x').key }),
      /MUSTER_TLS_CERT and MUSTER_TLS_KEY cannot be used/,
    ],
    [
      'the broker beyond this machine, plain',
      () => ({ AMQP_URL: 'amqp://u:s3cret@broker.example' }),
      /AMQP_URL connects to 'broker.example' without TLS/,
    ],
    ['one of several brokers', () => ({ AMQP_URL: 'amqp://127.0.0.1,amqp://10.0.0.1' }), /'10.0.0.1' without TLS/],
    [
      'one of several brokers behind one that is safe',
      () => ({ AMQP_URL: 'amqps://a.example,amqp://u:s3cret@b.example' }),
      /AMQP_URL connects to 'b.example' without TLS; use amqps:/,
    ],
    [
      'Redis beyond this machine behind a password with a comma',
      () => ({ REDIS_URL: 'redis://:s3cret,x@10.0.0.1' }),
      /REDIS_URL connects to '10.0.0.1' without TLS; use rediss:/,
    ],
    [
      "RabbitMQ's management beyond this machine, plain",
      () => ({ MUSTER_MANAGEMENT_URL: 'http://u:s3cret@broker.example:15672' }),
      /MUSTER_MANAGEMENT_URL connects to 'broker.example' without TLS; use https:/,
    ],
    [
      'Redis beyond this machine, plain',
      () => ({ REDIS_URL: 'redis://:s3cret@10.0.0.1:6379' }),
      /REDIS_URL connects to '10.0.0.1' without TLS/,
    ],
    [
      'a Sentinel beyond it, plain',
      () => ({ REDIS_URL: 'redis+sentinel://:s3cret@127.0.0.1,10.0.0.1:2/main' }),
      /'10.0.0.1' without TLS/,
    ],
  ])('are rejected: %s', async (_, over, words) => {
    const error = (await opened(over())) as { code: string; message: string };
    expect(error).toMatchObject({ code: 'INVALID_CONFIG', message: expect.stringMatching(words) });
    expect(error.message).not.toContain('s3cret');
  });

  it('allows plaintext on a private network when explicitly enabled', () => {
    const check = (MUSTER_INSECURE: 'allow' | 'refuse') => () =>
      refusePlaintext('REDIS_URL', 'redis://no-such-host.invalid', { MUSTER_INSECURE });
    expect(check('refuse')).toThrow('without TLS');
    expect(check('allow')).not.toThrow();
  });
});

describe('the HTTP API on a non-loopback address', () => {
  const opening = async (settings: Settings): Promise<unknown> => {
    const client = await w.connect('api', settings);
    const opened = await serving(client, { host: '0.0.0.0' }).catch((error) => error);
    if (!('stop' in opened)) return opened.message;
    await opened.stop();
    return opened.api.url.split(':')[0];
  };

  it('does not listen without a certificate, unless TLS is declared to end elsewhere', async () => {
    expect(await opening({})).toMatch(/MUSTER_API_HOST: 0.0.0.0 .* TLS is not configured; .*MUSTER_API_TLS=elsewhere/);
    const { cert, key } = ours.sign('api');
    expect(await opening({ MUSTER_API_TLS_CERT: cert, MUSTER_API_TLS_KEY: key })).toBe('https');
    expect(await opening({ MUSTER_API_TLS: 'elsewhere' })).toBe('http');
    expect(await opening({ MUSTER_INSECURE: 'allow' })).toBe('http');
  });
});

it('applies the same rule to --management', async () => {
  const words = ['access', 'apply', '--from-registry', '--secrets', '/nowhere', '--management', 'http://b.example'];
  const { code, err } = await muster(words, environmentOf(w));
  expect([code, err]).toEqual([2, expect.stringContaining("--management connects to 'b.example' without TLS")]);
});

it('the HTTP API serves HTTPS, and requires client certificates when configured to', async () => {
  const server = ours.sign('api');
  const client = ours.sign('someone', 'DNS:someone');
  const settings = {
    MUSTER_API_TLS_CERT: server.cert,
    MUSTER_API_TLS_KEY: server.key,
    MUSTER_API_TLS_CLIENT_CA: ours.ca,
  };
  const { api } = await serving(await w.connect('api', settings));
  try {
    expect(api.url).toMatch(/^https:/);
    const ask = (with_: object) =>
      new Promise<unknown>((resolve) => {
        const asked = request(`${api.url}/healthz`, { ca: readFileSync(ours.ca), agent: false, ...with_ }, (response) =>
          resolve(response.statusCode),
        );
        asked.on('error', (error: NodeJS.ErrnoException) => resolve(error.code)).end();
      });
    const { cert, key } = { cert: readFileSync(client.cert), key: readFileSync(client.key) };
    expect(await ask({ cert, key })).toBe(200);
    expect(await ask({})).not.toBe(200);
    expect(await ask({ cert, key, ca: readFileSync(theirs.ca) })).not.toBe(200);
    const listening = await dial(api.url, '', { tls: { cert, key, ca: readFileSync(ours.ca) } });
    listening.socket.terminate();
  } finally {
    await api.stop();
  }
});
