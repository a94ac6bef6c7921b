// Moves large JSON values to the blob store, and loads them again. Callers test isLarge() or the presence of a reference
// first, so a small value costs no asynchronous call.
import { retryCall } from '../../../base/async/retry-call.js';
import { reportFailure } from '../../../base/async/service.js';
import { PayloadTooLarge } from '../../../base/errors/errors.js';
import { propertyOf } from '../../../base/errors/record.js';
import { exceeds } from '../../../base/json/encode.js';
import type { Config } from '../../../base/process/config.js';
import type { Clock } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import type { Blobs } from '../blobs/blobs.js';
import { ARTIFACT_PREFIX } from '../blobs/contract.js';
import { type ValueRef, valueRef } from './contract.js';
import { NotAValue, ValueTooLarge } from './errors.js';

/** The fields of messages, outcomes, tasks and history entries that a reference may replace. */
const FIELDS = ['parameters', 'result', 'output', 'types', 'data'].map((name) => [name, `${name}_blob`] as const);

type Fields = Record<string, unknown>;

/** The total size of the values that a record refers to. */
export function blobBytes(record: object): number {
  let bytes = 0;
  for (const [, refName] of FIELDS) bytes += ((record as Fields)[refName] as ValueRef | undefined)?.size ?? 0;
  return bytes;
}

/** Any program may have written the reference, and viewers may read values but not artifacts. */
async function readValue(blobs: Blobs, ref: ValueRef): Promise<string> {
  if (!valueRef.safeParse(ref).success || ref.blob.split('/')[2]!.startsWith(ARTIFACT_PREFIX)) throw NotAValue();
  return (await blobs.read(ref)).toString();
}

/** A copy of the record with values in place of its references, except those above `maxBytes`. */
export async function loadValues<T extends object>(
  blobs: () => Blobs,
  record: T,
  maxBytes = Number.POSITIVE_INFINITY,
): Promise<T> {
  const loaded = { ...record } as Fields;
  for (const [name, refName] of FIELDS) {
    const ref = loaded[refName] as ValueRef | undefined;
    if (ref === undefined || ref?.size > maxBytes) continue;
    const json = await readValue(blobs(), ref);
    try {
      loaded[name] = JSON.parse(json);
    } catch {
      // The parser's message would quote the content.
      throw NotAValue();
    }
    delete loaded[refName];
  }
  return loaded as T;
}

export interface ValuesDeps {
  /** A function, because the blob store is loaded on first use. */
  readonly blobs: () => Blobs;
  readonly config: Pick<Config, 'MUSTER_BLOB_THRESHOLD' | 'MUSTER_MAX_PAYLOAD' | 'MUSTER_MAX_VALUE'>;
  readonly clock: Clock;
  readonly emitter: Emitter;
  /** Aborts when the process closes its connections. */
  readonly ending: AbortSignal;
}

export class Values {
  readonly #deps: ValuesDeps;
  /** The maximum size of a value outside the blob store, in bytes. */
  readonly maxInline: number;
  readonly #threshold: number;
  #hasSeenStore = false;

  constructor(deps: ValuesDeps) {
    this.#deps = deps;
    this.maxInline = deps.config.MUSTER_MAX_PAYLOAD;
    this.#threshold = Math.min(deps.config.MUSTER_BLOB_THRESHOLD ?? this.maxInline, this.maxInline);
  }

