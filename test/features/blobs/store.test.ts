// The BlobStore in memory and in a directory.
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DirectoryBlobStore } from '../../../src/features/blobs/directory-store.js';
import { MemoryBlobStore } from '../../../src/features/blobs/memory-store.js';
import { inChunks, testBlobStore } from './store.suite.js';

describe('in memory', () => testBlobStore(() => new MemoryBlobStore()));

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
