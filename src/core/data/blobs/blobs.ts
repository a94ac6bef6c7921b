// The blobs of an installation, as one process uses them: finds the store, verifies that it is the installation's, and
// checks everything that it reads against its reference.
import { createHash } from 'node:crypto';
import { text } from 'node:stream/consumers';
import type { Bytes } from '../../../base/bytes.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { show, splitTaskId, TASK_ID_PATTERN } from '../../../base/names.js';
import type { Config } from '../../../base/process/config.js';
import { isDenied } from '../../../base/redis/store-errors.js';
import { randomName } from '../../../base/time/clock.js';
import type { CoreStores } from '../../stores.js';
import { chunksOf, gathered } from './content.js';
import { type BlobContent, type BlobRef, blobRef, rootOfBlob, rootsOfArtifactsIn } from './contract.js';
import {
  BlobCorrupt,
  BlobMissing,
  BlobStoreMismatch,
  BlobStoreNotChosen,
  BlobStoreUnknown,
  NoBlobStore,
} from './errors.js';
import { openBlobStore } from './open.js';
import { DISPUTED, generationOf, markerText, PROBATION_MS, standingOf } from './ownership.js';
import type { BlobIndex } from './redis-store.js';
import type { BlobLocation, BlobStore } from './store.js';

const markerKey = (id: string): string => `${id}/store.txt`;

/** A store that has the marker of the installation. */
export interface VerifiedStore {
  readonly store: BlobStore;
  readonly location: BlobLocation;
  /** The generation in the marker. */
  readonly generation: number;
}

/** `retention` is absent in tools that run no tasks. */
type BlobStores = Pick<CoreStores, 'blobIndex' | 'blobStore'> & Partial<Pick<CoreStores, 'retention'>>;

export class Blobs {
  readonly #index: BlobIndex;
  readonly #config: Config;
  readonly #retention: BlobStores['retention'];
  /** The store in memory, or that of MUSTER_BLOBS once it is opened. */
  #own: BlobStore | undefined;

  constructor({ blobIndex, blobStore, retention }: BlobStores, config: Config) {
    this.#retention = retention;
    this.#index = blobIndex;
    this.#own = blobStore;
    this.#config = config;
  }

