// The errors of a login that lacks a permission at a server. Apart from errors.ts, which the light client bundles.
import { defineError } from './muster-error.js';

export const BrokerDenied = defineError(
  'BROKER_REFUSED',
  { status: 401, retryable: false },
  (where: string, why: string) =>
    `RabbitMQ at ${where} denied this login a permission: ${why}. Nothing was sent. Next: grant it. For a login of 'muster access apply', set MUSTER_TOPOLOGY=check, check its roster entry, and apply the roster again.`,
);
export const MailboxRefused = defineError(
  'BROKER_REFUSED',
  { status: 401, retryable: false },
  (name: string, queue: string) =>
    `This RabbitMQ login may not connect under the name '${name}', because it may not declare the queue '${queue}'. Next: omit 'name' in connect(), or add it to 'instances' in the roster. An agent needs the login of its id or its pool.`,
);
/** An outage, since work continues once the rules are updated. */
export const StoreDenied = defineError(
  'STORE_UNAVAILABLE',
  { status: 503, retryable: true },
  (why: string) =>
    `The Redis user lacks a permission (${why}). Next: after an upgrade, run 'muster access apply --redis'. Commands for operators need a login with the role operator or manager.`,
);
