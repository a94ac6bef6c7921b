// The BlobStore in a bucket of S3 or a compatible service: one object per blob.
import { errorMessage } from '../../../base/errors/record.js';
import { BlobStoreUnavailable } from './errors.js';
import { S3Bucket, type S3Settings } from './s3-bucket.js';
import { elementsOf } from './s3-xml.js';
import type { BlobStore } from './store.js';

/** Larger blobs are uploaded in parts of this size. S3 allows 10,000 parts, each at least 5 MiB except for the last. */
export const PART_BYTES = 8 * 1024 * 1024;

export class S3BlobStore implements BlobStore {
  readonly url: string;
  readonly #bucket: S3Bucket;
  readonly #folder: string;

  /** `folder`: the path in the bucket, without slashes at its ends. */
  constructor(url: string, folder: string, settings: S3Settings) {
    this.url = url;
    this.#folder = folder;
    this.#bucket = new S3Bucket(url, settings);
  }

  async put(key: string, content: AsyncIterable<Uint8Array>): Promise<void> {
    const object = `${this.#folder}/${key}`;
    let uploadId: string | undefined;
    const tags: string[] = [];
    let size = 0;
    try {
      for await (const { body, isLast } of partsOf(content)) {
        if (isLast && uploadId === undefined) return void (await this.#bucket.call('PUT', object, { body }));
        uploadId ??= await this.#startUpload(object);
        const query = { partNumber: String(tags.length + 1), uploadId };
        const { headers } = await this.#bucket.call('PUT', object, { query, body });
        size += body.length;
        tags.push(`<Part><PartNumber>${query.partNumber}</PartNumber><ETag>${headers.get('etag')}</ETag></Part>`);
      }
      const body = Buffer.from(`<CompleteMultipartUpload>${tags.join('')}</CompleteMultipartUpload>`);
      await this.#completeUpload(object, uploadId!, body, size);
    } catch (error) {
      // If this fails too, delete() removes the parts later.
      if (uploadId !== undefined) await this.#abortUpload(object, uploadId).catch(() => undefined);
      throw error;
    }
  }

  async get(key: string): Promise<AsyncIterable<Uint8Array> | undefined> {
    const body = await this.#bucket.open(`${this.#folder}/${key}`);
    return body && this.#read(body);
  }

  async delete(key: string): Promise<void> {
    const object = `${this.#folder}/${key}`;
    const { text } = await this.#bucket.call('GET', '', { query: { uploads: '', prefix: object } });
    for (const upload of elementsOf(text, 'Upload'))
      if (elementsOf(upload, 'Key')[0] === object) await this.#abortUpload(object, elementsOf(upload, 'UploadId')[0]!);
    await this.#bucket.call('DELETE', object, { tolerates: 'NoSuchKey' });
  }

  async #startUpload(object: string): Promise<string> {
    const { text } = await this.#bucket.call('POST', object, { query: { uploads: '' } });
    const [id] = elementsOf(text, 'UploadId');
    if (id === undefined) throw BlobStoreUnavailable(this.url, 'it did not start a multipart upload');
    return id;
  }

  /** If the first response is lost, MinIO answers the repeated request with NoSuchUpload, although it has the object. */
  async #completeUpload(object: string, uploadId: string, body: Uint8Array, size: number): Promise<void> {
    const { text } = await this.#bucket.call('POST', object, { query: { uploadId }, body, tolerates: 'NoSuchUpload' });
    if (elementsOf(text, 'Code')[0] !== 'NoSuchUpload') return;
    const { headers } = await this.#bucket.call('HEAD', object, {});
    if (Number(headers.get('content-length')) !== size)
      throw BlobStoreUnavailable(this.url, 'it discarded a multipart upload (NoSuchUpload)');
  }

  async #abortUpload(object: string, uploadId: string): Promise<void> {
    await this.#bucket.call('DELETE', object, { query: { uploadId }, tolerates: 'NoSuchUpload' });
  }

  async *#read(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    try {
      yield* body;
    } catch (cause) {
      throw BlobStoreUnavailable(this.url, `a download was interrupted (${errorMessage(cause)})`, { cause });
    }
  }
}

/** Parts of equal size, which some services require, and a last one that may be shorter. Holds one part in memory. */
async function* partsOf(content: AsyncIterable<Uint8Array>): AsyncGenerator<{ body: Uint8Array; isLast: boolean }> {
  let pieces: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of content) {
    for (let at = 0; at < chunk.length;) {
      if (size === PART_BYTES) {
        yield { body: Buffer.concat(pieces), isLast: false };
        [pieces, size] = [[], 0];
      }
      // Copied, since the writer may reuse its buffer.
      const piece = Buffer.from(chunk.subarray(at, at + PART_BYTES - size));
      pieces.push(piece);
      size += piece.length;
      at += piece.length;
    }
  }
  yield { body: Buffer.concat(pieces), isLast: true };
}