  /**
   * Whether this process has a store: MUSTER_BLOBS is set, or the installation has a directory that this process sees.
   * Without MUSTER_BLOBS it reads from Redis, so call it only for a value that is large.
   */
  async available(): Promise<boolean> {
    if (this.#ownStore() !== undefined) return true;
    try {
      await this.verify();
      return true;
    } catch (error) {
      const { code, cause } = error as { code?: unknown; cause?: { code?: unknown } };
      // The directory may belong to another user.
      const isForbidden = cause?.code === 'EACCES';
      if (code === NoBlobStore.code || code === BlobStoreMismatch.code || isForbidden) return false;
      throw error;
    }
  }

  /**
   * Stores a blob that is deleted with `root`: the root of a tree, or the id of a workflow history. Neither need exist
   * yet. Every call stores a new blob, whose name begins with `prefix`.
   * Rejects with NO_BLOB_STORE, BLOB_STORE_MISMATCH or STORE_UNAVAILABLE, or with the error of a stream.
   */
  async put(root: string, content: BlobContent, prefix = ''): Promise<BlobRef> {
    if (!TASK_ID_PATTERN.test(root)) throw InvalidInput('The root of a blob', `${show(root)} is not a run or task id`);
    const { store, location } = await this.verify();
    const blob = `${location.id}/${splitTaskId(root).run}/${prefix}${randomName(20)}`;
    await this.#index.add(root, blob);
    const hash = createHash('sha256');
    let size = 0;
    async function* measured(): AsyncGenerator<Uint8Array> {
      for await (const chunk of gathered(chunksOf(content))) {
        hash.update(chunk);
        size += chunk.length;
        yield chunk;
      }
    }
    await store.put(blob, measured());
    return { blob, size, sha256: hash.digest('hex') };
  }

  /** The whole content. Rejects with BLOB_MISSING, BLOB_CORRUPT, or an error of the store as put() does. */
  async read(ref: BlobRef): Promise<Bytes> {
    return Buffer.concat(await Array.fromAsync(await this.stream(ref)));
  }

  /** The content in chunks. The last chunk follows the check, so a reader never receives all of a corrupt blob. */
  async stream(ref: BlobRef): Promise<AsyncIterable<Uint8Array>> {
    if (!blobRef.safeParse(ref).success)
      throw InvalidInput('The reference to a blob', "it needs the fields 'blob', 'size' and 'sha256', unchanged");
    const store = this.#ownStore() ?? this.#discover(await this.#index.location());
    const chunks = await store.get(ref.blob);
    if (chunks !== undefined) return checked(chunks, ref, store.url);
    // The blob may exist in the store that the other processes see.
    await this.verify();
    throw BlobMissing(ref.blob, store.url);
  }

  /** Keeps the artifacts to which this JSON refers for as long as the task, or another referrer. Returns undefined if there are none. */
  keepFor(task: string, json: string): Promise<unknown> | undefined {
    const subjects = rootsOfArtifactsIn(json).map((root) => `blobs:${root}` as const);
    return subjects.length === 0 ? undefined : this.#retention?.refer(task, subjects);
  }

  /** The store, if the installation may delete from the folder of its location now. */
  async owned(): Promise<VerifiedStore | undefined> {
    const { standing, ...verified } = await this.#assess();
    return standing === 'owner' ? verified : undefined;
  }

  /** For managers, at every sweep: see ownership.ts. */
  async defendOwnership(): Promise<void> {
    const { store, location, server, standing } = await this.#assess();
    const { id, process, generation = 0 } = location;
    if (standing === 'owner') {
      await this.#index.setLocation({ ...location, process: server.process, generation: generation + 1 });
      await store.put(markerKey(id), chunksOf(markerText(generation + 1)));
    } else if (standing === 'probation') {
      if (process === server.process) return;
      await this.#index.setLocation({ ...location, process: server.process, ownsFrom: server.now + PROBATION_MS });
    } else {
      if (standing === 'ousted') await store.put(markerKey(id), chunksOf(markerText(DISPUTED)));
      await this.#register(store, id);
    }
  }

  async #assess() {
    const verified = await this.verify();
    const [latest, server] = await Promise.all([this.#index.location(), this.#index.server()]);
    const location = latest?.id === verified.location.id ? latest : verified.location;
    return { ...verified, location, server, standing: standingOf(verified.generation, location, server) };
  }

  /** Deletes a blob of a tree whose reference was never passed on. */
  async discard(ref: BlobRef): Promise<void> {
    await (await this.verify()).store.delete(ref.blob);
    await this.#index.remove(rootOfBlob(ref), [ref.blob]);
  }

  /** For managers: records MUSTER_BLOBS as the installation's store, also if the store has moved there. */
  async announce(): Promise<void> {
    const { store, location } = await this.verify();
    if (store.url !== location.url) await this.#index.setLocation({ ...location, url: store.url });
  }

  /** Checks that this process may read, write and delete. Resolves to the URL of the store. */
  async probe(): Promise<string> {
    const { store, location } = await this.verify();
    return this.#probe(store, location.id);
  }

  /** Like probe(), for the store of MUSTER_BLOBS, which does not become the installation's. */
  async probeOwn(): Promise<string> {
    return this.#probe(this.#ownStore()!, randomName(10));
  }

  async #probe(store: BlobStore, folder: string): Promise<string> {
    const key = `${folder}/probe-${randomName(10)}.txt`;
    await store.put(key, chunksOf(markerText(0)));
    await store.delete(key);
    return store.url;
  }

  /**
   * The store, after checking that it is the installation's. The first process with MUSTER_BLOBS makes its store the
   * installation's. Nothing is cached, since a mount may disappear and Redis may lose its data.
   */
  async verify(): Promise<VerifiedStore> {
    const own = this.#ownStore();
    const location = (await this.#index.location()) ?? (await this.#register(own));
    const store = own ?? this.#discover(location);
    const marker = await store.get(markerKey(location.id));
    if (marker === undefined)
      throw BlobStoreMismatch(
        location.url,
        `${store.url}, as this process sees it, lacks the file ${this.#config.MUSTER_PREFIX}/${markerKey(location.id)}`,
      );
    return { store, location, generation: generationOf(await text(marker)) };
  }

  async #register(store: BlobStore | undefined, replaces?: string): Promise<BlobLocation> {
    if (store === undefined) throw NoBlobStore();
    const id = randomName(10);
    await store.put(markerKey(id), chunksOf(markerText(0)));
    const location = await this.#index.setLocation({ url: store.url, id }, replaces).catch(async (error) => {
      if (!isDenied(error)) throw error;
      await store.delete(markerKey(id));
      throw BlobStoreNotChosen();
    });
    if (location.id !== id) await store.delete(markerKey(id));
    return location;
  }

  #ownStore(): BlobStore | undefined {
    const url = this.#config.MUSTER_BLOBS;
    if (url !== undefined) this.#own ??= openBlobStore(url, this.#config);
    return this.#own;
  }

  /** A bucket is never discovered: the process's own AWS credentials and endpoint may be meant for something else. */
  #discover(location: BlobLocation | undefined): BlobStore {
    // Only reads get here without one. After Redis has lost its data, tasks are restored before a manager records it.
    if (location === undefined) throw BlobStoreUnknown();
    if (!location.url.startsWith('file:')) throw BlobStoreMismatch(location.url, 'this process has no MUSTER_BLOBS');
    return openBlobStore(location.url, this.#config);
  }
}

async function* checked(chunks: AsyncIterable<Uint8Array>, ref: BlobRef, url: string): AsyncGenerator<Uint8Array> {
  const hash = createHash('sha256');
  let size = 0;
  let held: Uint8Array | undefined;
  for await (const chunk of chunks) {
    size += chunk.length;
    if (size > ref.size) break;
    hash.update(chunk);
    if (held !== undefined) yield held;
    held = chunk;
  }
  if (size !== ref.size || hash.digest('hex') !== ref.sha256) throw BlobCorrupt(ref.blob, url);
  if (held !== undefined) yield held;
}
