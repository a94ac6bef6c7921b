// The queue of a waitlist, and the form that a published message has in it.

import { hash } from 'node:crypto';
import { addressOf, exchangeName, plainKey, waitlistExchange, waitlistQueue } from '../../../../base/bus/names.js';
import type { IncomingMessage, OutgoingMessage } from '../../../../base/bus/port.js';
import { copyOf } from '../../../queue/deliver/copy.js';
import { subjectOf } from '../caps.js';
import { capOf, classOf, hasRuns } from './store.js';

/** When a cap first refused the task, in epoch ms on the store's clock. */
const SINCE_HEADER = 'x-muster-waitlisted-at';
const ADDRESS_HEADER = 'x-muster-address';
/** The digest of a run's ticket. Equal runs without an id are different runs, so it is random. */
export const RUN_HEADER = 'x-muster-waitlisted-run';
/** The routing key with which the message returns to its task queue. */
const KEY_HEADER = 'x-muster-key';

/** A tenant is named by a digest, because its name can be too long, and the queue outlives its erasure. */
export function queueOf(prefix: string, list: string): string {
  const subject = subjectOf(capOf(list));
  const name = 'tenant' in subject ? `tenant.${hash('sha256', subject.tenant).slice(0, 16)}` : subject.capability;
  return waitlistQueue(prefix, hasRuns(list) ? `runs:${name}` : name, classOf(list));
}

export function toWaitlist(prefix: string, list: string, message: IncomingMessage, since: number): OutgoingMessage {
  const copy = copyOf({ message }, waitlistExchange(prefix), queueOf(prefix, list));
  if (hasRuns(list)) return { ...copy, headers: { ...copy.headers, [SINCE_HEADER]: since } };
  const address = addressOf(message);
  const { [ADDRESS_HEADER]: _address, [KEY_HEADER]: _key, [RUN_HEADER]: _run, ...given } = copy.headers ?? {};
  const route: Record<string, string> =
    address === undefined ? { [KEY_HEADER]: plainKey(message.routingKey) } : { [ADDRESS_HEADER]: address };
  return { ...copy, headers: { ...given, ...route, [SINCE_HEADER]: since } };
}

/** The message as it was published. */
export function fromWaitlist(prefix: string, listed: IncomingMessage): { message: IncomingMessage; since: number } {
  const { [SINCE_HEADER]: since, [ADDRESS_HEADER]: address, [KEY_HEADER]: key, ...headers } = listed.headers;
  if (RUN_HEADER in headers)
    return {
      message: { ...listed, exchange: exchangeName(prefix, 'submit'), routingKey: '', headers },
      since: Number(since),
    };
  const exchange = exchangeName(prefix, address === undefined ? 'task' : 'agent');
  return { message: { ...listed, exchange, routingKey: String(address ?? key), headers }, since: Number(since) };
}

/** Whether a message in `muster.rescue` comes from a waitlist. Those from inboxes have an agent's id as their key. */
export const hasLeftWaitlist = ({ routingKey, headers }: IncomingMessage): boolean =>
  routingKey === '' && typeof headers[SINCE_HEADER] === 'number';