  /** Whether this JSON belongs in the blob store, if there is one. */
  isLarge(json: string): boolean {
    return exceeds(json, this.#threshold);
  }

  /** The maximum size of a value in the blob store, in bytes. undefined: there is no blob store. */
  async maxInStore(): Promise<number | undefined> {
    const { blobs, config } = this.#deps;
    // A directory that this process has seen and no longer sees is unavailable, and worth waiting for.
    if (!this.#hasSeenStore && !(await blobs().available())) return undefined;
    this.#hasSeenStore = true;
    return Math.max(config.MUSTER_MAX_VALUE, this.maxInline);
  }

  /** The maximum size of a value, in bytes. */
  async maxBytes(): Promise<number> {
    return (await this.maxInStore()) ?? this.maxInline;
  }

  /** Rejects with PAYLOAD_TOO_LARGE if the value can be stored neither inline nor as a blob. */
  async checkSize(what: string, json: string): Promise<void> {
    if (!exceeds(json, this.maxInline)) return;
    const max = await this.maxInStore();
    if (max === undefined) throw PayloadTooLarge(what, Buffer.byteLength(json), this.maxInline);
    if (exceeds(json, max)) throw ValueTooLarge(what, Buffer.byteLength(json), max);
  }

  /** Stores a value for as long as the tree or the workflow history `root` exists. */
  put(root: string, json: string): Promise<ValueRef> {
    return this.#deps.blobs().put(root, json);
  }

  /** Deletes a value whose reference was never stored. If that fails, a manager deletes it later. */
  async discard(ref: ValueRef): Promise<void> {
    const { blobs, emitter } = this.#deps;
    await blobs()
      .discard(ref)
      .catch((error) => reportFailure(emitter, 'delete a large value', error));
  }

  /** Rejects with BLOB_MISSING, BLOB_CORRUPT, or a retryable error of the store. */
  async read(ref: ValueRef): Promise<string> {
    return readValue(this.#deps.blobs(), ref);
  }

  /**
   * Like put(), but resolves to undefined if the value should stay inline: there is no blob store, or the store fails
   * and the value fits into MUSTER_MAX_PAYLOAD.
   */
  async offload(root: string, json: string): Promise<ValueRef | undefined> {
    try {
      return (await this.maxInStore()) === undefined ? undefined : await this.put(root, json);
    } catch (error) {
      // NO_BLOB_STORE: Redis has lost the location of the store.
      if (exceeds(json, this.maxInline) && propertyOf(error, 'code') !== 'NO_BLOB_STORE') throw error;
      reportFailure(this.#deps.emitter, 'store a large value', error);
      return undefined;
    }
  }

  /** A copy of the record with references in place of its large values, whatever their size; see offload(). */
  async offloadFields<T extends object>(root: string, record: T): Promise<T> {
    const stored = { ...record } as Fields;
    for (const [name, refName] of FIELDS) {
      const json = JSON.stringify(stored[name]) as string | undefined;
      if (json === undefined || !this.isLarge(json)) continue;
      const ref = await this.offload(root, json);
      if (ref === undefined) continue;
      stored[refName] = ref;
      delete stored[name];
    }
    return stored as T;
  }

  /** See loadValues(). Rejects like read(). */
  load<T extends object>(record: T, maxBytes?: number): Promise<T> {
    return loadValues(this.#deps.blobs, record, maxBytes);
  }

  loadThroughOutages<T extends object>(record: T, signal: AbortSignal): Promise<T> {
    return this.throughOutages(() => this.load(record), signal);
  }

  /**
   * Repeats a call while the blob store fails with an error that `isOutage` accepts; by default any retryable error,
   * including those that an operator must fix. Rejects with the reason of `signal` once it has aborted.
   */
  async throughOutages<T>(
    call: () => Promise<T>,
    signal?: AbortSignal,
    isOutage = (error: unknown) => propertyOf(error, 'retryable') === true,
  ): Promise<T> {
    const { clock, emitter, ending } = this.#deps;
    const onRetry = (error: unknown) => reportFailure(emitter, 'blob store', error);
    const shouldRetry = (error: unknown) => isOutage(error) && !ending.aborted;
    try {
      return await retryCall({ clock, shouldRetry, onRetry, ...(signal && { signal }) }, call);
    } catch (error) {
      if (isOutage(error)) (signal?.aborted ? signal : ending).throwIfAborted();
      throw error;
    }
  }
}
