// Certificates and keys in common saved, copied and converted forms are either read or rejected with a suggested fix.
// OpenSSL would silently accept any of them as an empty CA file.
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { readPem } from '../../src/base/net/read-pem.js';
import { Authority } from './certificates.js';

const authority = new Authority('Muster Test');
const certificate = readFileSync(authority.ca, 'utf8');
const key = readFileSync(join(authority.folder, 'ca.key'), 'utf8');
const locked = createPrivateKey(key).export({
  format: 'pem',
  type: 'pkcs8',
  cipher: 'aes-128-cbc',
  passphrase: 'x',
}) as string;
const der = new X509Certificate(certificate).raw;

it.each<[string, string | Buffer]>([
  ['as it is', certificate],
  ['with a byte-order mark', `\ufeff${certificate}`],
  ['with \\r\\n', certificate.replaceAll('\n', '\r\n')],
  ['without the last line end', certificate.trimEnd()],
  ['indented', certificate.replaceAll(/^/gm, '    ')],
  ['behind a name in Latin-1', Buffer.from(`Autorit\u00e9\n${certificate}`, 'latin1')],
])('reads a certificate %s', (_, content) => {
  const read = readPem(Buffer.from(content as string), 'certificate') as { text: string };
  expect(new X509Certificate(read.text.slice(read.text.indexOf('-----'))).raw).toEqual(der);
  expect(() => createSecureContext({ cert: read.text, key })).not.toThrow();
});

it.each<[string, 'certificate' | 'key', string | Buffer, string]>([
  ['DER', 'certificate', der, 'it is in DER, not PEM; convert it: openssl x509 -inform der'],
  ['no last line', 'certificate', certificate.replace(/-----END.*\n/, ''), "'-----END CERTIFICATE-----' is missing"],
  ['a second one that is cut short', 'certificate', certificate + certificate.slice(0, 200), 'is missing'],
  ['a damaged one', 'certificate', certificate + certificate.replace('MII', 'MIX'), 'certificate 2 in it is damaged'],
  ['a key', 'certificate', key, 'it contains a PRIVATE KEY but no certificate'],
  ['a certificate', 'key', certificate, 'it contains a CERTIFICATE but no key'],
  ['a key with a passphrase', 'key', locked, 'its key has a passphrase'],
  ['something else', 'certificate', 'hello', "no line in it begins with '-----BEGIN'"],
  ['UTF-16', 'certificate', Buffer.from(`\ufeff${certificate}`, 'utf16le'), 'save it as UTF-8'],
  ['nothing', 'key', '', "no line in it begins with '-----BEGIN'"],
])('rejects %s in place of a %s', (_, kind, content, problem) => {
  expect(readPem(Buffer.from(content as string), kind)).toEqual({ problem: expect.stringContaining(problem) });
});
