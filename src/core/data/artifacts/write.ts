// Stores an artifact for an attempt, whether its agent uses the SDK or HTTP.
import { hash } from 'node:crypto';
import type { Readable } from 'node:stream';
import { z } from 'zod';
import { InvalidInput } from '../../../base/errors/errors.js';
import { validate } from '../../../base/validation/validate.js';
import type { CoreInstance } from '../../instance.js';
import { chunksOf, isWhole } from '../blobs/content.js';
import { ARTIFACT_PREFIX, type BlobContent, type BlobRef } from '../blobs/contract.js';
import { type Artifact, type ArtifactOptions, artifactName, DEFAULT_TYPE, mediaType } from './contract.js';
import { ArtifactTooLarge } from './errors.js';
import { appendRecord, checkRoom, readRecords } from './records.js';

export interface WritingAttempt {
  readonly id: string;
  readonly token: number;
  readonly root: string;
  /** Ends an upload between two chunks. */
  readonly signal?: AbortSignal;
  /** Wraps the calls that can be repeated during an outage. */
  readonly retry: <T>(call: () => Promise<T>) => Promise<T>;
}

const described = z.strictObject({ name: artifactName, type: mediaType.optional() });

/**
 * Content that the task has stored before under this name keeps its blob, so code that runs again after a suspension
 * gets an equal reference and adds nothing. A Node stream is destroyed if it is not read to its end.
 */
export async function writeArtifact(
  instance: CoreInstance,
  attempt: WritingAttempt,
  name: string,
  content: BlobContent,
  options: ArtifactOptions = {},
): Promise<Artifact> {
  const stream = content as Partial<Readable> | null | undefined;
  // Without a listener, a stream that fails before it is read would end the process. Reading it throws the error.
  stream?.on?.('error', () => undefined);
  try {
    if (!isWhole(content) && stream?.[Symbol.asyncIterator] === undefined)
      throw InvalidInput('The content of the artifact', 'it is not a string, a Uint8Array or a stream');
    const { type = typeof content === 'string' ? 'text/plain; charset=utf-8' : DEFAULT_TYPE } = validate(
      described,
      { ...options, name },
      'The artifact',
    );
    return await write(instance, attempt, { task: attempt.id, name, type }, content);
  } finally {
    stream?.destroy?.();
  }
}

async function write(
  instance: CoreInstance,
  attempt: WritingAttempt,
  about: Omit<Artifact, keyof BlobRef>,
  content: BlobContent,
): Promise<Artifact> {
  const { ports, blobs, config } = instance;
  const { id, token, root, signal, retry } = attempt;
  const records = await retry(() => readRecords(ports.tasks, id));
  const versions = records.filter(({ name }) => name === about.name);
  const withDigest = (sha256: string): BlobRef | undefined => versions.find((one) => one.sha256 === sha256);
  async function* limited(): AsyncGenerator<Uint8Array> {
    let size = 0;
    for await (const chunk of chunksOf(content)) {
      signal?.throwIfAborted();
      size += chunk.length;
      if (size > config.MUSTER_MAX_ARTIFACT) throw ArtifactTooLarge(about.name, config.MUSTER_MAX_ARTIFACT);
      yield chunk;
    }
  }
  const upload = async (): Promise<BlobRef> => {
    if (versions.length === 0) await retry(() => checkRoom(ports.tasks, id, token, records.length));
    if (isWhole(content)) return retry(() => blobs.put(root, limited(), ARTIFACT_PREFIX));
    // A stream can be read only once, so wait for the store beforehand instead of repeating the upload.
    await retry(() => blobs.verify());
    const ref = await blobs.put(root, limited(), ARTIFACT_PREFIX);
    const earlier = withDigest(ref.sha256);
    if (earlier !== undefined) await retry(() => blobs.discard(ref));
    return earlier ?? ref;
  };
  const known = isWhole(content) && versions.length > 0 ? withDigest(digestOf(content)) : undefined;
  const { blob, size, sha256 } = known ?? (await upload());
  const artifact = { ...about, blob, size, sha256 };
  const latest = versions.at(-1);
  if (latest?.blob !== blob || latest.type !== about.type)
    await retry(() => appendRecord(ports.tasks, token, records.length, artifact));
  return artifact;
}

const digestOf = (content: string | Uint8Array): string => hash('sha256', content);
