// Stores the changes of a workspace in the blob store, and loads them. A failure yields a change that says why its
// files are missing.
import { randomUUID } from 'node:crypto';
import { gunzipSync, gzipSync } from 'node:zlib';
import { z } from 'zod';
import { errorMessage, propertyOf } from '../../../base/errors/record.js';
import { ARTIFACT_PREFIX, type BlobContent, type BlobRef } from '../../data/blobs/contract.js';
import type { CoreInstance } from '../../instance.js';
import { type FileChange, fileChange, type SavedFiles } from '../../workflows/histories/saved-files.js';
import { pack, unpack } from './archive.js';
import type { Loaded } from './restorer.js';
import type { Written } from './tree.js';

/** Without a blob store, the records of a task hold its files, up to this size in all. */
const MAX_INLINE_BYTES = 1_048_576;
/** A longer list of changes goes to the blob store. */
const MAX_LIST_BYTES = 4096;

const isOutage = (error: unknown): boolean => propertyOf(error, 'code') === 'STORE_UNAVAILABLE';

export const unsavedChange = (written: string[], why: string): FileChange => ({
  id: randomUUID(),
  written,
  removed: [],
  unsaved: why,
});

export class Storage {
  readonly #instance: CoreInstance;
  readonly #task: string;
  #inlineBytes = 0;

  constructor(instance: CoreInstance, task: string) {
    this.#instance = instance;
    this.#task = task;
  }

  /** Saves as much as the limit allows, the smallest paths first. */
  async save(root: string, written: readonly Written[], removed: string[]): Promise<FileChange[]> {
    const pathsOf = (some: readonly Written[]): string[] => some.map(({ path }) => path);
    if (written.length === 0) return [{ id: randomUUID(), written: [], removed }];
    try {
      const hasStore = await this.#hasStore();
      const limit = this.#instance.config.MUSTER_MAX_WORKSPACE;
      let room = hasStore ? limit : Math.min(limit, MAX_INLINE_BYTES - this.#inlineBytes);
      const bySize = written.toSorted((a, b) => a.bytes - b.bytes);
      const fitting = bySize.filter(({ bytes }) => {
        room -= bytes;
        return room >= 0;
      });
      const entries = fitting.flatMap((unit) => unit.entries);
      const content = () => pack(root, entries);
      const archive = entries.length === 0 ? undefined : await (hasStore ? this.#put(content) : inline(content()));
      const saved = { id: randomUUID(), written: pathsOf(fitting), removed, archive };
      const rest = bySize.slice(fitting.length);
      const unreadable = rest.filter(({ bytes }) => bytes === Number.POSITIVE_INFINITY);
      const large = rest.filter(({ bytes }) => bytes < Number.POSITIVE_INFINITY);
      const tooLarge = hasStore
        ? `its step wrote more than MUSTER_MAX_WORKSPACE (${limit} bytes)`
        : `only ${Math.min(limit, MAX_INLINE_BYTES)} bytes are saved without a blob store (MUSTER_BLOBS)`;
      return [
        saved,
        unsavedChange(pathsOf(large), tooLarge),
        unsavedChange(pathsOf(unreadable), 'the agent could not read all of it'),
      ].filter((change) => change.written.length + change.removed.length > 0);
    } catch (error) {
      return [{ ...unsavedChange(pathsOf(written), `saving it failed (${errorMessage(error)})`), removed }];
    }
  }

  /** The form of the changes in a record. */
  async encode(changes: readonly FileChange[]): Promise<SavedFiles['changes']> {
    const json = JSON.stringify(changes);
    try {
      if (json.length > MAX_LIST_BYTES && (await this.#hasStore())) return await this.#put(() => json);
    } catch (error) {
      return [unsavedChange(['.'], `saving it failed (${errorMessage(error)})`)];
    }
    // Base64 and the lists of paths need more room than the files.
    if (json.length > MAX_LIST_BYTES && this.#inlineBytes + json.length > 2 * MAX_INLINE_BYTES)
      return [unsavedChange(['.'], 'it is too large to be saved without a blob store (MUSTER_BLOBS)')];
    this.#countInline(changes);
    return changes;
  }

  /** Rejects only with the reason of `signal`. */
  async decode(changes: SavedFiles['changes'], signal: AbortSignal): Promise<readonly FileChange[]> {
    const { blobs, values } = this.#instance;
    try {
      if (Array.isArray(changes)) return this.#countInline(z.array(fileChange).parse(changes));
      const json = await values.throughOutages(() => blobs.read(changes as BlobRef), signal, isOutage);
      return z.array(fileChange).parse(JSON.parse(json.toString()));
    } catch (error) {
      signal.throwIfAborted();
      return [unsavedChange(['.'], `loading it failed (${errorMessage(error)})`)];
    }
  }

  /** Unpacks the files to paths that begin with `scratchPath()`. Rejects only with the reason of `signal`. */
  async load({ archive, ...change }: FileChange, scratchPath: () => string, signal: AbortSignal): Promise<Loaded> {
    if (archive === undefined) return change;
    const { blobs, values } = this.#instance;
    const read = async () =>
      typeof archive === 'string'
        ? [gunzipSync(Buffer.from(archive, 'base64'), { maxOutputLength: 16 * MAX_INLINE_BYTES })]
        : blobs.stream(archive);
    try {
      const entries = await values.throughOutages(async () => unpack(await read(), scratchPath()), signal, isOutage);
      return { ...change, entries };
    } catch (error) {
      signal.throwIfAborted();
      return { ...change, unsaved: `loading it failed (${errorMessage(error)})` };
    }
  }

  #countInline(changes: readonly FileChange[]): readonly FileChange[] {
    for (const { archive } of changes) if (typeof archive === 'string') this.#inlineBytes += archive.length;
    return changes;
  }

  async #hasStore(): Promise<boolean> {
    return (await this.#throughOutages(() => this.#instance.values.maxInStore())) !== undefined;
  }

  /** Under the prefix of artifacts, so that it cannot be read as a value. */
  #put(content: () => BlobContent): Promise<BlobRef> {
    return this.#throughOutages(() => this.#instance.blobs.put(this.#task, content(), ARTIFACT_PREFIX));
  }

  #throughOutages<T>(call: () => Promise<T>): Promise<T> {
    return this.#instance.values.throughOutages(call, undefined, isOutage);
  }
}

async function inline(archive: AsyncIterable<Uint8Array>): Promise<string> {
  return gzipSync(Buffer.concat(await Array.fromAsync(archive))).toString('base64');
}
