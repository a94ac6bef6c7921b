// The directory behind `context.workspace`. Each attempt has its own path, unless it takes over the path that an earlier
// attempt recorded. That attempt may still be cleaning up, so a file beside the path names the new owner.

import { randomUUID } from 'node:crypto';
import { lstatSync, mkdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { reportFailure } from '../../../base/async/service.js';
import type { Emitter } from '../../emitter.js';

/** Other users of the machine cannot enter a workspace, whatever the modes of its files are. */
export const PRIVATE = { recursive: true, mode: 0o700 } as const;

/** No id contains '@', so these names cannot be those of another workspace. */
const ownerFile = (path: string): string => `${path}@owner`;

const exists = (path: string): boolean => lstatSync(path, { throwIfNoEntry: false }) !== undefined;
const ownerOf = (path: string): string | undefined =>
  exists(ownerFile(path)) ? readFileSync(ownerFile(path), 'utf8') : undefined;

/** A directory that is created on first access. */
export class Directory {
  isMade = false;
  readonly #root: string;
  #path: string;
  /** The paths to remove, each with the content of its owner file. */
  readonly #owned = new Map<string, string | undefined>();
  #scratch: string | undefined;

  /** `name` is a valid id, so the path cannot escape the root. */
  constructor(root: string, name: string) {
    this.#root = root === '' ? join(tmpdir(), 'muster') : root;
    this.#path = join(this.#root, name);
  }

  get path(): string {
    // After Redis has lost data, an attempt can have the number of an earlier one.
    if (!this.isMade && exists(this.#path)) this.takeOver(basename(this.#path));
    if (!this.isMade) {
      mkdirSync(this.#path, PRIVATE);
      this.isMade = true;
      this.#owned.set(this.#path, undefined);
    }
    return this.#path;
  }

  /** A new path on the same file system. What is stored there is removed with the directory. */
  scratchPath(): string {
    this.#scratch ??= `${this.#path}@${randomUUID()}`;
    mkdirSync(this.#scratch, PRIVATE);
    return join(this.#scratch, randomUUID());
  }

  /** Makes `name` the name of the directory, or a link to it if its path is already in use. Returns that path. */
  takeOver(name: string): string {
    const path = join(this.#root, name);
    if (this.#owned.has(path)) return path;
    const owner = randomUUID();
    const leftover = this.scratchPath();
    writeFileSync(ownerFile(path), owner);
    this.#owned.set(path, owner);
    if (exists(path)) renameSync(path, leftover);
    if (this.isMade) symlinkSync(resolve(this.#path), path, 'junction');
    else {
      mkdirSync(path, PRIVATE);
      this.#path = path;
      this.isMade = true;
    }
    return path;
  }

  /** Never rejects. Files that cannot be removed, such as those of another owner, are left and reported by an event. */
  async remove(emitter: Emitter): Promise<void> {
    try {
      // Renamed first, since the next attempt may take over a path while a large tree is being deleted.
      for (const [path, owner] of this.#owned) {
        if (ownerOf(path) !== owner) continue;
        if (exists(path)) renameSync(path, this.scratchPath());
        if (owner !== undefined) rmSync(ownerFile(path));
      }
      if (this.#scratch !== undefined) await rm(this.#scratch, { recursive: true, force: true });
    } catch (error) {
      reportFailure(emitter, `remove the workspace ${this.#path}`, error);
    }
  }
}
