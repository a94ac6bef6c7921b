// The BlobStore in memory and in a directory.

import { createHash, randomBytes } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import * as fc from 'fast-check';
import { loadConfig } from '../../../../src/base/process/config.js';
import { systemClock } from '../../../../src/base/time/clock.js';
import { Blobs } from '../../../../src/core/data/blobs/blobs.js';
import { DirectoryBlobStore } from '../../../../src/core/data/blobs/directory-store.js';
import { MemoryBlobStore } from '../../../../src/core/data/blobs/memory-store.js';
import { newStores } from '../../../support/embedded.js';
import { inChunks, testBlobStore } from './store.suite.js';

describe('in memory', () => testBlobStore(() => new MemoryBlobStore()));

it('returns the content, size and digest of any sequence of chunks', async () => {
  const stores = { blobIndex: newStores(systemClock).blobIndex, blobStore: new MemoryBlobStore() };
  const blobs = new Blobs(stores, loadConfig({}, tmpdir()));
  const sizes = fc.array(fc.constantFrom(0, 1, 30_000, 65_535, 65_536, 65_537));
  await fc.assert(
    fc.property(sizes, async (all) => {
      const chunks = all.map((size) => randomBytes(size));
      const whole = Buffer.concat(chunks);
      const ref = await blobs.put('root', Readable.from(chunks));
      expect(ref).toMatchObject({ size: whole.length, sha256: createHash('sha256').update(whole).digest('hex') });
      expect((await blobs.read(ref)).equals(whole)).toBe(true);
    }),
  );
});

describe('in a directory', () => {
  let folder: string;
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'muster-blobs-'));
  });
  afterEach(() => rmSync(folder, { recursive: true }));
  const open = () => new DirectoryBlobStore('file:///blobs', join(folder, 'not/yet/created'));

  testBlobStore(open);

  it('deletes the file of an unfinished write, and the empty folder of its tree', async () => {
    async function* interrupted(): AsyncGenerator<Uint8Array> {
      yield Buffer.from('half');
      await open().delete('id/root/a');
    }
    await expect(open().put('id/root/a', interrupted())).rejects.toThrow('ENOENT');
    expect(readdirSync(join(folder, 'not/yet/created/id'))).toEqual([]);
  });

  it('reports a directory that cannot be written as unavailable', async () => {
    writeFileSync(join(folder, 'not'), '');
    await expect(open().put('id/root/a', inChunks(Buffer.from('a'), 1))).rejects.toMatchObject({
      code: 'STORE_UNAVAILABLE',
      message: expect.stringMatching(/file:\/\/\/blobs is unavailable: ENOTDIR/),
    });
  });
});
