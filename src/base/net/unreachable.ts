// Describes why a connection failed, since Node reports most causes only as a code.

const DESCRIPTIONS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  ENOTFOUND: 'host not found',
  EAI_AGAIN: 'DNS lookup failed',
  ETIMEDOUT: 'connection timed out',
  EHOSTUNREACH: 'no route to host',
  ENETUNREACH: 'network unreachable',
  ECONNRESET: 'connection reset by peer',
  EPROTO: 'TLS protocol error',
};

/** For example 'connection refused (ECONNREFUSED)'. Undefined if the error is not a known connection error. */
export function whyUnreachable(error: unknown): string | undefined {
  const { code, errors } = (error ?? {}) as { code?: unknown; errors?: readonly unknown[] };
  // Node tries every address of a host and reports an error for each.
  const known = typeof code === 'string' ? code : errors?.map((one) => (one as { code?: unknown }).code).find(isKnown);
  return isKnown(known) ? `${DESCRIPTIONS[known]} (${known})` : undefined;
}

const isKnown = (code: unknown): code is string => typeof code === 'string' && Object.hasOwn(DESCRIPTIONS, code);

/** Whether nothing listens at the address: the server is not running, or the address is wrong. */
export function isConnectionRefused(error: unknown): boolean {
  return whyUnreachable(error)?.includes('ECONNREFUSED') === true;
}

/**
 * Whether either side rejected the other's certificate as expired, issued for another name, or signed by an unknown CA.
 * Retrying would not help.
 */
export function isCertificateRefused(error: unknown): boolean {
  const { code } = (error ?? {}) as { code?: unknown };
  return typeof code === 'string' && (VERIFICATION_ERRORS.has(code) || SERVER_ALERTS.test(code));
}

/** `why` with the settings to check, if a certificate was refused. */
export const withTlsSettings = (why: string, error: unknown): string =>
  isCertificateRefused(error) ? `${why} (check the settings MUSTER_TLS_* and MUSTER_*_CA)` : why;

/** Node's codes for a certificate that it does not accept. */
const VERIFICATION_ERRORS: ReadonlySet<string> = new Set([
  'CERT_HAS_EXPIRED',
  'CERT_NOT_YET_VALID',
  'CERT_REJECTED',
  'CERT_REVOKED',
  'CERT_UNTRUSTED',
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'ERR_TLS_CERT_ALTNAME_INVALID',
  'INVALID_CA',
  'INVALID_PURPOSE',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
]);
/** The server's alerts about the client certificate, such as ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED. */
const SERVER_ALERTS = /_ALERT_(BAD_CERTIFICATE|CERTIFICATE_|UNKNOWN_CA|UNSUPPORTED_CERTIFICATE)/;
