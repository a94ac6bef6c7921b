// client.artifacts: lists and reads the files that tasks have stored.

import type { Bytes } from '../../../base/bytes.js';
import { taskId } from '../../../base/names.js';
import { validate } from '../../../base/validation/validate.js';
import { currentWork } from '../../context/running-work.js';
import type { OnRead } from '../../policies/untrusted/marked.js';
import type { EffectStore } from '../../tasks/effects/store.js';
import type { PendingTasks } from '../../tasks/pending.js';
import type { Blobs } from '../blobs/blobs.js';
import type { BlobRef } from '../blobs/contract.js';
import type { Artifact } from './contract.js';
import { ArtifactNotFound } from './errors.js';
import { readRecords } from './records.js';

type TaskRef = string | { readonly id: string };

const idOf = (task: TaskRef): string => validate(taskId, typeof task === 'string' ? task : task?.id, 'The task id');

/** The latest artifact of each name, in the order in which the names were first stored. Rejects with TASK_NOT_FOUND. */
export async function listArtifacts(tasks: EffectStore, task: TaskRef): Promise<Artifact[]> {
  const records = await readRecords(tasks, idOf(task));
  return [...new Map(records.map((artifact) => [artifact.name, artifact])).values()];
}

/** The files that tasks have stored, as `client.artifacts`. See docs/guides/large-values.md. */
export class Artifacts {
  readonly #tasks: EffectStore;
  readonly #blobs: Blobs;
  readonly #onRead: OnRead | undefined;
  readonly #pending: PendingTasks | undefined;

  constructor(tasks: EffectStore, blobs: Blobs, onRead?: OnRead, pending?: PendingTasks) {
    this.#pending = pending;
    this.#tasks = tasks;
    this.#blobs = blobs;
    this.#onRead = onRead;
  }

  /** The artifacts of a task, whether it has ended or not. Rejects with TASK_NOT_FOUND. */
  async list(task: TaskRef): Promise<Artifact[]> {
    await this.#pending?.awaitAll([idOf(task)]);
    const found = await listArtifacts(this.#tasks, task);
    await this.#onRead?.([idOf(task)]);
    await this.#keep(found);
    return found;
  }

  /**
   * The latest artifact with this name or, with `sha256`, the version with that content. Rejects with TASK_NOT_FOUND or
   * ARTIFACT_NOT_FOUND.
   */
  async get(task: TaskRef, name: string, sha256?: string): Promise<Artifact> {
    await this.#pending?.awaitAll([idOf(task)]);
    const records = await readRecords(this.#tasks, idOf(task));
    const found = records.findLast((one) => one.name === name && one.sha256 === (sha256 ?? one.sha256));
    if (found === undefined) throw ArtifactNotFound(idOf(task), name);
    await this.#onRead?.([idOf(task)]);
    await this.#keep(found);
    return found;
  }

  /**
   * The content in chunks, for `pipeline()` or `for await`. Rejects with BLOB_MISSING once the tree has been deleted.
   * If the content is damaged, reading fails with BLOB_CORRUPT before the last chunk.
   */
  async read(artifact: BlobRef): Promise<AsyncIterable<Uint8Array>> {
    await this.#keep(artifact);
    return this.#blobs.stream(artifact);
  }

  /** Like read(), but returns the whole content in one buffer. */
  async bytes(artifact: BlobRef): Promise<Bytes> {
    await this.#keep(artifact);
    return this.#blobs.read(artifact);
  }

  /** The running task may read these artifacts after a wait or retry. */
  async #keep(artifacts: BlobRef | readonly BlobRef[]): Promise<void> {
    const task = currentWork()?.tasks[0];
    if (task !== undefined) await this.#blobs.keepFor(task, JSON.stringify(artifacts ?? null));
  }
}
