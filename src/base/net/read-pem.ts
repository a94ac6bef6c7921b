// Reads certificates and keys from PEM files. OpenSSL silently skips unreadable parts of a CA file, so a damaged file
// would leave no certificate trusted. Such a file is rejected here with a suggested fix.
import { X509Certificate } from 'node:crypto';
import type { ReadText } from '../files/read-text.js';

const CONVERT = {
  certificate: 'openssl x509 -inform der -in FILE -out FILE.pem',
  key: 'openssl pkey -inform der -in FILE -out FILE.pem',
} as const;
/**
 * The first bytes of DER and PKCS #12 files, which Java and Windows write: an ASN.1 SEQUENCE with a two-byte length.
 */
const DER = [0x30, 0x82];

/** The text for OpenSSL, or what is wrong with the file. Accepts a byte-order mark, any line ends and indented lines. */
export function readPem(bytes: Uint8Array, kind: 'certificate' | 'key'): ReadText {
  if (DER.every((byte, at) => bytes[at] === byte))
    return {
      problem: `it is in DER, not PEM; convert it: ${CONVERT[kind]} (from .pfx or .p12: openssl pkcs12 -nodes -in FILE -out FILE.pem)`,
    };
  // Not strict: bundles have the names of authorities between the certificates, in any encoding.
  const text = new TextDecoder().decode(bytes).replace(/^[ \t]+/gm, '');
  const blocks = text
    .split(/^-----BEGIN /m)
    .slice(1)
    .map((rest) => ({ label: rest.slice(0, Math.max(0, rest.indexOf('-----'))), pem: `-----BEGIN ${rest}` }));
  if (blocks.length === 0)
    return { problem: `no line in it begins with '-----BEGIN'; use a PEM file with a ${kind}, and save it as UTF-8` };
  const cut = blocks.find(({ label, pem }) => !pem.includes(`\n-----END ${label}-----`));
  if (cut !== undefined)
    return {
      problem: `the line '-----END ${cut.label}-----' is missing, so the file is truncated; copy the file again`,
    };
  const wanted = blocks.filter(({ label }) => label.endsWith(kind === 'key' ? 'PRIVATE KEY' : 'CERTIFICATE'));
  if (wanted.length === 0)
    return { problem: `it contains a ${blocks[0]!.label} but no ${kind}; use the file that contains the ${kind}` };
  if (kind === 'key')
    return wanted[0]!.pem.includes('ENCRYPTED')
      ? { problem: 'its key has a passphrase; write it without one: openssl pkey -in FILE -out FILE.pem' }
      : { text };
  const damaged = wanted.findIndex(({ pem }) => !isCertificate(pem));
  return damaged < 0 ? { text } : { problem: `certificate ${damaged + 1} in it is damaged; copy the file again` };
}

function isCertificate(pem: string): boolean {
  try {
    return new X509Certificate(pem).raw.length > 0;
  } catch {
    return false;
  }
}
