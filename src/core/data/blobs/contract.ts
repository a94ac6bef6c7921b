// References to blobs, and artifacts.
import { z } from 'zod';

/** `<store id>/<root>/<random name>`. No part can be '..', so a key never leaves the store. */
export const BLOB_KEY = /^[a-z0-9]{1,32}\/[A-Za-z0-9][A-Za-z0-9_-]{0,63}\/[a-z0-9]{1,64}$/;

export const blobRef = z.object({
  blob: z.string().regex(BLOB_KEY).meta({ description: 'The key in the blob store.' }),
  size: z.int().min(0).meta({ description: 'The size in bytes.' }),
  sha256: z
    .string()
    .regex(/^[0-9a-f]{64}$/)
    .meta({ description: 'The SHA-256 digest of the content, in hexadecimal.' }),
});
export type BlobRef = z.infer<typeof blobRef>;

/** A string is stored as UTF-8. Node streams and web streams are async iterables. */
export type BlobContent = string | Uint8Array | AsyncIterable<string | Uint8Array>;

/** Begins the name of an artifact's blob, so that no reference can pass it off as a value. No random name has an 'i'. */
export const ARTIFACT_PREFIX = 'artifact';

const ARTIFACT_KEY = /"[a-z0-9]{1,32}\/([\w-]{1,64})\/artifact/g;

/** The runs in the keys of the artifacts to which this JSON refers. */
export function rootsOfArtifactsIn(json: string): string[] {
  if (!json.includes(ARTIFACT_PREFIX)) return [];
  return [...new Set(Array.from(json.matchAll(ARTIFACT_KEY), ([, root]) => root!))];
}

/** The run in the key of a blob. */
export const rootOfBlob = ({ blob }: Pick<BlobRef, 'blob'>): string => blob.split('/')[1]!;
