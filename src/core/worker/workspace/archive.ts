// Writes and reads the tar archives of workspaces. The library only encodes the format: its own packing fails if a
// running step changes a file, and its extraction rewrites absolute links, such as those of a Python environment.
import { closeSync, constants, fstatSync, futimesSync, openSync, readSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { HeaderData } from 'tar';
import { InvalidInput } from '../../../base/errors/errors.js';
import { hasVanished, type Listed, pacer } from './tree.js';

const BLOCK_BYTES = 512;
const READ_BYTES = 256 * 1024;

/** Loaded on first use, since most tasks save no files. */
const tar = (): typeof import('tar') => require('tar');

/** The library cannot read a long name that contains a line break. */
const escaped = (name: string): string => name.replace(/[%\n]/g, encodeURIComponent);

function* headerOf(given: HeaderData & { path: string }): Generator<Uint8Array> {
  const { Header, Pax } = tar();
  const fields = { ...given, path: escaped(given.path), linkpath: escaped(given.linkpath ?? '') };
  const header = new Header(fields);
  const isTooLong = header.encode();
  if (isTooLong) yield new Pax(fields).encode();
  yield header.block!;
}

/** A file that changes meanwhile is archived in any state. It then differs from its listing, and is saved again. */
export async function* pack(root: string, entries: Iterable<readonly [string, Listed]>): AsyncGenerator<Uint8Array> {
  const pace = pacer();
  for (const [path, { kind, mode, signature }] of entries) {
    if (kind === 'directory') yield* headerOf({ path, type: 'Directory', mode, size: 0 });
    else if (kind === 'link') yield* headerOf({ path, type: 'SymbolicLink', mode, size: 0, linkpath: signature });
    else
      for (const chunk of packFile(root, path, mode)) {
        yield chunk;
        await pace();
      }
  }
  yield Buffer.alloc(2 * BLOCK_BYTES);
}

function* packFile(root: string, path: string, mode: number): Generator<Uint8Array> {
  let file: number;
  try {
    file = openSync(join(root, path), constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  } catch (error) {
    if (hasVanished(error)) return;
    throw error;
  }
  try {
    const stats = fstatSync(file);
    if (!stats.isFile()) return;
    const { size } = stats;
    yield* headerOf({ path, type: 'File', mode, size, mtime: new Date(stats.mtimeMs) });
    for (let at = 0; at < size; at += READ_BYTES) {
      const length = Math.min(READ_BYTES, size - at);
      const chunk = Buffer.alloc(Math.ceil(length / BLOCK_BYTES) * BLOCK_BYTES);
      readSync(file, chunk, 0, length, at);
      yield chunk;
    }
  } finally {
    closeSync(file);
  }
}

/** An entry of an archive. Its path is not validated yet. */
export type Unpacked = { readonly path: string; readonly mode: number } & (
  | { readonly kind: 'directory' }
  | { readonly kind: 'link'; readonly target: string }
  | { readonly kind: 'file'; readonly content: string }
);

/** Stores the content of each file as `<prefix>-<number>`, so nothing in the archive chooses where it is written. */
export async function unpack(
  archive: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  prefix: string,
): Promise<Unpacked[]> {
  const entries: Unpacked[] = [];
  const pace = pacer();
  for await (const entry of tar().entries(archive, { strict: true })) {
    const { type, linkpath = '', mode = 0, mtime } = entry;
    const about = { path: decodeURIComponent(entry.path).replace(/\/$/, ''), mode: mode & 0o777 };
    if (type === 'Directory') entries.push({ ...about, kind: 'directory' });
    else if (type === 'SymbolicLink') entries.push({ ...about, kind: 'link', target: decodeURIComponent(linkpath) });
    else if (type === 'File') {
      const content = `${prefix}-${entries.length}`;
      const file = openSync(content, 'wx', 0o600);
      try {
        for await (const chunk of entry.body) {
          writeFileSync(file, chunk);
          await pace();
        }
        if (mtime !== undefined) futimesSync(file, mtime, mtime);
      } finally {
        closeSync(file);
      }
      entries.push({ ...about, kind: 'file', content });
    } else throw InvalidInput('The archive', `it has an entry of type ${type}`);
    await pace();
  }
  return entries;
}
