// The S3 store against a private SeaweedFS on loopback. `npm run test:s3` sets MUSTER_TEST_WEED to its program.

import { type ChildProcess, spawn } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Config, loadConfig } from '../../../../src/base/process/config.js';
import { systemClock } from '../../../../src/base/time/clock.js';
import { Blobs } from '../../../../src/core/data/blobs/blobs.js';
import { openBlobStore } from '../../../../src/core/data/blobs/open.js';
import { S3Bucket } from '../../../../src/core/data/blobs/s3-bucket.js';
import { PART_BYTES } from '../../../../src/core/data/blobs/s3-store.js';
import { elementsOf } from '../../../../src/core/data/blobs/s3-xml.js';
import { freePorts, LOOPBACK } from '../../../../src/interfaces/local/ports.js';
import { newStores } from '../../../support/embedded.js';
import { eventually } from '../../../support/eventually.js';
import { describeUnless } from '../../../support/skip.js';
import { inChunks, testBlobStore } from './store.suite.js';

const WEED = process.env.MUSTER_TEST_WEED;
const STORE = 's3://files/tests';

describeUnless(WEED === undefined && 'only in npm run test:s3')('on SeaweedFS', () => {
  const [accessKey, secretKey] = ['muster', randomBytes(16).toString('hex')];
  let folder: string;
  let server: ChildProcess;
  let config: Config;
  let bucket: S3Bucket;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'muster-s3-'));
    const identities = [{ name: 'muster', credentials: [{ accessKey, secretKey }], actions: ['Admin'] }];
    writeFileSync(join(folder, 's3.json'), JSON.stringify({ identities }));
    const names = ['s3', 'master', 'volume', 'filer'].flatMap((name) => [`${name}.port`, `${name}.port.grpc`]);
    const ports = await freePorts(names.map(() => undefined));
    const options = {
      ...Object.fromEntries(names.map((name, i) => [name, ports[i]])),
      dir: folder,
      ip: LOOPBACK,
      'ip.bind': LOOPBACK,
      'master.telemetry': false,
      'master.volumeSizeLimitMB': 64,
      'volume.max': 30,
      'volume.minFreeSpace': 0,
      'filer.localSocket': join(folder, 'filer.sock'),
      s3: true,
      's3.config': join(folder, 's3.json'),
      's3.localSocket': join(folder, 's3.sock'),
      's3.port.iceberg': 0,
    };
    const args = Object.entries(options).map(([name, value]) => `-${name}=${value}`);
    server = spawn(WEED!, ['server', ...args], { cwd: folder, env: { HOME: folder }, stdio: 'ignore' });
    const endpoint = `http://${LOOPBACK}:${ports[0]}`;
    const login = { AWS_ACCESS_KEY_ID: accessKey, AWS_SECRET_ACCESS_KEY: secretKey };
    config = loadConfig({ MUSTER_BLOBS: STORE, AWS_ENDPOINT_URL_S3: endpoint, ...login }, folder);
    const credentials = { accessKeyId: accessKey, secretAccessKey: secretKey, sessionToken: undefined };
    bucket = new S3Bucket(STORE, {
      bucket: 'files',
      region: config.AWS_REGION,
      endpoint,
      login: { kind: 'key', credentials },
    });
    const prepare = async (): Promise<void> => {
      await bucket.call('PUT', '', { tolerates: 'BucketAlreadyExists' });
      await bucket.call('PUT', 'ready', { body: randomBytes(2000) });
    };
    await eventually(
      () => prepare().catch(String),
      (problem) => problem === undefined,
      { withinMs: 90_000 },
    );
  });
  afterAll(async () => {
    if (server.kill('SIGKILL')) await once(server, 'exit');
    rmSync(folder, { recursive: true });
  });
  const uploads = async () => elementsOf((await bucket.call('GET', '', { query: { uploads: '' } })).text, 'Upload');

  testBlobStore(() => openBlobStore(STORE, config), [PART_BYTES, PART_BYTES + 1, 2 * PART_BYTES]);

  it('deletes the parts that a killed writer left', async () => {
    expect(await uploads()).toEqual([]);
    await bucket.call('POST', 'tests/muster/id/root/killed', { query: { uploads: '' } });
    expect(await uploads()).toHaveLength(1);
    await openBlobStore(STORE, config).delete('id/root/killed');
    expect(await uploads()).toEqual([]);
  });

  it('stores 50 MB for an installation, and refuses processes with other settings', async () => {
    const stores = { blobIndex: newStores(systemClock).blobIndex };
    const blobs = (other: Partial<Config> = {}) => new Blobs(stores, { ...config, ...other });
    const bytes = randomBytes(50_000_000);
    const ref = await blobs().put('root', inChunks(bytes, 65_536));
    expect(ref).toMatchObject({ size: bytes.length, sha256: createHash('sha256').update(bytes).digest('hex') });
    expect((await blobs().read(ref)).equals(bytes)).toBe(true);
    expect(await blobs().probe()).toBe(STORE);
    for (const MUSTER_BLOBS of ['s3://files/other', undefined])
      await expect(blobs({ MUSTER_BLOBS }).put('root', 'a')).rejects.toMatchObject({ code: 'BLOB_STORE_MISMATCH' });
    await expect(blobs({ AWS_SECRET_ACCESS_KEY: 'wrong' }).read(ref)).rejects.toThrow('SignatureDoesNotMatch');
    await expect(blobs({ MUSTER_BLOBS: 's3://absent' }).read(ref)).rejects.toThrow('NoSuchBucket');
  });
});
