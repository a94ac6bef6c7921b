// The credentials of roles, from a loopback server that stands in for STS, the metadata services and S3.
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { loadConfig } from '../../../../src/base/process/config.js';
import { s3Login } from '../../../../src/base/process/s3-login.js';
import { systemClock } from '../../../../src/base/time/clock.js';
import { openBlobStore } from '../../../../src/core/data/blobs/open.js';
import { credentialsOf } from '../../../../src/core/data/blobs/s3-credentials.js';
import { eventually } from '../../../support/eventually.js';
import { inChunks } from './store.suite.js';

const HOUR = 3_600_000;
const folder = mkdtempSync(join(tmpdir(), 'muster-role-'));
const tokenFile = join(folder, 'token');
let server: Server;
let url: string;
let now: number;
let token: string;
let issued: number;
let isDown: boolean;
let signed: IncomingMessage['headers'][];

function issue() {
  issued += 1;
  const Expiration = new Date(now + HOUR).toISOString();
  return { AccessKeyId: `id${issued}`, SecretAccessKey: 'secret', Token: `session${issued}`, Expiration };
}

/** Undefined: the request is refused. */
function respond({ method, url: path, headers }: IncomingMessage, body: URLSearchParams): string | undefined {
  if (path!.startsWith('/bucket/')) return signed.push(headers) ? '' : undefined;
  if (isDown) return undefined;
  if (path === '/container') return headers.authorization === token ? JSON.stringify(issue()) : undefined;
  if (path === '/sts') {
    if (body.get('WebIdentityToken') !== token || body.get('RoleArn') !== 'arn:role') return undefined;
    const { Token: SessionToken, ...rest } = issue();
    const fields = Object.entries({ ...rest, SessionToken }).map(([name, value]) => `<${name}>${value}</${name}>`);
    return `<Credentials>${fields.join('\n')}</Credentials>`;
  }
  if (path === '/latest/api/token') return method === 'PUT' ? token : undefined;
  if (headers['x-aws-ec2-metadata-token'] !== token) return undefined;
  return path!.endsWith('/security-credentials/worker') ? JSON.stringify(issue()) : 'worker\n';
}

function rotate(next: string): void {
  token = next;
  writeFileSync(tokenFile, `${next}\n`);
}

beforeEach(async () => {
  [now, issued, isDown, signed] = [Date.now(), 0, false, []];
  rotate('first');
  server = createServer(async (request, response) => {
    const reply = respond(request, new URLSearchParams(await text(request)));
    response.writeHead(reply === undefined ? 403 : 200).end(reply ?? '<Code>AccessDenied</Code>');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});
afterEach(() => {
  server.close();
  server.closeAllConnections();
});
afterAll(() => rmSync(folder, { recursive: true }));

const configWith = (given: Record<string, string>) =>
  loadConfig({
    AMQP_URL: 'amqp://127.0.0.1',
    REDIS_URL: 'redis://127.0.0.1',
    MUSTER_BLOBS: 's3://bucket',
    AWS_ENDPOINT_URL: url,
    ...given,
  });

describe.each<[string, () => Record<string, string>]>([
  [
    'web identity',
    () => ({ AWS_WEB_IDENTITY_TOKEN_FILE: tokenFile, AWS_ROLE_ARN: 'arn:role', AWS_ENDPOINT_URL_STS: `${url}/sts` }),
  ],
  [
    'container',
    () => ({
      AWS_CONTAINER_CREDENTIALS_FULL_URI: `${url}/container`,
      AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: tokenFile,
    }),
  ],
  ['instance', () => ({ AWS_EC2_METADATA_SERVICE_ENDPOINT: `${url}/` })],
])('%s credentials', (kind, settings) => {
  const put = () => openBlobStore('s3://bucket', configWith(settings())).put('k', inChunks(Buffer.alloc(1), 1));
  const keys = () => {
    const clock = { ...systemClock, now: () => now, monotonic: () => now };
    const credentials = credentialsOf(s3Login(configWith(settings())), clock);
    return async () => (await credentials()).accessKeyId;
  };

  it('sign the requests to the bucket', async () => {
    await put();
    expect(signed).toMatchObject([
      { authorization: expect.stringContaining('Credential=id1/'), 'x-amz-security-token': 'session1' },
    ]);
  });

  it('are shared, and renewed with the current token before they expire', async () => {
    const key = keys();
    expect(await Promise.all([key(), key(), key()])).toEqual(['id1', 'id1', 'id1']);
    rotate('second');
    now += HOUR - 60_000;
    expect(await key()).toBe('id1');
    await eventually(key, (id) => id === 'id2');
    expect(issued).toBe(2);
  });

  it('stay in use while the service fails, until they expire', async () => {
    const key = keys();
    await key();
    isDown = true;
    now += HOUR - 60_000;
    expect(await key()).toBe('id1');
    now += 60_000;
    await expect(key()).rejects.toThrow('status 403, AccessDenied');
    isDown = false;
    expect(await key()).toBe('id2');
  });

  it('are named in the error if the service refuses', async () => {
    isDown = true;
    await expect(put()).rejects.toMatchObject({
      code: 'STORE_UNAVAILABLE',
      message: expect.stringContaining(`no ${kind} credentials from ${url}`),
    });
  });
});

it('refuses a bucket without a source of credentials, instead of searching for one', () => {
  expect(() => configWith({})).toThrow('the settings of a role');
  expect(() => configWith({ AWS_ACCESS_KEY_ID: 'id', AWS_EC2_METADATA_SERVICE_ENDPOINT: url })).toThrow('neither');
  expect(() => configWith({ AWS_WEB_IDENTITY_TOKEN_FILE: tokenFile })).toThrow('needs AWS_ROLE_ARN');
});

it('prefers a key to a role', () => {
  const key = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' };
  expect(s3Login(configWith({ ...key, AWS_EC2_METADATA_SERVICE_ENDPOINT: url })).kind).toBe('key');
});
