// The API key format: 'mst_<id>_<secret>'. The id locates the record, which stores only a digest of the secret.
//
// A single SHA-256 suffices, without scrypt: the secret has 256 random bits, so a dictionary attack is impossible, and
// a slow hash would let anyone cause load.
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto';

const FORM = /^mst_([0-9a-z]{10})_([A-Za-z0-9_-]{43})$/;
const SECRET_BYTES = 32;

export const KEY_ID = /^[0-9a-z]{10}$/;

export interface NewSecret {
  /** Shown once to its creator, and never stored. */
  readonly key: string;
  readonly digest: string;
}

export function newSecret(id: string): NewSecret {
  const secret = randomBytes(SECRET_BYTES).toString('base64url');
  return { key: `mst_${id}_${secret}`, digest: digestOf(secret) };
}

/** Returns undefined if the string is not in the key format. */
export function parseKey(text: string): { readonly id: string; readonly secret: string } | undefined {
  const [, id, secret] = FORM.exec(text) ?? [];
  return id === undefined || secret === undefined ? undefined : { id, secret };
}

/** Compares in constant time, so that the duration reveals nothing about the digest. */
export function isSecretOf(digest: string, secret: string): boolean {
  const [kept, given] = [Buffer.from(digest, 'base64url'), Buffer.from(digestOf(secret), 'base64url')];
  return kept.length === given.length && timingSafeEqual(kept, given);
}

function digestOf(secret: string): string {
  return createHash('sha256').update(secret).digest('base64url');
}
