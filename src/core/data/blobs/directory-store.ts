// The BlobStore in a directory: one file per blob.
import { createReadStream } from 'node:fs';
import { type FileHandle, mkdir, open, rename, rm, rmdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { errorMessage } from '../../../base/errors/record.js';
import { BlobStoreUnavailable } from './errors.js';
import type { BlobStore } from './store.js';

/** A file has this suffix until it is complete. */
const PARTIAL = '.part';
const READ_BYTES = 256 * 1024;
/** Each lost attempt takes another delete() in the same directory. A broken symbolic link loses them all. */
const MAX_CREATE_ATTEMPTS = 100;

const hasCode = (error: unknown, ...codes: string[]): boolean => codes.includes((error as { code: string }).code);

export class DirectoryBlobStore implements BlobStore {
  readonly url: string;
  readonly #directory: string;

  constructor(url: string, directory: string) {
    this.url = url;
    this.#directory = directory;
  }

  async put(key: string, content: AsyncIterable<Uint8Array>): Promise<void> {
    const path = join(this.#directory, key);
    const { file, created } = await this.#io(() => create(path + PARTIAL, this.#directory));
    try {
      try {
        for await (const chunk of content) await this.#io(() => file.writeFile(chunk));
        await this.#io(() => file.sync());
      } finally {
        await this.#io(() => file.close());
      }
      await this.#io(() => rename(path + PARTIAL, path));
    } catch (error) {
      // If this fails too, delete() removes the file later.
      await rm(path + PARTIAL, { force: true }).catch(() => undefined);
      throw error;
    }
    await this.#io(() => syncDirectories(dirname(path), dirname(created ?? dirname(path))));
  }

  async get(key: string): Promise<AsyncIterable<Uint8Array> | undefined> {
    const path = join(this.#directory, key);
    try {
      await stat(path);
      return this.#read(path);
    } catch (error) {
      if (hasCode(error, 'ENOENT')) return undefined;
      throw this.#unavailable(error);
    }
  }

  async delete(key: string): Promise<void> {
    const path = join(this.#directory, key);
    await this.#io(async () => {
      await rm(path + PARTIAL, { force: true });
      await rm(path, { force: true });
      await rmdir(dirname(path)).catch((error) => {
        if (!hasCode(error, 'ENOTEMPTY', 'EEXIST', 'ENOENT')) throw error;
      });
    });
  }

  async *#read(path: string): AsyncGenerator<Uint8Array> {
    try {
      yield* createReadStream(path, { highWaterMark: READ_BYTES });
    } catch (error) {
      throw this.#unavailable(error);
    }
  }

  #io<T>(call: () => Promise<T>): Promise<T> {
    return call().catch((error) => Promise.reject(this.#unavailable(error)));
  }

  #unavailable(cause: unknown): Error {
    return BlobStoreUnavailable(this.url, errorMessage(cause), { cause });
  }
}

/** Blobs are private to their owner, unless an operator has let a group write to the store's directory. */
const isSharedWithGroup = (root: string): Promise<boolean> =>
  stat(root).then(
    ({ mode }) => (mode & 0o020) !== 0,
    (error) => (hasCode(error, 'ENOENT') ? false : Promise.reject(error)),
  );

/** Opens a new file. `created` is the topmost directory that had to be created. */
async function create(path: string, root: string): Promise<{ file: FileHandle; created: string | undefined }> {
  const allowed = (await isSharedWithGroup(root)) ? 0o770 : 0o700;
  let created: string | undefined;
  for (let attempt = 1; ; attempt++) {
    try {
      const made = await mkdir(dirname(path), { recursive: true, mode: allowed });
      created ??= made;
      return { file: await open(path, 'w', allowed & 0o666), created };
    } catch (error) {
      // A concurrent delete() removed the empty directory: after mkdir(), or while mkdir() was checking that it exists.
      if (!hasCode(error, 'ENOENT') || attempt === MAX_CREATE_ATTEMPTS) throw error;
    }
  }
}

/** Makes the entries of `directory` and of its parents up to `top` durable. Windows cannot sync a directory. */
async function syncDirectories(directory: string, top: string): Promise<void> {
  if (process.platform === 'win32') return;
  const handle = await open(directory);
  await handle.sync().finally(() => handle.close());
  if (directory !== top) await syncDirectories(dirname(directory), top);
}
