// The S3 store against a loopback server that fails in scripted ways, and its settings. seaweedfs.test.ts has a real one.
import { once } from 'node:events';
import { createServer, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { loadConfig } from '../../../../src/base/process/config.js';
import { openBlobStore } from '../../../../src/core/data/blobs/open.js';
import { bucketUrl } from '../../../../src/core/data/blobs/s3-bucket.js';
import { PART_BYTES } from '../../../../src/core/data/blobs/s3-store.js';
import type { BlobStore } from '../../../../src/core/data/blobs/store.js';
import { contentOf, inChunks } from './store.suite.js';

const SETTINGS = {
  AMQP_URL: 'amqp://127.0.0.1',
  REDIS_URL: 'redis://127.0.0.1',
  MUSTER_BLOBS: 's3://bucket/some/prefix/',
  AWS_ACCESS_KEY_ID: 'id',
  AWS_SECRET_ACCESS_KEY: 'secret',
};

describe('requests', () => {
  type Reply = (response: ServerResponse) => unknown;
  const reply =
    (status: number, body = '', headers = {}): Reply =>
    (response) =>
      response.writeHead(status, headers).end(body);
  const error = (code: string) => `<Error><Code>${code}</Code></Error>`;
  let server: Server;
  let store: BlobStore;
  let script: Reply[];
  let requests: string[];

  beforeEach(async () => {
    requests = [];
    server = createServer((request, response) => {
      requests.push(`${request.method} ${request.url!.replace('/bucket/some/prefix/muster/', '')}`);
      request.resume().on('end', () => script.shift()!(response));
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    store = openBlobStore(SETTINGS.MUSTER_BLOBS, loadConfig({ ...SETTINGS, AWS_ENDPOINT_URL_S3: endpoint }));
  });
  afterEach(() => {
    server.close();
    server.closeAllConnections();
  });
  const put = (size = 1) => store.put('k', inChunks(Buffer.alloc(size), 1 << 20));

  it('name the region of a bucket that is elsewhere', async () => {
    script = [reply(301, error('PermanentRedirect'), { 'x-amz-bucket-region': 'eu-west-1' })];
    await expect(store.get('a/b.txt')).rejects.toThrow('set AWS_REGION=eu-west-1 instead of us-east-1');
  });

  it('are repeated after a broken connection or an overload', async () => {
    script = [(response) => response.destroy(), reply(503, error('SlowDown')), reply(200)];
    await put();
    expect(requests).toEqual(['PUT k', 'PUT k', 'PUT k']);
  });

  it.each([
    [403, 'AccessDenied'],
    [404, 'NoSuchBucket'],
    [307, 'TemporaryRedirect'],
  ])('fail after status %i without a retry, and the blob does not count as missing', async (status, code) => {
    script = [reply(status, error(code), { location: '/elsewhere' })];
    await expect(store.get('k')).rejects.toMatchObject({
      code: 'STORE_UNAVAILABLE',
      message: expect.stringContaining(code),
    });
    expect(requests).toEqual(['GET k']);
  });

  it('abort an upload whose completion fails with status 200', async () => {
    script = [
      reply(200, '<UploadId>u</UploadId>'),
      reply(200),
      reply(200),
      reply(200, error('InvalidPart')),
      reply(204),
    ];
    await expect(put(PART_BYTES + 1)).rejects.toThrow('InvalidPart');
    expect(requests.slice(-2)).toEqual(['POST k?uploadId=u', 'DELETE k?uploadId=u']);
  });

  it.each([
    ['is whole', reply(200, '', { 'content-length': PART_BYTES + 1 }), 'fulfilled'],
    ['has another size', reply(200, '', { 'content-length': 1 }), 'rejected'],
    ['is missing', reply(404), 'rejected'],
  ])('judge a repeated completion by its object, which %s', async (_, head, status) => {
    const parts = [reply(200, '<UploadId>u</UploadId>'), reply(200), reply(200)];
    script = [...parts, (response) => response.destroy(), reply(404, error('NoSuchUpload')), head, reply(204)];
    expect(await Promise.allSettled([put(PART_BYTES + 1)])).toMatchObject([{ status }]);
  });

  it('report an interrupted download as an outage, not as damage', async () => {
    script = [(response) => response.writeHead(200, { 'content-length': 9 }).write('half', () => response.destroy())];
    await expect(contentOf(store, 'k')).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
  });
});

describe('settings', () => {
  it.each([
    [{ MUSTER_BLOBS: '/var/blobs' }, 'must be file:///'],
    [{ MUSTER_BLOBS: 'file://blobs' }, 'must be file:///'],
    [{ MUSTER_BLOBS: 'file:///100%' }, 'must be file:///'],
    [{ MUSTER_BLOBS: 's3://bucket/../other' }, 'must be file:///'],
    [{ AWS_SECRET_ACCESS_KEY: undefined }, 'needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY'],
    [{ AWS_REGION: 'a/b' }, 'AWS_REGION'],
    [{ AWS_ENDPOINT_URL: 's3.example' }, 'AWS_ENDPOINT_URL must be'],
    [{ AWS_ENDPOINT_URL_S3: 'http://s3.example' }, 'without TLS'],
  ])('refuse %j', (given, message) => {
    expect(() => loadConfig({ ...SETTINGS, ...given })).toThrow(message);
  });

  it('ignore the AWS variables without a bucket', () => {
    expect(() => loadConfig({ ...SETTINGS, MUSTER_BLOBS: undefined, AWS_ENDPOINT_URL: 'anything' })).not.toThrow();
  });

  it("use Amazon's domain for China", () => {
    expect(bucketUrl({ bucket: 'files', region: 'cn-north-1', endpoint: undefined })).toBe(
      'https://files.s3.cn-north-1.amazonaws.com.cn',
    );
  });

  it("name the bucket in Amazon's host, unless it has a dot", () => {
    const urls = ['files', 'my.files'].map((bucket) => bucketUrl({ bucket, region: 'eu-west-1', endpoint: undefined }));
    expect(urls).toEqual(['https://files.s3.eu-west-1.amazonaws.com', 'https://s3.eu-west-1.amazonaws.com/my.files']);
  });
});
