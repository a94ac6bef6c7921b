// Logins with the client certificate (SASL EXTERNAL), which an address requests with `?auth_mechanism=external`.
import { InvalidConfig } from '../errors/errors.js';

export const isCertificateLogin = (url: URL): boolean =>
  url.searchParams.get('auth_mechanism')?.toLowerCase() === 'external';

/**
 * Throws INVALID_CONFIG. The broker takes the user from the certificate, but does not tell the client. The address must
 * therefore name the user too: a process derives its `user_id` and its connection name from it.
 */
export function checkCertificateLogin(url: URL, tls: Readonly<Record<string, unknown>> | undefined): void {
  if (!isCertificateLogin(url)) return;
  const missing = (what: string) => InvalidConfig(`AMQP_URL has auth_mechanism=external, which needs ${what}`);
  if (url.protocol !== 'amqps:') throw missing('TLS; use amqps://');
  if (tls?.cert === undefined) throw missing('a client certificate; set MUSTER_TLS_CERT and MUSTER_TLS_KEY');
  if (url.username === '') throw missing("the name of the certificate's user; write amqps://USER@HOST");
}

/** If the broker does not offer the mechanism: the reason, worded as a refused login so that it is not retried. */
export function mechanismRefusal(error: unknown): string | undefined {
  const mechanism = /^SASL mechanism (\w+) is not provided/.exec(error instanceof Error ? error.message : '')?.[1];
  if (mechanism === undefined) return undefined;
  const next =
    mechanism === 'EXTERNAL'
      ? 'enable its plugin rabbitmq_auth_mechanism_ssl, and add EXTERNAL to its auth_mechanisms'
      : 'to log in with a certificate, write amqps://USER@HOST?auth_mechanism=external';
  return `ACCESS_REFUSED - the broker does not offer the mechanism ${mechanism}; ${next}`;
}
