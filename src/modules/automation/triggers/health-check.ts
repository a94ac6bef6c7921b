// Performs an HTTP health check, restricted like callbacks by MUSTER_CALLBACK_HOSTS.

import { errorRecord } from '../../../base/errors/record.js';
import { type AddressRules, addressRules, urlProblem } from '../../../base/net/addresses.js';
import { probeStatus } from '../../../base/net/probe.js';
import type { Config } from '../../../base/process/config.js';
import type { Clock } from '../../../base/time/clock.js';

const TIMEOUT_MS = 5000;

/** `isLocal` allows loopback and private addresses, unless the setting lists specific hosts. */
export const callbackAddressRules = ({ MUSTER_CALLBACK_HOSTS: hosts }: Config, isLocal: boolean): AddressRules =>
  addressRules('MUSTER_CALLBACK_HOSTS', hosts, isLocal);

/** failed: why the check failed. refused: the address is not allowed, so its health is unknown. */
export type Answer = { readonly works: true } | { readonly failed: string } | { readonly refused: string };

export async function checkHealth(
  address: string,
  rules: AddressRules,
  clock: Pick<Clock, 'after'>,
  signal: AbortSignal,
): Promise<Answer> {
  const problem = urlProblem(address, rules);
  if (problem !== undefined) return { refused: problem };
  const status = await probeStatus(new URL(address), rules, clock, TIMEOUT_MS, signal);
  if (status === 'timeout') return { failed: `no response within ${TIMEOUT_MS / 1000} s` };
  if (status === 'closed') return { failed: 'the connection was closed' };
  if (typeof status === 'number')
    return status >= 200 && status < 300 ? { works: true } : { failed: `the response status was ${status}` };
  const { code, message } = errorRecord(status);
  return code === 'FORBIDDEN' ? { refused: message } : { failed: message || String(code) };
}
