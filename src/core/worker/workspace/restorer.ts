// Applies saved changes to a workspace. A path that cannot be restored becomes a link to itself: code that uses it fails,
// instead of taking it for absent, and all other code continues.

import {
  chmodSync,
  lstatSync,
  lutimesSync,
  mkdirSync,
  renameSync,
  rmSync,
  type Stats,
  symlinkSync,
  unlinkSync,
} from 'node:fs';
import { basename, join, posix, resolve, sep } from 'node:path';
import { InvalidInput } from '../../../base/errors/errors.js';
import { errorMessage } from '../../../base/errors/record.js';
import type { FileChange } from '../../workflows/histories/saved-files.js';
import type { Unpacked } from './archive.js';
import { PRIVATE } from './directory.js';
import { hasVanished } from './tree.js';

/** A change whose archive has been unpacked. */
export type Loaded = Omit<FileChange, 'archive'> & { readonly entries?: readonly Unpacked[] };

export interface Missing {
  readonly path: string;
  readonly why: string;
}

function statsOf(path: string): Stats | undefined {
  try {
    return lstatSync(path);
  } catch (error) {
    if (hasVanished(error) || (error as { code?: string }).code === 'ELOOP') return undefined;
    throw error;
  }
}

function erase(path: string): void {
  const found = statsOf(path);
  if (found?.isDirectory()) rmSync(path, { recursive: true });
  else if (found !== undefined) unlinkSync(path);
}

export class Restorer {
  readonly #root: string;
  /** By path: why it is missing. */
  readonly #missing = new Map<string, string>();

  constructor(root: string) {
    this.#root = resolve(root);
  }

  /** Synchronous, so that code never sees part of a change. The files only have to be renamed. */
  apply({ written, removed, entries = [], unsaved }: Loaded): void {
    try {
      for (const path of removed) this.#clear(path);
      if (unsaved !== undefined) for (const path of written) this.#markMissing(path, unsaved);
      const directories = new Set(['.']);
      for (const entry of entries) this.#place(entry, directories);
      // Last, since a directory may be read-only.
      for (const { kind, path, mode } of entries.toReversed())
        if (kind === 'directory' && directories.has(path)) chmodSync(join(this.#root, path), mode);
    } catch (error) {
      this.#markMissing('.', `the saved files could not be written (${errorMessage(error)})`);
    }
  }

  /** Whether this is the link that stands for a missing path. The code may have removed or replaced it. */
  isMissing(path: string): boolean {
    if (!this.#missing.has(path)) return false;
    const stats = statsOf(join(this.#root, path));
    if (stats?.isSymbolicLink() && stats.mtimeMs === 0) return true;
    this.#missing.delete(path);
    return false;
  }

  /** Whether the path, or anything in it, is missing. This does not count as a use. */
  lacksPartOf(path: string): boolean {
    const isPart = (missing: string): boolean => missing === '.' || `${missing}/`.startsWith(`${path}/`);
    return [...this.#missing.keys()].some((missing) => isPart(missing) && this.isMissing(missing));
  }

  /**
   * A missing path that was used since the last call, also by another process or by code that ignored the error. Most
   * file systems record the use of a link in its access time. On the others, only `error` reveals it.
   */
  takeUsed(error?: unknown): Missing | undefined {
    let used: Missing | undefined;
    const isLoop = error !== undefined && /ELOOP|levels of symbolic links/.test(errorMessage(error));
    for (const [path, why] of this.#missing) {
      const link = join(this.#root, path);
      if (!this.isMissing(path)) continue;
      if (lstatSync(link).atimeMs === 0 && !(isLoop && errorMessage(error).includes(basename(link)))) continue;
      lutimesSync(link, 0, 0);
      used ??= { path, why };
    }
    return used;
  }

  #place(entry: Unpacked, directories: Set<string>): void {
    const full = this.#locate(entry.path, directories);
    if (full === undefined) return;
    const found = statsOf(full);
    if (entry.kind === 'directory' && this.isMissing(entry.path)) return;
    if (directories.has(entry.path)) throw InvalidInput('The archive', `it has '${entry.path}' twice`);
    if (found !== undefined && !(entry.kind === 'directory' && found.isDirectory())) erase(full);
    if (entry.kind === 'link') symlinkSync(entry.target, full);
    else if (entry.kind === 'file') {
      chmodSync(entry.content, entry.mode);
      renameSync(entry.content, full);
    } else {
      mkdirSync(full, entry.path === '.' ? PRIVATE : { recursive: true });
      directories.add(entry.path);
    }
  }

  #markMissing(path: string, why: string): void {
    const link = this.#locate(path, new Set(['.']));
    if (link === undefined) return;
    // Checking a path inside the new link would count as a use of that link.
    if (statsOf(link)?.isDirectory())
      for (const inner of this.#missing.keys())
        if (path === '.' || inner.startsWith(`${path}/`)) this.#missing.delete(inner);
    erase(link);
    symlinkSync(basename(link), link);
    lutimesSync(link, 0, 0);
    this.#missing.set(path, why);
  }

  #clear(path: string): void {
    const full = this.#locate(path, new Set(['.']));
    if (full !== undefined) erase(full);
    if (path === '.') mkdirSync(this.#root, PRIVATE);
  }

  /**
   * The absolute path, whose parents are then real directories, so that nothing is written through a link. undefined:
   * it is inside a missing path. `directories`: those that were already checked.
   */
  #locate(path: string, directories: Set<string>): string | undefined {
    if (path === '.') return this.#root;
    const full = join(this.#root, path);
    if (path.split('/').some((part) => ['', '.', '..'].includes(part) || part.includes(sep)))
      throw InvalidInput('The archive', `'${path}' is not inside the workspace`);
    const parent = posix.dirname(path);
    if (parent === '.' && this.isMissing('.')) return undefined;
    if (directories.has(parent)) return full;
    const directory = this.isMissing(parent) ? undefined : this.#locate(parent, directories);
    if (directory === undefined) return undefined;
    const found = statsOf(directory);
    if (found === undefined) mkdirSync(directory);
    else if (!found.isDirectory()) throw InvalidInput('The archive', `'${parent}' is not a directory`);
    directories.add(parent);
    return full;
  }
}
