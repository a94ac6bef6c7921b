// Asks a URL for its HTTP status, for health checks.
import { request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';
import type { Clock } from '../time/clock.js';
import { type AddressRules, guardedLookup } from './addresses.js';

/** Never rejects. Check the URL with urlProblem() first: `rules` apply here only to the addresses of a host name. */
export function probeStatus(
  url: URL,
  rules: AddressRules,
  clock: Pick<Clock, 'after'>,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<number | 'timeout' | 'closed' | Error> {
  return new Promise((resolve) => {
    const send = url.protocol === 'https:' ? requestHttps : requestHttp;
    const sent = send(url, { headers: { 'user-agent': 'muster' }, lookup: guardedLookup(rules), signal });
    const cancel = clock.after(timeoutMs, () => {
      resolve('timeout');
      sent.destroy();
    });
    sent.once('close', () => {
      cancel();
      resolve('closed');
    });
    sent.once('error', resolve);
    sent.once('response', (response) => {
      // The body is not needed, and may be long. Redirects are not followed, since their target has not been checked.
      response.destroy();
      resolve(response.statusCode ?? 0);
    });
    sent.end();
  });
}
