// Lists the files of a workspace, and finds what differs between two listings. File operations in this folder are
// synchronous, which is several times faster for many small files and keeps a simulation on virtual time.

import { hash } from 'node:crypto';
import { type BigIntStats, lstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { join, posix } from 'node:path';
import { nextTurn } from '../../../base/async/event-loop.js';
import { propertyOf } from '../../../base/errors/record.js';
import { systemClock } from '../../../base/time/clock.js';

/** File times are coarse, so a file that changed this recently can change again without a new time. */
const RECENT_MS = 100;
const MAX_HASHED_BYTES = 1_048_576;
/** The size of an entry's header in an archive. */
const HEADER_BYTES = 512;
const YIELD_AFTER_MS = 100;

export interface Listed {
  /** 'opaque': its content is not listed, and cannot be saved. */
  readonly kind: 'file' | 'directory' | 'link' | 'opaque';
  /** Differs after any change. For a link it is the target. */
  readonly signature: string;
  readonly mode: number;
  readonly size: number;
  /** The digest of a file that has changed recently. */
  readonly digest?: string | undefined;
}

/** By relative path with '/'. A directory precedes its content. */
export type Listing = ReadonlyMap<string, Listed>;

/** A file or a whole directory that was created or modified. */
export interface Written {
  readonly path: string;
  readonly entries: [path: string, listed: Listed][];
  bytes: number;
}

const OPAQUE: Listed = { kind: 'opaque', signature: '', mode: 0, size: Number.POSITIVE_INFINITY };

/** Returns a function to await in a long synchronous loop, so that heartbeats and other tasks continue. */
export function pacer(): () => Promise<void> | undefined {
  let since = performance.now();
  return () => {
    if (performance.now() - since < YIELD_AFTER_MS) return undefined;
    return nextTurn().then(() => {
      since = performance.now();
    });
  };
}

/** Whether a running step has removed or replaced the path since it was listed. */
export const hasVanished = (error: unknown): boolean =>
  ['ENOENT', 'ENOTDIR', 'EISDIR', 'EINVAL'].includes(propertyOf(error, 'code') as string);

/** Follows no links, and omits sockets, pipes and devices. */
export async function list(
  root: string,
  before: Listing,
  isOpaque: (path: string, stats: { isDirectory(): boolean }) => boolean,
): Promise<Listing> {
  const listing = new Map<string, Listed>();
  const pace = pacer();
  const left = [''];
  for (let path = left.pop(); path !== undefined; path = left.pop()) {
    await pace();
    const full = join(root, path);
    try {
      const stats = lstatSync(full, { bigint: true });
      const listed = isOpaque(path || '.', stats) ? OPAQUE : describe(full, stats, before.get(path));
      if (listed === undefined) continue;
      if (listed.kind === 'directory') for (const name of readdirSync(full)) left.push(posix.join(path, name));
      if (path !== '' || listed.kind !== 'directory') listing.set(path || '.', listed);
    } catch (error) {
      // A name that is not valid UTF-8 is listed with a replacement character, under which the file is not found.
      if (!hasVanished(error) || path.includes('\ufffd')) listing.set(path || '.', OPAQUE);
    }
  }
  return listing;
}

function describe(full: string, stats: BigIntStats, before: Listed | undefined): Listed | undefined {
  const mode = Number(stats.mode) & 0o777;
  if (stats.isDirectory()) return { kind: 'directory', signature: String(mode), mode, size: 0 };
  if (stats.isSymbolicLink()) return { kind: 'link', signature: readlinkSync(full), mode, size: 0 };
  if (!stats.isFile()) return undefined;
  const size = Number(stats.size);
  const signature = `${stats.ino} ${size} ${mode} ${stats.mtimeNs} ${stats.ctimeNs}`;
  const isRecent = systemClock.now() - Number(stats.ctimeMs) < RECENT_MS;
  const isCompared = before?.digest !== undefined && before.signature === signature;
  const digest = (isRecent || isCompared) && size <= MAX_HASHED_BYTES ? hash('sha1', readFileSync(full)) : undefined;
  return { kind: 'file', signature, mode, size, digest };
}

const isSame = (before: Listed | undefined, after: Listed): boolean =>
  before?.kind === after.kind &&
  before.signature === after.signature &&
  (before.digest === undefined || before.digest === after.digest);

/** The listing that list() returns once these directories are opaque. */
export function withOpaque(listing: Listing, paths: ReadonlySet<string>): Listing {
  const result = new Map<string, Listed>();
  for (const [path, listed] of listing) {
    const parent = posix.dirname(path);
    if (parent === '.' || result.get(parent)?.kind === 'directory')
      result.set(path, listed.kind === 'directory' && paths.has(path) ? OPAQUE : listed);
  }
  return result;
}

/** `removed` includes the paths that now hold another kind of entry, and omits the content of a removed directory. */
export function compare(before: Listing, after: Listing): { written: Written[]; removed: string[] } {
  const isRemoved = (path: string): boolean => before.has(path) && before.get(path)!.kind !== after.get(path)?.kind;
  const removed = [...before.keys()].filter(
    (path) => isRemoved(path) && (path === '.' || !isRemoved(posix.dirname(path))),
  );
  const written: Written[] = [];
  const newDirectories = new Map<string, Written>();
  for (const [path, listed] of after) {
    if (isSame(before.get(path), listed)) continue;
    const around = newDirectories.get(posix.dirname(path));
    const unit = around ?? { path, entries: [], bytes: 0 };
    if (around === undefined) written.push(unit);
    unit.entries.push([path, listed]);
    unit.bytes += HEADER_BYTES + listed.size;
    if (listed.kind === 'directory' && before.get(path)?.kind !== 'directory') newDirectories.set(path, unit);
  }
  return { written, removed };
}
