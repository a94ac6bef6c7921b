// Performs an HTTP health check, restricted like callbacks by MUSTER_CALLBACK_HOSTS.
import { request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';
import { errorRecord } from '../../../base/errors/record.js';
import { type AddressRules, addressRules, guardedLookup, urlProblem } from '../../../base/net/addresses.js';
import type { Config } from '../../../base/process/config.js';
import type { Clock } from '../../../base/time/clock.js';

const TIMEOUT_MS = 5000;

/** `isLocal` allows loopback and private addresses, unless the setting lists specific hosts. */
export const callbackAddressRules = ({ MUSTER_CALLBACK_HOSTS: hosts }: Config, isLocal: boolean): AddressRules =>
  addressRules('MUSTER_CALLBACK_HOSTS', hosts, isLocal);

/** failed: why the check failed. refused: the address is not allowed, so its health is unknown. */
export type Answer = { readonly works: true } | { readonly failed: string } | { readonly refused: string };

export function checkHealth(
  address: string,
  rules: AddressRules,
  clock: Pick<Clock, 'after'>,
  signal: AbortSignal,
): Promise<Answer> {
  const problem = urlProblem(address, rules);
  if (problem !== undefined) return Promise.resolve({ refused: problem });
  const url = new URL(address);
  return new Promise((resolve) => {
    const send = url.protocol === 'https:' ? requestHttps : requestHttp;
    const sent = send(url, { headers: { 'user-agent': 'muster' }, lookup: guardedLookup(rules), signal });
    const cancel = clock.after(TIMEOUT_MS, () => {
      resolve({ failed: `no response within ${TIMEOUT_MS / 1000} s` });
      sent.destroy();
    });
    sent.once('close', () => {
      cancel();
      resolve({ failed: 'the connection was closed' });
    });
    sent.once('error', (error) => {
      const { code, message } = errorRecord(error);
      resolve(code === 'FORBIDDEN' ? { refused: message } : { failed: message || String(code) });
    });
    sent.once('response', (response) => {
      const status = response.statusCode ?? 0;
      // The body is not needed, and may be long. Redirects are not followed, since their target has not been checked.
      response.destroy();
      resolve(status >= 200 && status < 300 ? { works: true } : { failed: `the response status was ${status}` });
    });
    sent.end();
  });
}
